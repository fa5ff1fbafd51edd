#include "adapters/raft_network/core/returns.h"

namespace hawser::raft_network_internal {

void Returns::OnPeerChange(NodeId node, bool up) {
  if (!up) {
    connected_.erase(node);
    MutexLock lock(&mu_);
    for (Thread& thread : threads_) thread.nodes.erase(node);
    return;
  }
  // The transport also reports each switch to another link.
  if (!connected_.insert(node).second || !is_enabled_) return;
  for (int thread = 0; thread < inboxes_->threads(); ++thread) {
    {
      MutexLock lock(&mu_);
      threads_[thread].nodes.insert(node);
      ++threads_[thread].queued_reports;
    }
    inboxes_->PostToThread(thread, [this, thread] { Report(thread); });
  }
}

// The last queued call handles all nodes in one pass over the groups. An earlier one could overtake
// the report of an outage that has ended.
void Returns::Report(int thread) {
  std::set<NodeId> nodes;
  {
    MutexLock lock(&mu_);
    if (--threads_[thread].queued_reports == 0) nodes.swap(threads_[thread].nodes);
  }
  if (nodes.empty()) return;
  for (const SharedReplica& replica : inboxes_->ReplicasOf(thread)) {
    if (!replica->callbacks().report_reachable) continue;
    for (const uint64_t id : replica->ReplicasOn(nodes)) {
      if (replica->thread() == thread) replica->callbacks().report_reachable(id);
    }
  }
}

}  // namespace hawser::raft_network_internal
