#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_OUTBOX_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_OUTBOX_H_

// Takes each message of a Ready to its destination: a peer, the storage, or the replica itself.

#include <cstddef>
#include <functional>
#include <iterator>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/receiver.h"
#include "adapters/raft_network/internal/replica.h"
#include "adapters/raft_network/internal/sender.h"
#include "adapters/raft_network/internal/snapshots.h"
#include "adapters/raft_network/internal/warnings.h"
#include "codec/message_view.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

// Each call of Send has one instance, on any thread. Finish must be its last call.
template <typename Message, typename Fields>
class Outbox {
 public:
  // The parts of the network.
  struct Parts {
    Transport* transport;
    Inboxes<Message>* inboxes;
    Receiver<Message, Fields>* receiver;
    SentSnapshots<Message, Fields>* snapshots;
    Warnings* warnings;
  };

  explicit Outbox(const Parts& parts) : parts_(parts), sender_(std::move(IdleSender())) {
    if (sender_ == nullptr) sender_ = std::make_unique<Sender>();
    sender_->Begin(parts.transport, parts.warnings);
  }

  // Takes a message, or a container of messages or of pointers to them. They must stay valid until
  // Finish. Moves from a message or a vector that is an rvalue.
  template <typename Messages>
  void Add(GroupId group, Messages&& messages) {
    if (last_ == nullptr || last_->group() != group) last_ = parts_.inboxes->Find(group);
    const Shared& replica = last_;
    if (replica == nullptr) {
      return parts_.warnings->Repeat(
          "no group", absl::StrCat("messages of group ", group,
                                   " are not sent, because this node has no replica of it"));
    }
    if constexpr (kIsMessage<std::decay_t<Messages>>) {
      AddOne(replica, std::forward<Messages>(messages));
    } else if constexpr (std::is_same_v<Messages, std::vector<Message>>) {
      for (Message& each : messages) AddOne(replica, std::move(each));
    } else {
      AddAll(replica, std::begin(messages), std::end(messages));
    }
  }

  void Finish() {
    for (const auto& [group, to] : sender_->Finish()) {
      if (const Shared replica = parts_.inboxes->Find(group)) {
        parts_.receiver->ReportUnreachable(replica.get(), to);
      }
    }
    IdleSender() = std::move(sender_);
  }

 private:
  using Shared = std::shared_ptr<Replica<Message>>;

  template <typename T>
  static constexpr bool kIsMessage = std::is_same_v<Message, T> || std::is_base_of_v<Message, T>;
  // Copying this many bytes can take a millisecond, in which the Raft sends no heartbeat.
  static constexpr size_t kLentBytesMin = 2 << 20;

  // Keeps the memory of a sender for the thread's next call.
  static std::unique_ptr<Sender>& IdleSender() {
    thread_local std::unique_ptr<Sender> sender;
    return sender;
  }

  // Returns a message that stays valid after the call of Send.
  template <typename Reference>
  static Message Keep(Reference&& message) {
    using Source = std::conditional_t<kHasSnapshotArena<Message>, const Message&, Reference&&>;
    return Message(static_cast<Source>(message));
  }

  template <typename Iterator>
  void AddAll(const Shared& replica, Iterator each, Iterator end) {
    for (; each != end; ++each) {
      if constexpr (kIsMessage<std::decay_t<decltype(*each)>>) {
        static_assert(std::is_reference_v<decltype(*each)>, "the container must hold its messages");
        AddOne(replica, *each);
      } else {
        AddOne(replica, **each);
      }
    }
  }

  // Moves from `message` only if it is an rvalue, and is large or stays in this process.
  template <typename Reference>
  void AddOne(const Shared& replica, Reference&& message) {
    ViewStorage* const storage = sender_->NewStorage();
    MessageView view = Fields::ViewOf(message, &storage->entries);
    const bool is_for_storage =
        view.type == MessageType::kStorageAppend || view.type == MessageType::kStorageApply;
    if (is_for_storage && replica->raft().store) {
      return replica->raft().store(Keep(std::forward<Reference>(message)));
    }
    if (view.to == replica->id()) {
      return parts_.receiver->PutOwn(replica.get(), view, Keep(std::forward<Reference>(message)));
    }
    if (view.type == MessageType::kSnap) {
      return parts_.snapshots->Send(parts_.transport, replica,
                                    Keep(std::forward<Reference>(message)));
    }
    if (is_for_storage) {
      return sender_->Refuse(replica->group(), view, "the Raft lacks the function `store`");
    }
    const NodeId node = replica->NodeOfReplica(view.to);
    if constexpr (std::is_same_v<Reference, Message> && kOwnsEntries<Message, Fields>) {
      if (view.context.empty() && EntryBytes(view) >= kLentBytesMin) {
        return Lend(node, replica->group(), std::forward<Reference>(message));
      }
    }
    const absl::Status status = Conversion<Message, Fields>::AddFurther(message, storage, &view);
    if (!status.ok()) return sender_->Refuse(replica->group(), view, status.message());
    sender_->Add(node, replica->group(), view);
  }

  void Lend(NodeId node, GroupId group, Message message) {
    using Lent = std::pair<Message, ViewStorage>;
    const auto lent = std::make_shared<Lent>(std::move(message), ViewStorage());
    MessageView view = Fields::ViewOf(lent->first, &lent->second.entries);
    const absl::Status status =
        Conversion<Message, Fields>::AddFurther(lent->first, &lent->second, &view);
    if (!status.ok()) return sender_->Refuse(group, view, status.message());
    sender_->Lend(node, group, view, lent);
  }

  const Parts parts_;
  std::unique_ptr<Sender> sender_;
  Shared last_;  // The replica of the last call of Add, or null.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_OUTBOX_H_
