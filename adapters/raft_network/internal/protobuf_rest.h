#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_REST_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_REST_H_

// Finds the fields of a protobuf message that the conversion does not know.
//
// The lite runtime cannot list the fields of a class. But a message has further fields only if it
// is larger than its known fields, so only such a message is serialized without them.

#include <climits>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "adapters/raft_network/further_fields.h"
#include "adapters/raft_network/internal/field_names.h"
#include "adapters/raft_network/internal/protobuf_bytes.h"
#include "adapters/raft_network/internal/protobuf_filter.h"

namespace hawser::raft_network_internal {

constexpr size_t VarintSize(uint64_t number) {
  return static_cast<size_t>((63 - __builtin_clzll(number | 1)) * 9 + 73) / 64;
}

// Returns the size of a field whose value has `bytes` bytes and a length. Like protobuf, counts
// only 32 bits of that length.
constexpr size_t NestedSize(size_t bytes) {
  return 1 + VarintSize(static_cast<uint32_t>(bytes)) + bytes;
}

template <typename Field, typename T>
using Presence = decltype(Field::IsSet(std::declval<const T&>()));

// Returns the tag of the only field that `set` sets in a T.
template <typename T, typename Set>
uint64_t TagOf(Set set) {
  T part;
  set(&part);
  const std::string bytes = part.SerializePartialAsString();
  absl::string_view rest = bytes;
  return TakeVarint(&rest).value_or(0);
}

// The fields of T that the conversion knows, without nested messages.
template <typename T, typename... Fields>
class KnownFields {
 public:
  // Returns the serialized size of these fields, if they have etcd's types and short tags.
  static size_t SizeIn(const T& part) { return (SizeOf<Fields>(part) + ...); }

  // Returns true if SizeIn is right for T, which it is not for fixed64 or for long tags.
  static bool HaveUsualSizes() { return (HasUsualSize<Fields>() && ...); }

  // Returns true if these fields have the lowest numbers, so that they are serialized first.
  static bool ComeFirst() {
    return ((TagOf<T>(&SetToOne<Fields>) / 8 <= sizeof...(Fields)) && ...);
  }

  static constexpr bool kExist = (kHas<Fields, T> && ...);

  // Lets `filter` drop those of these fields that `part` has.
  static void DropIn(const T& part, FieldFilter* filter) { (Drop<Fields>(part, filter), ...); }

 private:
  template <typename Field>
  static size_t SizeOf(const T& part) {
    const auto& value = Field::Get(part);
    size_t size = 0;
    bool is_set = false;
    if constexpr (std::is_class_v<ValueOf<Field, T>>) {
      size = NestedSize(value.size());
      is_set = !value.empty();
    } else {
      size = 1 + VarintSize(static_cast<uint64_t>(value));
      is_set = static_cast<uint64_t>(value) != 0;
    }
    if constexpr (kDetected<Presence, Field, T>) is_set = Field::IsSet(part);
    return is_set ? size : 0;
  }

  template <typename Field>
  static void Drop(const T& part, FieldFilter* filter) {
    static const uint64_t tag = TagOf<T>(&SetToOne<Field>);
    if (SizeOf<Field>(part) != 0) filter->Drop(tag);
  }

  template <typename Field>
  static void SetToOne(T* part) {
    if constexpr (std::is_class_v<ValueOf<Field, T>>) {
      SetBytes<Field>(part, "1");
    } else if constexpr (std::is_enum_v<ValueOf<Field, T>> && kDetected<Presence, Field, T>) {
      Field::Set(part, Field::Get(*part));  // The enum of proto2 may lack the number 1.
    } else {
      SetNumber<Field>(part, 1);
    }
  }

