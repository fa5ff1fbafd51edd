#include "tests/integration/etcd_raft/node.h"

#include <fstream>
#include <utility>

#include "base/check.h"
#include "examples/shard_snapshots.h"

namespace hawser::etcd_raft {

namespace fs = std::filesystem;

Node::Node(const Options& options, fs::path directory, ReplicaSettings settings,
           OpenState open_state, Observer* observer)
    : id_(options.node_id),
      directory_(std::move(directory)),
      open_state_(std::move(open_state)),
      home_{std::move(settings), &network_, observer},
      network_(NetworkSettings()) {
  fs::create_directories(directory_ / "groups");
  example::PrepareIncoming(directory_ / "incoming");
  HAWSER_CHECK(network_.Create(options).ok());
  for (const fs::path& path : fs::directory_iterator(directory_ / "groups")) {
    ReplicaName name = {std::stoull(path.filename())};
    std::ifstream(path / "id") >> name.id;
    Open(name, {});
  }
  HAWSER_CHECK(network_.Start(/*addresses=*/{}).ok());
}

Node::~Node() = default;

void Node::Bootstrap(GroupId group, const std::vector<uint64_t>& voters) {
  Create({group, id_}, voters);
}

void Node::Turn(bool ticks) {
  network_.Deliver(/*thread=*/0);
  for (const auto& [group, replica] : replicas_) {
    if (ticks) replica->Tick();
    replica->HandleReadies();
  }
}

Replica* Node::Find(GroupId group) {
  const auto found = replicas_.find(group);
  return found == replicas_.end() ? nullptr : found->second.get();
}

void Node::SetAddress(NodeId node, const std::string& address) {
  network_.SetAddress(node, address);
}

Network::Settings Node::NetworkSettings() {
  Network::Settings settings;
  settings.node_of = [](GroupId, uint64_t replica) { return NodeOf(replica); };
  settings.on_unknown_replica = [this](GroupId group, NodeId, const raftpb::Message& message) {
    OnUnknownReplica({group, message.to()});
  };
  return settings;
}

fs::path Node::DirectoryOf(GroupId group) const {
  return directory_ / "groups" / std::to_string(group);
}

void Node::OnUnknownReplica(ReplicaName name) {
  if (const Replica* const present = Find(name.group)) {
    if (name.id < present->name().id) return;
    Delete(name.group);
  }
  Create(name, {});
  home_.observer->OnJoined(name);
}

void Node::Create(ReplicaName name, const std::vector<uint64_t>& first_voters) {
  HAWSER_CHECK(fs::create_directory(DirectoryOf(name.group)));
  std::ofstream(DirectoryOf(name.group) / "id") << name.id;
  Open(name, first_voters);
}

void Node::Open(ReplicaName name, const std::vector<uint64_t>& first_voters) {
  std::unique_ptr<Replica>& replica = replicas_[name.group];
  replica = std::make_unique<Replica>(home_, name, DirectoryOf(name.group),
                                      open_state_(directory_, name.group));
  Network::Raft raft = replica->Callbacks();
  raft.on_removed = [this, name] { Delete(name.group); };
  raft.snapshot_directory = directory_ / "incoming";
  HAWSER_CHECK(network_.AddGroup(name.group, /*thread=*/0, std::move(raft)).ok());
  replica->Start(first_voters);
}

void Node::Delete(GroupId group) {
  home_.observer->OnRemoved(Find(group)->name());
  network_.RemoveGroup(group);
  Find(group)->state().Delete();
  replicas_.erase(group);
  fs::remove_all(DirectoryOf(group));
}

}  // namespace hawser::etcd_raft
