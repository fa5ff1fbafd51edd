#include "adapters/raft_network/core/groups.h"

#include <unistd.h>

#include <optional>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/fast_elections.h"
#include "adapters/raft_network/core/sent_snapshots.h"

namespace hawser::raft_network_internal {

absl::Status CheckCallbacks(const PlainCallbacks& raft, const Options& options) {
  if (!raft.has_step || !raft.report_unreachable || !raft.report_snapshot || !raft.on_removed) {
    return absl::InvalidArgumentError(
        "the Raft needs the functions step, report_unreachable, report_snapshot and on_removed");
  }
  if (options.fast_election != FastElection::kOff) {
    if (!raft.state || !raft.forget_leader || !raft.campaign || !raft.lease_ms.has_value()) {
      return absl::InvalidArgumentError(
          "fast_election needs the Raft's functions state, forget_leader and campaign, and its "
          "lease_ms, which is 0 if it serves no reads from a lease");
    }
    if (absl::Status status = options.ValidateLease(*raft.lease_ms); !status.ok()) return status;
  }
  if (raft.snapshot_directory.empty()) return absl::OkStatus();
  if (!raft.has_step_snapshot) {
    return absl::InvalidArgumentError("snapshot_directory needs the function step_snapshot");
  }
  if (access(absl::StrCat(raft.snapshot_directory, "/.").c_str(), W_OK) != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("snapshot_directory \"", raft.snapshot_directory,
                     "\" is not a directory in which this process can write; create it first"));
  }
  return absl::OkStatus();
}

// --- The node ---

const Options& Groups::Configure(Options options) {
  const GroupSettings& settings = context_.settings;
  // Disconnects a former member of whose removal this node does not know.
  if (options.peer_idle_ms == 0) options.peer_idle_ms = 5000;
  if (options.loop_mode == LoopMode::kThread && !settings.wake && settings.threads == 1) {
    options.loop_mode = LoopMode::kShared;
  }
  options.flow_rules = true;
  options.memory_bytes_max = options.memory_bytes_max_or_default();
  context_.options = std::move(options);
  return context_.options;
}

absl::Status Groups::Attach(Node* node) {
  context_.node = node;
  context_.clock = node->clock();
  node->SetSnapshotGate(&snapshots_);
  node->SetReplicaSource(&status_);
  const bool has_one_thread = context_.settings.threads == 1;
  // Each event would wake all threads that wait in the node.
  if (context_.options.loop_mode == LoopMode::kShared && has_one_thread) inboxes_.WaitInNode();
  if (context_.settings.kind == GroupSettings::Kind::kSingleGroup) {
    node->ServeGroups(/*bundles=*/nullptr, /*unconfirmed_bytes_max=*/0);
    return absl::OkStatus();
  }
  // One thread slows its senders down with leases. For several, Node::Charge gives a group up to a
  // third of the free memory, of which some is needed for other peers and for late confirmations.
  node->ServeGroups(this, has_one_thread ? 0 : context_.options.memory_bytes_max / 8);
  return notices_.Serve();
}

void Groups::RemoveNodes(const std::set<NodeId>& nodes) {
  for (const NodeId node : nodes) {
    removed_.Add(node);
    context_.node->RemovePeer(node).IgnoreError();  // The node need not be a peer.
  }
}

// --- Groups ---

absl::Status Groups::CheckThread(int thread) const {
  const int threads = context_.settings.threads;
  if (thread >= 0 && thread < threads) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("there is no thread ", thread, "; the last one is ", threads - 1));
}

absl::Status Groups::AddGroup(GroupId group, int thread, PlainCallbacks callbacks,
                              std::unique_ptr<PortedRaft> raft) {
  absl::Status status = CheckThread(thread);
  status.Update(CheckCallbacks(callbacks, context_.options));
  if (!status.ok()) return status;
  if (callbacks.has_wake) {
    return absl::InvalidArgumentError("pass `wake` in the settings, for all groups");
  }
  const NodeId self = context_.options.node_id;
  const uint64_t id = callbacks.replica != 0 ? callbacks.replica : self;
  if (context_.settings.node_of ? callbacks.replica == 0 : id != self) {
    return absl::InvalidArgumentError("Raft::replica and Settings::node_of need each other");
  }
  if (callbacks.report_reachable) returns_.Enable();
  const auto replica = std::make_shared<Replica>(&context_, group, id, thread, std::move(callbacks),
                                                 std::move(raft));
  if (inboxes_.Add(replica)) return absl::OkStatus();
  return absl::AlreadyExistsError(absl::StrCat("this node has a replica of group ", group));
}

void Groups::RemoveGroup(GroupId group) {
  const SharedReplica replica = inboxes_.Find(group);
  if (replica == nullptr) return;
  // A replica that is added next must keep its members, and a late SetMembers must add none.
  replica->WithMembers([&](MemberState& state) {
    state.is_closed = true;
    context_.node->SetMembers(group, {}).IgnoreError();
    status_.SetEmpty(group, false);
  });
  context_.node->ReportLeader(group, /*leader=*/0, /*term=*/0);
  inboxes_.Move(replica, kNoThread);
  CancelSnapshots(context_, replica.get());
}

