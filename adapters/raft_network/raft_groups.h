#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_GROUPS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_GROUPS_H_

// RaftGroups connects many groups of a C++ port of etcd-raft, on several threads, to one transport.
//
//   hawser::RaftGroups<raftpb::Message> network({/*threads=*/4});
//   absl::Status status = network.Start(options, addresses);
//   status = network.AddGroup(group, thread, {step, unreachable, snapshot_result, removed});
//   network.SetMembers(group, conf_state, index);
//   while (running) {  // On each thread.
//     network.Deliver(thread, time_until_next_tick);
//     ...  // Tick, take the Readies of the thread's groups, and store their entries.
//     network.SendBatch(std::move(groups_and_messages));
//     ...  // Apply their committed entries, and call SetMembers after each change.
//   }
//
// docs/many_groups.md is the guide, and examples/shards.cc is a whole program.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/internal/nodes.h"
#include "adapters/raft_network/internal/outbox.h"
#include "adapters/raft_network/internal/receiver.h"
#include "adapters/raft_network/internal/removals.h"
#include "adapters/raft_network/internal/replica.h"
#include "adapters/raft_network/internal/snapshots.h"
#include "adapters/raft_network/internal/struct_check.h"
#include "adapters/raft_network/internal/type_numbers.h"
#include "adapters/raft_network/internal/warnings.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "transport/transport.h"

namespace hawser {

template <typename Message, typename Fields>
class RaftNetwork;

// Owns the transport, and a queue for each thread of the application. Message is a protobuf class
// or a plain struct. Fields converts it: protobuf_fields.h and plain_fields.h have the defaults,
// and describe how to write another conversion.
//
// Call Start or Create first. Afterwards, any thread can call each method unless its comment says
// otherwise.
template <typename Message, typename Fields = raft_network_internal::DefaultFields<Message>>
class RaftGroups : private RaftHandler {
 public:
  using NodeId = hawser::NodeId;
  using Raft = RaftCallbacks<Message>;

  struct Settings {
    // The number of threads that call Deliver. They are numbered from 0.
    int threads = 1;
    // Returns the node of a replica. Without this function, replicas have the ids of their nodes,
    // so a group cannot return to a node that it has left. Return 0 for an unknown replica: the
    // network then uses the node from which that replica has sent. Runs on any thread that calls
    // the network, and must not call it.
    std::function<NodeId(GroupId, uint64_t replica)> node_of = nullptr;
    // Deliver calls it when a leader asks for a replica that this node lacks: with a heartbeat
    // whose commit index is 0, and not for a replica that RemoveGroup has removed. The heartbeat is
    // dropped unless the function adds the replica to the same thread. That is the thread of the
    // group's present replica, or else the group modulo `threads`.
    std::function<void(GroupId, NodeId from, const Message&)> on_unknown_replica = nullptr;
    // For threads with event loops: must make `thread` call Deliver, and not block. Runs on any
    // thread, until the network is destroyed.
    std::function<void(int thread)> wake = nullptr;
  };

  explicit RaftGroups(Settings settings) : settings_(std::move(settings)) {
    if constexpr (std::is_base_of_v<PlainFields<Message>, Fields>) {
      static_cast<void>(&raft_network_internal::RequireKnownFields<Message, Fields>);
    }
    // Only a ViewOf of the application can translate the numbers.
    if constexpr (raft_network_internal::kDetected<raft_network_internal::CommonViewOf, Fields,
                                                   Message>) {
      raft_network_internal::RequireEtcdNumbers<Message>();
    }
  }
  // No thread may be inside another method.
  ~RaftGroups() override {
    receiver_.Close();
    if (transport_ != nullptr) transport_->Stop(absl::ZeroDuration());
  }

  // --- The node ---

  // Lets the application dial the addresses that begin with "app://", as RaftHandler::OnDial
  // describes. The event loop calls `dial`. Call this method before Start.
  void SetDialer(std::function<void(const DialRequest&)> dial) { dial_ = std::move(dial); }

