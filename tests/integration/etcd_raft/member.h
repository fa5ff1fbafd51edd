#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_MEMBER_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_MEMBER_H_

// etcd-raft over RaftNetwork, in the loop of docs/raft_network.md.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "adapters/raft_network/raft_network.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/integration/etcd_raft/conf_changes.h"
#include "tests/integration/etcd_raft/raw_node.h"

namespace hawser::etcd_raft {

// One member with its Raft and its network. Its state is the data of all applied commands, which a
// snapshot has in its message. Not thread-safe.
class Member {
 public:
  // What has happened since the start.
  struct Events {
    size_t received_bytes = 0;  // Of all entries, also rejected and repeated ones.
    int removals = 0;
    int snapshots_sent = 0;
    std::vector<bool> snapshot_results;
    std::set<uint64_t> unreachable;
  };

  // Continues with `log` if that exists. A member that joins has no `first_voters`.
  Member(const Options& options, const std::string& log, const RaftConfig& config,
         const Ids& first_voters, const std::set<NodeId>& removed);
  ~Member();

  // Runs one round of the Ready loop.
  void Turn();
  // Handles the Readies, without taking anything from the network.
  void HandleReadies();

  // Takes a snapshot, and drops the applied entries.
  void Compact();

  // Steps a response of `from` that no network has carried.
  void StepResponse(raftpb::MessageType type, uint64_t from, uint64_t term);

  // Runs `action` once, when the response to the next snapshot was sent, and before the network
  // learns that the snapshot is installed.
  void AfterSnapshot(std::function<void()> action) { after_snapshot_ = std::move(action); }

  bool Leads() { return raft_.Status().leader == id_; }
  bool HasAppliedAll();

  RawNode& raft() { return raft_; }
  RaftNetwork<raftpb::Message>& network() { return network_; }
  const std::string& state() const { return state_; }
  uint64_t applied_index() const { return applied_index_; }
  const raftpb::ConfState& members() const { return members_; }
  const Events& events() const { return events_; }

 private:
  RaftCallbacks<raftpb::Message> Callbacks();
  void Load(const raftpb::Snapshot& snapshot);
  void Apply(const raftpb::Entry& entry);

  const uint64_t id_;
  RawNode raft_;
  std::string state_;
  uint64_t applied_index_ = 0;
  raftpb::ConfState members_;
  Events events_;
  std::function<void()> after_snapshot_;
  RaftNetwork<raftpb::Message> network_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_MEMBER_H_
