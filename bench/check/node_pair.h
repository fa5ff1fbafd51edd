#ifndef HAWSER_BENCH_CHECK_NODE_PAIR_H_
#define HAWSER_BENCH_CHECK_NODE_PAIR_H_

// Starts and controls the two nodes of a check.

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "bench/check/check.pb.h"
#include "bench/check/check_plan.h"
#include "bench/replication/member_process.h"

namespace hawser::bench::check {

// A NodePair passes requests to the node of each machine, and knows their last states. Each method
// returns Fault() as soon as a node has received something wrong, or has ended, and Symptom() if a
// node does not respond.
//
// There is one per check, and one during a probe of the fabric. It owns the processes. Threads: the
// main thread.
class NodePair {
 public:
  // Starts the nodes, and waits until they use RDMA. Returns NotReady() if they do not.
  absl::Status Start(const CheckPlan& plan);

  // Sends a request to node 0 or 1, or to both.
  absl::Status Ask(int node, const NodeRequest& request);
  absl::Status AskBoth(const NodeRequest& request);

  // Updates the states until `done` returns true. Returns DeadlineExceeded after `patience`.
  absl::Status WaitUntil(absl::Duration patience, const std::function<bool()>& done);
  // Updates the states for `time`.
  absl::Status Watch(absl::Duration time);
  // Waits until the traffic has ended and was confirmed. Returns Fault() if an entry has neither
  // arrived nor been reported as lost, and Symptom() if the traffic does not end.
  absl::Status Drain();

  const NodeState& state(int node) const { return states_[node]; }
  bool on_rdma() const { return states_[0].on_rdma() && states_[1].on_rdma(); }
  // Returns how often the stream has left RDMA.
  uint64_t departures() const { return states_[0].upgrades() - states_[0].on_rdma(); }
  // Returns the number of messages that were reported as lost.
  uint64_t lost() const { return states_[0].lost() + states_[1].lost(); }
  // Returns why there is no RDMA link.
  std::string RdmaText() const;

 private:
  absl::Status StartNode(const CheckPlan& plan, int node, const Credentials& credentials);
  absl::Status Exchange(int node, const std::string& request);

  std::array<std::unique_ptr<MemberProcess>, 2> processes_;
  std::array<NodeState, 2> states_;
};

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_NODE_PAIR_H_