  // Creates the transport. Endpoints and groups can then be added before Start. Sets flow_rules.
  // With one thread, Deliver also runs the handlers of endpoints without an executor, and the
  // callbacks of calls. Without `wake`, LoopMode::kThread then becomes kShared.
  // Errors: those of Transport::Create.
  absl::Status Create(Options options) {
    if (transport_ != nullptr) return absl::FailedPreconditionError("the transport exists already");
    if (settings_.threads < 1) return absl::InvalidArgumentError("threads must be at least 1");
    // Disconnects a former member of whose removal this node does not know.
    if (options.peer_idle_ms == 0) options.peer_idle_ms = 5000;
    if (options.loop_mode == LoopMode::kThread && !settings_.wake && settings_.threads == 1) {
      options.loop_mode = LoopMode::kShared;
    }
    options.flow_rules = true;
    options.memory_bytes_max = options.memory_bytes_max_or_default();
    options_ = std::move(options);
    auto transport = Transport::Create(options_, this);
    if (!transport.ok()) return transport.status();
    transport_ = *std::move(transport);
    // Each event would wake all threads that wait in the transport.
    if (options_.loop_mode == LoopMode::kShared && settings_.threads == 1) {
      inboxes_.WaitIn(transport_.get());
    }
    // RaftNetwork learns of its removal from refused connections.
    absl::Status status = on_refused_ ? absl::OkStatus() : notices_.Serve(transport_.get());
    if (settings_.threads == 1) {
      transport_->SetExecutor(
          [this](raft_network_internal::Work work) { inboxes_.PostToThread(0, std::move(work)); });
    }
    return status;
  }

  // Starts the transport that Create has made. `addresses` has "host:port" of each known node, and
  // can have this one. `removed` is what removed() has returned before a restart.
  // Errors: those of Transport::SetPeerOnDemand and Start.
  absl::Status Start(const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    if (transport_ == nullptr) return absl::FailedPreconditionError("call Create first");
    RemoveNodes(removed);
    for (const auto& [node, address] : addresses) {
      if (absl::Status status = SetPeer(node, address); !status.ok()) return status;
    }
    return transport_->Start();
  }

  // Calls Create and Start.
  absl::Status Start(Options options, const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    const absl::Status status = Create(std::move(options));
    return status.ok() ? Start(addresses, removed) : status;
  }

  // Returns the transport, for calls, connections, the admin server and Stop.
  Transport* transport() { return transport_.get(); }

  // Sets or changes the address of a node. Ignores an empty address, that of this node, and that of
  // a removed node.
  void SetAddress(NodeId node, const std::string& address) {
    warnings_.WriteError(SetPeer(node, address));
  }

  // Refuses the connections of `nodes` from now on. Their ids cannot be used again. A node that
  // leaves a group, or all of them, is not removed without this call.
  void RemoveNodes(const std::set<NodeId>& nodes) {
    for (const NodeId node : nodes) {
      removed_.Add(node);
      transport_->RemovePeer(node).IgnoreError();  // The node need not be a peer.
    }
  }

  std::set<NodeId> removed() const { return removed_.All(); }

  // --- Groups ---

  // Adds this node's replica of `group`, whose callbacks run in the Deliver of `thread`.
  // Errors: AlreadyExists, InvalidArgument (the message names what is missing), FailedPrecondition
  // (there is no transport).
  absl::Status AddGroup(GroupId group, int thread, Raft raft) {
    if (transport_ == nullptr) return absl::FailedPreconditionError("call Start or Create first");
    absl::Status status = CheckThread(thread);
    status.Update(raft_network_internal::CheckCallbacks(raft, options_));
    if (!status.ok()) return status;
    if (raft.wake) return absl::InvalidArgumentError("pass `wake` in the settings, for all groups");
    const uint64_t id = raft.replica != 0 ? raft.replica : options_.node_id;
    if (settings_.node_of ? raft.replica == 0 : id != options_.node_id) {
      return absl::InvalidArgumentError("Raft::replica and Settings::node_of need each other");
    }
    if (inboxes_.Add(
            std::make_shared<Replica>(group, id, thread, std::move(raft), &settings_.node_of))) {
      return absl::OkStatus();
    }
    return absl::AlreadyExistsError(absl::StrCat("this node has a replica of group ", group));
  }

  // Forgets this node's replica of `group`, and cancels its snapshots. Only the group's thread may
  // call this method, also in a callback. No further callback of the replica runs, except inside a
  // Send that another thread has begun.
  void RemoveGroup(GroupId group) {
    const std::shared_ptr<Replica> replica = inboxes_.Find(group);
    if (replica == nullptr) return;
    // A replica that is added next must keep its members, and a late SetMembers must add none.
    replica->With([&](SharedState& state) {
      state.is_closed = true;
      transport_->SetMembers(group, {}).IgnoreError();
    });
    transport_->ReportLeader(group, /*leader=*/0, /*term=*/0);
    receiver_.OnDeleted(*replica);
    inboxes_.Move(replica, raft_network_internal::kNoThread);
    snapshots_.CancelAll(transport_.get(), replica.get());
  }

