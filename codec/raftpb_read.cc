#include <cstdint>
#include <iterator>
#include <limits>

#include "codec/byte_reader.h"
#include "codec/raftpb_fields.h"
#include "codec/raftpb_wire.h"

namespace hawser {
namespace {

namespace proto = raftpb_fields;

constexpr int kGroupDepthMax = 64;

// The members for the fields of a message that are plain numbers, by field number.
constexpr uint64_t MessageView::*kNumbers[] = {nullptr,
                                               nullptr,
                                               &MessageView::to,
                                               &MessageView::from,
                                               &MessageView::term,
                                               &MessageView::log_term,
                                               &MessageView::index,
                                               nullptr,
                                               &MessageView::commit,
                                               nullptr,
                                               nullptr,
                                               &MessageView::reject_hint,
                                               nullptr,
                                               &MessageView::vote};

// One field of an encoded message.
struct Field {
  uint32_t tag = 0;
  uint64_t number = 0;      // The value of a varint field.
  absl::string_view bytes;  // The value of a length-delimited field.
  absl::string_view whole;  // Tag and value.
};

// Reads a tag. Fails `in` if the tag has no field number or more than 32 bits.
uint32_t ReadTag(ByteReader* in) {
  const uint64_t tag = in->Varint();
  if (tag > std::numeric_limits<uint32_t>::max() || tag >> 3 == 0) in->Fail();
  return in->failed() ? 0 : static_cast<uint32_t>(tag);
}

// Reads the value of a field with `tag`, which is inside `depth` groups. Skips a group.
void ReadValue(uint32_t tag, int depth, ByteReader* in, Field* field) {
  const uint32_t type = tag & 7;
  if (type == proto::kVarint) {
    field->number = in->Varint();
  } else if (type == proto::kBytes) {
    field->bytes = in->Sized();
  } else if (type == proto::kFixed64 || type == proto::kFixed32) {
    in->Bytes(type == proto::kFixed64 ? 8 : 4);
  } else if (type == proto::kGroupBegin && depth < kGroupDepthMax) {
    const uint32_t end = proto::Tag(tag >> 3, proto::kGroupEnd);
    while (!in->failed() && (tag = ReadTag(in)) != end) ReadValue(tag, depth + 1, in, field);
  } else {
    in->Fail();
  }
}

// Reads the next field. Returns false at the end of the input, and after an error, which
// in->failed() reports.
bool NextField(ByteReader* in, Field* field) {
  if (in->left() == 0) return false;
  const char* begin = in->at();
  field->tag = ReadTag(in);
  ReadValue(field->tag, /*depth=*/0, in, field);
  field->whole = absl::string_view(begin, static_cast<size_t>(in->at() - begin));
  return !in->failed();
}

// Stores the value of a number field in `*value`, and whether it is 0 in `*zero_fields`.
template <typename Zeros>
void TakeNumber(const Field& field, uint64_t* value, Zeros* zero_fields) {
  const uint32_t bit = proto::ZeroBit(field.tag);
  *value = field.number;
  *zero_fields = static_cast<Zeros>(field.number == 0 ? *zero_fields | bit : *zero_fields & ~bit);
}

// Does the same as TakeNumber() for an enum. Like a protobuf library, uses the lower 32 bits of the
// varint.
template <typename Enum, typename Zeros>
void TakeEnum(Field field, Enum* value, Zeros* zero_fields) {
  field.number = static_cast<uint32_t>(field.number);
  uint64_t number = 0;
  TakeNumber(field, &number, zero_fields);
  *value = static_cast<Enum>(number);
}

bool IsMessageType(uint64_t number) {
  return static_cast<uint32_t>(number) < static_cast<uint32_t>(kMessageTypeCount);
}

bool IsEntryType(uint64_t number) {
  return static_cast<uint32_t>(number) <= static_cast<uint32_t>(EntryType::kConfChangeV2);
}

bool IsKnownOfMessage(const Field& field) {
  namespace tags = proto::message;
  const uint32_t tag = field.tag;
  if (tag == tags::kType) return IsMessageType(field.number);
  return ((tag & 7) == proto::kVarint && tag >> 3 < std::size(kNumbers) && kNumbers[tag >> 3]) ||
         tag == tags::kEntries || tag == tags::kSnapshot || tag == tags::kReject ||
         tag == tags::kContext || tag == tags::kResponses;
}

bool IsKnownOfEntry(const Field& field) {
  return (field.tag == proto::entry::kType && IsEntryType(field.number)) ||
         field.tag == proto::entry::kTerm || field.tag == proto::entry::kIndex ||
         field.tag == proto::entry::kData;
}

bool IsKnownOfSnapshot(const Field& field) {
  return field.tag == proto::snapshot::kData || field.tag == proto::snapshot::kMetadata;
}

// Returns true if `bytes` contains only complete fields for which `is_known` returns false.
bool AreUnknownFields(absl::string_view bytes, bool (*is_known)(const Field&)) {
  if (bytes.empty()) return true;
  ByteReader in(bytes);
  Field field;
  while (NextField(&in, &field)) {
    if (is_known(field)) return false;
  }
  return !in.failed();
}

// Stores a known field that is a number or a byte string in `message`.
void TakeScalar(const Field& field, MessageView* message) {
  if (field.tag == proto::message::kType) {
    TakeEnum(field, &message->type, &message->zero_fields);
  } else if (field.tag == proto::message::kReject) {
    uint64_t number = 0;
    TakeNumber(field, &number, &message->zero_fields);
    message->reject = number != 0;
  } else if (field.tag == proto::message::kContext) {
    message->context = field.bytes;
  } else {
    TakeNumber(field, &(message->*kNumbers[field.tag >> 3]), &message->zero_fields);
  }
}

// Return the bits that zero_fields may have: those of the fields with the value 0.
uint32_t ZerosOf(const EntryView& entry) {
  return (entry.type == EntryType::kNormal ? proto::ZeroBit(proto::entry::kType) : 0) |
         (entry.term == 0 ? proto::ZeroBit(proto::entry::kTerm) : 0) |
         (entry.index == 0 ? proto::ZeroBit(proto::entry::kIndex) : 0);
}
uint32_t ZerosOf(const MessageView& message) {
  uint32_t zeros = message.reject ? 0 : proto::ZeroBit(proto::message::kReject);
  if (message.type == MessageType::kHup) zeros |= proto::ZeroBit(proto::message::kType);
  for (size_t number = 0; number < std::size(kNumbers); ++number) {
    if (kNumbers[number] && message.*kNumbers[number] == 0) zeros |= 1u << number;
  }
  return zeros;
}

bool IsEncodable(const EntryView& entry) {
  return IsEntryType(static_cast<uint64_t>(entry.type)) &&
         (entry.zero_fields == 0 || (entry.zero_fields & ~ZerosOf(entry)) == 0) &&
         AreUnknownFields(entry.unknown_fields, IsKnownOfEntry);
}

}  // namespace

bool IsEncodable(const MessageView& message) {
  return IsMessageType(static_cast<uint64_t>(message.type)) &&
         (message.zero_fields & kCallBit) == 0 && IsOnTheWire(message);
}

bool IsOnTheWire(const MessageView& message) {
  const uint32_t zeros = message.zero_fields & ~uint32_t{kCallBit};
  for (const EntryView& entry : message.entries) {
    if (!IsEncodable(entry)) return false;
  }
  return static_cast<int>(message.type) < kWireTypeCount &&
         (zeros == 0 || (zeros & ~ZerosOf(message)) == 0) &&
         (message.snapshot == nullptr ||
          AreUnknownFields(message.snapshot->unknown_fields, IsKnownOfSnapshot)) &&
         AreUnknownFields(message.unknown_fields, IsKnownOfMessage);
}

// Collects byte strings of one kind. `view` points into the input if the strings are adjacent
// there; otherwise they are joined in `buffer`. `buffer` must not move while views of it exist. Its
// capacity is therefore reserved once for the whole input, which is at least as long as the joined
// strings.
struct RaftpbDecoder::Runs {
  std::string* const buffer;
  const size_t bytes_max;
  absl::string_view view;
  bool joined = false;

