#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_ENTRY_RESTS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_ENTRY_RESTS_H_

// Converts the further fields of entries, such as the context of raft-rs, without an allocation.
// The bytes are those of GetFurther and SetFurther of the default conversions.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>

#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/protobuf_rest.h"
#include "adapters/raft_network/internal/struct_check.h"
#include "adapters/raft_network/plain_fields.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// The length of so many bytes is one byte.
inline constexpr size_t kShortBytesMax = 0x7f;

// Returns the tag of the context of a protobuf entry, or 0 unless that is a single string whose tag
// has one byte, and which is empty while it is not set.
template <typename Entry>
char TagOfContext() {
  if constexpr (kHasStringContext<Entry>) {
    static const uint64_t tag =
        Entry().context().empty() ? TagOf<Entry>([](Entry* part) { part->set_context("1"); }) : 0;
    return tag <= kShortBytesMax ? static_cast<char>(tag) : '\0';
  } else {
    return '\0';
  }
}

// Writes the serialized further fields of a protobuf entry, which have `bytes` bytes, to `out`.
// Needs the cached sizes that ByteSizeLong sets.
template <typename Entry>
void WriteRestOfEntry(const Entry& entry, size_t bytes, char* out) {
  if constexpr (kHasStringContext<Entry>) {
    const std::string& context = entry.context();
    if (!context.empty() && context.size() <= kShortBytesMax && bytes == 2 + context.size() &&
        TagOfContext<Entry>() != 0) {
      out[0] = TagOfContext<Entry>();
      out[1] = static_cast<char>(context.copy(out + 2, context.size()));
      return;
    }
  }
  // Copying the data of a small entry is faster than filtering it out.
  static const bool kIsAtEnd = KnownOfEntry<Entry>::ComeFirst();
  if (uint8_t whole[4352]; kIsAtEnd && entry.GetCachedSize() <= static_cast<int>(sizeof(whole))) {
    std::copy_n(entry.SerializeWithCachedSizesToArray(whole) - bytes, bytes, out);
    return;
  }
  std::string rest;
  FindRestOfEntry(entry, &rest);
  rest.copy(out, bytes);
}

template <typename Message>
bool PutRestsOfProtobuf(const Message& message, const MessageView& view, ViewStorage* storage) {
  using Entry = EntryOf<Message>;
  if (!HasUsualSizes<Message>()) return false;
  const size_t size = message.ByteSizeLong();  // Also sets the cached sizes of the entries.
  if (size > kSerializedBytesMax) return false;
  size_t of_entries = 0;
  for (const Entry& entry : message.entries()) {
    of_entries += NestedSize(static_cast<size_t>(entry.GetCachedSize()));
  }
  if (size != KnownSizeOfMessage(message, view.type == MessageType::kSnap) + of_entries) {
    return false;
  }
  RestWriter writer(storage, of_entries - EntryBytes(view));
  for (const Entry& entry : message.entries()) {
    const size_t bytes =
        static_cast<size_t>(entry.GetCachedSize()) - KnownOfEntry<Entry>::SizeIn(entry);
    if (char* const out = writer.Next(bytes)) WriteRestOfEntry(entry, bytes, out);
  }
  return true;
}

template <typename Message>
bool PutRestsOfStruct(const Message& message, const MessageView& view, ViewStorage* storage) {
  if (!PlainFields<Message>::HasFurtherOnlyInEntries(message, view.type, IsCommon())) return false;
  if constexpr (kHasContextBytes<typename decltype(message.entries)::value_type>) {
    size_t bytes = 0;
    for (const auto& entry : message.entries) bytes += entry.context.size();
    RestWriter writer(storage, bytes);
    for (const auto& entry : message.entries) {
      const absl::string_view context = ViewOfBytes(entry.context);
      if (char* const out = writer.Next(context.size())) context.copy(out, context.size());
    }
  }
  return true;
}

// Adds the further fields of the entries of `message` to `view`, which the default ViewOf has made
// with `storage->entries`. Returns false, and adds nothing, unless `message` has no other ones.
template <typename Message>
bool PutRestsOfEntries(const Message& message, const MessageView& view, ViewStorage* storage) {
  if constexpr (kIsProtobuf<Message>) {
    return raft_network_internal::PutRestsOfProtobuf(message, view, storage);
  } else {
    return raft_network_internal::PutRestsOfStruct(message, view, storage);
  }
}

// Sets the context of a protobuf entry. Returns false unless that is all that the further fields
// `rest` contain, and is short.
template <typename Entry>
bool SetShortContext([[maybe_unused]] absl::string_view rest, [[maybe_unused]] Entry* entry) {
  if constexpr (kHasStringContext<Entry>) {
    if (rest.size() > 2 && rest.size() - 2 <= kShortBytesMax && rest[0] != 0 &&
        rest[0] == TagOfContext<Entry>() && static_cast<size_t>(rest[1]) == rest.size() - 2) {
      AssignBytes(rest.substr(2), entry->mutable_context());
      return true;
    }
  }
  return false;
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_ENTRY_RESTS_H_
