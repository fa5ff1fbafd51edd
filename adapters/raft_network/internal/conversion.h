#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERSION_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERSION_H_

// Converts between a port's messages and views, including their further fields.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "adapters/raft_network/further_fields.h"
#include "adapters/raft_network/internal/entry_rests.h"
#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/plain_fields.h"
#include "adapters/raft_network/protobuf_fields.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

template <typename Message>
using DefaultFields =
    std::conditional_t<kIsProtobuf<Message>, ProtobufFields<Message>, PlainFields<Message>>;

// Exists if a container allocates its elements on the heap, and not in an arena of its user.
template <typename Container>
using OnHeap = std::enable_if_t<std::is_same_v<typename Container::allocator_type,
                                               std::allocator<typename Container::value_type>>>;

template <typename Message>
using EntriesOnHeap = std::void_t<OnHeap<decltype(Message::entries)>,
                                  OnHeap<decltype(std::declval<Message>().entries.begin()->data)>>;

template <typename Message>
using SnapshotAllocator = typename decltype(std::declval<Message>().snapshot.data)::allocator_type;

template <typename Message>
using SnapshotOnHeap = OnHeap<decltype(std::declval<Message>().snapshot.data)>;

// True if the entries in the view of a message are known to live as long as that message, wherever
// it is moved. Protobuf copies a message that is moved out of its arena.
template <typename Message, typename Fields>
inline constexpr bool kOwnsEntries = kDetected<CommonViewOf, Fields, Message> &&
                                     (kIsProtobuf<Message> || kDetected<EntriesOnHeap, Message>);

// True if a moved message can leave the data of its snapshot in an arena.
template <typename Message>
inline constexpr bool kHasSnapshotArena =
    kDetected<SnapshotAllocator, Message> && !kDetected<SnapshotOnHeap, Message>;

template <typename Fields, typename Message>
using GetFurtherResult = decltype(Fields::GetFurther(std::declval<const Message&>(), MessageType(),
                                                     std::declval<FurtherFields*>()));

template <typename Fields, typename Message>
using SetFurtherResult = decltype(Fields::SetFurther(FurtherFields(), std::declval<Message*>()));

// Name the two functions for further fields, so that those of two structs can be compared.
template <typename Fields, typename Message>
using GetFurtherName =
    std::integral_constant<absl::Status (*)(const Message&, MessageType, FurtherFields*),
                           &Fields::GetFurther>;
template <typename Fields, typename Message>
using SetFurtherName =
    std::integral_constant<bool (*)(const FurtherFields&, Message*), &Fields::SetFurther>;

// True if the default conversion can find further fields in a Message that Fields converts.
template <typename Fields, typename Message>
inline constexpr bool kDefaultApplies =
    kIsProtobuf<Message> ? kHasKnownNames<Message>
                         : std::is_base_of_v<PlainFields<Message>, Fields>;

// True if the function of Fields that Name names is that of the default conversion.
template <template <typename...> class Name, typename Fields, typename Message>
constexpr bool Inherits() {
  if constexpr (kDefaultApplies<Fields, Message>) {
    if constexpr (kDetected<Name, Fields, Message>) {
      return std::is_same_v<Name<Fields, Message>, Name<DefaultFields<Message>, Message>>;
    }
  }
  return false;
}

// True if `view` has a field that the default CopyOf does not read.
inline bool HasRareFields(const MessageView& view) {
  return view.vote != 0 || !view.responses.empty() || HasUnknownFields(view);
}

inline bool FitsEntries(const FurtherFields& further, const MessageView& view) {
  return further.of_entries.empty() || further.of_entries.size() == view.entries.size();
}

