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

// The maximum size of prefix, tag, slot, fields, checksum, lengths, and context with its checksum.
constexpr size_t kShortHeadBytesMax =
    2 + kSlotBytes + 8 + 1 + 2 * kMixedEntriesMax + kContextBytesMax + kCheckBytes;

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

// Writes the plan.entry_fields_bytes bytes that precede the payload of a short form.
char* AppendEntryFields(const ShortPlan& plan, const MessageView& message, char* out) {
  if (FormOf(plan.tag) == Form::kMixedWithFields) {
    for (const EntryView& entry : message.entries) {
      *out++ = static_cast<char>(entry.unknown_fields.size());
    }
  }
  for (const EntryView& entry : message.entries) out = Append(entry.unknown_fields, out);
  return out;
}

// Writes `tag` with the number of `slot`, and before them the prefix of the slot's page.
inline char* AppendTagAndSlot(uint8_t tag, uint32_t slot, char* out) {
  if (slot >= kPageSlots) *out++ = static_cast<char>(PagePrefix(slot));
  *out++ = static_cast<char>(tag);
  const uint16_t sealed = SealSlot(slot % kPageSlots);
  std::memcpy(out, &sealed, sizeof(sealed));
  return out + kSlotBytes;
}

// Returns the size of a short form without the unknown fields of its entries and its payload.
size_t ShortHeadBytes(const ShortPlan& plan, bool named, uint32_t slot,
                      const MessageView& message) {
  const bool context = message.context.data() != nullptr;
  const size_t slot_bytes = kSlotBytes + (slot >= kPageSlots ? 1 : 0);
  return plan.fields_bytes + 1u + (named ? slot_bytes : 0) +
         plan.length_bytes * message.entries.size() +
         (context ? message.context.size() + kCheckBytes : 0);
}

}  // namespace

MessageEncoder::MessageEncoder(const CodecLimits& limits) : limits_(limits), index_(&slots_) {
  HAWSER_CHECK(limits.groups_max <= kSlotsMax);
  Reset();
}

