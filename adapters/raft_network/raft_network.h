#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_

// RaftNetwork connects a C++ port of etcd-raft to Hawser.
//
//   hawser::RaftNetwork<raftpb::Message> network({step, unreachable, snapshot_result, removed});
//   absl::Status status = network.Start(options, addresses);
//   network.SetMembers(conf_state, index);
//   while (running) {
//     network.Deliver(time_until_next_tick);
//     ...  // Tick, take the Ready, and store its entries.
//     network.Send(std::move(ready.messages));
//     ...  // Apply its committed entries, and call SetMembers after each change.
//   }
//
// docs/plug_in.md is the guide, and examples/ready_loop.cc is a whole program.

#include <chrono>
#include <cstddef>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "adapters/raft_network/internal/backlog.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/internal/nodes.h"
#include "adapters/raft_network/internal/removals.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "adapters/raft_network/raft_groups.h"
#include "transport/transport.h"

namespace hawser {

// The network of one Raft. It is a RaftGroups with one thread and the group 0, in which a member
// that leaves the group also leaves the cluster. raft_groups.h describes Message and Fields, and
// raft_callbacks.h the functions of the Raft.
//
// Call Start or Create first. Afterwards, any thread can call each method except Deliver.
template <typename Message, typename Fields = raft_network_internal::DefaultFields<Message>>
class RaftNetwork {
 public:
  using NodeId = hawser::NodeId;
  using Raft = RaftCallbacks<Message>;

  // Further messages are dropped, which a Raft tolerates. Requests of clients get about half of the
  // places. Options::leased_bytes_max limits the bytes of the waiting messages, and slows their
  // sender down instead.
  static constexpr size_t kWaitingMessagesMax =
      raft_network_internal::Backlog::kOpenPlaces + raft_network_internal::Backlog::kGroupPlaces;

  explicit RaftNetwork(Raft raft) : raft_(std::move(raft)), groups_(SettingsOf(raft_)) {
    groups_.on_refused_ = [this](NodeId node) {
      if (refusing_.Add(node)) groups_.inboxes_.PostToThread(0, [this] { CheckRemoval(); });
    };
  }

  // Lets the application dial the addresses that begin with "app://", as RaftHandler::OnDial
  // describes. The event loop calls `dial`. Call this method before Start.
  void SetDialer(std::function<void(const DialRequest&)> dial) {
    groups_.SetDialer(std::move(dial));
  }

  // Creates the transport, whose endpoints can then be registered before Start. Deliver runs the
  // handlers of those without an executor, and the callbacks of calls.
  // Sets flow_rules. Unless the Raft has `wake`, LoopMode::kThread becomes kShared.
  // Errors: those of Transport::Create, and InvalidArgument if the Raft lacks a function.
  absl::Status Create(Options options) {
    Raft raft = raft_;
    raft.wake = nullptr;
    raft.on_removed = [this] { End(); };
    absl::Status status = raft_network_internal::CheckCallbacks(raft, options);
    if (status.ok()) status = groups_.Create(std::move(options));
    if (!status.ok()) return status;
    status = groups_.AddGroup(kGroup, /*thread=*/0, std::move(raft));
    replica_ = groups_.inboxes_.Find(kGroup);
    return status;
  }

  // Starts the transport that Create has made. `addresses` has "host:port" of each known member,
  // and can have this node. `removed` is what removed() has returned before a restart.
  // Errors: those of Transport::SetPeerOnDemand and Start.
  absl::Status Start(const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    if (replica_ == nullptr) return absl::FailedPreconditionError("call Create first");
    RemoveNodes(removed);
    for (const auto& [node, address] : addresses) addressed_.Add(node);
    return groups_.Start(addresses);
  }

  // Calls Create and Start.
  absl::Status Start(Options options, const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    const absl::Status status = Create(std::move(options));
    return status.ok() ? Start(addresses, removed) : status;
  }

  // Returns the transport, for calls, connections, the admin server and Stop.
  Transport* transport() { return groups_.transport(); }

  // Sets or changes the address of a member. Ignores an empty address, that of this node, and that
  // of a removed member.
  void SetAddress(NodeId node, const std::string& address) {
    addressed_.Add(node);
    groups_.SetAddress(node, address);
  }