// Runs the functions of Fields. If those for further fields are the application's, also runs those
// of the default conversion, whose bytes then travel in companions.
template <typename Message, typename Fields>
class Conversion {
 public:
  // Returns true if AddFurther is quickly known to add nothing.
  [[gnu::flatten]] static bool IsUsual([[maybe_unused]] const Message& message,
                                       [[maybe_unused]] const MessageView& view) {
    if constexpr (kInherits && kIsProtobuf<Message>) {
      return IsOrdinary(message) && !HasEntryTypeFrom(kFirstOwnType, view);
    } else {
      return false;
    }
  }

  // Adds the further fields of `message` to `view`, which ViewOf has made with `storage->entries`.
  static absl::Status AddFurther(const Message& message, ViewStorage* storage, MessageView* view) {
    if constexpr (kInherits && kDetected<CommonViewOf, Fields, Message>) {
      if (!HasEntryTypeFrom(kFirstOwnType, *view) &&
          raft_network_internal::PutRestsOfEntries(message, *view, storage)) {
        return absl::OkStatus();
      }
    }
    return AddAnyFurther(message, storage, view);
  }

  // Like AddFurther, but never copies the data of a snapshot, which protobuf could not serialize
  // above 2 GiB. `snap` is unchanged afterwards.
  static absl::Status AddFurtherOfSnapshot(Message* snap, ViewStorage* storage, MessageView* view) {
    if constexpr (kInherits && kIsProtobuf<Message>) {
      if (!snap->snapshot().data().empty()) {
        std::string data;
        data.swap(*snap->mutable_snapshot()->mutable_data());
        absl::Status status = AddFurther(*snap, storage, view);
        data.swap(*snap->mutable_snapshot()->mutable_data());
        return status;
      }
    }
    return AddFurther(*snap, storage, view);
  }

  // Returns the message of `view`, which is no snapshot. Clears `is_whole` if it lacks a field. An
  // optional would cost a move, which for protobuf takes as long as making the message.
  static Message Read(const MessageView& view, bool* is_whole) {
    const bool has_data = view.snapshot != nullptr && !view.snapshot->data.empty();
    *is_whole = view.type != MessageType::kSnap && !has_data;
    if (!*is_whole) return Message{};
    if (!HasRareFields(view)) return Fields::CopyOf(view);
    ArrivedFields arrived;
    std::optional<Message> message = Begin(view, &arrived);
    *is_whole = message.has_value() && Complete(arrived, &*message);
    return *is_whole ? *std::move(message) : Message{};
  }

  // Returns the message of `view` without its snapshot and its further fields, which go to the
  // empty `arrived`. Returns nothing if CopyOf has dropped another field.
  static std::optional<Message> Begin(MessageView view, ArrivedFields* arrived) {
    if (!HasRareFields(view)) return Fields::CopyOf(view);
    std::vector<EntryView> entries;
    OwnEntries(&entries, &view);
    if (!TakeCompanions(&view, &entries, &arrived->beside)) return std::nullopt;
    TakeFurther(&view, &entries, &arrived->further);
    std::optional<Message> message = Fields::CopyOf(view);
    const bool is_usual = !HasRareFields(view) && !HasEntryTypeFrom(kFirstOwnType, view);
    if (!is_usual && !KeepsRareFields(view, *message)) message.reset();
    return message;
  }

  // Adds the further fields to a result of Begin. Returns false if `message` cannot take them.
  static bool Complete(const ArrivedFields& arrived, Message* message) {
    if (HasBytes(arrived.further)) {
      if constexpr (kHasFurther) {
        if (!Fields::SetFurther(arrived.further, message)) return false;
      } else {
        return false;
      }
    }
    if (!HasBytes(arrived.beside)) return true;
    if constexpr (kHasDefault) {
      return DefaultFields<Message>::SetFurther(arrived.beside, message);
    } else {
      return false;
    }
  }