absl::Status Groups::MoveGroup(GroupId group, int thread) {
  if (absl::Status status = CheckThread(thread); !status.ok()) return status;
  const SharedReplica replica = inboxes_.Find(group);
  if (replica == nullptr) return absl::NotFoundError(absl::StrCat("there is no group ", group));
  inboxes_.Move(replica, thread);
  return absl::OkStatus();
}

// --- Members ---

void Groups::SetMembers(GroupId group, const Configuration& lists, uint64_t index) {
  const SharedReplica replica = inboxes_.Find(group);
  if (replica == nullptr) {
    return context_.warnings.Repeat(
        "no members",
        absl::StrCat("the members of group ", group, " are ignored; add the group first"));
  }
  for (const uint64_t id : UpdateMembers(replica.get(), lists, index)) {
    if (id != replica->id()) notices_.Notify(replica.get(), id, replica->NodeOfReplica(id));
  }
  notices_.Watch(replica);
}

std::vector<GroupMember> Groups::NodesOf(Replica* replica, const Configuration& lists) {
  uint64_t unknown = 0;
  std::vector<GroupMember> members = MembersOf(lists, [&](uint64_t id) {
    const NodeId node = id == replica->id() ? context_.options.node_id : replica->NodeOfReplica(id);
    if (node == 0 && !absl::c_linear_search(lists.learners, id)) unknown = id;
    return node;
  });
  if (unknown == 0) return members;
  context_.warnings.Repeat(
      "node_of",
      absl::StrCat("node_of does not know ", MemberName(replica->group(), unknown),
                   ", so the group has no fast elections or status until the next SetMembers"));
  return {};
}

std::vector<uint64_t> Groups::UpdateMembers(Replica* replica, const Configuration& lists,
                                            uint64_t index) {
  if (!lists.is_whole) {
    context_.warnings.Repeat("ConfState",
                             "a ConfState has an unknown field, so it removes no member");
  }
  std::vector<GroupMember> members = NodesOf(replica, lists);
  const NodeId self = context_.options.node_id;
  // The node of a single group can wait for its operator to add it.
  const bool is_empty = members.empty() && lists.is_whole && IdsOf(lists).empty() &&
                        context_.settings.kind != GroupSettings::Kind::kSingleGroup;
  bool has_regained = false;
  const std::optional<MemberChange> change = replica->WithMembers([&](MemberState& state) {
    auto updated = state.membership.Update(lists, index);
    if (!updated.has_value()) return updated;
    state.removal.OnMembers(state.membership);
    // A replica that leaves must stay connected with the voters, to hear from them.
    const auto is_self = [&](const GroupMember& each) { return each.node == self; };
    if (state.membership.HasLeft(replica->id()) && !members.empty() &&
        absl::c_none_of(members, is_self)) {
      members.push_back({self, /*votes=*/false});
    }
    // The only possible error is that the transport has stopped.
    if (!state.is_closed) context_.node->SetMembers(replica->group(), members).IgnoreError();
    if (!state.is_closed) status_.SetEmpty(replica->group(), is_empty);
    has_regained = std::exchange(state.lacks_nodes, members.empty()) && !members.empty();
    return updated;
  });
  if (!change.has_value()) return {};
  replica->OnDeparted(change->departed);
  // Without members, the transport stops watching the leader.
  if (has_regained) inboxes_.Post(replica, [replica] { replica->leader().is_reported = false; });
  for (const uint64_t id : change->returned) {
    context_.warnings.Write(absl::StrCat(
        MemberName(replica->group(), id),
        " is refused, because it was removed before; a new member ", "needs a new id"));
  }
  return change->departed;
}

// --- Events ---

void Groups::OnLeaderLost(const LeaderLoss& loss) {
  if (const SharedReplica replica = inboxes_.Find(loss.group)) {
    inboxes_.Post(replica.get(),
                  [this, loss, to = replica.get()] { HandleLoss(context_, to, loss); });
  }
}

void Groups::OnCampaign(GroupId group, uint64_t term) {
  if (const SharedReplica replica = inboxes_.Find(group)) {
    inboxes_.Post(replica.get(), [term, to = replica.get()] { HandleCampaign(to, term); });
  }
}

// Hawser logs each refusal, which an operator must otherwise correct.
void Groups::OnRefused(NodeId node, CloseReason reason, absl::string_view) {
  if (reason == CloseReason::kPeerRemoved && context_.settings.on_refused) {
    context_.settings.on_refused(node);
  }
}

bool Groups::OnDial(const DialRequest& request) {
  if (dial_) dial_(request);
  return has_dialer();
}

}  // namespace hawser::raft_network_internal