void MessageEncoder::Reset(const DecoderAbilities& decoder) {
  decoder_ = decoder;
  decoder_.groups_max = std::min(limits_.groups_max, decoder.groups_max);
  messages_ = 0;
  marked_ = false;
  current_ = nullptr;
  slots_.Clear();
  index_.Clear();
  last_calls_.clear();
  reuse_.Clear();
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

MessageEncoder::Target MessageEncoder::TargetOf(uint64_t group, MessageType type) const {
  Target target;
  if (static_cast<int>(type) >= kMessageTypeCount) return target;
  if (current_ != nullptr && current_->group == group) {
    target.state = current_;
    target.slot = current_slot_;
    return target;
  }
  const GroupIndex::Found found = index_.Lookup(group);
  if (found.state != nullptr) {
    target.state = found.state;
    target.slot = found.slot;
    target.named = true;
    return target;
  }
  using Kind = SlotReuse::Advice::Kind;
  const SlotReuse::Advice advice =
      reuse_.started() ? reuse_.Advise(group, current_slot_, messages_) : SlotReuse::Advice();
  target.named = advice.kind == Kind::kReuse;
  target.opens =
      target.named || (advice.kind == Kind::kGrow && slots_.size() < decoder_.groups_max);
  target.slot = target.named ? advice.slot : slots_.size();
  return target;
}

// Writes the ShortHeadBytes() bytes of a short form and returns their number. REQUIRES: `out` has
// room for 16 more bytes.
size_t MessageEncoder::WriteShortHead(const ShortPlan& plan, const Target& target,
                                      const MessageView& message, char* out) {
  const uint8_t tag = SealTag(static_cast<uint8_t>(plan.tag | (target.named ? kGroup : 0)));
  const uint64_t fields = plan.fields | tag;
  char* at = out;
  if (target.named) {
    at = AppendTagAndSlot(tag, target.slot, at);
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
  const SlotState fresh;
  const SlotState& state = target.state == nullptr ? fresh : *target.state;
  head_.clear();
  if (target.state == nullptr) {
    char id[kVarintBytesMax];
    head_.append(id, static_cast<size_t>(WriteVarint(group, id) - id));
  }
  AppendRecordHead(message, state, call, &head_);

  const uint8_t tag = SealTag(
      static_cast<uint8_t>(static_cast<unsigned>(Form::kRecord) | (target.opens ? kExtra : 0) |
                           (target.has_slot() ? 0 : kWide) | (target.named ? kGroup : 0)));
  char start[2 + kSlotBytes + kVarintBytesMax + kCheckBytes];
  char* at = start;
  if (target.named) {
    at = AppendTagAndSlot(tag, target.slot, at);
  } else {
    *at++ = static_cast<char>(tag);
  }
  // The checksum does not cover the prefix of a page.
  const char* const checked = target.named ? at - kSlotBytes - 1 : start;
  at = WriteVarint(head_.size(), at);
  const uint32_t slot = target.state != nullptr || target.named ? target.slot : 0;
  const uint32_t check = MessageCheck(StateSum(messages_, state, slot),
                                      {checked, static_cast<size_t>(at - checked)}, head_);
  std::memcpy(at, &check, sizeof(check));
  at += sizeof(check);
  head_.insert(0, start, static_cast<size_t>(at - start));
}

SlotState* MessageEncoder::OpenSlot(uint64_t group, const Target& target) {
  if (reuse_.started()) reuse_.OnAssigned(group, target.slot, messages_);
  if (target.named) {
    SlotState* const state = slots_.Get(target.slot);
    if (marked_) changed_.push_back({state, *state});
    index_.Reassign(target.slot, group);
    return slots_.Reopen(target.slot, group);
  }
  SlotState* const state = slots_.Open(group);
  index_.Add(group, target.slot);
  // Until the first page is full, a new slot costs little, and no group should lose its state.
  if (slots_.size() == std::min(decoder_.groups_max, kPageSlots)) {
    reuse_.Start(slots_.size(), messages_);
  }
  return state;
}

void MessageEncoder::Advance(uint64_t group, const MessageView& message, const Target& target,
                             bool predicted, size_t bytes) {
  counters_.Count(message, predicted, bytes);
  if (reuse_.started()) {
    const bool wants_slot = static_cast<int>(message.type) < kMessageTypeCount;
    if (target.has_slot()) {
      reuse_.OnUsed(current_slot_, messages_);
    } else if (wants_slot) {
      reuse_.OnWaiting(group, messages_);
    }
  }
  if (target.has_slot()) {
    if (target.named && !target.opens && marked_) changed_.push_back({target.state, *target.state});
    current_ = target.opens ? OpenSlot(group, target) : target.state;
    current_slot_ = target.slot;
    UpdateSlot(message, current_);
    if (IsResponseWithCommit(message)) current_->commit = message.commit;
  }
  ++messages_;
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
  if (!decoder_.short_forms) return EncodeWhole(group, message, out, capacity);
  const Target target = TargetOf(group, message.type);
  ShortPlan plan;
  if (target.state == nullptr || !PlanShort(message, *target.state, &plan)) {
    // EncodeOfCall() has checked that the message has the next call number.
    const bool of_call = (message.zero_fields & kCallBit) != 0;
    return EncodeRecord(group, message, of_call ? last_calls_[target.slot] + 1 : 0, target, out,
                        capacity);
  }
  const size_t head_bytes = ShortHeadBytes(plan, target.named, target.slot, message);
  const size_t total = head_bytes + plan.entry_fields_bytes + plan.data_bytes;
  if (total > capacity) return 0;
  if (capacity >= head_bytes + 16) {
    WriteShortHead(plan, target, message, out);
  } else {
    // WriteShortHead() writes whole words, which might exceed the buffer.
    char head[kShortHeadBytesMax + 16];
    WriteShortHead(plan, target, message, head);
    std::memcpy(out, head, head_bytes);
  }
  char* const rest = out + head_bytes;
  AppendPayload(message,
                plan.entry_fields_bytes == 0 ? rest : AppendEntryFields(plan, message, rest));
  Advance(group, message, target, /*predicted=*/true, total);
  return total;
}

size_t MessageEncoder::EncodeOfCall(uint64_t group, const MessageView& message, uint64_t call,
                                    char* out, size_t capacity) {
  const Target target = TargetOf(group, message.type);
  const size_t bytes = PredictsCall(target, call)
                           ? Encode(group, message, out, capacity)
                           : EncodeRecord(group, message, call, target, out, capacity);
  if (bytes != 0 && target.has_slot()) last_calls_[current_slot_] = call;
  return bytes;
}

void MessageEncoder::EncodeSegments(uint64_t group, const MessageView& message, uint64_t call,
                                    EncodedSegments* out) {
  marked_ = false;
  std::string& head = out->scratch_;
  if (!decoder_.short_forms) {
    head.resize(SizeBound(message));
    head.resize(out->total_bytes_ = EncodeWhole(group, message, &head[0], head.size()));
    return out->segments_.assign(1, {head, false});
  }
  const Target target = TargetOf(group, message.type);
  ShortPlan plan;
  const bool predicted = target.state != nullptr && (call == 0 || PredictsCall(target, call)) &&
                         PlanShort(message, *target.state, &plan);
  if (predicted) {
    head.resize(std::max(head.size(), kShortHeadBytesMax + 16));
    const size_t head_bytes = WriteShortHead(plan, target, message, &head[0]);
    head.resize(head_bytes + plan.entry_fields_bytes);
    if (plan.entry_fields_bytes != 0) AppendEntryFields(plan, message, &head[head_bytes]);
  } else {
    BuildRecord(group, message, call, target);
    head = head_;
  }
  out->total_bytes_ = head.size() + RecordPayloadBytes(message);
  Advance(group, message, target, predicted, out->total_bytes_);
  if (call != 0 && target.has_slot()) last_calls_[current_slot_] = call;
  out->segments_.assign(1, {head, false});
  if (message.snapshot != nullptr && !message.snapshot->data.empty()) {
    out->segments_.push_back({message.snapshot->data, true});
  }
  for (const EntryView& entry : message.entries) {
    if (!entry.data.empty()) out->segments_.push_back({entry.data, true});
  }
}

}  // namespace hawser
