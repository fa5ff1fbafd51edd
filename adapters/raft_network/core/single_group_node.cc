// Implements SingleGroupNode, in which a member that leaves the group also leaves the cluster. Its
// former peers refuse its connections, and so it learns of its removal.

#include <iterator>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "adapters/raft_network/core/groups.h"
#include "adapters/raft_network/core/nodes.h"
#include "adapters/raft_network/internal/group_node.h"

namespace hawser::raft_network_internal {

struct SingleGroupNode::State {
  NodeSet addressed;
  NodeSet refusing;  // These nodes have removed this one.
  SharedReplica replica;
  std::function<void()> on_removed;  // That of the application.
};

SingleGroupNode::SingleGroupNode(std::function<void()> wake)
    : state_(std::make_unique<State>()), node_(SettingsOf(std::move(wake))) {}

SingleGroupNode::~SingleGroupNode() = default;

GroupSettings SingleGroupNode::SettingsOf(std::function<void()> wake) {
  GroupSettings settings;
  settings.kind = GroupSettings::Kind::kSingleGroup;
  if (wake) settings.wake = [wake = std::move(wake)](int) { wake(); };
  settings.on_refused = [this](NodeId node) {
    if (state_->refusing.Add(node)) CheckRemovalLater();
  };
  return settings;
}

absl::Status SingleGroupNode::Create(Options options, PlainCallbacks callbacks,
                                     std::unique_ptr<PortedRaft> raft) {
  std::function<void()> on_removed = std::exchange(callbacks.on_removed, [this] { End(); });
  callbacks.has_wake = false;
  absl::Status status = CheckCallbacks(callbacks, options);
  if (status.ok()) status = node_.Create(std::move(options));
  if (!status.ok()) return status;
  state_->on_removed = std::move(on_removed);
  status = node_.AddGroup(kGroup, /*thread=*/0, std::move(callbacks), std::move(raft));
  state_->replica = node_.groups()->inboxes().Find(kGroup);
  return status;
}

absl::Status SingleGroupNode::Start(const std::map<NodeId, std::string>& addresses,
                                    const std::set<NodeId>& removed) {
  if (state_->replica == nullptr) return absl::FailedPreconditionError("call Create first");
  RemoveNodes(removed);
  for (const auto& [node, address] : addresses) state_->addressed.Add(node);
  return node_.Start(addresses, {});
}

void SingleGroupNode::SetAddress(NodeId node, const std::string& address) {
  state_->addressed.Add(node);
  node_.SetAddress(node, address);
}

void SingleGroupNode::SetMembers(const Configuration& lists, uint64_t index) {
  Replica* const replica = state_->replica.get();
  const std::vector<NodeId> departed = node_.groups()->UpdateMembers(replica, lists, index);
  // The refusal of a member that leaves as well would say nothing about those that remain.
  if (!absl::c_linear_search(departed, replica->id())) {
    node_.RemoveNodes({departed.begin(), departed.end()});
  }
  if (!state_->refusing.All().empty()) CheckRemovalLater();
}

void SingleGroupNode::RemoveNodes(const std::set<NodeId>& nodes) {
  node_.RemoveNodes(nodes);
  Replica* const replica = state_->replica.get();
  if (nodes.count(replica->id()) != 0) node_.groups()->inboxes().PostRemoval(replica);
}

// The check runs in Deliver, so that the Raft has passed its first ConfState.
void SingleGroupNode::CheckRemovalLater() {
  node_.groups()->inboxes().PostToThread(0, [this] {
    Replica* const replica = state_->replica.get();
    std::vector<NodeId> voters =
        replica->WithMembers([](MemberState& state) { return state.membership.lists().voters; });
    if (voters.empty()) {
      absl::c_set_difference(state_->addressed.All(), node_.removed(), std::back_inserter(voters));
    }
    if (MajorityKnows(voters, replica->id(), state_->refusing.All())) {
      node_.groups()->inboxes().PostRemoval(replica);
    }
  });
}

void SingleGroupNode::End() {
  node_.groups()->removed().Add(state_->replica->id());
  // A leader's last messages tell the other members of its removal.
  node_.transport()->Stop(absl::Seconds(5));
  node_.RemoveGroup(kGroup);
  if (state_->on_removed) state_->on_removed();
}

}  // namespace hawser::raft_network_internal