  // Passes `group` and what waits for it to `thread`, whose Deliver can run its callbacks at once.
  // Only the group's present thread may call this method.
  // Errors: NotFound, InvalidArgument.
  absl::Status MoveGroup(GroupId group, int thread) {
    if (absl::Status status = CheckThread(thread); !status.ok()) return status;
    const std::shared_ptr<Replica> replica = inboxes_.Find(group);
    if (replica == nullptr) return absl::NotFoundError(absl::StrCat("there is no group ", group));
    inboxes_.Move(replica, thread);
    return absl::OkStatus();
  }

  // Takes the group's ConfState: after AddGroup, after each applied change, and after each
  // installed snapshot. `index` is that of the entry or snapshot from which the state comes. It is
  // 0 only for a group's first members, and for an empty state. A state is ignored if an earlier
  // one had a higher index. If you have not stored the index of your latest state, begin with the
  // state of the Raft's snapshot.
  //
  // A replica that has left all lists of a later state is removed: its messages are dropped from
  // now on, and its on_removed runs. Its id cannot return to the group. Sync the commit index of a
  // removal first: after a power loss, this voter could need that replica again.
  //
  // If its fields have other names than in plain_fields.h, copy them to a struct with those names.
  // Otherwise, a struct fails the build, and a protobuf message removes nobody and logs a warning.
  template <typename ConfState>
  void SetMembers(GroupId group, const ConfState& conf_state, uint64_t index) {
    const std::shared_ptr<Replica> replica = inboxes_.Find(group);
    if (replica == nullptr) {
      return warnings_.Repeat("no members", absl::StrCat("the members of group ", group,
                                                         " are ignored; add the group first"));
    }
    for (const uint64_t id : UpdateMembers(replica.get(), conf_state, index)) {
      if (id != replica->id()) notices_.Notify(replica.get(), id, replica->NodeOfReplica(id));
    }
    notices_.Watch(replica);
  }

  // --- Messages ---

  // Sends a message of any type without blocking, or a container of messages or of plain or smart
  // pointers to them. A message to the replica itself reaches its `step`. A later Deliver reports a
  // refusal or a loss, and the log says why a message can never be sent. Snapshots and large
  // entries are copied unless you move their message or its vector.
  template <typename Messages>
  void Send(GroupId group, Messages&& messages) {
    Outbox outbox = NewOutbox();
    outbox.Add(group, std::forward<Messages>(messages));
    outbox.Finish();
  }

  // Like Send for each pair of a group and its messages in the container `readies`, but faster,
  // because they share frames and writes.
  template <typename Readies>
  void SendBatch(Readies&& readies) {
    Outbox outbox = NewOutbox();
    for (auto& [group, messages] : readies) {
      if constexpr (std::is_lvalue_reference_v<Readies>) {
        outbox.Add(group, messages);
      } else {
        outbox.Add(group, std::move(messages));
      }
    }
    outbox.Finish();
  }

  // Passes everything that has arrived for the groups of `thread` to their Rafts. If there is
  // nothing, waits up to `patience`. Only `thread` may call this method, at least once for each
  // tick. If a callback throws, the next call continues behind it. With one thread, this runs the
  // event loop even without waiting, so do not hold a lock that Options::log_sink takes.
  void Deliver(int thread, std::chrono::nanoseconds patience = {}) {
    notices_.AskIfDue();
    receiver_.Deliver(thread, patience);
  }

  // Makes the current Deliver of `thread` return, or the next one return without waiting, for
  // example after a client has put a proposal into your queue.
  void Wake(int thread) { inboxes_.PostToThread(thread, nullptr); }

 private:
  friend class RaftNetwork<Message, Fields>;
  using Outbox = raft_network_internal::Outbox<Message, Fields>;
  using Replica = raft_network_internal::Replica<Message>;
  using SharedState = raft_network_internal::SharedState;

  Outbox NewOutbox() {
    return Outbox({transport_.get(), &inboxes_, &receiver_, &snapshots_, &warnings_});
  }

  absl::Status CheckThread(int thread) const {
    if (thread >= 0 && thread < settings_.threads) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("there is no thread ", thread, "; the last one is ", settings_.threads - 1));
  }

