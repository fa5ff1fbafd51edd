#ifndef HAWSER_BENCH_REPLICATION_CONTROL_CHANNEL_H_
#define HAWSER_BENCH_REPLICATION_CONTROL_CHANNEL_H_

// The channel between the coordinator and a member. Measured messages never use it.

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace hawser::bench {

// A ControlChannel sends and receives messages of up to 1 MiB over a connected stream socket.
//
// The coordinator has one for each member, and each member has one. It owns its file descriptor.
//
// Threads: Send() may be called from any thread, Receive() from one thread at a time.
class ControlChannel {
 public:
  explicit ControlChannel(int fd) : fd_(fd) {}
  ~ControlChannel();
  ControlChannel(const ControlChannel&) = delete;
  ControlChannel& operator=(const ControlChannel&) = delete;

  // Returns two connected file descriptors.
  static absl::StatusOr<std::pair<int, int>> MakePair();

  absl::Status Send(absl::string_view message);

  // Blocks until a message arrives and returns it. Returns an error if the other end is closed.
  absl::StatusOr<std::string> Receive();
  // Like Receive(), but returns an error if no byte arrives for `timeout_ms`, also in the middle
  // of a message. -1 means no limit.
  absl::StatusOr<std::string> ReceiveWithin(int timeout_ms);

  int fd() const { return fd_; }

 private:
  const int fd_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_CONTROL_CHANNEL_H_
