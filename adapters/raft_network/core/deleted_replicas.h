#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELETED_REPLICAS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELETED_REPLICAS_H_

// Remembers the replicas that the application has deleted lately.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <set>
#include <utility>

#include "transport/types.h"

namespace hawser::raft_network_internal {

// A deleted replica has confirmed nothing to a leader that was elected without it. Such a leader
// still lists it if the other nodes delete the group later, or apply the removal later.
//
// The Inboxes own one. Thread-safe.
class DeletedReplicas {
 public:
  static constexpr size_t kReplicasMax = 65536;

  // Forgets the oldest replica if there are too many.
  void Add(GroupId group, uint64_t replica) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!replicas_.emplace(group, replica).second) return;
    order_.emplace_back(group, replica);
    if (order_.size() <= kReplicasMax) return;
    replicas_.erase(order_.front());
    order_.pop_front();
  }

  bool Contains(GroupId group, uint64_t replica) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return replicas_.count({group, replica}) != 0;
  }

 private:
  using Key = std::pair<GroupId, uint64_t>;

  mutable std::mutex mutex_;
  std::set<Key> replicas_;
  std::deque<Key> order_;  // The oldest first.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELETED_REPLICAS_H_
