#ifndef HAWSER_TESTS_INTEGRATION_VERSION_0_3_4_RAFT_NETWORK_H_
#define HAWSER_TESTS_INTEGRATION_VERSION_0_3_4_RAFT_NETWORK_H_

// An application's copy of examples/raft_network.h of version 0.3.4. Its nodes must work with
// those of every later version, so this file never changes.

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "hawser/base/log.h"
#include "hawser/transport/content_io.h"
#include "hawser/transport/transport.h"

namespace version_0_3_4 {

// Converts a protobuf class with the field names and the numbers of the types in etcd's raftpb.
// Fields that are not named here do not arrive, so add any that your Raft has. struct_fields.h
// converts a plain struct.
template <typename Message>
struct ProtobufFields {
  // Returns a view of `message` without its snapshot. The view refers to `entries`.
  static hawser::MessageView ViewOf(const Message& message,
                                    std::vector<hawser::EntryView>* entries) {
    hawser::MessageView view;
    view.type = static_cast<hawser::MessageType>(message.type());
    view.to = message.to();
    view.from = message.from();
    view.term = message.term();
    view.log_term = message.logterm();
    view.index = message.index();
    view.commit = message.commit();
    view.reject = message.reject();
    view.reject_hint = message.rejecthint();
    // The codec predicts no append with a context, and a view of an empty string is a context.
    if (!message.context().empty()) view.context = message.context();
    for (const auto& entry : message.entries()) {
      const auto type = static_cast<hawser::EntryType>(entry.type());
      entries->push_back({entry.term(), entry.index(), type, 0, entry.data(), {}});
    }
    view.entries = *entries;
    return view;
  }

  // Returns a copy of `view` without its snapshot.
  static Message CopyOf(const hawser::MessageView& view) {
    Message message;
    message.set_type(static_cast<decltype(message.type())>(view.type));
    message.set_to(view.to);
    message.set_from(view.from);
    message.set_term(view.term);
    message.set_logterm(view.log_term);
    message.set_index(view.index);
    message.set_commit(view.commit);
    message.set_reject(view.reject);
    message.set_rejecthint(view.reject_hint);
    if (!view.context.empty()) message.set_context(std::string(view.context));
    for (const hawser::EntryView& each : view.entries) {
      auto* const entry = message.add_entries();
      entry->set_term(each.term);
      entry->set_index(each.index);
      entry->set_type(static_cast<decltype(entry->type())>(each.type));
      entry->set_data(std::string(each.data));
    }
    return message;
  }

  static std::string SnapshotMetadata(const Message& message) {
    return message.snapshot().metadata().SerializeAsString();
  }
  static absl::string_view SnapshotData(const Message& message) {
    return message.snapshot().data();
  }
  // Returns false if `metadata` is malformed.
  static bool SetSnapshot(const std::string& metadata, std::string data, Message* message) {
    message->mutable_snapshot()->set_data(std::move(data));
    return message->mutable_snapshot()->mutable_metadata()->ParseFromString(metadata);
  }
};

// The network of one Raft. Owns the transport, and a queue of what the transport has received.
//
// Call Start first, and all methods on the Raft's thread.
template <typename Message, typename Fields = ProtobufFields<Message>>
class RaftNetwork : private hawser::RaftHandler {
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
    std::function<void()> on_removed;  // This node has left the cluster. The transport has stopped.
    // Optional, for a Raft with an event loop: must make its thread call Deliver, and not block.
    // Runs on any thread, until the network is destroyed.
    std::function<void()> wake = nullptr;
  };

  explicit RaftNetwork(Raft raft) : raft_(std::move(raft)) {}

  // Starts the transport. `addresses` has "host:port" of each known member, and can have this node.
  absl::Status Start(hawser::Options options, const std::map<NodeId, std::string>& addresses) {
    // Disconnects a former member whose removal this node has skipped with a snapshot.
    if (options.peer_idle_ms == 0) options.peer_idle_ms = 5000;
    options_ = std::move(options);
    auto transport = hawser::Transport::Create(options_, this);
    if (!transport.ok()) return transport.status();
    transport_ = *std::move(transport);
    for (const auto& [node, address] : addresses) {
      if (absl::Status status = SetPeer(node, address); !status.ok()) return status;
    }
    return transport_->Start();
  }

  // Returns the transport, for the admin server and for Stop.
  hawser::Transport* transport() { return transport_.get(); }

  // Sets or changes the address of a member. Ignores an empty address, and that of this node.
  void SetAddress(NodeId node, const std::string& address) { WarnOf(SetPeer(node, address)); }

  // Handles a committed removal. The removed node is refused from now on, and its on_removed runs.
  void RemoveMember(NodeId node) {
    if (node == options_.node_id) return Put([](Inbox& inbox) { inbox.removed = true; });
    std::unique_lock<std::mutex> lock(mutex_);
    removed_.insert(node);
    lock.unlock();
    transport_->RemovePeer(node).IgnoreError();  // The node need not be a peer.
  }

