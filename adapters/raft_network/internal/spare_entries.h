#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SPARE_ENTRIES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SPARE_ENTRIES_H_

// Lets a received message use the memory of the entries that the Raft has left in the last one.
//
// The entries are all that a usual message allocates. The rest of each message is new, so none of
// its fields can come from an earlier one.

#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/entry_rests.h"
#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

template <typename Message>
auto* MutableEntries(Message* message) {
  if constexpr (kIsProtobuf<Message>) {
    return message->mutable_entries();
  } else {
    return &message->entries;
  }
}

template <typename Message>
using EntriesOf = std::remove_pointer_t<decltype(MutableEntries(std::declval<Message*>()))>;

template <typename Fields, typename Message>
using CopyOfName = std::integral_constant<Message (*)(const MessageView&), &Fields::CopyOf>;

template <typename Bytes>
using IfStandardBytes =
    std::enable_if_t<std::is_same_v<Bytes, std::string> ||
                     std::is_same_v<Bytes, std::vector<typename Bytes::value_type>>>;

template <typename Field, typename Entry>
using IfStandardField = IfStandardBytes<ValueOf<Field, Entry>>;

// Returns true if SpareEntries can overwrite each field of an entry as Fields would set it.
template <typename Message, typename Fields>
constexpr bool CanUseSpareEntries() {
  if constexpr (!Inherits<CopyOfName, Fields, Message>() || !kOwnsEntries<Message, Fields>) {
    return false;
  } else if constexpr (kIsProtobuf<Message>) {
    return std::is_same_v<ValueOf<field::data, EntryOf<Message>>, std::string>;
  } else {
    using Entry = typename EntriesOf<Message>::value_type;
    return std::is_same_v<EntriesOf<Message>, std::vector<Entry>> &&
           Fields::kFurtherCounts.of_entry == 0 && kDetected<IfStandardField, field::data, Entry> &&
           (!kHasContextBytes<Entry> || kDetected<IfStandardField, field::context, Entry>);
  }
}

// Each thread of a network has one instance.
template <typename Message, typename Fields, bool = CanUseSpareEntries<Message, Fields>()>
class SpareEntries {};

template <typename Message, typename Fields>
class alignas(64) SpareEntries<Message, Fields, true> {
 public:
  // Gives the new `message` the fields of `view`. Returns false if `view` needs Conversion::Read.
  bool Fill(const MessageView& view, Message* message) {
    if (view.type == MessageType::kSnap || view.snapshot != nullptr || view.vote != 0 ||
        !view.responses.empty() || !view.unknown_fields.empty()) {
      return false;
    }
    raft_network_internal::CopyHead(view, message);
    if (view.entries.empty()) return true;
    Entries& entries = *raft_network_internal::MutableEntries(message);
    Swap(&entries);
    if constexpr (kIsProtobuf<Message>) {
      parsed_bytes_ = (entries.empty() ? 0 : parsed_bytes_) + kBytesOfUse;
      entries.Clear();
      entries.Reserve(static_cast<int>(view.entries.size()));
      for (const EntryView& each : view.entries) {
        if (!Overwrite(each, entries.Add())) return false;
      }
    } else {
      entries.resize(view.entries.size());
      for (size_t i = 0; i < entries.size(); ++i) {
        if (!Overwrite(view.entries[i], &entries[i])) return false;
      }
    }
    array_ = entries.data();
    return true;
  }

  // Keeps the entries that Fill has given `message` for `view`, unless they need much memory. An
  // assignment that moves often swaps, so the Raft can have left anything in their place.
  void TakeBack(const MessageView& view, Message* message) {
    Entries& entries = *raft_network_internal::MutableEntries(message);
    const size_t count = view.entries.size();
    if (count == 0 || count > kEntriesMax || parsed_bytes_ > kParsedBytesMax ||
        entries.data() != array_ || static_cast<size_t>(entries.size()) != count) {
      return;
    }
    size_t position = 0;
    for (const Entry& entry : std::as_const(entries)) {
      // The further fields of another entry could have any size.
      if (kIsProtobuf<Message> && !IsSame(entry, view.entries[position])) return;
      if (CapacityOf(entry) > (position++ < kLongEntries ? kLongBytesMax : kBytesMax)) return;
    }
    Swap(&entries);
  }

 private:
  using Entries = EntriesOf<Message>;
  using Entry = typename Entries::value_type;

  // Protobuf also keeps the entries behind the last one, so each position has its own limit.
  static constexpr size_t kLongEntries = 64;
  static constexpr size_t kLongBytesMax = 16 << 10;
  static constexpr size_t kEntriesMax = 1024;
  static constexpr size_t kBytesMax = 1 << 10;

  // Protobuf keeps the memory of each further field that it has parsed, and of each element of one.
  static constexpr size_t kParsedBytesMax = 32 << 10;
  // Each use counts too, so that a buffer that the Raft has put into such a field does not stay.
  static constexpr size_t kBytesOfUse = 64;

  static constexpr bool kHasContext =
      kIsProtobuf<Message> ? kHasStringContext<Entry> : kHasContextBytes<Entry>;

  void Swap(Entries* entries) {
    if constexpr (kIsProtobuf<Message>) {
      entries->UnsafeArenaSwap(&entries_);  // Neither has an arena.
    } else {
      entries->swap(entries_);
    }
  }

  static bool IsSame(const Entry& entry, const EntryView& view) {
    // The entries of proposals have no index that would tell them apart.
    return view.index != 0 && static_cast<uint64_t>(field::index::Get(entry)) == view.index &&
           static_cast<uint64_t>(field::term::Get(entry)) == view.term;
  }

  static size_t CapacityOf(const Entry& entry) {
    size_t bytes = field::data::Get(entry).capacity();
    if constexpr (kHasContext) bytes += field::context::Get(entry).capacity();
    return bytes;
  }

  // Returns false if `view` has a field that needs Conversion::Read.
  bool Overwrite(const EntryView& view, Entry* entry) {
    absl::string_view rest;
    if (!view.unknown_fields.empty()) {
      rest = Unwrap(kFurtherTag, view.unknown_fields);
      if (rest.empty() || !Inherits<SetFurtherName, Fields, Message>()) return false;
    }
    if (static_cast<uint8_t>(view.type) >= kFirstOwnType) return false;
    raft_network_internal::CopyNumbers(view, entry);
    if constexpr (kIsProtobuf<Message>) {
      AssignBytes(view.data, entry->mutable_data());
      if (rest.empty() || raft_network_internal::SetShortContext(rest, entry)) return true;
      parsed_bytes_ += rest.size();
      return rest.size() <= kSerializedBytesMax && raft_network_internal::MergeBytes(rest, entry);
    } else {
      raft_network_internal::AssignBytes(view.data, &entry->data);
      if constexpr (kHasContext) raft_network_internal::AssignBytes(rest, &entry->context);
      return kHasContext || rest.empty();
    }
  }

  Entries entries_;
  const void* array_ = nullptr;  // That of the entries that Fill has given away.
  size_t parsed_bytes_ = 0;      // The further fields that these entries have had.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SPARE_ENTRIES_H_
