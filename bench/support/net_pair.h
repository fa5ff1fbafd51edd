#ifndef HAWSER_BENCH_SUPPORT_NET_PAIR_H_
#define HAWSER_BENCH_SUPPORT_NET_PAIR_H_

// Connects two processes on one machine by a network whose rate can be limited and that can be
// interrupted.

#include <sys/types.h>

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace hawser::bench {

// A NetPair puts this process and a second process into separate network namespaces and connects
// them by a veth pair. This requires root privileges or user namespaces, iproute2, and the kernel's
// veth module.
//
// A process may have at most one NetPair and must create it before it starts other threads. The
// destructor kills the second process. This process stays in its namespace.
class NetPair {
 public:
  static constexpr char kHere[] = "10.77.0.1";
  static constexpr char kThere[] = "10.77.0.2";

  // Creates the namespaces and the second process, which calls `other` after StartOther() and exits
  // when `other` returns. Returns an error if a privilege or a tool is missing.
  static absl::StatusOr<std::unique_ptr<NetPair>> Enter(const std::function<void()>& other);
  ~NetPair();
  NetPair(const NetPair&) = delete;
  NetPair& operator=(const NetPair&) = delete;

  // Lets the second process call `other`.
  void StartOther();

  // Limits both directions to `rate` (for example "1gbit"). Data that exceeds the rate is queued.
  absl::Status Shape(const std::string& rate);
  // Drops everything that this process sends. Packets from the second process still arrive.
  absl::Status CutFromHere();
  // Drops everything that the second process sends. Packets from this process still arrive.
  absl::Status CutFromThere();
  // Undoes Shape(), CutFromHere() and CutFromThere().
  absl::Status Mend();

 private:
  explicit NetPair(pid_t other) : other_(other) {}

  absl::Status Here(const std::string& command) const;
  absl::Status There(const std::string& command) const;

  const pid_t other_;
  int start_fd_ = -1;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_NET_PAIR_H_