  absl::Status SetPeer(NodeId node, const std::string& address) {
    if (node == options_.node_id || address.empty()) return absl::OkStatus();
    if (removed_.Contains(node)) return absl::OkStatus();
    if (absl::StartsWith(address, kAppAddressPrefix) && !dial_) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the address of node ", node, " begins with app://, so call SetDialer before Start"));
    }
    return transport_->SetPeerOnDemand(node, {address});
  }

  // Returns no members if a voter has no known node, because the others would seem to be all.
  std::vector<GroupMember> NodesOf(Replica* replica,
                                   const raft_network_internal::Configuration& lists) {
    uint64_t unknown = 0;
    std::vector<GroupMember> members = raft_network_internal::MembersOf(lists, [&](uint64_t id) {
      const NodeId node = id == replica->id() ? options_.node_id : replica->NodeOfReplica(id);
      if (node == 0 && !absl::c_linear_search(lists.learners, id)) unknown = id;
      return node;
    });
    if (unknown == 0) return members;
    warnings_.Repeat(
        "node_of",
        absl::StrCat("node_of does not know ",
                     raft_network_internal::MemberName(replica->group(), unknown),
                     ", so the group has no fast elections or status until the next SetMembers"));
    return {};
  }

  // Returns the replicas that have left with this state.
  template <typename ConfState>
  std::vector<uint64_t> UpdateMembers(Replica* replica, const ConfState& conf_state,
                                      uint64_t index) {
    static_assert(raft_network_internal::kIsConfState<ConfState>,
                  "SetMembers takes the Raft's ConfState, which has `voters` or `nodes`");
    const auto lists = raft_network_internal::ConfigurationOf(conf_state);
    const bool is_whole = !raft_network_internal::HasOtherFields(conf_state);
    if (!is_whole) {
      warnings_.Repeat("ConfState", "a ConfState has an unknown field, so it removes no member");
    }
    std::vector<GroupMember> members = NodesOf(replica, lists);
    const auto change = replica->With([&](SharedState& state) {
      auto updated = state.members.Update(lists, index, is_whole);
      if (!updated.has_value()) return updated;
      // A replica that leaves must stay connected with the voters, to hear from them.
      const auto is_self = [&](const GroupMember& each) { return each.node == options_.node_id; };
      if (state.members.HasLeft(replica->id()) && !members.empty() &&
          std::none_of(members.begin(), members.end(), is_self)) {
        members.push_back({options_.node_id, /*votes=*/false});
      }
      // The only possible error is that the transport has stopped.
      if (!state.is_closed) transport_->SetMembers(replica->group(), members).IgnoreError();
      return updated;
    });
    if (!change.has_value()) return {};
    // Without members, the transport stops watching the leader.
    const auto has_regained = [&](SharedState& state) {
      return std::exchange(state.lacks_nodes, members.empty()) && !members.empty();
    };
    if (replica->With(has_regained)) {
      inboxes_.Post(replica, [replica] { replica->leader.is_reported = false; });
    }
    for (const uint64_t id : change->returned) {
      warnings_.Write(absl::StrCat(raft_network_internal::MemberName(replica->group(), id),
                                   " is refused, because it was removed before; a new member ",
                                   "needs a new id"));
    }
    return change->departed;
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& view, Lease lease) override {
    receiver_.OnMessage(from, group, view, std::move(lease));
  }
  void AfterMessages() override { inboxes_.AnnounceMessages(); }
  void OnUnreachable(NodeId node, const LossReport& report) override {
    receiver_.OnUnreachable(node, report);
  }
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& view) override {
    return receiver_.OnSnapshot(from, group, view);
  }
  void OnSnapshotResumed(NodeId from, GroupId group, const MessageView& view) override {
    receiver_.OnSnapshotResumed(from, group, view);
  }
  void OnLeaderLost(const LeaderLoss& loss) override { receiver_.OnLeaderLost(loss); }
  void OnCampaign(GroupId group, uint64_t term) override { receiver_.OnCampaign(group, term); }
  bool IsRemoved(NodeId node) override { return removed_.Contains(node); }

  // Hawser logs each refusal, which an operator must otherwise correct.
  void OnRefused(NodeId node, CloseReason reason, absl::string_view) override {
    if (reason == CloseReason::kPeerRemoved && on_refused_) on_refused_(node);
  }

  bool OnDial(const DialRequest& request) override {
    if (dial_) dial_(request);
    return static_cast<bool>(dial_);
  }

  const Settings settings_;
  std::function<void(const DialRequest&)> dial_;
  std::function<void(NodeId)> on_refused_;  // RaftNetwork sets it.
  Options options_;
  raft_network_internal::Warnings warnings_{&options_};
  raft_network_internal::NodeSet removed_;
  raft_network_internal::Inboxes<Message> inboxes_{settings_.threads, settings_.wake,
                                                   static_cast<bool>(settings_.on_unknown_replica)};
  raft_network_internal::RemovalNotices<Message> notices_{&inboxes_};
  raft_network_internal::SentSnapshots<Message, Fields> snapshots_{&inboxes_, &warnings_};
  raft_network_internal::Receiver<Message, Fields> receiver_{
      {&options_, &transport_, &inboxes_, &notices_, &warnings_},
      settings_.threads,
      settings_.on_unknown_replica};
  std::unique_ptr<Transport> transport_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_GROUPS_H_
