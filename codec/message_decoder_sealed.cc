// The parts of MessageDecoder that run rarely, such as the headers of records and the form WHOLE,
// which have a CRC-32C.

#include <utility>

#include "base/check.h"
#include "codec/byte_reader.h"
#include "codec/message_check.h"
#include "codec/message_codec.h"

namespace hawser {

MessageDecoder::MessageDecoder(const CodecLimits& limits)
    : limits_(limits),
      index_(&slots_),
      raftpb_(std::make_unique<RaftpbDecoder>(RaftpbLimits{limits.entries_max})) {
  HAWSER_CHECK(limits.groups_max <= kSlotsMax);
}

MessageDecoder::MessageDecoder(MessageEncoder* encoder) : MessageDecoder(encoder->limits_) {
  HAWSER_CHECK(encoder->marked_);
  while (!encoder->changed_.empty()) {
    *encoder->changed_.back().first = encoder->changed_.back().second;
    encoder->changed_.pop_back();
  }
  if (encoder->marked_current_ != nullptr) *encoder->marked_current_ = encoder->marked_state_;
  messages_ = encoder->marked_messages_;
  current_ = encoder->marked_current_;
  current_slot_ = encoder->marked_slot_;
  slots_ = std::move(encoder->slots_);
  slots_.Truncate(encoder->marked_slots_);
  encoder->Reset();
}

void MessageDecoder::Reset() {
  messages_ = 0;
  last_joined_ = kNoMessage;
  current_ = nullptr;
  slots_.Clear();
  index_.Clear();
  last_calls_.clear();
  reject_hints_.clear();
  record_->call = 0;
}

uint64_t MessageDecoder::ConfirmedIndex(uint64_t group) const {
  const SlotState* const state = StateOf(group);
  if (state == nullptr || !state->has_index()) return 0;
  const auto hint = reject_hints_.find(group);
  return state->rejected() && hint != reject_hints_.end() ? hint->second : state->index;
}

uint64_t MessageDecoder::TakeCall(MessageView* message) {
  message->zero_fields &= static_cast<uint16_t>(~kCallBit);
  const uint64_t received = std::exchange(record_->call, 0);
  if (received != 0 && !record_has_slot_) return received;
  uint64_t& last = last_calls_[current_slot_];
  return last = received != 0 ? received : last + 1;
}

DecodeError MessageDecoder::CheckRecord(uint8_t tag, uint32_t page, absl::string_view bytes,
                                        Target* target, absl::string_view* head) {
  const bool named = (tag & kGroup) != 0;
  const bool fresh = (tag & (kWide | kExtra)) != 0;
  if ((tag & kWide) != 0 && (tag & (kGroup | kExtra)) != 0) return DecodeError::kBadHead;
  if (named || !fresh) {
    const DecodeError found = FindTarget(tag, page, bytes, target);
    if (found != DecodeError::kNone) return found;
  }
  ByteReader in(bytes);
  in.Bytes(1 + (named ? kSlotBytes : 0));
  const uint64_t head_bytes = in.Varint();
  const size_t before = static_cast<size_t>(in.at() - bytes.data());
  const uint32_t check = in.U32();
  if (head_bytes > limits_.message_bytes_max) return DecodeError::kTooLarge;
  *head = in.Bytes(head_bytes);
  if (in.failed()) return DecodeError::kTruncated;
  const uint64_t state_sum =
      StateSum(messages_, fresh ? SlotState() : *target->state, target->slot);
  return SameCheck(MessageCheck(state_sum, bytes.substr(0, before), *head), check)
             ? DecodeError::kNone
             : DecodeError::kBadCheck;
}

void MessageDecoder::OpenSlot(uint64_t group, Target* target) {
  if (target->state != nullptr) {
    slots_.NoteMissingGroup();
    reject_hints_.erase(target->state->group);
    index_.Reassign(target->slot, group);
    slots_.Reopen(target->slot, group);
    return;
  }
  target->slot = slots_.size();
  target->state = slots_.Open(group);
  index_.Add(group, target->slot);
}

DecodeError MessageDecoder::DecodeWhole(uint8_t tag, absl::string_view* bytes,
                                        DecodedMessage* out) {
  if ((tag & (kWide | kExtra)) != 0) return DecodeError::kReservedForm;
  ByteReader in(*bytes);
  in.U8();
  const uint64_t unnamed = current_ == nullptr ? 0 : current_->group;
  out->group = (tag & kGroup) != 0 ? in.Varint() : unnamed;
  const uint64_t raftpb_bytes = in.Varint();
  const size_t before = static_cast<size_t>(in.at() - bytes->data());
  const uint32_t check = in.U32();
  if (raftpb_bytes > limits_.message_bytes_max) return DecodeError::kTooLarge;
  const absl::string_view raftpb = in.Bytes(raftpb_bytes);
  if (in.failed()) return DecodeError::kTruncated;
  if (!SameCheck(MessageCheck(messages_, bytes->substr(0, before), raftpb), check)) {
    return DecodeError::kBadCheck;
  }
  ++messages_;
  bytes->remove_prefix(bytes->size() - in.left());
  const DecodeError error = raftpb_->Decode(raftpb, &out->message);
  last_joined_ = raftpb_->has_joined() ? messages_ : kNoMessage;
  return error;
}

}  // namespace hawser
