#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_OUTBOX_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_OUTBOX_H_

// Converts the messages of a Ready to views, and passes these to the library.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <new>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/converted_raft.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/group_node.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// Each call of Send or SendBatch has one instance, on any thread.
template <typename Message, typename Fields>
class Outbox {
 public:
  // Takes a message, or a container of messages or of pointers to them. Moves from a message or a
  // vector that is an rvalue.
  template <typename Messages>
  static void Send(Groups* groups, GroupId group, Messages&& messages) {
    Outbox outbox(groups, /*has_several_groups=*/false);
    outbox.views_.Begin({&group, 1});
    outbox.Add(0, std::forward<Messages>(messages));
    outbox.views_.Finish();
  }

  // Like Send for each pair of a group and its messages.
  template <typename Readies>
  static void SendBatch(Groups* groups, Readies&& readies) {
    using std::begin;
    using std::end;
    auto each = begin(readies);
    auto ahead = each;
    Outbox outbox(groups, /*has_several_groups=*/ahead != end(readies) && ++ahead != end(readies));
    for (ahead = each; each != end(readies);) {
      std::array<GroupId, ViewOutbox::kGroupsMax> ids;
      size_t count = 0;
      for (; count < ids.size() && ahead != end(readies); ++ahead) {
        const auto& [group, messages] = *ahead;
        ids[count++] = group;
      }
      outbox.views_.Begin({ids.data(), count});
      for (size_t position = 0; position < count; ++position, ++each) {
        auto& [group, messages] = *each;
        if constexpr (std::is_lvalue_reference_v<Readies>) {
          outbox.Add(position, messages);
        } else {
          outbox.Add(position, std::move(messages));
        }
      }
    }
    outbox.views_.Finish();
  }

 private:
  using Raft = ConvertedRaft<Message, Fields>;

  template <typename T>
  static constexpr bool kIsMessage = std::is_same_v<Message, T> || std::is_base_of_v<Message, T>;

  // While the thread copies large appends, it sends no heartbeat and no small append. But the event
  // loop frees lent entries, so many small ones are rather copied.
  static bool IsWorthLending(const MessageView& view) {
    const size_t bytes_min = std::min<size_t>(2 << 20, (252 + 4 * view.entries.size()) << 10);
    return EntryBytes(view) >= bytes_min && view.context.empty();
  }

  Outbox(Groups* groups, bool has_several_groups) : views_(groups, has_several_groups) {}

  const Raft& raft() const { return static_cast<const Raft&>(*replica_.raft); }

  // Returns a message that stays valid after the call of Send.
  template <typename Reference>
  static Message Keep(Reference&& message) {
    using Source = std::conditional_t<kHasSnapshotArena<Message>, const Message&, Reference&&>;
    return Message(static_cast<Source>(message));
  }

  template <typename Messages>
  void Add(size_t position, Messages&& messages) {
    replica_ = views_.Select(position);
    if (replica_.raft == nullptr) return;
    if constexpr (kIsMessage<std::decay_t<Messages>>) {
      AddOne(std::forward<Messages>(messages));
    } else if constexpr (std::is_same_v<Messages, std::vector<Message>>) {
      for (Message& each : messages) AddOne(std::move(each));
    } else {
      AddAll(std::begin(messages), std::end(messages));
    }
  }

  template <typename Iterator>
  void AddAll(Iterator each, Iterator end) {
    for (; each != end; ++each) {
      if constexpr (kIsMessage<std::decay_t<decltype(*each)>>) {
        static_assert(std::is_reference_v<decltype(*each)>, "the container must hold its messages");
        AddOne(*each);
      } else {
        AddOne(**each);
      }
    }
  }

  // Moves from `message` only if it is an rvalue, and is large or stays in this process.
  template <typename Reference>
  void AddOne(Reference&& message) {
    ViewStorage* const storage = views_.place().storage;
    storage->entries.clear();
    // An assignment would copy the view.
    MessageView& view =
        *new (views_.place().view) MessageView(Fields::ViewOf(message, &storage->entries));
    const bool is_for_storage =
        view.type == MessageType::kStorageAppend || view.type == MessageType::kStorageApply;
    if (is_for_storage && raft().store()) {
      return raft().store()(Keep(std::forward<Reference>(message)));
    }
    if (view.to == replica_.id) return AddOwn(view, Keep(std::forward<Reference>(message)));
    if (view.type == MessageType::kSnap) return AddSnapshot(Keep(std::forward<Reference>(message)));
    if (is_for_storage) return views_.Refuse(view, "the Raft lacks the function `store`");
    if constexpr (std::is_same_v<Reference, Message> && kOwnsEntries<Message, Fields>) {
      if (IsWorthLending(view)) return Lend(std::forward<Reference>(message));
    }
    if (Conversion<Message, Fields>::IsUsual(message, view)) return views_.Add();
    const absl::Status status = Conversion<Message, Fields>::AddFurther(message, storage, &view);
    status.ok() ? views_.Add() : views_.Refuse(view, status.message());
  }

  void AddOwn(const MessageView& view, Message message) {
    views_.AddOwn(view, [step = &raft().step(), message = std::move(message)]() mutable {
      (*step)(std::move(message));
    });
  }

  void AddSnapshot(Message message) {
    const auto held = std::make_shared<Message>(std::move(message));
    OutgoingSnapshot snapshot;
    snapshot.view = Fields::ViewOf(*held, &snapshot.storage.entries);
    snapshot.files = raft().find_snapshot() ? raft().find_snapshot()(*held) : SnapshotFiles();
    const absl::Status status = Conversion<Message, Fields>::AddFurtherOfSnapshot(
        held.get(), &snapshot.storage, &snapshot.view);
    if (snapshot.files.ok() && !status.ok()) snapshot.files = status;
    snapshot.metadata = Fields::SnapshotMetadata(*held);
    snapshot.data = Fields::SnapshotData(*held);
    snapshot.message = held;
    views_.AddSnapshot(&snapshot);
  }

  void Lend(Message message) {
    using Lent = std::pair<Message, ViewStorage>;
    const auto lent = std::make_shared<Lent>(std::move(message), ViewStorage());
    MessageView view = Fields::ViewOf(lent->first, &lent->second.entries);
    const absl::Status status =
        Conversion<Message, Fields>::AddFurther(lent->first, &lent->second, &view);
    status.ok() ? views_.Lend(view, lent) : views_.Refuse(view, status.message());
  }

  ViewOutbox views_;
  ViewOutbox::Selected replica_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_OUTBOX_H_
