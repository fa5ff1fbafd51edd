#include <algorithm>
#include <cstddef>
#include <cstring>

#include "absl/base/attributes.h"
#include "base/check.h"
#include "codec/copy_short.h"
#include "codec/crc32c.h"
#include "codec/message_check.h"
#include "codec/message_codec.h"
#include "codec/varint.h"

namespace hawser {
namespace {

// The maximum size of tag, slot, fields, checksum, lengths, and context with its checksum.
constexpr size_t kShortHeadBytesMax =
    1 + kSlotBytes + 8 + 1 + 2 * kMixedEntriesMax + kContextBytesMax + kCheckBytes;

inline char* Append(absl::string_view bytes, char* out) {
  if (bytes.size() <= 64) {
    CopyShort(bytes.data(), bytes.size(), out);
  } else {
    std::memcpy(out, bytes.data(), bytes.size());
  }
  return out + bytes.size();
}

char* AppendPayload(const MessageView& message, char* out) {
  if (message.snapshot != nullptr) out = Append(message.snapshot->data, out);
  for (const EntryView& entry : message.entries) out = Append(entry.data, out);
  return out;
}

template <typename Length>
char* AppendLengths(const MessageView& message, char* out) {
  for (const EntryView& entry : message.entries) {
    const Length length = static_cast<Length>(entry.data.size());
    std::memcpy(out, &length, sizeof(length));
    out += sizeof(length);
  }
  return out;
}

char* AppendContext(absl::string_view context, char* out) {
  out += context.copy(out, context.size());
  const uint32_t check = Crc32c(context);
  std::memcpy(out, &check, sizeof(check));
  return out + sizeof(check);
}

// Returns the size of a short form without its payload.
size_t ShortHeadBytes(const ShortPlan& plan, bool named, const MessageView& message) {
  const bool context = message.context.data() != nullptr;
  return plan.fields_bytes + 1u + (named ? kSlotBytes : 0) +
         plan.length_bytes * message.entries.size() +
         (context ? message.context.size() + kCheckBytes : 0);
}

}  // namespace

MessageEncoder::MessageEncoder(const CodecLimits& limits)
    : limits_(limits), groups_max_(limits.groups_max), index_(&slots_) {
  HAWSER_CHECK(limits.groups_max <= kSlotsMax);
}

void MessageEncoder::Reset(const DecoderAbilities& decoder) {
  groups_max_ = std::min(limits_.groups_max, decoder.groups_max);
  own_types_ = decoder.own_types;
  short_forms_ = decoder.short_forms;
  messages_ = 0;
  marked_ = false;
  current_ = nullptr;
  slots_.Clear();
  index_.Clear();
  last_calls_.clear();
}

size_t MessageEncoder::SizeBound(const MessageView& message) {
  size_t bound = kRecordBytesMax + message.context.size() + message.unknown_fields.size();
  if (message.snapshot != nullptr) {
    bound += message.snapshot->data.size() + message.snapshot->metadata.size() +
             message.snapshot->unknown_fields.size();
  }
  for (const absl::string_view response : message.responses) {
    bound += kVarintBytesMax + response.size();
  }
  for (const EntryView& entry : message.entries) {
    bound += kEntryBytesMax + entry.data.size() + entry.unknown_fields.size();
  }
  return bound;
}

bool CodecLimits::Allow(const MessageView& message) const {
  return message.entries.size() <= entries_max && message.responses.size() <= entries_max &&
         MessageEncoder::SizeBound(message) <= message_bytes_max;
}

MessageEncoder::Target MessageEncoder::TargetOf(uint64_t group, MessageType type) {
  Target target;
  target.none = static_cast<int>(type) >= kMessageTypeCount;
  if (target.none) return target;
  if (current_ != nullptr && current_->group == group) {
    target.state = current_;
    target.slot = current_slot_;
    return target;
  }
  const uint32_t slot = index_.Find(group);
  if (slot != GroupIndex::kNotFound) {
    target.state = slots_.Get(slot);
    target.slot = slot;
    target.named = true;
  }
  return target;
}

// Writes a short form without its payload and returns its size. REQUIRES: `out` has room for 16
// more bytes.
size_t MessageEncoder::WriteShortHead(const ShortPlan& plan, const Target& target,
                                      const MessageView& message, char* out) {
  const uint8_t tag = SealTag(static_cast<uint8_t>(plan.tag | (target.named ? kGroup : 0)));
  const uint64_t fields = plan.fields | tag;
  char* at = out;
  if (target.named) {
    *at++ = static_cast<char>(tag);
    const uint16_t slot = SealSlot(target.slot);
    std::memcpy(at, &slot, sizeof(slot));
    at += kSlotBytes;
    const uint64_t behind_tag = fields >> 8;
    std::memcpy(at, &behind_tag, sizeof(behind_tag));
    at += plan.fields_bytes - 1;
  } else {
    std::memcpy(at, &fields, sizeof(fields));
    at += plan.fields_bytes;
  }
  *at++ = static_cast<char>(ShortCheck(fields, StateSum(messages_, *target.state, target.slot)));
  if (plan.length_bytes != 0) {
    at = plan.length_bytes == 1 ? AppendLengths<uint8_t>(message, at)
                                : AppendLengths<uint16_t>(message, at);
  }
  if (message.context.data() != nullptr) at = AppendContext(message.context, at);
  return static_cast<size_t>(at - out);
}

bool MessageEncoder::PredictsCall(const Target& target, uint64_t call) const {
  if (target.state == nullptr || (target.state->zero_fields & kCallBit) == 0) return false;
  const auto last = last_calls_.find(target.slot);
  return last != last_calls_.end() && last->second + 1 == call;
}

void MessageEncoder::BuildRecord(uint64_t group, const MessageView& message, uint64_t call,
                                 const Target& target) {
  const bool opens = Opens(target);
  const bool stateless = target.state == nullptr && !opens;
  const SlotState fresh;
  head_.clear();
  if (target.state == nullptr) {
    char id[kVarintBytesMax];
    head_.append(id, static_cast<size_t>(WriteVarint(group, id) - id));
  }
  AppendRecordHead(message, target.state == nullptr ? fresh : *target.state, call, own_types_,
                   &head_);

  char start[1 + kSlotBytes + kVarintBytesMax + kCheckBytes];
  char* at = start;
  *at++ = static_cast<char>(
      SealTag(static_cast<uint8_t>(static_cast<unsigned>(Form::kRecord) | (opens ? kExtra : 0) |
                                   (stateless ? kWide : 0) | (target.named ? kGroup : 0))));
  if (target.named) {
    const uint16_t slot = SealSlot(target.slot);
    std::memcpy(at, &slot, sizeof(slot));
    at += kSlotBytes;
  }
  at = WriteVarint(head_.size(), at);
  const uint64_t state_sum =
      target.state == nullptr ? messages_ : StateSum(messages_, *target.state, target.slot);
  const uint32_t check = MessageCheck(state_sum, {start, static_cast<size_t>(at - start)}, head_);
  std::memcpy(at, &check, sizeof(check));
  at += sizeof(check);
  head_.insert(0, start, static_cast<size_t>(at - start));
}

void MessageEncoder::Advance(uint64_t group, const MessageView& message, const Target& target,
                             bool predicted, size_t bytes) {
  counters_.Count(message, predicted, bytes);
  if (target.named && marked_) changed_.push_back({target.state, *target.state});
  ++messages_;
  Target used = target;
  if (Opens(target)) {
    used.slot = slots_.size();
    used.state = slots_.Open(group);
    index_.Add(group, used.slot);
  }
  if (used.state != nullptr) {
    UpdateSlot(message, used.state);
    current_ = used.state;
    current_slot_ = used.slot;
  }
}

size_t MessageEncoder::EncodeRecord(uint64_t group, const MessageView& message, uint64_t call,
                                    const Target& target, char* out, size_t capacity) {
  BuildRecord(group, message, call, target);
  const size_t total = head_.size() + RecordPayloadBytes(message);
  if (total > capacity) return 0;
  std::memcpy(out, head_.data(), head_.size());
  AppendPayload(message, out + head_.size());
  Advance(group, message, target, /*predicted=*/false, total);
  return total;
}

size_t MessageEncoder::EncodeWhole(uint64_t group, const MessageView& message, char* out,
                                   size_t capacity) {
  const size_t raftpb_bytes = RaftpbSize(message);
  const bool named = group != (current_ == nullptr ? 0 : current_->group);
  const size_t total =
      1 + (named ? VarintSize(group) : 0) + VarintSize(raftpb_bytes) + kCheckBytes + raftpb_bytes;
  if (total > capacity) return 0;
  char* at = out;
  *at++ = static_cast<char>(SealTag(named ? kGroup : 0));
  if (named) at = WriteVarint(group, at);
  at = WriteVarint(raftpb_bytes, at);
  char* const raftpb = at + kCheckBytes;
  HAWSER_CHECK(WriteRaftpb(message, raftpb) == out + total);
  const uint32_t check =
      MessageCheck(messages_, {out, static_cast<size_t>(at - out)}, {raftpb, raftpb_bytes});
  std::memcpy(at, &check, sizeof(check));
  ++messages_;
  counters_.Count(message, /*predicted=*/false, total);
  return total;
}

ABSL_ATTRIBUTE_NOINLINE size_t MessageEncoder::EncodeAny(uint64_t group, const MessageView& message,
                                                         char* out, size_t capacity) {
  if (!short_forms_) return EncodeWhole(group, message, out, capacity);
  const Target target = TargetOf(group, message.type);
  ShortPlan plan;
  if (target.state == nullptr || !PlanShort(message, *target.state, &plan)) {
    // EncodeOfCall() has checked that the message has the next call number.
    const bool of_call = (message.zero_fields & kCallBit) != 0;
    return EncodeRecord(group, message, of_call ? last_calls_[target.slot] + 1 : 0, target, out,
                        capacity);
  }
  const size_t head_bytes = ShortHeadBytes(plan, target.named, message);
  const size_t total = head_bytes + plan.data_bytes;
  if (total > capacity) return 0;
  if (capacity >= head_bytes + 16) {
    AppendPayload(message, out + WriteShortHead(plan, target, message, out));
  } else {
    // WriteShortHead() writes whole words, which might exceed the buffer.
    char head[kShortHeadBytesMax + 16];
    WriteShortHead(plan, target, message, head);
    std::memcpy(out, head, head_bytes);
    AppendPayload(message, out + head_bytes);
  }
  Advance(group, message, target, /*predicted=*/true, total);
  return total;
}

size_t MessageEncoder::EncodeOfCall(uint64_t group, const MessageView& message, uint64_t call,
                                    char* out, size_t capacity) {
  const Target target = TargetOf(group, message.type);
  const bool takes_slot = target.state != nullptr || Opens(target);
  const size_t bytes = PredictsCall(target, call)
                           ? Encode(group, message, out, capacity)
                           : EncodeRecord(group, message, call, target, out, capacity);
  if (bytes != 0 && takes_slot) last_calls_[current_slot_] = call;
  return bytes;
}

void MessageEncoder::EncodeSegments(uint64_t group, const MessageView& message, uint64_t call,
                                    EncodedSegments* out) {
  marked_ = false;
  std::string& head = out->scratch_;
  if (!short_forms_) {
    head.resize(SizeBound(message));
    head.resize(out->total_bytes_ = EncodeWhole(group, message, &head[0], head.size()));
    return out->segments_.assign(1, {head, false});
  }
  const Target target = TargetOf(group, message.type);
  const bool takes_slot = target.state != nullptr || Opens(target);
  ShortPlan plan;
  const bool predicted = target.state != nullptr && (call == 0 || PredictsCall(target, call)) &&
                         PlanShort(message, *target.state, &plan);
  if (predicted) {
    head.resize(std::max(head.size(), kShortHeadBytesMax + 16));
    head.resize(WriteShortHead(plan, target, message, &head[0]));
  } else {
    BuildRecord(group, message, call, target);
    head = head_;
  }
  out->total_bytes_ = head.size() + RecordPayloadBytes(message);
  Advance(group, message, target, predicted, out->total_bytes_);
  if (call != 0 && takes_slot) last_calls_[current_slot_] = call;
  out->segments_.assign(1, {head, false});
  if (message.snapshot != nullptr && !message.snapshot->data.empty()) {
    out->segments_.push_back({message.snapshot->data, true});
  }
  for (const EntryView& entry : message.entries) {
    if (!entry.data.empty()) out->segments_.push_back({entry.data, true});
  }
}

}  // namespace hawser
