// The fast path of MessageEncoder: messages that are as predicted.

#include <cstddef>
#include <cstring>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "codec/copy_short.h"
#include "codec/message_codec.h"

namespace hawser {
namespace {

// The largest size of entry data without WIDE, and with WIDE.
constexpr size_t kNarrowBytesMax = 0xff;
constexpr size_t kWideBytesMax = 0xffff;
// Tag, slot, delta, length and checksum: at most 6 bytes, or 8 with WIDE.
constexpr size_t kHeadBytesMax = 8;

// The bits of zero_fields for fields that change from one predicted message to the next. Only the
// first messages of a log have such a field with the value 0.
constexpr uint32_t kVaryingFields = 1 << 6 | 1 << 8;
constexpr uint32_t kVaryingEntryFields = 1 << 3;

// Copies `size` bytes and returns `result`. Called last, so that the caller does not have to save
// registers.
ABSL_ATTRIBUTE_NOINLINE size_t CopyLong(const char* from, size_t size, char* out, size_t result) {
  std::memcpy(out, from, size);
  return result;
}

ABSL_ATTRIBUTE_NOINLINE size_t CopyOther(const char* from, size_t size, char* out, size_t result) {
  CopyShort(from, size, out);
  return result;
}

inline size_t CopyShort(const char* from, size_t size, char* out, size_t result) {
  if (ABSL_PREDICT_TRUE(size - 33 <= 31)) {
    CopyTo64(from, size, out);
    return result;
  }
  return CopyOther(from, size, out, result);
}

// True for 1 to kNarrowBytesMax bytes. Callers of EncodeOne() use the same condition as
// EncodeOne(), so that the compiler evaluates it once.
inline bool IsNarrow(size_t size) { return size - 1 < kNarrowBytesMax; }

// Returns type, reject and zero_fields of a message as one number.
inline uint32_t FirstFields(const MessageView& message) {
  static_assert(offsetof(MessageView, type) == 0 && offsetof(MessageView, reject) == 1 &&
                    offsetof(MessageView, zero_fields) == 2,
                "the fields must be adjacent");
  uint32_t fields;
  std::memcpy(&fields, &message, sizeof(fields));
  return fields;
}

inline uint32_t TypeAndZeros(const EntryView& entry) {
  static_assert(offsetof(EntryView, zero_fields) == offsetof(EntryView, type) + 1,
                "the fields must be adjacent");
  uint16_t fields;
  std::memcpy(&fields, &entry.type, sizeof(fields));
  return fields;
}

// Returns 0 if `message` is as `slot` predicts except for commit index and data. One branch for all
// differences is faster than a branch for each.
inline uint64_t WrongBits(const MessageView& message, const EntryView& entry, const SlotState& slot,
                          uint64_t term, uint64_t index) {
  return (message.from ^ slot.from) | (message.to ^ slot.to) | (message.term ^ term) |
         (message.log_term ^ term) | (message.index ^ index) | (entry.term ^ term) |
         (entry.index ^ (index + 1)) | message.reject_hint | message.vote |
         message.responses.size() | message.unknown_fields.size() | entry.unknown_fields.size() |
         reinterpret_cast<uintptr_t>(message.snapshot) |
         reinterpret_cast<uintptr_t>(message.context.data()) |
         (FirstFields(message) ^ (static_cast<uint32_t>(MessageType::kApp) |
                                  static_cast<uint32_t>(slot.zero_fields) << 16)) |
         (TypeAndZeros(entry) ^ static_cast<uint32_t>(slot.entry_zeros) << 8) |
         static_cast<uint64_t>((message.zero_fields & kVaryingFields) |
                               (entry.zero_fields & kVaryingEntryFields));
}

// Returns 0 if `message` is a response to an append as `slot` predicts it except for its index.
inline uint64_t WrongBitsOfResponse(const MessageView& message, const SlotState& slot) {
  return (message.from ^ slot.from) | (message.to ^ slot.to) | (message.term ^ slot.term) |
         message.log_term | message.commit | message.reject_hint | message.vote |
         message.entries.size() | message.responses.size() | message.unknown_fields.size() |
         reinterpret_cast<uintptr_t>(message.snapshot) |
         reinterpret_cast<uintptr_t>(message.context.data()) |
         (FirstFields(message) ^ (static_cast<uint32_t>(MessageType::kAppResp) |
                                  static_cast<uint32_t>(slot.zero_fields) << 16)) |
         static_cast<uint64_t>(message.zero_fields & kVaryingFields);
}

}  // namespace

// Writes a message that is as predicted. `delta` is the difference of the commit index, which is 0
// if kExtraForm is true.
template <bool kNamed, bool kWideForm, bool kExtraForm>
ABSL_ATTRIBUTE_ALWAYS_INLINE inline size_t MessageEncoder::FinishOne(SlotState* slot,
                                                                     uint32_t number,
                                                                     const MessageView& message,
                                                                     uint64_t delta, char* out) {
  constexpr unsigned kWidth = kWideForm ? 2 : 1;
  constexpr unsigned kSizeAt = kExtraForm ? 1 : 1 + kWidth;
  constexpr unsigned kCheckAt = kSizeAt + kWidth;
  // Setting WIDE or GROUP flips the parity bit.
  constexpr uint64_t kTag = (kExtraForm ? kTagOneExtra : kTagOne) ^
                            (kWideForm ? kWide | kTagParity : 0) ^
                            (kNamed ? kGroup | kTagParity : 0);
  const absl::string_view from = message.entries[0].data;
  uint64_t fields = kTag | uint64_t{from.size()} << (8 * kSizeAt);
  if (!kExtraForm) fields |= (delta & ((uint64_t{1} << (8 * kWidth)) - 1)) << 8;
  const uint64_t check = ShortCheck(fields, StateSum(messages_, *slot, number));
  uint64_t head = fields | check << (8 * kCheckAt);
  if (kNamed) {
    head = (head & 0xff) | uint64_t{SealSlot(number)} << 8 | (head >> 8) << 24;
    if (marked_) changed_.push_back({slot, *slot});
    current_ = slot;
    current_slot_ = number;
  }
  std::memcpy(out, &head, sizeof(head));
  ++messages_;
  ++slot->index;
  slot->last_count = 1;
  slot->commit = message.commit;
  constexpr size_t kHeadBytes = kCheckAt + 1 + (kNamed ? kSlotBytes : 0);
  const size_t bytes = from.size() + kHeadBytes;
  if (ABSL_PREDICT_FALSE(!counters_.CountPredicted(MessageType::kApp, bytes))) {
    return CountAndCopy(message, out + kHeadBytes, bytes);
  }
  return kWideForm ? CopyLong(from.data(), from.size(), out + kHeadBytes, bytes)
                   : CopyShort(from.data(), from.size(), out + kHeadBytes, bytes);
}

// Ends EncodeOne() if the commit index is not as predicted.
template <bool kNamed, bool kWideForm>
ABSL_ATTRIBUTE_NOINLINE size_t MessageEncoder::EncodeOneWithDelta(SlotState* slot, uint32_t number,
                                                                  const MessageView& message,
                                                                  uint64_t delta, char* out) {
  constexpr uint64_t kDeltaHalf = kWideForm ? 0x8000 : 0x80;
  return ABSL_PREDICT_FALSE(delta + kDeltaHalf >= 2 * kDeltaHalf)
             ? 0
             : FinishOne<kNamed, kWideForm, false>(slot, number, message, delta, out);
}

// Encodes an append of one entry, or returns 0. EncodeAny() would write the same bytes and handles
// all other messages. Other functions are called last, so that this one does not have to save
// registers.
template <bool kNamed, bool kWideForm>
ABSL_ATTRIBUTE_ALWAYS_INLINE inline size_t MessageEncoder::EncodeOne(SlotState* slot,
                                                                     uint32_t number,
                                                                     const MessageView& message,
                                                                     char* out, size_t capacity) {
  const EntryView& entry = message.entries[0];
  const size_t size = entry.data.size();
  // EncodeAny() also handles data of size 0, which may be absent.
  if (ABSL_PREDICT_FALSE(WrongBits(message, entry, *slot, slot->term, slot->index) != 0 ||
                         !(kWideForm ? size - 1 < kWideBytesMax : IsNarrow(size)) ||
                         capacity < size + kHeadBytesMax)) {
    return 0;
  }
  const uint64_t delta = message.commit - slot->commit - slot->last_count;
  return delta == 0 ? FinishOne<kNamed, kWideForm, true>(slot, number, message, delta, out)
                    : EncodeOneWithDelta<kNamed, kWideForm>(slot, number, message, delta, out);
}

// Ends FinishOne() if the message is a sample.
ABSL_ATTRIBUTE_NOINLINE size_t MessageEncoder::CountAndCopy(const MessageView& message, char* data,
                                                            size_t bytes) {
  counters_.Count(message, /*predicted=*/true, bytes);
  const absl::string_view from = message.entries[0].data;
  std::memcpy(data, from.data(), from.size());
  return bytes;
}

// Encodes an append of one entry whose group is not the current one.
ABSL_ATTRIBUTE_NOINLINE size_t MessageEncoder::EncodeOneNamed(uint64_t group,
                                                              const MessageView& message, char* out,
                                                              size_t capacity) {
  const auto [number, slot] = index_.Lookup(group);
  // EncodeAny() handles the other pages, and groups without a slot.
  static_assert(GroupIndex::kNotFound >= kPageSlots, "one comparison excludes both cases");
  if (number >= kPageSlots) return 0;
  if (ABSL_PREDICT_FALSE(reuse_.started())) reuse_.OnUsed(current_slot_, messages_);
  return IsNarrow(message.entries[0].data.size())
             ? EncodeOne<true, false>(slot, number, message, out, capacity)
             : EncodeOne<true, true>(slot, number, message, out, capacity);
}

ABSL_ATTRIBUTE_NOINLINE size_t MessageEncoder::EncodeOneWide(const MessageView& message, char* out,
                                                             size_t capacity) {
  return EncodeOne<false, true>(current_, current_slot_, message, out, capacity);
}

// Encodes a response to an append that is as predicted, and whose index differs by less than 128
// from the last one. Otherwise returns 0.
size_t MessageEncoder::EncodeResponse(const MessageView& message, char* out, size_t capacity) {
  constexpr size_t kBytes = 3;
  SlotState& slot = *current_;
  const uint64_t delta = message.index - slot.index;
  if (ABSL_PREDICT_FALSE(WrongBitsOfResponse(message, slot) != 0 || delta + 0x80 >= 0x100 ||
                         capacity < sizeof(uint32_t))) {
    return 0;
  }
  const uint64_t fields = kTagAppendResponse | (delta & 0xff) << 8;
  const auto head = static_cast<uint32_t>(
      fields | uint64_t{ShortCheck(fields, StateSum(messages_, slot, current_slot_))} << 16);
  std::memcpy(out, &head, sizeof(head));
  ++messages_;
  slot.index = message.index;
  slot.last_count = 0;
  slot.marks = 0;
  if (ABSL_PREDICT_FALSE(!counters_.CountPredicted(MessageType::kAppResp, kBytes))) {
    counters_.Count(message, /*predicted=*/true, kBytes);
  }
  return kBytes;
}

ABSL_ATTRIBUTE_HOT size_t MessageEncoder::EncodePredicted(uint64_t group,
                                                          const MessageView& message, char* out,
                                                          size_t capacity) {
  if (ABSL_PREDICT_FALSE(current_ == nullptr)) return 0;
  if (message.entries.size() != 1) {
    return current_->group == group ? EncodeResponse(message, out, capacity) : 0;
  }
  if (current_->group != group) return EncodeOneNamed(group, message, out, capacity);
  if (!IsNarrow(message.entries[0].data.size())) return EncodeOneWide(message, out, capacity);
  return EncodeOne<false, false>(current_, current_slot_, message, out, capacity);
}

}  // namespace hawser
