#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_REPLICA_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_REPLICA_H_

// etcd-raft over RaftGroups, with the snapshots of examples/shard_snapshots.h.

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "adapters/raft_network/raft_groups.h"
#include "examples/shard_snapshots.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/integration/etcd_raft/observer.h"
#include "tests/integration/etcd_raft/raw_node.h"

namespace hawser::etcd_raft {

using Network = RaftGroups<raftpb::Message>;

struct ReplicaSettings {
  RaftConfig raft;
  // A new member ignores a snapshot that does not list it, so it can then join only from the log.
  bool takes_snapshot_after_changes = true;
  // If true, a replica stores its latest ConfState, and passes that first when it restarts.
  bool passes_latest_members = false;
};

// One replica of a group, with its Raft, its state and its snapshots. All of these outlast a
// restart in its directory. Only the thread of its node uses it.
class Replica {
 public:
  // What the replicas of a node share.
  struct Home {
    ReplicaSettings settings;
    Network* network = nullptr;
    Observer* observer = nullptr;
  };

  Replica(Home home, ReplicaName name, const std::filesystem::path& directory,
          std::unique_ptr<example::ShardState> state);

  // Returns the callbacks, except on_removed and snapshot_directory.
  Network::Raft Callbacks();

  // Passes the members to the network, which must have the group. Only a replica of a new group
  // has `first_voters`.
  void Start(const std::vector<uint64_t>& first_voters);

  void Tick();
  void HandleReadies();

  // Takes a snapshot. With `compacts`, also drops the entries that it covers.
  void TakeSnapshot(bool compacts = true);

  bool Leads() { return raft_.Status().leader == name_.id; }

  ReplicaName name() const { return name_; }
  RawNode& raft() { return raft_; }
  example::ShardState& state() { return *state_; }
  uint64_t applied_index() const { return applied_index_; }
  const raftpb::ConfState& members() const { return members_; }
  std::filesystem::path snapshots_directory() const { return directory_ / "snapshots"; }
  // Returns the results of the snapshots that this replica has sent since its start.
  const std::vector<bool>& snapshot_results() const { return snapshot_results_; }

 private:
  struct Arrived {
    std::string path;
    ContentWriter::Done done;
  };

  void Handle(Ready ready);
  void Install(const raftpb::SnapshotMetadata& metadata);
  void Apply(const raftpb::Entry& entry);
  void SetMembers(const raftpb::ConfState& members, uint64_t index);
  void PassLatestMembers();

  const Home home_;
  const ReplicaName name_;
  const std::filesystem::path directory_;
  RawNode raft_;
  const std::unique_ptr<example::ShardState> state_;
  example::ShardSnapshots snapshots_;
  std::optional<Arrived> arrived_;
  uint64_t applied_index_ = 0;  // Is behind that of the state while the Raft replays its log.
  raftpb::ConfState members_;
  std::vector<bool> snapshot_results_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_REPLICA_H_
