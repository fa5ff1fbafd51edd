#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_OBSERVER_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_OBSERVER_H_

// Lets a test follow what the replicas of a node do.

#include <cstdint>

#include "examples/shard_state.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "transport/types.h"

namespace hawser::etcd_raft {

struct ReplicaName {
  GroupId group = 0;
  uint64_t id = 0;
};

// All methods run on the thread of the node's Rafts.
class Observer {
 public:
  virtual ~Observer() = default;

  // Runs when on_unknown_replica has created a replica.
  virtual void OnJoined(ReplicaName replica) {}
  // Runs for on_removed, or when a later replica replaces this one.
  virtual void OnRemoved(ReplicaName replica) {}
  // Runs after each applied entry. `members` reflects that entry.
  virtual void OnEntry(ReplicaName replica, const raftpb::Entry& entry,
                       const raftpb::ConfState& members) {}
  // Runs after the start, after each installation, and after each applied entry.
  virtual void OnState(ReplicaName replica, const example::ShardState& state) {}
  virtual void BeforeInstallation(ReplicaName replica) {}
  virtual void AfterInstallation(ReplicaName replica) {}
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_OBSERVER_H_
