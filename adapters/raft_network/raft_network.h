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
// docs/raft_network.md is the guide, and examples/raft_member.cc is a whole program.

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

#include "absl/status/status.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "adapters/raft_network/internal/converted_raft.h"
#include "adapters/raft_network/internal/group_node.h"
#include "adapters/raft_network/internal/outbox.h"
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
  static constexpr size_t kWaitingMessagesMax = raft_network_internal::kWaitingOfGroupMax;

  explicit RaftNetwork(Raft raft) : raft_(std::move(raft)), single_(raft_.wake) {
    raft_network_internal::RequireConvertible<Message, Fields>();
  }

  // Lets the application dial the addresses that begin with "app://", as RaftHandler::OnDial
  // describes. The event loop calls `dial`. Call this method before Start.
  void SetDialer(std::function<void(const DialRequest&)> dial) {
    single_.node().SetDialer(std::move(dial));
  }

  // Creates the transport, whose endpoints can then be registered before Start. Deliver runs the
  // handlers of those without an executor, and the callbacks of calls.
  // Sets flow_rules. Unless the Raft has `wake`, LoopMode::kThread becomes kShared.
  // Errors: those of Transport::Create, and InvalidArgument if the Raft lacks a function.
  absl::Status Create(Options options) {
    Raft raft = raft_;
    raft_network_internal::PlainCallbacks plain = raft_network_internal::TakePlainCallbacks(&raft);
    std::unique_ptr<raft_network_internal::PortedRaft> converted =
        std::make_unique<raft_network_internal::ConvertedRaft<Message, Fields>>(&raft,
                                                                                spares_.data());
    return single_.Create(std::move(options), std::move(plain), std::move(converted));
  }

  // Starts the transport that Create has made. `addresses` has "host:port" of each known member,
  // and can have this node. `removed` is what removed() has returned before a restart.
  // Errors: those of Transport::SetPeerOnDemand and Start.
  absl::Status Start(const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    return single_.Start(addresses, removed);
  }

  // Calls Create and Start.
  absl::Status Start(Options options, const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    const absl::Status status = Create(std::move(options));
    return status.ok() ? Start(addresses, removed) : status;
  }

  // Returns the transport, for calls, connections, the admin server and Stop.
  Transport* transport() { return single_.node().transport(); }

  // Sets or changes the address of a member. Ignores an empty address, that of this node, and that
  // of a removed member.
  void SetAddress(NodeId node, const std::string& address) { single_.SetAddress(node, address); }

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
    single_.SetMembers(raft_network_internal::CheckedConfigurationOf(conf_state), index);
  }

  // Returns the ids of the removed members. Store them with each snapshot, so that a member that
  // was down during its removal learns of it.
  std::set<NodeId> removed() const { return single_.node().removed(); }

  // Takes the removed members of a snapshot that the Raft has installed.
  void RemoveNodes(const std::set<NodeId>& nodes) { single_.RemoveNodes(nodes); }

  // Sends a message of any type without blocking. A message to this member reaches its `step`. A
  // later Deliver reports a refusal or a loss, and the log says why a message can never be sent.
  // Snapshots and large entries are copied unless you move their message.
  void Send(const Message& message) { Outbox::Send(single_.node().groups(), kGroup, message); }
  void Send(Message&& message) {
    Outbox::Send(single_.node().groups(), kGroup, std::move(message));
  }

  // Sends all messages of a Ready, which is faster than one by one. `messages` is a container of
  // messages, or of plain or smart pointers to them.
  template <typename Messages, typename = decltype(std::begin(std::declval<Messages&>())),
            typename = std::enable_if_t<!std::is_convertible_v<Messages, Message>>>
  void Send(Messages&& messages) {
    Outbox::Send(single_.node().groups(), kGroup, std::forward<Messages>(messages));
  }

  // Passes everything that has arrived to the Raft. If there is nothing, waits up to `patience`.
  // Runs the event loop even without waiting, so do not hold a lock that Options::log_sink takes.
  // If a callback throws, the next call continues behind it. Inside its own callbacks, it runs only
  // handlers and the callbacks of calls.
  // If this member has been removed, also waits up to 5 s until its last messages have arrived.
  void Deliver(std::chrono::nanoseconds patience = {}) {
    single_.node().Deliver(/*thread=*/0, patience);
  }

  // Makes the current Deliver return, or the next one return without waiting, for example after a
  // client has put a proposal into your queue.
  void Wake() { single_.node().Wake(/*thread=*/0); }

 private:
  using Outbox = raft_network_internal::Outbox<Message, Fields>;

  static constexpr GroupId kGroup = raft_network_internal::SingleGroupNode::kGroup;

  const Raft raft_;
  // Lies on the heap, so that the network needs no special alignment.
  std::vector<raft_network_internal::SpareEntries<Message, Fields>> spares_{1};
  raft_network_internal::SingleGroupNode single_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_
