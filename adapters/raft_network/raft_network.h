#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_

// RaftNetwork connects a C++ port of etcd-raft to Hawser.
//
//   hawser::RaftNetwork<raftpb::Message> network({step, unreachable, snapshot_result, removed});
//   absl::Status status = network.Start(options, addresses);
//   network.SetMembers(conf_state);
//   while (running) {
//     network.Deliver(time_until_next_tick);
//     ...  // Tick, take the Ready, and store its entries.
//     network.Send(ready.messages);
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
#include <new>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/internal/sender.h"
#include "adapters/raft_network/internal/snapshots.h"
#include "adapters/raft_network/internal/struct_check.h"
#include "adapters/raft_network/internal/type_numbers.h"
#include "adapters/raft_network/internal/warnings.h"
#include "transport/transport.h"

namespace hawser {

// The network of one Raft, which is group 0. Owns the transport, and a queue of what the transport
// has received. Message is a protobuf class or a plain struct. Fields converts it:
// protobuf_fields.h and plain_fields.h have the defaults, and describe how to write another
// conversion.
//
// Call Start first and only once, and all methods except Wake on the Raft's thread.
template <typename Message, typename Fields = raft_network_internal::DefaultFields<Message>>
class RaftNetwork : private RaftHandler {
 public:
  using NodeId = hawser::NodeId;

  // Further messages are dropped, which a Raft tolerates. Options::leased_bytes_max limits the
  // bytes of the waiting messages, and slows their sender down instead.
  static constexpr size_t kWaitingMessagesMax = 16384;

  struct Raft {
    // Only Deliver calls these four functions. They may call all other methods.
    std::function<void(Message)> step;
    std::function<void(NodeId)> report_unreachable;
    std::function<void(NodeId, bool succeeded)> report_snapshot;
    // Runs once, when this node has left the cluster and the transport has stopped.
    std::function<void()> on_removed;
    // Optional, for a Raft with an event loop: must make its thread call Deliver, and not block.
    // Runs on any thread, until the network is destroyed.
    std::function<void()> wake = nullptr;
  };

  explicit RaftNetwork(Raft raft) : raft_(std::move(raft)) {
    if constexpr (std::is_base_of_v<PlainFields<Message>, Fields>) {
      static_cast<void>(&raft_network_internal::RequireKnownFields<Message, Fields>);
    }
    // Only a ViewOf of the application can translate the numbers.
    if constexpr (raft_network_internal::kDetected<raft_network_internal::CommonViewOf, Fields,
                                                   Message>) {
      raft_network_internal::RequireEtcdNumbers<Message>();
    }
  }

  // Starts the transport. `addresses` has "host:port" of each known member, and can have this node.
  // `removed` is what removed() has returned before a restart.
  // Sets flow_rules. Unless the Raft has `wake`, LoopMode::kThread becomes kShared.
  // Errors: those of Transport::Create, SetPeerOnDemand and Start.
  absl::Status Start(Options options, const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed = {}) {
    // Disconnects a former member of whose removal this node does not know.
    if (options.peer_idle_ms == 0) options.peer_idle_ms = 5000;
    if (options.loop_mode == LoopMode::kThread && !raft_.wake) {
      options.loop_mode = LoopMode::kShared;
    }
    options.flow_rules = true;
    options_ = std::move(options);
    auto transport = Transport::Create(options_, this);
    if (!transport.ok()) return transport.status();
    transport_ = *std::move(transport);
    sender_.emplace(transport_.get(), &warnings_);
    if (options_.loop_mode == LoopMode::kShared) inbox_.WaitIn(transport_.get());
    for (const NodeId node : removed) Remove(node, Cause::kRestored);
    for (const auto& [node, address] : addresses) {
      if (absl::Status status = SetPeer(node, address); !status.ok()) return status;
    }
    return transport_->Start();
  }

