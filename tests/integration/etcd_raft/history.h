#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_HISTORY_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_HISTORY_H_

// Knows which state each group must have at each index.

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/integration/etcd_raft/memory_state.h"
#include "tests/integration/etcd_raft/observer.h"

namespace hawser::etcd_raft {

// Applies each committed entry once to a state that never sees a snapshot or a restart. Fails the
// test if a replica has another entry or another state at any index, or if a member is removed
// although its group lists it. One instance observes all nodes.
class History : public Observer {
 public:
  struct Group {
    std::vector<std::string> entries;  // The type and data of each, from index 1.
    raftpb::ConfState members;         // The latest.
    std::set<uint64_t> joined;
    std::set<uint64_t> removed;
    int installations = 0;
  };

  const Group& Of(GroupId group) { return groups_[group]; }
  uint64_t LastIndex(GroupId group) { return Of(group).entries.size(); }
  // Returns true if the group has committed `command` behind the index `after`.
  bool HasCommitted(GroupId group, const std::string& command, uint64_t after = 0);

  void OnJoined(ReplicaName replica) override { groups_[replica.group].joined.insert(replica.id); }
  void OnRemoved(ReplicaName replica) override;
  void OnEntry(ReplicaName replica, const raftpb::Entry& entry,
               const raftpb::ConfState& members) override;
  void OnState(ReplicaName replica, const example::ShardState& state) override;
  void AfterInstallation(ReplicaName replica) override { ++groups_[replica.group].installations; }

 private:
  struct Model {
    MemoryState state;
    std::vector<std::string> summaries = {""};  // Of the state at each index, from 0.
  };

  std::map<GroupId, Group> groups_;
  std::map<GroupId, Model> models_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_HISTORY_H_
