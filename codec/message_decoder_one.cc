// The fast path of MessageDecoder: messages that are as predicted.

#include <cstring>
#include <type_traits>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "codec/message_check.h"
#include "codec/message_codec.h"
#include "codec/short_form_read.h"

namespace hawser {
namespace {

// Sets `entry` and `out->message` to an append of one entry as `slot` predicts it. If the last
// message in `*out` was such an append, too, the fields that are always the same are already set.
inline void FillOne(const SlotState& slot, uint64_t commit, absl::string_view data,
                    EntryView* entry, DecodedMessage* out) {
  MessageView* const message = &out->message;
  entry->term = slot.term;
  entry->index = slot.index + 1;
  entry->type = EntryType::kNormal;
  entry->zero_fields = slot.entry_zeros;
  entry->data = data;
  entry->unknown_fields = absl::string_view();
  if (ABSL_PREDICT_FALSE(!out->is_single_entry)) {
    FillPredicted(slot, message);
    message->type = MessageType::kApp;
    out->is_single_entry = true;
    out->is_plain_response = false;
  }
  message->zero_fields = slot.zero_fields;
  message->to = slot.to;
  message->from = slot.from;
  message->term = message->log_term = slot.term;
  message->index = slot.index;
  message->commit = commit;
  message->entries = absl::MakeConstSpan(entry, 1);
}

}  // namespace

// Decodes an append of one entry. `word` contains its first bytes without the slot number. If
// anything is wrong, DecodeAny() returns the error. Other functions are called last, so that this
// one does not have to save registers.
template <bool kNamed, bool kWideForm, bool kExtraForm>
ABSL_ATTRIBUTE_ALWAYS_INLINE inline DecodeError MessageDecoder::DecodeOne(uint64_t word,
                                                                          SlotState* state,
                                                                          uint32_t number,
                                                                          absl::string_view bytes,
                                                                          DecodedMessage* out) {
  constexpr unsigned kWidth = kWideForm ? 2 : 1;
  constexpr unsigned kSizeAt = kExtraForm ? 1 : 1 + kWidth;
  constexpr unsigned kCheckAt = kSizeAt + kWidth;
  constexpr size_t kHeadBytes = kCheckAt + 1 + (kNamed ? kSlotBytes : 0);
  using Size = std::conditional_t<kWideForm, uint16_t, uint8_t>;
  using Delta = std::conditional_t<kWideForm, int16_t, int8_t>;
  const uint64_t fields = word & ((uint64_t{1} << (8 * kCheckAt)) - 1);
  const size_t size = static_cast<Size>(word >> (8 * kSizeAt));
  SlotState& slot = *state;
  if (ABSL_PREDICT_FALSE(!SameCheck(ShortCheck(fields, StateSum(messages_, slot, number)),
                                    static_cast<uint8_t>(word >> (8 * kCheckAt))) ||
                         bytes.size() < kHeadBytes + size || size > limits_.message_bytes_max)) {
    return DecodeAny(bytes, out);
  }
  ++messages_;
  uint64_t commit = slot.commit + slot.last_count;
  if (!kExtraForm) commit += static_cast<uint64_t>(int64_t{static_cast<Delta>(word >> 8)});
  FillOne(slot, commit, {bytes.data() + kHeadBytes, size}, entries_, out);
  out->group = slot.group;
  out->bytes = kHeadBytes + size;
  ++slot.index;
  slot.last_count = 1;
  slot.commit = commit;
  if (kNamed) {
    current_ = state;
    current_slot_ = number;
    PrefetchNext(bytes.substr(kHeadBytes + size));
  }
  return ABSL_PREDICT_TRUE(counters_.CountPredicted(MessageType::kApp, kHeadBytes + size))
             ? DecodeError::kNone
             : CountOne(*out);
}

// Ends DecodeOne() if the message is a sample.
ABSL_ATTRIBUTE_NOINLINE DecodeError MessageDecoder::CountOne(const DecodedMessage& decoded) {
  counters_.Count(decoded.message, /*predicted=*/true, decoded.bytes);
  return DecodeError::kNone;
}

// Decodes an append of one entry that names its slot.
ABSL_ATTRIBUTE_NOINLINE DecodeError MessageDecoder::DecodeOneNamed(uint64_t word,
                                                                   absl::string_view bytes,
                                                                   DecodedMessage* out) {
  const uint8_t tag = static_cast<uint8_t>(word);
  const uint16_t sealed = static_cast<uint16_t>(word >> 8);
  const uint32_t number = sealed % kPageSlots;
  const bool wide = (tag & kWide) != 0;
  if (!IsSealedSlot(sealed) || number >= slots_.size() ||
      (wide && bytes.size() < sizeof(word) + kSlotBytes)) {
    return DecodeAny(bytes, out);
  }
  SlotState* const state = slots_.Get(number);
  // Remove the slot number, which is between the tag and the fields.
  if (wide) {
    std::memcpy(&word, bytes.data() + kSlotBytes, sizeof(word));
    word = (word & ~uint64_t{0xff}) | tag;
    return (tag & kExtra) != 0 ? DecodeOne<true, true, true>(word, state, number, bytes, out)
                               : DecodeOne<true, true, false>(word, state, number, bytes, out);
  }
  word = (word >> (8 * kSlotBytes) & ~uint64_t{0xff}) | tag;
  return (tag & kExtra) != 0 ? DecodeOne<true, false, true>(word, state, number, bytes, out)
                             : DecodeOne<true, false, false>(word, state, number, bytes, out);
}

// Decodes a response to an append without flags. `word` contains its three bytes.
DecodeError MessageDecoder::DecodeResponse(uint32_t word, absl::string_view bytes,
                                           DecodedMessage* out) {
  constexpr size_t kBytes = 3;
  SlotState& slot = *current_;
  const uint64_t fields = word & 0xffff;
  if (ABSL_PREDICT_FALSE(!SameCheck(ShortCheck(fields, StateSum(messages_, slot, current_slot_)),
                                    static_cast<uint8_t>(word >> 16)) ||
                         !counters_.CountPredicted(MessageType::kAppResp, kBytes))) {
    return DecodeAny(bytes, out);
  }
  ++messages_;
  slot.index += static_cast<uint64_t>(int64_t{static_cast<int8_t>(fields >> 8)});
  slot.last_count = 0;
  slot.marks = 0;
  if (ABSL_PREDICT_FALSE(!out->is_plain_response)) {
    FillPredicted(slot, &out->message);
    out->message.type = MessageType::kAppResp;
    out->is_single_entry = false;
    out->is_plain_response = true;
  }
  out->message.zero_fields = slot.zero_fields;
  out->message.to = slot.to;
  out->message.from = slot.from;
  out->message.term = slot.term;
  out->message.index = slot.index;
  out->group = slot.group;
  out->bytes = kBytes;
  return DecodeError::kNone;
}

ABSL_ATTRIBUTE_NOINLINE DecodeError MessageDecoder::DecodeOneRare(uint64_t word,
                                                                  absl::string_view bytes,
                                                                  DecodedMessage* out) {
  const uint8_t tag = static_cast<uint8_t>(word);
  if ((tag & kFormMask) != static_cast<uint8_t>(Form::kOne) || !IsSealedTag(tag)) {
    return DecodeAny(bytes, out);
  }
  if ((tag & kGroup) != 0) return DecodeOneNamed(word, bytes, out);
  if (current_ == nullptr) return DecodeAny(bytes, out);
  return (tag & kExtra) != 0
             ? DecodeOne<false, true, true>(word, current_, current_slot_, bytes, out)
             : DecodeOne<false, true, false>(word, current_, current_slot_, bytes, out);
}

// Decodes an append of one entry whose commit index is not as predicted.
DecodeError MessageDecoder::DecodeOneWithDelta(uint64_t word, absl::string_view bytes,
                                               DecodedMessage* out) {
  return DecodeOne<false, false, false>(word, current_, current_slot_, bytes, out);
}

ABSL_ATTRIBUTE_HOT DecodeError MessageDecoder::Decode(absl::string_view bytes,
                                                      DecodedMessage* out) {
  if (bytes.size() >= 3 && static_cast<uint8_t>(bytes[0]) == kTagAppendResponse &&
      current_ != nullptr) {
    const auto byte = [&bytes](size_t at) { return uint32_t{static_cast<uint8_t>(bytes[at])}; };
    return DecodeResponse(byte(0) | byte(1) << 8 | byte(2) << 16, bytes, out);
  }
  uint64_t word;
  if (ABSL_PREDICT_FALSE(bytes.size() < sizeof(word) || entries_capacity_ == 0)) {
    return DecodeAny(bytes, out);
  }
  std::memcpy(&word, bytes.data(), sizeof(word));
  const uint8_t tag = static_cast<uint8_t>(word);
  if (ABSL_PREDICT_FALSE((tag != kTagOneExtra && tag != kTagOne) || current_ == nullptr)) {
    return DecodeOneRare(word, bytes, out);
  }
  return tag == kTagOneExtra
             ? DecodeOne<false, false, true>(word, current_, current_slot_, bytes, out)
             : DecodeOneWithDelta(word, bytes, out);
}

}  // namespace hawser