  // Returns the transport, for the admin server and for Stop.
  Transport* transport() { return transport_.get(); }

  // Sets or changes the address of a member. Ignores an empty address, that of this node, and that
  // of a removed member.
  void SetAddress(NodeId node, const std::string& address) {
    warnings_.WriteError(SetPeer(node, address));
  }

  // Takes the Raft's ConfState: at the start, after each applied change, and after each installed
  // snapshot. A member that has left all its lists is removed: its connections are refused from now
  // on, and its on_removed runs. Its id cannot be used again. So pass the states in the order of
  // the log, and begin with the one from which the Raft replays it.
  //
  // If its fields have other names than in plain_fields.h, copy them to a struct with those names.
  // Otherwise, a struct fails the build, and a protobuf message removes nobody and logs a warning.
  template <typename ConfState>
  void SetMembers(const ConfState& conf_state) {
    static_assert(raft_network_internal::kIsConfState<ConfState>,
                  "SetMembers takes the Raft's ConfState, which has `voters` or `nodes`");
    const auto lists = raft_network_internal::ConfigurationOf(conf_state);
    if (raft_network_internal::HasOtherFields(conf_state)) {
      warnings_.Repeat("ConfState", "a ConfState has an unknown field, so it removes no member");
    } else {
      RemoveDeparted(lists);
    }
    ShowMembers(lists);
  }

  // Returns the ids of the removed members. Store them with each snapshot and pass them to Start,
  // so that a member that was down during its removal learns of it. Thread-safe.
  std::set<NodeId> removed() const { return removed_.All(); }

  // Sends a message of any type without blocking. A later Deliver reports a refusal or a loss, and
  // the log says why a message can never be sent. Snapshots and large entries are copied unless you
  // move their message.
  void Send(const Message& message) { SendAll(&message, &message + 1); }
  void Send(Message&& message) {
    SendAll(std::make_move_iterator(&message), std::make_move_iterator(&message + 1));
  }

  // Sends all messages of a Ready, which is faster than one by one. `messages` is a container of
  // messages, or of plain or smart pointers to them.
  template <typename Messages, typename = decltype(std::begin(std::declval<Messages&>())),
            typename = std::enable_if_t<!std::is_convertible_v<Messages, Message>>>
  void Send(Messages&& messages) {
    if constexpr (std::is_same_v<Messages, std::vector<Message>>) {
      SendAll(std::make_move_iterator(messages.begin()), std::make_move_iterator(messages.end()));
    } else {
      SendAll(std::begin(messages), std::end(messages));
    }
  }

  // Passes everything that has arrived to the Raft. If there is nothing, waits up to `patience`.
  // Runs the event loop even without waiting, so do not hold a lock that Options::log_sink, or the
  // callback of one of your calls, takes.
  // If this member has been removed, also waits up to 5 s until its last messages have arrived.
  void Deliver(std::chrono::nanoseconds patience = {}) {
    Arrivals arrivals = inbox_.Take(patience);
    for (const auto& [node, result] : arrivals.results) {
      if (!result.succeeded) snapshots_.LogFailure(node, result.error);
      raft_.report_snapshot(node, result.succeeded);
    }
    for (const NodeId node : arrivals.unreachable) raft_.report_unreachable(node);
    for (OwnedMessage& each : arrivals.messages) {
      const OwnedMessage message = std::move(each);  // Releases its memory after the step.
      Step(message.view());
    }
    if (arrivals.snapshot != nullptr) Snapshots::Step(std::move(*arrivals.snapshot), raft_.step);
    if (arrivals.dropped > 0) {
      warnings_.Repeat("overflow", absl::StrCat("the Raft is too slow, so its queue has dropped ",
                                                arrivals.dropped, " messages in an overflow"));
    }
    if (arrivals.with_other_group.has_value()) {
      warnings_.Repeat("group", absl::StrCat("messages of node ", *arrivals.with_other_group,
                                             " are dropped, because their group is not 0"));
    }
    if (!arrivals.removed || std::exchange(ended_, true)) return;
    // A leader's last messages tell the others of its removal. Until then, they count its vote.
    transport_->Stop(absl::Seconds(5));
    raft_.on_removed();
  }

