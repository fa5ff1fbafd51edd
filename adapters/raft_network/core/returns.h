#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RETURNS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RETURNS_H_

// Reports the nodes that have connected to the replicas that have report_reachable.

#include <atomic>
#include <cstddef>
#include <set>
#include <vector>

#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/replica.h"
#include "base/mutex.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. Thread-safe.
class Returns {
 public:
  explicit Returns(Inboxes* inboxes) : inboxes_(inboxes), threads_(inboxes->threads()) {}

  // Must be called before a replica with report_reachable is added. Until then, a connection wakes
  // no thread.
  void Enable() { is_enabled_ = true; }
  // Only the event loop may call this method.
  void OnPeerChange(NodeId node, bool up);

 private:
  struct Thread {
    std::set<NodeId> nodes;  // These are connected, and have not been reported.
    size_t queued_reports = 0;
  };

  // Runs on `thread`.
  void Report(int thread);

  Inboxes* const inboxes_;
  std::atomic<bool> is_enabled_{false};
  std::set<NodeId> connected_;  // Belongs to the event loop.
  Mutex mu_;
  std::vector<Thread> threads_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RETURNS_H_
