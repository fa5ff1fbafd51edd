#ifndef HAWSER_TOOLS_KV_DEMO_EXCHANGE_H_
#define HAWSER_TOOLS_KV_DEMO_EXCHANGE_H_

// A request to a server of the demo that does not block.

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"

namespace hawser::kv {

// Connects to a server, sends one line, and reads until the server closes the connection.
//
// There is one for each request of a client. It owns the socket. Not thread-safe.
class Exchange {
 public:
  // `address` is "IP:port". The exchange fails if it makes no progress for `patience`.
  Exchange(std::string address, absl::string_view line, absl::Duration patience);
  ~Exchange();
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // Waits until one of `exchanges` can continue, at most until `deadline`, and continues them.
  static void Await(absl::Span<Exchange* const> exchanges, absl::Time deadline);

  bool ended() const { return fd_ < 0; }
  // Returns false if the server cannot have received the whole line.
  bool sent() const { return unsent_.empty(); }
  // Returns the response without the last newline. The exchange must have ended.
  const absl::StatusOr<std::string>& response() const { return response_; }

 private:
  void Send();
  void Receive();
  void Fail(absl::string_view reason);
  void End(absl::StatusOr<std::string> response);

  const std::string address_;
  const absl::Duration patience_;
  absl::Time deadline_;
  int fd_ = -1;
  std::string unsent_;
  std::string received_;
  absl::StatusOr<std::string> response_;
};

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_EXCHANGE_H_
