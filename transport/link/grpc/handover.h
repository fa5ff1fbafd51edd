#ifndef HAWSER_TRANSPORT_LINK_GRPC_HANDOVER_H_
#define HAWSER_TRANSPORT_LINK_GRPC_HANDOVER_H_

// Handover brings the connections of the application to the event loop.

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "transport/connection.h"
#include "transport/link/grpc/socket_dialer.h"
#include "transport/options.h"

namespace hawser {

// An accepted connection, or the result of a dial.
struct Handed {
  uint64_t dial = 0;
  ConnectedSocket connection;  // Has no socket if the dial has failed,
  std::string error;           // for this reason.
  std::string refused_by;      // The "IP:port" that has refused the TCP connection, or empty.
};

// Returns an error if a node with `options` has a port that its application has not asked for. The
// application's checks of its own connections would not apply there.
absl::Status CheckMayHandOver(const Options& options);

// Each GrpcProvider has one instance. Thread-safe.
class Handover {
 public:
  // Calls `notify` when Take has something to return.
  explicit Handover(std::function<void()> notify) : notify_(std::move(notify)) {}

  // Implement Transport::AddConnection and Transport::FailDial.
  absl::Status AddConnection(const Options& options, const HandedConnection& connection);
  void FailDial(uint64_t dial, absl::string_view reason, absl::string_view refused_by);

  // Returns the oldest ones that were added, and calls `notify` if more are left.
  std::vector<Handed> Take();
  // Closes the connections that wait, and refuses further ones.
  void Close();

 private:
  absl::Status Add(Handed handed);

  const std::function<void()> notify_;
  Mutex mu_;
  std::vector<Handed> waiting_ ABSL_GUARDED_BY(mu_);
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_HANDOVER_H_
