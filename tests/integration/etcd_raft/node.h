#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_NODE_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_NODE_H_

// A process of a store with many groups, in the loop of docs/many_groups.md.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "examples/shard_state.h"
#include "tests/integration/etcd_raft/observer.h"
#include "tests/integration/etcd_raft/replica.h"
#include "transport/options.h"

namespace hawser::etcd_raft {

// A group that returns to a node gets a replica of a later generation there.
inline uint64_t ReplicaId(NodeId node, uint64_t generation) { return generation << 16 | node; }
inline NodeId NodeOf(uint64_t replica) { return replica & 0xffff; }

// Opens the state of a group. It may create files in the directory of the node.
using OpenState =
    std::function<std::unique_ptr<example::ShardState>(const std::filesystem::path&, GroupId)>;

// Owns a network and the replicas in one directory. Keeps no list of the replicas that it has
// deleted. Not thread-safe.
class Node {
 public:
  // Starts the replicas that `directory` has.
  Node(const Options& options, std::filesystem::path directory, ReplicaSettings settings,
       OpenState open_state, Observer* observer);
  ~Node();

  // Adds this node's replica of a new group.
  void Bootstrap(GroupId group, const std::vector<uint64_t>& voters);

  // Runs one round of the Ready loop.
  void Turn(bool ticks);

  // Returns null if the node has no replica of `group`.
  Replica* Find(GroupId group);

  void SetAddress(NodeId node, const std::string& address);
  Transport* transport() { return network_.transport(); }

 private:
  Network::Settings NetworkSettings();
  std::filesystem::path DirectoryOf(GroupId group) const;
  void OnUnknownReplica(ReplicaName name);
  void Create(ReplicaName name, const std::vector<uint64_t>& first_voters);
  void Open(ReplicaName name, const std::vector<uint64_t>& first_voters);
  void Delete(GroupId group);

  const NodeId id_;
  const std::filesystem::path directory_;
  const OpenState open_state_;
  const Replica::Home home_;
  std::map<GroupId, std::unique_ptr<Replica>> replicas_;
  Network network_;  // Is destroyed first, because its callbacks use the replicas.
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_NODE_H_