  // Takes the ids of the Raft's ConfState: at the start, and after each change and each snapshot.
  template <typename Ids = std::vector<NodeId>>
  void SetMembers(const Ids& voters, const Ids& learners = {}) {
    std::vector<hawser::GroupMember> members;
    for (const NodeId node : voters) members.push_back({node, /*votes=*/true});
    for (const NodeId node : learners) members.push_back({node, /*votes=*/false});
    WarnOf(transport_->SetMembers(kGroup, std::move(members)));
  }

  // Sends a message of any type without blocking. A later Deliver reports a refusal or a loss.
  void Send(Message message) {
    entries_.clear();
    const hawser::MessageView view = Fields::ViewOf(message, &entries_);
    if (view.type == hawser::MessageType::kSnap) return SendSnapshot(std::move(message));
    if (!SendWithinLimits(view)) OnUnreachable(view.to, {});
  }

  // Passes everything that has arrived to the Raft. If there is nothing, waits up to `patience`.
  // If this member has been removed, also waits up to 5 s until its last messages have arrived.
  void Deliver(std::chrono::nanoseconds patience = {}) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (patience.count() > 0) arrived_.wait_for(lock, patience, [this] { return has_work_; });
    Inbox inbox = std::exchange(inbox_, {});
    has_work_ = false;
    lock.unlock();