  template <typename Field>
  static bool HasUsualSize() {
    T part;
    if constexpr (std::is_class_v<ValueOf<Field, T>>) {
      if (!Field::Get(part).empty()) return false;  // A default has bytes, but no size.
    }
    if constexpr (std::is_integral_v<ValueOf<Field, T>>) {
      SetNumber<Field>(&part, 127);
    } else {
      SetToOne<Field>(&part);
    }
    return part.ByteSizeLong() == SizeOf<Field>(part);
  }
};

template <typename Message>
using KnownOfMessage = KnownFields<Message, TypeField<Message>, field::to, field::from, field::term,
                                   LogTermField<Message>, field::index, field::commit,
                                   field::reject, RejectHintField<Message>, field::context>;
template <typename Entry>
using KnownOfEntry = KnownFields<Entry, TypeField<Entry>, field::term, field::index, field::data>;

template <typename Message>
using EntryOf = std::remove_pointer_t<AddedEntry<Message>>;
template <typename Message>
using IfKnownNames =
    std::enable_if_t<KnownOfMessage<Message>::kExist && KnownOfEntry<EntryOf<Message>>::kExist &&
                     kHas<field::data, ValueOf<field::snapshot, Message>>>;
template <typename Message>
inline constexpr bool kHasKnownNames = kDetected<IfKnownNames, Message>;

template <typename Entry>
using IfStringContext = std::enable_if_t<
    std::is_same_v<ValueOf<field::context, Entry>, std::string> &&
    std::is_same_v<decltype(std::declval<Entry&>().mutable_context()), std::string*>>;
template <typename Entry>
inline constexpr bool kHasStringContext = kDetected<IfStringContext, Entry>;

// Returns true if the sizes that KnownFields computes are right for Message and its entries.
template <typename Message>
bool HasUsualSizes() {
  static const bool kAreUsual =
      KnownOfMessage<Message>::HaveUsualSizes() && KnownOfEntry<EntryOf<Message>>::HaveUsualSizes();
  return kAreUsual;
}

template <typename T>
using Reflection = decltype(std::declval<const T&>().GetReflection());

// Returns true if the class of `part` declares only `count` fields, and `part` has no others.
template <typename T>
bool HasOnlyDeclared(const T& part, int count) {
  static const auto* const reflection = part.GetReflection();
  static const int declared =
      T::descriptor()->extension_range_count() == 0 ? T::descriptor()->field_count() : -1;
  return declared == count && reflection->GetUnknownFields(part).empty();
}

// Returns true if the full runtime shows that `message` has no further fields, which is faster than
// computing its size.
template <typename Message>
bool IsOrdinary(const Message& message) {
  if constexpr (kDetected<Reflection, Message>) {
    int count = 12;
    if constexpr (kHas<field::responses, Message> && kHasNumber<field::vote, Message>) {
      if (message.vote() != 0 || !message.responses().empty()) return false;
      count += 2;
    }
    for (const auto& entry : message.entries()) {
      if (!HasOnlyDeclared(entry, 4)) return false;
    }
    return !message.has_snapshot() && HasOnlyDeclared(message, count);
  } else {
    return false;
  }
}

// Returns true if the snapshot of `message` has something besides default values.
template <typename Message>
bool HasSnapshot(const Message& message) {
  const auto& metadata = message.snapshot().metadata();
  if (!message.snapshot().data().empty()) return true;
  if constexpr (kHas<field::index, std::decay_t<decltype(metadata)>>) {
    return metadata.index() != 0;
  } else {
    return metadata.ByteSizeLong() != 0;
  }
}

// Returns the serialized size of `snapshot` if it has nothing but data and metadata.
template <typename Snapshot>
size_t KnownSizeOfSnapshot(const Snapshot& snapshot) {
  const size_t data = KnownFields<Snapshot, field::data>::SizeIn(snapshot);
  return snapshot.has_metadata() ? data + NestedSize(snapshot.metadata().ByteSizeLong()) : data;
}

// Returns the serialized size of `message` without its entries, if it has no further fields.
template <typename Message>
size_t KnownSizeOfMessage(const Message& message, bool is_snap) {
  const size_t size = KnownOfMessage<Message>::SizeIn(message);
  if (!message.has_snapshot() || (!is_snap && HasSnapshot(message))) return size;
  return size + NestedSize(KnownSizeOfSnapshot(message.snapshot()));
}

// The next three functions need the cached sizes that ByteSizeLong sets.

// Stores the serialized further fields of `entry` in the empty `rest`.
template <typename Entry>
void FindRestOfEntry(const Entry& entry, std::string* rest) {
  FieldFilter filter(rest);
  KnownOfEntry<Entry>::DropIn(entry, &filter);
  SerializeTo(entry, &filter);
}

template <typename Snapshot>
std::string RestOfSnapshot(const Snapshot& snapshot) {
  static const uint64_t metadata_tag =
      TagOf<Snapshot>([](Snapshot* part) { part->mutable_metadata(); });
  std::string rest;
  FieldFilter filter(&rest);
  KnownFields<Snapshot, field::data>::DropIn(snapshot, &filter);
  if (snapshot.has_metadata()) filter.Drop(metadata_tag);
  SerializeTo(snapshot, &filter);
  return rest;
}

// Returns the serialized further fields of `message` and, if `is_snap`, of its snapshot. The
// snapshot of another message is a further field itself, unless it is empty.
template <typename Message>
std::string RestOfMessage(const Message& message, bool is_snap) {
  static const uint64_t entries_tag = TagOf<Message>([](Message* part) { part->add_entries(); });
  static const uint64_t snapshot_tag =
      TagOf<Message>([](Message* part) { part->mutable_snapshot(); });
  std::string rest;
  if (is_snap && message.has_snapshot()) {
    AppendField(snapshot_tag, RestOfSnapshot(message.snapshot()), &rest);
  }
  FieldFilter filter(&rest);
  KnownOfMessage<Message>::DropIn(message, &filter);
  filter.Drop(entries_tag, message.entries_size());
  if (message.has_snapshot() && (is_snap || !HasSnapshot(message))) filter.Drop(snapshot_tag);
  SerializeTo(message, &filter);
  return rest;
}

// Protobuf's streams count bytes in an int, but a snapshot or a whole append can be larger.
inline constexpr size_t kSerializedBytesMax = INT_MAX;

// Like RestOfMessage for a message above `bytes_max`, which needs a copy. Returns nothing if even
// the rest is too large.
template <typename Message>
std::optional<std::string> RestOfHugeMessage(Message copy, bool is_snap, size_t bytes_max) {
  copy.clear_entries();
  if (is_snap) copy.mutable_snapshot()->clear_data();
  if (copy.ByteSizeLong() > bytes_max) return std::nullopt;
  return RestOfMessage(copy, is_snap);
}

// Stores the further fields of `message` and of its entries in `further`. Returns false if they are
// too large.
template <typename Message>
bool FindFurther(const Message& message, bool is_snap, FurtherFields* further,
                 size_t bytes_max = kSerializedBytesMax) {
  if (IsOrdinary(message)) return true;
  using Entry = EntryOf<Message>;
  const bool has_usual_sizes = HasUsualSizes<Message>();
  const size_t size = message.ByteSizeLong();  // Also sets the cached sizes of the entries.
  size_t known = KnownSizeOfMessage(message, is_snap);
  for (int i = 0; i < message.entries_size(); ++i) {
    const Entry& entry = message.entries(i);
    const size_t entry_size =
        size > bytes_max ? entry.ByteSizeLong() : static_cast<size_t>(entry.GetCachedSize());
    known += NestedSize(entry_size);
    if (has_usual_sizes && entry_size == KnownOfEntry<Entry>::SizeIn(entry)) continue;
    if (entry_size > bytes_max) return false;
    further->of_entries.resize(message.entries_size());
    FindRestOfEntry(entry, &further->of_entries[i]);
  }
  if (has_usual_sizes && size == known) return true;
  std::optional<std::string> rest = size > bytes_max
                                        ? RestOfHugeMessage(message, is_snap, bytes_max)
                                        : RestOfMessage(message, is_snap);
  if (!rest.has_value()) return false;
  further->of_message = *std::move(rest);
  return true;
}

// Adds the fields in `rest` to `part`, except those in `present`. Returns false if they are
// malformed.
template <typename T>
bool MergeRest(const std::string& rest, const std::string& present, T* part) {
  if (rest.empty()) return true;
  return present.empty() ? MergeBytes(rest, part)
                         : MergeBytes(WithoutFieldsOf(present, rest), part);
}

// Adds `further` to `message`. Returns false if the bytes are malformed.
template <typename Message>
bool MergeFurther(const FurtherFields& further, Message* message) {
  // The CopyOf of a derived struct may have set fields already, and merging would repeat lists.
  FurtherFields present;
  if (!FindFurther(*message, /*is_snap=*/true, &present)) return false;
  present.of_entries.resize(message->entries_size());
  if (further.of_entries.size() != present.of_entries.size()) return false;
  for (int i = 0; i < message->entries_size(); ++i) {
    if (!MergeRest(further.of_entries[i], present.of_entries[i], message->mutable_entries(i))) {
      return false;
    }
  }
  return MergeRest(further.of_message, present.of_message, message);
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_REST_H_
