#include "adapters/raft_network/core/replica_status.h"

namespace hawser::raft_network_internal {

void ReplicaStatus::SetEmpty(GroupId group, bool is_empty) {
  MutexLock lock(&mu_);
  if (is_empty) {
    heard_ns_.try_emplace(group, context_->clock->NowNs());
  } else {
    heard_ns_.erase(group);
  }
}

std::vector<GroupId> ReplicaStatus::EmptyGroups(GroupId first, size_t count) {
  MutexLock lock(&mu_);
  std::vector<GroupId> groups;
  for (auto at = heard_ns_.lower_bound(first); at != heard_ns_.end() && groups.size() < count;
       ++at) {
    groups.push_back(at->first);
  }
  return groups;
}

void ReplicaStatus::Complete(GroupStates* states) {
  states->threads = inboxes_->DescribeThreads();
  const int64_t now_ns = context_->clock->NowNs();
  for (GroupState& state : states->groups) {
    bool has_heard = false;
    inboxes_->WithReplica(state.group, [&](Replica* replica) {
      state.thread = replica->thread();
      has_heard = state.members.empty() && replica->TakeHeard(Replica::kForStatus);
    });
    if (!state.members.empty()) continue;
    MutexLock lock(&mu_);
    const auto found = heard_ns_.find(state.group);
    if (found == heard_ns_.end()) continue;
    if (has_heard) found->second = now_ns;
    state.empty_ms = (now_ns - found->second) / kMs;
  }
}

}  // namespace hawser::raft_network_internal