    for (const SnapshotResult& result : inbox.results) {
      // The Raft would take an older result for that of the latest snapshot, and replace that one.
      const bool latest = result.number == snapshots_sent_[result.node];
      if (latest) raft_.report_snapshot(result.node, result.succeeded);
    }
    for (const NodeId node : inbox.unreachable) raft_.report_unreachable(node);
    for (hawser::OwnedMessage& each : inbox.messages) {
      const hawser::OwnedMessage message = std::move(each);  // Releases its memory after the step.
      raft_.step(Fields::CopyOf(message.view()));
    }
    if (inbox.snapshot != nullptr) StepSnapshot(std::move(*inbox.snapshot));
    if (inbox.dropped > 0 && hawser::LogThis(++overflows_)) {
      WarnOf(absl::ResourceExhaustedError(
          absl::StrCat("the Raft is too slow, so its queue has dropped ", inbox.dropped,
                       " messages (overflows so far: ", overflows_, ")")));
    }
    if (!inbox.removed) return;
    // A leader's last messages tell the others of its removal. Until then, they count its vote.
    transport_->Stop(absl::Seconds(5));
    raft_.on_removed();
  }

 private:
  static constexpr hawser::GroupId kGroup = 0;

  struct SnapshotResult {
    NodeId node;
    uint64_t number;  // Counts the snapshots for `node`.
    bool succeeded;
  };
  struct ReceivedSnapshot {
    Message message;
    std::string metadata;
    std::string data;
    hawser::ContentWriter::Done done;  // Reports a failure if it is destroyed without a call.
  };
  // What waits for Deliver.
  struct Inbox {
    std::vector<SnapshotResult> results;
    std::set<NodeId> unreachable;
    std::vector<hawser::OwnedMessage> messages;
    size_t dropped = 0;
    std::shared_ptr<ReceivedSnapshot> snapshot;  // Only the latest one waits.
    bool removed = false;
  };

  void WarnOf(const absl::Status& status) {
    if (status.ok()) return;
    const hawser::LogScope scope(options_.node_id, &options_.log_sink);
    hawser::Log(hawser::LogLevel::kWarning, status.message());
  }

  absl::Status SetPeer(NodeId node, const std::string& address) {
    if (node == options_.node_id || address.empty()) return absl::OkStatus();
    std::unique_lock<std::mutex> lock(mutex_);
    removed_.erase(node);
    lock.unlock();
    return transport_->SetPeerOnDemand(node, {address});
  }

  // Returns false if a message is refused. Splits an append that is too large for either node,
  // because the Raft would repeat it without end.
  bool SendWithinLimits(const hawser::MessageView& view) {
    const size_t count = view.entries.size();
    auto bytes = static_cast<int64_t>(view.context.size());
    for (const hawser::EntryView& entry : view.entries) bytes += entry.data.size();
    if (view.type != hawser::MessageType::kApp || count < 2 ||
        bytes <= transport_->PayloadBytesMax(view.to, count)) {
      return transport_->Send(view.to, kGroup, view) == hawser::SendResult::kAccepted;
    }
    hawser::MessageView first = view;
    hawser::MessageView second = view;
    first.entries.remove_suffix(count - count / 2);
    first.commit = std::min(view.commit, first.entries.back().index);
    second.entries.remove_prefix(count / 2);
    second.index = first.entries.back().index;
    second.log_term = first.entries.back().term;
    return SendWithinLimits(first) && SendWithinLimits(second);
  }

  // Streams the data of the snapshot, which can exceed Options::message_bytes_max.
  void SendSnapshot(Message message) {
    auto* const held = new Message(std::move(message));
    hawser::MessageView view = Fields::ViewOf(*held, &entries_);
    const std::string metadata = Fields::SnapshotMetadata(*held);
    const hawser::SnapshotView snapshot = {{}, metadata, {}};
    view.snapshot = &snapshot;
    const hawser::Hold hold = {[](void* owned) { delete static_cast<Message*>(owned); }, held};
    const NodeId node = view.to;
    auto done = [this, node, number = ++snapshots_sent_[node]](const hawser::CallResult& result) {
      const bool succeeded = result.status == hawser::CallStatus::kOk;
      Put([&](Inbox& inbox) { inbox.results.push_back({node, number, succeeded}); });
    };
    transport_->SendSnapshot(node, kGroup, view,
                             hawser::ReadMemory(Fields::SnapshotData(*held), hold),
                             absl::InfiniteFuture(), done);
  }

  // Confirms the snapshot only after the step. An earlier probe would cause another snapshot.
  void StepSnapshot(ReceivedSnapshot snapshot) {
    if (!Fields::SetSnapshot(snapshot.metadata, std::move(snapshot.data), &snapshot.message)) {
      return std::move(snapshot.done)(absl::InvalidArgumentError("the metadata is malformed"));
    }
    raft_.step(std::move(snapshot.message));
    std::move(snapshot.done)(absl::OkStatus());
  }

  // Changes the inbox, and wakes the Raft's thread. Can be called on any thread.
  template <typename Change>
  void Put(Change change) {
    std::unique_lock<std::mutex> lock(mutex_);
    change(inbox_);
    if (std::exchange(has_work_, true)) return;
    lock.unlock();
    arrived_.notify_one();
    if (raft_.wake) raft_.wake();
  }

  void OnMessage(NodeId, hawser::GroupId, const hawser::MessageView& view,
                 hawser::Lease lease) override {
    hawser::OwnedMessage message(view, std::move(lease));
    Put([&](Inbox& inbox) {
      if (inbox.messages.size() < kWaitingMessagesMax) {
        inbox.messages.push_back(std::move(message));
      } else {
        ++inbox.dropped;
      }
    });
  }

  void OnUnreachable(NodeId node, const hawser::LossReport&) override {
    Put([node](Inbox& inbox) { inbox.unreachable.insert(node); });
  }

  std::unique_ptr<hawser::ContentWriter> OnSnapshot(NodeId, hawser::GroupId,
                                                    const hawser::MessageView& view) override {
    if (view.snapshot == nullptr) return nullptr;
    auto snapshot = std::make_shared<ReceivedSnapshot>();
    snapshot->message = Fields::CopyOf(view);
    snapshot->metadata = std::string(view.snapshot->metadata);
    incoming_ = snapshot;
    // NOLINTNEXTLINE(performance-unnecessary-value-param): `data` is moved.
    auto finished = [this, snapshot](std::string data, hawser::ContentWriter::Done done) mutable {
      snapshot->data = std::move(data);
      snapshot->done = std::move(done);
      Put([&](Inbox& inbox) { inbox.snapshot.swap(snapshot); });
      snapshot.reset();  // Fails an older snapshot that has waited, outside of the lock.
    };
    return hawser::WriteMemory(std::numeric_limits<size_t>::max(), std::move(finished));
  }

  // Takes the term of the new leader, because the Raft would ignore a snapshot of the former one.
  void OnSnapshotResumed(NodeId, hawser::GroupId, const hawser::MessageView& view) override {
    if (const auto snapshot = incoming_.lock()) snapshot->message = Fields::CopyOf(view);
  }

  bool IsRemoved(NodeId node) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return removed_.count(node) != 0;
  }

  // Hawser logs the other reasons, which an operator must correct.
  void OnRefused(NodeId, hawser::CloseReason reason, absl::string_view) override {
    if (reason != hawser::CloseReason::kPeerRemoved) return;
    Put([](Inbox& inbox) { inbox.removed = true; });
  }

  const Raft raft_;
  hawser::Options options_;
  std::vector<hawser::EntryView> entries_;     // Of the message that is being sent.
  std::map<NodeId, uint64_t> snapshots_sent_;  // By receiver.
  uint64_t overflows_ = 0;
  std::weak_ptr<ReceivedSnapshot> incoming_;  // Only the transport's thread uses it.

  std::mutex mutex_;  // Protects the next three members.
  Inbox inbox_;
  bool has_work_ = false;
  std::set<NodeId> removed_;
  std::condition_variable arrived_;

  // Is destroyed first, because its callbacks use the other members.
  std::unique_ptr<hawser::Transport> transport_;
};

}  // namespace version_0_3_4

#endif  // HAWSER_TESTS_INTEGRATION_VERSION_0_3_4_RAFT_NETWORK_H_