  void Add(absl::string_view run) {
    if (view.empty()) {
      view = run;
      return;
    }
    if (run.empty()) return;
    if (!joined && view.data() + view.size() == run.data()) {
      view = absl::string_view(view.data(), view.size() + run.size());
      return;
    }
    if (!joined) {
      if (buffer->capacity() < bytes_max) buffer->reserve(bytes_max);
      const size_t start = buffer->size();
      buffer->append(view.data(), view.size());
      view = absl::string_view(buffer->data() + start, view.size());
      joined = true;
    }
    buffer->append(run.data(), run.size());
    view = absl::string_view(view.data(), view.size() + run.size());
  }
};

void RaftpbDecoder::ResetEntries(size_t bytes) {
  joined_bytes_max_ = bytes;
  entry_unknown_.clear();
}

DecodeError RaftpbDecoder::DecodeEntry(absl::string_view bytes, EntryView* entry) {
  *entry = EntryView();
  Runs unknown{&entry_unknown_, joined_bytes_max_, {}};
  ByteReader in(bytes);
  Field field;
  while (NextField(&in, &field)) {
    if (!IsKnownOfEntry(field)) {
      unknown.Add(field.whole);
      continue;
    }
    switch (field.tag) {
      case proto::entry::kType:
        TakeEnum(field, &entry->type, &entry->zero_fields);
        break;
      case proto::entry::kTerm:
        TakeNumber(field, &entry->term, &entry->zero_fields);
        break;
      case proto::entry::kIndex:
        TakeNumber(field, &entry->index, &entry->zero_fields);
        break;
      default:
        entry->data = field.bytes;
    }
  }
  entry->unknown_fields = unknown.view;
  return in.failed() ? DecodeError::kBadRaftpb : DecodeError::kNone;
}

DecodeError RaftpbDecoder::AddEntry(absl::string_view bytes) {
  if (entries_.size() >= limits_.entries_max) return DecodeError::kTooManyEntries;
  entries_.emplace_back();
  return DecodeEntry(bytes, &entries_.back());
}

DecodeError RaftpbDecoder::AddSnapshot(absl::string_view bytes, Runs* metadata, Runs* unknown) {
  ByteReader in(bytes);
  Field field;
  while (NextField(&in, &field)) {
    switch (field.tag) {
      case proto::snapshot::kData:
        snapshot_.data = field.bytes;
        break;
      case proto::snapshot::kMetadata:
        // Concatenating two encoded messages merges them.
        metadata->Add(field.bytes);
        break;
      default:
        unknown->Add(field.whole);
    }
  }
  snapshot_.metadata = metadata->view;
  snapshot_.unknown_fields = unknown->view;
  return in.failed() ? DecodeError::kBadRaftpb : DecodeError::kNone;
}

DecodeError RaftpbDecoder::Decode(absl::string_view bytes, MessageView* message) {
  *message = MessageView();
  entries_.clear();
  responses_.clear();
  snapshot_ = SnapshotView();
  message_unknown_.clear();
  snapshot_unknown_.clear();
  snapshot_metadata_.clear();
  ResetEntries(bytes.size());
  Runs unknown{&message_unknown_, bytes.size(), {}};
  Runs snapshot_unknown{&snapshot_unknown_, bytes.size(), {}};
  Runs metadata{&snapshot_metadata_, bytes.size(), {}};

  ByteReader in(bytes);
  Field field;
  DecodeError error = DecodeError::kNone;
  while (error == DecodeError::kNone && NextField(&in, &field)) {
    if (field.tag == proto::message::kEntries) {
      error = AddEntry(field.bytes);
    } else if (field.tag == proto::message::kSnapshot) {
      error = AddSnapshot(field.bytes, &metadata, &snapshot_unknown);
      message->snapshot = &snapshot_;
    } else if (field.tag == proto::message::kResponses) {
      if (responses_.size() >= limits_.entries_max) error = DecodeError::kTooManyEntries;
      responses_.push_back(field.bytes);
    } else if (!IsKnownOfMessage(field)) {
      unknown.Add(field.whole);
    } else {
      TakeScalar(field, message);
    }
  }
  if (error == DecodeError::kNone && in.failed()) error = DecodeError::kBadRaftpb;
  message->entries = entries_;
  message->responses = responses_;
  message->unknown_fields = unknown.view;
  return error;
}

}  // namespace hawser