 private:
  static constexpr bool kHasDefault = kDefaultApplies<Fields, Message>;
  static constexpr bool kInherits = Inherits<GetFurtherName, Fields, Message>();
  static constexpr bool kHasFurther = kDetected<GetFurtherResult, Fields, Message>;
  static_assert(kHasFurther == kDetected<SetFurtherResult, Fields, Message> &&
                    kInherits == Inherits<SetFurtherName, Fields, Message>(),
                "Fields needs both GetFurther and SetFurther, as protobuf_fields.h declares them");
  static_assert(kHasFurther || !std::is_convertible_v<Fields*, DefaultFields<Message>*>,
                "GetFurther and SetFurther must be public and static, and have the parameters "
                "that protobuf_fields.h declares");
  static_assert(kHasFurther || kHasDefault || !kIsProtobuf<Message>,
                "Hawser cannot find the further fields of a class with other names, so Fields "
                "needs GetFurther and SetFurther, as protobuf_fields.h declares them");

  // Implements AddFurther for each conversion and each message.
  static absl::Status AddAnyFurther(const Message& message, ViewStorage* storage,
                                    MessageView* view) {
    if (absl::Status status = Find(message, *view, storage); !status.ok()) return status;
    const bool own_types = HasEntryTypeFrom(kFirstOwnType, *view);
    if (!own_types && !HasBytes(storage->further) && !HasBytes(storage->beside)) {
      return absl::OkStatus();
    }
    if (kInherits && !own_types && !HasUnknownFields(*view) &&
        FitsEntries(storage->beside, *view)) {
      PutFurther(&storage->beside, &storage->entries, view);
      return absl::OkStatus();
    }
    if (absl::Status status = CheckRoom(*storage, *view); !status.ok()) return status;
    if (HasBytes(storage->further)) PutFurther(&storage->further, &storage->entries, view);
    if (own_types || HasBytes(storage->beside)) PutCompanions(storage, view);
    return absl::OkStatus();
  }

  // Stores the application's bytes in `storage->further`, and those of the default conversion in
  // `storage->beside`.
  static absl::Status Find(const Message& message, const MessageView& view, ViewStorage* storage) {
    for (FurtherFields* const each : {&storage->further, &storage->beside}) {
      each->of_message.clear();
      each->of_entries.clear();
    }
    absl::Status status;
    if constexpr (kHasDefault) {
      status = DefaultFields<Message>::GetFurther(message, view.type, &storage->beside);
    }
    if constexpr (kHasFurther && !kInherits) {
      status.Update(Fields::GetFurther(message, view.type, &storage->further));
    }
    return status;
  }

  // Returns an error if `view` has no place for the bytes in `storage`, or for its entries' types.
  static absl::Status CheckRoom(const ViewStorage& storage, const MessageView& view) {
    for (const FurtherFields* const each : {&storage.further, &storage.beside}) {
      if (HasBytes(*each) && !FitsEntries(*each, view)) {
        return absl::InvalidArgumentError("of_entries must have one element for each entry");
      }
    }
    if (HasEntryTypeFrom(UINT8_MAX, view)) {
      return absl::InvalidArgumentError("the type of an entry is above 254");
    }
    const bool own_types = HasEntryTypeFrom(kFirstOwnType, view);
    if ((HasBytes(storage.further) && HasUnknownFields(view)) ||
        ((own_types || HasBytes(storage.beside)) && !view.responses.empty())) {
      return absl::InvalidArgumentError(
          "its further fields need the unknown_fields or responses that your ViewOf has set");
    }
    return absl::OkStatus();
  }

  // True if `message`, the copy of `view`, has the rare fields and the entry types of `view`.
  static bool KeepsRareFields(const MessageView& view, const Message& message) {
    std::vector<EntryView> entries;
    const MessageView kept = Fields::ViewOf(message, &entries);
    return kept.vote == view.vote && kept.responses.size() == view.responses.size() &&
           HasUnknownFields(kept) == HasUnknownFields(view) &&
           std::equal(kept.entries.begin(), kept.entries.end(), view.entries.begin(),
                      view.entries.end(),
                      [](const EntryView& a, const EntryView& b) { return a.type == b.type; });
  }
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERSION_H_
