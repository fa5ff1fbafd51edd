#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "codec/byte_reader.h"
#include "codec/message_check.h"
#include "codec/message_codec.h"
#include "codec/short_form_read.h"

namespace hawser {
namespace {

// Fills in `entries`. Their data is contiguous and starts at `data`. `first` is the first entry
// without its data, and `length_of(i)` returns the length of entry i.
template <typename LengthOf>
void PlaceEntries(const EntryView& first, size_t count, const char* data, EntryView* entries,
                  LengthOf length_of) {
  EntryView entry = first;
  for (size_t i = 0; i < count; ++i) {
    const size_t length = length_of(i);
    entry.data = absl::string_view(data, length);
    entries[i] = entry;
    data += length;
    ++entry.index;
  }
}

// Fills in `entries`, whose data is contiguous, starts at `data` and has the lengths in `shape`.
void PlaceEntries(const EntryView& first, const AppendShape& shape, const char* data,
                  EntryView* entries) {
  const char* const lengths = shape.lengths;
  if (lengths == nullptr) {
    const size_t length = shape.one_length;
    PlaceEntries(first, shape.count, data, entries, [length](size_t) { return length; });
  } else if (shape.width == 1) {
    PlaceEntries(first, shape.count, data, entries, [lengths](size_t i) {
      return static_cast<size_t>(static_cast<uint8_t>(lengths[i]));
    });
  } else {
    PlaceEntries(first, shape.count, data, entries,
                 [&shape](size_t i) { return shape.LengthOf(i); });
  }
}

// Gives `entries` their unknown fields, which are contiguous and start at `fields`.
void PlaceEntryFields(const AppendShape& shape, const char* fields, EntryView* entries) {
  for (size_t i = 0; i < shape.count; ++i) {
    const auto length = static_cast<uint8_t>(shape.field_lengths[i]);
    if (length != 0) entries[i].unknown_fields = absl::string_view(fields, length);
    fields += length;
  }
}

// Removes the prefix of a page from `*bytes`. Returns the first slot of the page in `page`, and the
// tag after the prefix in `tag`.
DecodeError TakePagePrefix(absl::string_view* bytes, uint32_t* page, uint8_t* tag) {
  *page = FirstSlotOfPage(*tag);
  bytes->remove_prefix(1);
  if (bytes->empty()) return DecodeError::kTruncated;
  *tag = static_cast<uint8_t>(bytes->front());
  const bool names_slot = (*tag & kGroup) != 0 && FormOf(*tag) != Form::kWhole;
  return IsSealedTag(*tag) && names_slot ? DecodeError::kNone : DecodeError::kBadTag;
}

// Makes `*data`, unless it is absent, refer to the next bytes of `*bytes`, and removes them.
void Place(absl::string_view* bytes, absl::string_view* data) {
  if (data->data() == nullptr) return;
  *data = bytes->substr(0, data->size());
  bytes->remove_prefix(data->size());
}

}  // namespace

EntryView* MessageDecoder::EntriesFor(size_t count) {
  if (count > entries_capacity_) {
    entry_block_size_ = entries_capacity_ = std::max(
        {count, kSharedBlockEntries, std::min(2 * entries_capacity_, limits_.entries_max)});
    entries_ = new EntryView[entries_capacity_];
    entry_block_.reset(entries_, std::default_delete<EntryView[]>());
  }
  return entries_;
}

void MessageDecoder::ReleaseArrays(const MessageView& last, KeepArrays keep) {
  const size_t count = last.entries.size();
  if (count != 0 && last.entries.data() == entries_) {
    // A large block is not shared, so that a small message cannot keep it.
    const size_t released = entry_block_size_ == kSharedBlockEntries ? count : entries_capacity_;
    entries_ += released;
    entries_capacity_ -= released;
    keep(entry_block_, released * sizeof(EntryView));
    if (entries_capacity_ > 0) return;
    entry_block_ = nullptr;
    entries_ = nullptr;
  } else if (record_->Contains(last)) {
    const size_t bytes = record_->held_bytes();
    keep(std::exchange(record_, std::make_unique<RecordScratch>()), bytes);
  } else if (count != 0 || last.snapshot != nullptr || !last.responses.empty()) {
    const size_t bytes = raftpb_->held_bytes();
    const RaftpbLimits limits = {limits_.entries_max};
    keep(std::exchange(raftpb_, std::make_unique<RaftpbDecoder>(limits)), bytes);
  }
}

DecodeError MessageDecoder::FindTarget(uint8_t tag, uint32_t page, absl::string_view bytes,
                                       Target* target) {
  if ((tag & kGroup) == 0) {
    target->state = current_;
    target->slot = current_slot_;
    return current_ == nullptr ? DecodeError::kBadSlot : DecodeError::kNone;
  }
  uint16_t slot = 0;
  if (bytes.size() < 1 + sizeof(slot)) return DecodeError::kTruncated;
  std::memcpy(&slot, bytes.data() + 1, sizeof(slot));
  target->slot = page + slot % kPageSlots;
  if (!IsSealedSlot(slot) || target->slot >= slots_.size()) return DecodeError::kBadSlot;
  target->state = slots_.Get(target->slot);
  return DecodeError::kNone;
}

DecodeError MessageDecoder::DecodeAppend(uint8_t tag, uint64_t fields, const SlotState& state,
                                         absl::string_view* bytes, MessageView* message) {
  AppendShape shape;
  const DecodeError error = ReadAppendShape(tag, fields, *bytes, &shape);
  if (error != DecodeError::kNone) return error;
  bytes->remove_prefix(shape.lengths_bytes);
  if (shape.count > limits_.entries_max) return DecodeError::kTooManyEntries;
  const uint64_t total = shape.fields_total + shape.total;
  if (total > limits_.message_bytes_max) return DecodeError::kTooLarge;
  if (total > bytes->size()) return DecodeError::kTruncated;
  message->type = MessageType::kApp;
  message->log_term = state.term;
  message->index = state.index;
  message->commit = state.commit + state.last_count + shape.commit_delta;
  EntryView first;
  first.term = state.term;
  first.index = state.index + 1;
  first.zero_fields = state.entry_zeros;
  EntryView* const entries = EntriesFor(shape.count);
  message->entries = absl::MakeConstSpan(entries, shape.count);
  const char* const entry_fields = bytes->data();
  PlaceEntries(first, shape, entry_fields + shape.fields_total, entries);
  bytes->remove_prefix(static_cast<size_t>(total));
  if (shape.fields_total == 0) return DecodeError::kNone;
  PlaceEntryFields(shape, entry_fields, entries);
  return IsOnTheWire(*message) ? DecodeError::kNone : DecodeError::kBadRaftpb;
}

// Reads the context after the checksum of a short form. The context has its own checksum.
DecodeError MessageDecoder::ReadContext(size_t size, absl::string_view* bytes,
                                        MessageView* message) {
  ByteReader in(*bytes);
  message->context = in.Bytes(size);
  const uint32_t check = in.U32();
  if (in.failed()) return DecodeError::kTruncated;
  bytes->remove_prefix(size + kCheckBytes);
  return SameCheck(Crc32c(message->context), check) ? DecodeError::kNone : DecodeError::kBadCheck;
}

DecodeError MessageDecoder::DecodeControl(uint8_t tag, uint64_t fields, const SlotState& state,
                                          absl::string_view* bytes, MessageView* message) {
  FieldCursor cursor(fields);
  const unsigned width = (tag & kWide) != 0 ? 2 : 1;
  switch (FormOf(tag)) {
    case Form::kAppendResponse:
      message->type = MessageType::kAppResp;
      message->index = state.index + cursor.Signed(width);
      break;
    case Form::kHeartbeat:
      message->type = MessageType::kHeartbeat;
      message->commit = state.commit + cursor.Signed(width);
      break;
    case Form::kAppendResponseWithCommit:
      message->type = MessageType::kAppResp;
      message->index = state.index + cursor.Signed(width);
      message->commit = state.commit + cursor.Signed(width);
      break;
    case Form::kHeartbeatResponseWithCommit:
      message->type = MessageType::kHeartbeatResp;
      message->commit = state.commit + cursor.Signed(width);
      break;
    default:
      message->type = MessageType::kHeartbeatResp;
  }
  return (tag & kExtra) != 0 ? ReadContext(static_cast<size_t>(cursor.Unsigned(1)), bytes, message)
                             : DecodeError::kNone;
}

DecodeError MessageDecoder::DecodeShort(uint8_t tag, uint32_t page, absl::string_view* bytes,
                                        DecodedMessage* out) {
  const size_t fields_bytes = kFieldsBytes[tag & 0x3f];
  if (fields_bytes == 0) return DecodeError::kReservedForm;
  Target target;
  const DecodeError found = FindTarget(tag, page, *bytes, &target);
  if (found != DecodeError::kNone) return found;
  const size_t slot_bytes = (tag & kGroup) != 0 ? kSlotBytes : 0;
  const size_t check_at = fields_bytes + slot_bytes;
  if (bytes->size() <= check_at) return DecodeError::kTruncated;
  // `fields` consists of the tag and the fields, without the slot number between them.
  uint64_t fields = LoadWord(bytes->substr(slot_bytes));
  fields = (fields & ~uint64_t{0xff}) | tag;
  fields &= ~uint64_t{0} >> (64 - 8 * fields_bytes);
  SlotState* const state = target.state;
  if (!SameCheck(ShortCheck(fields, StateSum(messages_, *state, target.slot)),
                 static_cast<uint8_t>((*bytes)[check_at]))) {
    return DecodeError::kBadCheck;
  }
  MessageView& message = out->message;
  FillPredicted(*state, &message);
  bytes->remove_prefix(check_at + 1);
  const Form form = FormOf(tag);
  const DecodeError error = form < Form::kAppendResponse || HasEntryFields(form)
                                ? DecodeAppend(tag, fields, *state, bytes, &message)
                                : DecodeControl(tag, fields, *state, bytes, &message);
  if (error != DecodeError::kNone) return error;
  out->group = state->group;
  ++messages_;
  UpdateSlot(message, state);
  if (HasResponseCommit(form)) state->commit = message.commit;
  current_ = state;
  current_slot_ = target.slot;
  return DecodeError::kNone;
}

DecodeError MessageDecoder::DecodeRecord(uint8_t tag, uint32_t page, absl::string_view* bytes,
                                         DecodedMessage* out) {
  const SlotState empty;
  Target target;
  absl::string_view head;
  DecodeError error = CheckRecord(tag, page, *bytes, &target, &head);
  if (error != DecodeError::kNone) return error;
  ByteReader in(head);
  const bool opens = (tag & kExtra) != 0;
  const bool predicts = target.state != nullptr && !opens;
  out->group = predicts ? target.state->group : in.Varint();
  if (in.failed()) return DecodeError::kBadHead;
  error = ReadRecordHead(&in, predicts ? *target.state : empty, limits_.entries_max,
                         limits_.message_bytes_max, record_.get(), &out->message);
  if (error != DecodeError::kNone) return error;
  if (!IsOnTheWire(out->message)) return DecodeError::kBadRaftpb;
  if (opens && index_.Find(out->group) != GroupIndex::kNotFound) return DecodeError::kBadSlot;
  if (opens && target.state == nullptr && slots_.size() >= limits_.groups_max) {
    return DecodeError::kTooManyGroups;
  }
  bytes->remove_prefix(static_cast<size_t>(head.data() + head.size() - bytes->data()));
  if (record_->payload_bytes > bytes->size()) return DecodeError::kTruncated;
  Place(bytes, &record_->snapshot.data);
  for (EntryView& entry : record_->entries) Place(bytes, &entry.data);
  if (opens) OpenSlot(out->group, &target);
  ++messages_;
  record_has_slot_ = target.state != nullptr;
  if (target.state != nullptr) {
    UpdateSlot(out->message, target.state);
    if (record_->stores_commit) target.state->commit = out->message.commit;
    if (out->message.type == MessageType::kAppResp && out->message.reject) {
      reject_hints_[out->group] = out->message.reject_hint;
    }
    current_ = target.state;
    current_slot_ = target.slot;
  } else if (static_cast<int>(out->message.type) < kMessageTypeCount) {
    slots_.NoteMissingGroup();
  }
  return DecodeError::kNone;
}

[[gnu::noinline]] DecodeError MessageDecoder::DecodeAny(absl::string_view bytes,
                                                        DecodedMessage* out) {
  out->is_single_entry = out->is_plain_response = false;
  if (bytes.empty()) return DecodeError::kTruncated;
  uint8_t tag = static_cast<uint8_t>(bytes[0]);
  if (!IsSealedTag(tag)) return DecodeError::kBadTag;
  absl::string_view rest = bytes;
  uint32_t page = 0;
  if (IsPagePrefix(tag)) {
    const DecodeError taken = TakePagePrefix(&rest, &page, &tag);
    if (taken != DecodeError::kNone) return taken;
  }
  const Form form = FormOf(tag);
  const DecodeError error = form == Form::kWhole    ? DecodeWhole(tag, &rest, out)
                            : form == Form::kRecord ? DecodeRecord(tag, page, &rest, out)
                                                    : DecodeShort(tag, page, &rest, out);
  if (error != DecodeError::kNone) return error;
  out->bytes = bytes.size() - rest.size();
  counters_.Count(out->message, /*predicted=*/form > Form::kRecord, out->bytes);
  if ((tag & kGroup) != 0) PrefetchNext(rest);
  return DecodeError::kNone;
}

}  // namespace hawser