  // Makes the current Deliver return, or the next one return without waiting. Call it on any
  // thread, for example after a client has put a proposal into your queue.
  void Wake() {
    inbox_.Put([](Arrivals&) {});
  }

 private:
  using Conversion = raft_network_internal::Conversion<Message, Fields>;
  using Snapshots = raft_network_internal::Snapshots<Message, Fields>;
  using Arrivals = raft_network_internal::Arrivals<Message>;
  using Cause = raft_network_internal::RemovedIds::Cause;

  // Copying this many bytes can take a millisecond, in which the Raft sends no heartbeat.
  static constexpr size_t kLentBytesMin = 2 << 20;

  absl::Status SetPeer(NodeId node, const std::string& address) {
    if (node == options_.node_id || address.empty()) return absl::OkStatus();
    if (removed_.Contains(node)) return absl::OkStatus();
    return transport_->SetPeerOnDemand(node, {address});
  }

  void RemoveDeparted(const raft_network_internal::Configuration& lists) {
    for (const NodeId node : departures_.Update(options_.node_id, lists)) {
      Remove(node, Cause::kDeparted);
    }
    // A restored id is not suspicious, because the Raft can replay the time before its removal.
    for (const GroupMember& member : raft_network_internal::MembersOf(lists)) {
      if (!removed_.HasCause(member.node, Cause::kDeparted)) continue;
      warnings_.Write(absl::StrCat("member ", member.node, " is refused, because it was removed ",
                                   "before; a new member needs a new id"));
    }
  }

  void ShowMembers(const raft_network_internal::Configuration& lists) {
    if (ended_) return;
    warnings_.WriteError(transport_->SetMembers(raft_network_internal::kGroup,
                                                raft_network_internal::MembersOf(lists)));
    const bool joint = !lists.voters_outgoing.empty();
    if (!std::exchange(shows_outgoing_, joint) && !joint) return;
    warnings_.WriteError(transport_->SetMembers(
        raft_network_internal::kOutgoingGroup,
        raft_network_internal::MembersOf({lists.voters_outgoing, {}, {}, {}})));
  }

  void Remove(NodeId node, Cause cause) {
    removed_.Add(node, cause);
    if (node == options_.node_id) return PutRemoved();
    transport_->RemovePeer(node).IgnoreError();  // The node need not be a peer.
  }

  template <typename Iterator>
  void SendAll(Iterator each, Iterator end) {
    sender_->Begin();
    for (; each != end; ++each) {
      using Element = std::decay_t<decltype(*each)>;
      if constexpr (std::is_same_v<Message, Element> || std::is_base_of_v<Message, Element>) {
        static_assert(std::is_reference_v<decltype(*each)>, "the container must hold its messages");
        Add(*each);
      } else {
        Add(**each);
      }
    }
    for (const NodeId node : sender_->Finish()) PutUnreachable(node);
  }

  // Moves from `message` only if it is an rvalue, and a snapshot or large.
  template <typename Reference>
  void Add(Reference&& message) {
    raft_network_internal::ViewStorage* const storage = sender_->NewStorage();
    MessageView view = Fields::ViewOf(message, &storage->entries);
    if (view.type == MessageType::kSnap) {
      using Source = std::conditional_t<raft_network_internal::kHasSnapshotArena<Message>,
                                        const Message&, Reference&&>;
      return snapshots_.Send(transport_.get(), Message(static_cast<Source>(message)));
    }
    if constexpr (std::is_same_v<Reference, Message> &&
                  raft_network_internal::kOwnsEntries<Message, Fields>) {
      if (view.context.empty() && raft_network_internal::EntryBytes(view) >= kLentBytesMin) {
        return Lend(std::forward<Reference>(message));
      }
    }
    const absl::Status status = Conversion::AddFurther(message, storage, &view);
    if (!status.ok()) return sender_->Refuse(view, status.message());
    sender_->Add(view);
  }

