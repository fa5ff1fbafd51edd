#ifndef HAWSER_TRANSPORT_NODE_LOG_SWEEP_H_
#define HAWSER_TRANSPORT_NODE_LOG_SWEEP_H_

// LogSweep compares the logs of all Raft groups, in steps of a fixed size.

#include <cstddef>
#include <cstdint>

#include "absl/types/span.h"
#include "transport/peer/node_shared.h"
#include "transport/status.h"
#include "transport/stream/log_ends.h"
#include "transport/types.h"

namespace hawser {

// Lets the FollowerLogs of one peer after the other sweep their groups, and then counts the groups
// that this node leads.
//
// Only a request for the status starts a sweep, so a node that nobody looks at spends neither time
// nor memory. A sweep of few groups is complete at once. Each Core has one instance. Loop thread
// only.
class LogSweep {
 public:
  // The number of slots and groups that one turn looks at.
  static constexpr size_t kStepSize = 2048;

  explicit LogSweep(NodeShared* shared) : shared_(shared) {}
  LogSweep(const LogSweep&) = delete;
  LogSweep& operator=(const LogSweep&) = delete;

  // Compares the logs of `busiest`, and starts a sweep of the others unless it is too early.
  void OnDescribe(absl::Span<const GroupStatus> busiest);
  // Forgets the log of `group`, because a new replica takes the place of one that has left.
  void Forget(GroupId group);
  // Continues a sweep. Must be called when timers run.
  void Tick();

  // Implements TransportStatus::other_groups_led.
  uint64_t groups_led() const { return groups_led_; }

 private:
  enum class Phase : uint8_t { kIdle, kPeers, kEnds };

  void Step();
  // Each of these methods returns true if its phase is complete.
  bool SweepPeers(size_t* budget);
  bool SweepEnds(size_t* budget);

  NodeShared* const shared_;
  LogEnds ends_;
  Phase phase_ = Phase::kIdle;
  NodeId next_peer_ = 0;
  int64_t started_ns_ = 0;
  int64_t next_step_ns_ = 0;
  uint64_t groups_counted_ = 0;  // The led groups that the current sweep has found.
  uint64_t groups_led_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_LOG_SWEEP_H_