  // Takes the Raft's ConfState: at the start, after each applied change, and after each installed
  // snapshot. `index` is that of the entry or snapshot from which the state comes. It is 0 only for
  // the first members, and for an empty state. A state is ignored if an earlier one had a higher
  // index. If you have not stored the index of your latest state, begin with the state of the
  // Raft's snapshot.
  //
  // A member that has left all lists of a later state is removed: its connections are refused from
  // now on, and its on_removed runs when a majority of the voters refuses them. Its id cannot be
  // used again. Sync the commit index of a removal first: after a power loss, this voter could need
  // that member again.
  //
  // If its fields have other names than in plain_fields.h, copy them to a struct with those names.
  // Otherwise, a struct fails the build, and a protobuf message removes nobody and logs a warning.
  template <typename ConfState>
  void SetMembers(const ConfState& conf_state, uint64_t index) {
    const std::vector<NodeId> departed = groups_.UpdateMembers(replica_.get(), conf_state, index);
    // The refusal of a member that leaves as well would say nothing about those that remain.
    if (!absl::c_linear_search(departed, replica_->id())) {
      groups_.RemoveNodes({departed.begin(), departed.end()});
    }
    if (!refusing_.All().empty()) groups_.inboxes_.PostToThread(0, [this] { CheckRemoval(); });
  }

  // Returns the ids of the removed members. Store them with each snapshot, so that a member that
  // was down during its removal learns of it.
  std::set<NodeId> removed() const { return groups_.removed(); }

  // Takes the removed members of a snapshot that the Raft has installed.
  void RemoveNodes(const std::set<NodeId>& nodes) {
    groups_.RemoveNodes(nodes);
    if (nodes.count(replica_->id()) != 0) ReportRemoval();
  }

  // Sends a message of any type without blocking. A message to this member reaches its `step`. A
  // later Deliver reports a refusal or a loss, and the log says why a message can never be sent.
  // Snapshots and large entries are copied unless you move their message.
  void Send(const Message& message) { groups_.Send(kGroup, message); }
  void Send(Message&& message) { groups_.Send(kGroup, std::move(message)); }

  // Sends all messages of a Ready, which is faster than one by one. `messages` is a container of
  // messages, or of plain or smart pointers to them.
  template <typename Messages, typename = decltype(std::begin(std::declval<Messages&>())),
            typename = std::enable_if_t<!std::is_convertible_v<Messages, Message>>>
  void Send(Messages&& messages) {
    groups_.Send(kGroup, std::forward<Messages>(messages));
  }

  // Passes everything that has arrived to the Raft. If there is nothing, waits up to `patience`.
  // Runs the event loop even without waiting, so do not hold a lock that Options::log_sink takes.
  // If a callback throws, the next call continues behind it.
  // If this member has been removed, also waits up to 5 s until its last messages have arrived.
  void Deliver(std::chrono::nanoseconds patience = {}) { groups_.Deliver(/*thread=*/0, patience); }

  // Makes the current Deliver return, or the next one return without waiting, for example after a
  // client has put a proposal into your queue.
  void Wake() { groups_.Wake(/*thread=*/0); }

 private:
  using Groups = RaftGroups<Message, Fields>;

  static constexpr GroupId kGroup = 0;

  static typename Groups::Settings SettingsOf(const Raft& raft) {
    typename Groups::Settings settings;
    if (raft.wake) settings.wake = [&raft](int) { raft.wake(); };
    return settings;
  }

  // Runs in Deliver, so that the Raft has passed its first ConfState.
  void CheckRemoval() {
    std::vector<NodeId> voters = replica_->With(
        [](raft_network_internal::SharedState& state) { return state.members.lists().voters; });
    if (voters.empty()) {
      absl::c_set_difference(addressed_.All(), removed(), std::back_inserter(voters));
    }
    if (raft_network_internal::MajorityKnows(voters, replica_->id(), refusing_.All())) {
      ReportRemoval();
    }
  }

  void ReportRemoval() { raft_network_internal::ReportRemoval(&groups_.inboxes_, replica_.get()); }

  void End() {
    groups_.removed_.Add(replica_->id());
    // A leader's last messages tell the other members of its removal.
    transport()->Stop(absl::Seconds(5));
    groups_.RemoveGroup(kGroup);
    if (raft_.on_removed) raft_.on_removed();
  }

  const Raft raft_;
  raft_network_internal::NodeSet addressed_;
  raft_network_internal::NodeSet refusing_;  // These nodes have removed this one.
  std::shared_ptr<raft_network_internal::Replica<Message>> replica_;
  Groups groups_;  // Is destroyed first, because its callbacks use the other members.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_
