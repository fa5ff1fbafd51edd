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
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/converted_raft.h"
#include "adapters/raft_network/internal/group_node.h"
#include "adapters/raft_network/internal/outbox.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser {

// Owns the transport, and a queue for each thread of the application. Message is a protobuf class
// or a plain struct. Fields converts it: protobuf_fields.h and plain_fields.h have the defaults,
// and describe how to write another conversion.
//
// Call Start or Create first. Afterwards, any thread can call each method unless its comment says
// otherwise.
template <typename Message, typename Fields = raft_network_internal::DefaultFields<Message>>
class RaftGroups {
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

  explicit RaftGroups(Settings settings)
      : spares_(std::max(settings.threads, 0)), node_(Convert(std::move(settings))) {
    raft_network_internal::RequireConvertible<Message, Fields>();
  }
  // No thread may be inside another method.
  virtual ~RaftGroups() = default;

  // --- The node ---

  // Lets the application dial the addresses that begin with "app://", as RaftHandler::OnDial
  // describes. The event loop calls `dial`. Call this method before Start.
  void SetDialer(std::function<void(const DialRequest&)> dial) { node_.SetDialer(std::move(dial)); }

  // Creates the transport. Endpoints and groups can then be added before Start. Sets flow_rules.
  // With one thread, Deliver also runs the handlers of endpoints without an executor, and the
  // callbacks of calls. Without `wake`, LoopMode::kThread then becomes kShared.
  // Errors: those of Transport::Create.
  absl::Status Create(Options options) { return node_.Create(std::move(options)); }

  // Starts the transport that Create has made. `addresses` has "host:port" of each known node, and
  // can have this one. `removed` is what removed() has returned before a restart.
  // Errors: those of Transport::SetPeerOnDemand and Start.
  absl::Status Start(const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    return node_.Start(addresses, removed);
  }

  // Calls Create and Start.
  absl::Status Start(Options options, const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    const absl::Status status = Create(std::move(options));
    return status.ok() ? Start(addresses, removed) : status;
  }

  // Returns the transport, for calls, connections, the admin server and Stop.
  Transport* transport() { return node_.transport(); }

  // Sets or changes the address of a node. Ignores an empty address, that of this node, and that of
  // a removed node.
  void SetAddress(NodeId node, const std::string& address) { node_.SetAddress(node, address); }

  // Refuses the connections of `nodes` from now on. Their ids cannot be used again. A node that
  // leaves a group, or all of them, is not removed without this call.
  void RemoveNodes(const std::set<NodeId>& nodes) { node_.RemoveNodes(nodes); }

  std::set<NodeId> removed() const { return node_.removed(); }

  // --- Groups ---

  // Adds this node's replica of `group`, whose callbacks run in the Deliver of `thread`. It gets
  // the requests for votes that have arrived for the group within the last second.
  // Errors: AlreadyExists, InvalidArgument (the message names what is missing), FailedPrecondition
  // (there is no transport).
  absl::Status AddGroup(GroupId group, int thread, Raft raft) {
    auto callbacks = raft_network_internal::TakePlainCallbacks(&raft);
    return node_.AddGroup(group, thread, std::move(callbacks),
                          std::make_unique<raft_network_internal::ConvertedRaft<Message, Fields>>(
                              &raft, spares_.data()));
  }

  // Forgets this node's replica of `group`, and cancels its snapshots. Only the group's thread may
  // call this method, also in a callback. No further callback of the replica runs, except inside a
  // Send that another thread has begun.
  void RemoveGroup(GroupId group) { node_.RemoveGroup(group); }

  // Passes `group` and what waits for it to `thread`, whose Deliver can run its callbacks at once.
  // Only the group's present thread may call this method.
  // Errors: NotFound, InvalidArgument.
  absl::Status MoveGroup(GroupId group, int thread) { return node_.MoveGroup(group, thread); }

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
    node_.SetMembers(group, raft_network_internal::CheckedConfigurationOf(conf_state), index);
  }

  // --- Messages ---

  // Sends a message of any type without blocking, or a container of messages or of plain or smart
  // pointers to them. A message to the replica itself reaches its `step`. A later Deliver reports a
  // refusal or a loss, and the log says why a message can never be sent. Snapshots and large
  // entries are copied unless you move their message or its vector.
  template <typename Messages>
  void Send(GroupId group, Messages&& messages) {
    Outbox::Send(node_.groups(), group, std::forward<Messages>(messages));
  }

  // Like Send for each pair of a group and its messages in the container `readies`, but much
  // faster, because this thread encodes them into one bundle for each peer and lane.
  template <typename Readies>
  void SendBatch(Readies&& readies) {
    Outbox::SendBatch(node_.groups(), std::forward<Readies>(readies));
  }

  // Passes everything that has arrived for the groups of `thread` to their Rafts. If there is
  // nothing, waits up to `patience`. Only `thread` may call this method, at least once for each
  // tick. If a callback throws, the next call continues behind it. With one thread, this runs the
  // event loop even without waiting, so do not hold a lock that Options::log_sink takes. Inside its
  // own callbacks, it runs only handlers and the callbacks of calls.
  void Deliver(int thread, std::chrono::nanoseconds patience = {}) {
    node_.Deliver(thread, patience);
  }

  // Makes the current Deliver of `thread` return, or the next one return without waiting, for
  // example after a client has put a proposal into your queue.
  void Wake(int thread) { node_.Wake(thread); }

 private:
  using Outbox = raft_network_internal::Outbox<Message, Fields>;

  static raft_network_internal::GroupSettings Convert(Settings settings) {
    raft_network_internal::GroupSettings converted;
    converted.threads = settings.threads;
    converted.node_of = std::move(settings.node_of);
    converted.wake = std::move(settings.wake);
    if (!settings.on_unknown_replica) return converted;
    converted.on_unknown_replica = [report = std::move(settings.on_unknown_replica)](
                                       GroupId group, NodeId from, const MessageView& view) {
      return raft_network_internal::Convey<Message, Fields>(
          view, [&](const Message& message) { report(group, from, message); });
    };
    return converted;
  }

  std::vector<raft_network_internal::SpareEntries<Message, Fields>> spares_;  // By thread.
  raft_network_internal::GroupNode node_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_GROUPS_H_
