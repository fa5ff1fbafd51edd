#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REPLICA_STATUS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REPLICA_STATUS_H_

// ReplicaStatus shows the threads and the empty replicas to the admin server.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "base/mutex.h"
#include "transport/internal/group_states.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. Thread-safe.
class ReplicaStatus final : public ReplicaSource {
 public:
  ReplicaStatus(const Context* context, const Inboxes* inboxes)
      : context_(context), inboxes_(inboxes) {}

  // Records whether the node has a replica of `group` whose ConfState is empty.
  void SetEmpty(GroupId group, bool is_empty);

  std::vector<GroupId> EmptyGroups(GroupId first, size_t count) override;
  void Complete(GroupStates* states) override;

 private:
  const Context* const context_;
  const Inboxes* const inboxes_;
  Mutex mu_;
  // When each empty replica was last found to have heard a message.
  absl::btree_map<GroupId, int64_t> heard_ns_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REPLICA_STATUS_H_