  void Lend(Message message) {
    using Lent = std::pair<Message, raft_network_internal::ViewStorage>;
    const auto lent =
        std::make_shared<Lent>(std::move(message), raft_network_internal::ViewStorage());
    MessageView view = Fields::ViewOf(lent->first, &lent->second.entries);
    const absl::Status status = Conversion::AddFurther(lent->first, &lent->second, &view);
    if (!status.ok()) return sender_->Refuse(view, status.message());
    sender_->Lend(view, lent);
  }

  void Step(const MessageView& view) {
    std::optional<Message> message;
#ifdef __cpp_exceptions
    // The transport has seen memory for this copy, but the application can have used it since.
    try {
      message = Conversion::Read(view);
    } catch (const std::bad_alloc&) {
      return warnings_.Repeat("memory", absl::StrCat("a message of member ", view.from,
                                                     " is dropped, because there is no memory"));
    }
#else
    message = Conversion::Read(view);
#endif
    if (!message.has_value()) {
      return warnings_.Repeat("further fields",
                              absl::StrCat("a message of member ", view.from, " is dropped, ",
                                           "because it has a field that this node cannot read"));
    }
    raft_.step(*std::move(message));
  }

  void PutUnreachable(NodeId node) {
    inbox_.Put([node](Arrivals& arrivals) { arrivals.unreachable.insert(node); });
  }

  void PutRemoved() {
    inbox_.Put([](Arrivals& arrivals) { arrivals.removed = true; });
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& view, Lease lease) override {
    if (group != raft_network_internal::kGroup) {
      return inbox_.Put([from](Arrivals& arrivals) { arrivals.with_other_group = from; });
    }
    OwnedMessage message(view, std::move(lease));
    inbox_.Put([&](Arrivals& arrivals) {
      if (arrivals.messages.size() < kWaitingMessagesMax) {
        arrivals.messages.push_back(std::move(message));
      } else {
        ++arrivals.dropped;
      }
    });
  }

  void OnUnreachable(NodeId node, const LossReport& report) override {
    bool concerns_raft = report.groups.empty();
    for (const GroupLoss& loss : report.groups) {
      concerns_raft |= loss.group == raft_network_internal::kGroup;
    }
    if (concerns_raft) PutUnreachable(node);
  }

  std::unique_ptr<ContentWriter> OnSnapshot(NodeId, GroupId group,
                                            const MessageView& view) override {
    return group == raft_network_internal::kGroup ? snapshots_.Receive(view) : nullptr;
  }

  void OnSnapshotResumed(NodeId, GroupId, const MessageView& view) override {
    snapshots_.Resume(view);
  }

  bool IsRemoved(NodeId node) override { return removed_.Contains(node); }

  // Hawser logs the other reasons, which an operator must correct.
  void OnRefused(NodeId, CloseReason reason, absl::string_view) override {
    if (reason == CloseReason::kPeerRemoved) PutRemoved();
  }

  const Raft raft_;
  Options options_;
  raft_network_internal::Warnings warnings_{&options_};
  raft_network_internal::Inbox<Message> inbox_{raft_.wake};
  Snapshots snapshots_{&inbox_, &warnings_};
  std::optional<raft_network_internal::Sender> sender_;  // Exists after Start.
  raft_network_internal::Departures departures_;
  raft_network_internal::RemovedIds removed_;
  bool shows_outgoing_ = false;  // The transport has the group of the outgoing voters.
  bool ended_ = false;           // on_removed has run.

  // Is destroyed first, because its callbacks use the other members.
  std::unique_ptr<Transport> transport_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_NETWORK_H_
