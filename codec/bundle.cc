#include "codec/bundle.h"

#include "codec/raftpb_wire.h"

namespace hawser {
namespace {

// The size, the type, the flags, and all numbers and lengths that do not belong to an entry.
constexpr size_t kBundledFieldBytesMax = 4 + 8 * kVarintBytesMax + 2 + 3 * 3;
// The length of an entry's data, and its details.
constexpr size_t kBundledLengthBytesMax = 3;
constexpr size_t kBundledDetailBytesMax = 1 + 2 * kVarintBytesMax + 3;
constexpr uint8_t kAllBundledFlags = 0x7f;

uint64_t UsualLogTerm(const MessageView& message) {
  return message.type == MessageType::kApp ? message.term : 0;
}

// Like WriteVarint, but faster for up to four bytes.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline char* WriteShortVarint(uint64_t value, char* out) {
#pragma GCC unroll 4
  for (int i = 0; i < 4; ++i) {
    if (value < 0x80) {
      out[i] = static_cast<char>(value);
      return out + i + 1;
    }
    out[i] = static_cast<char>(value | 0x80);
    value >>= 7;
  }
  return WriteVarint(value, out + 4);
}

// Like ReadVarint, but faster for one byte. Returns nullptr if `in` is null.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline const char* ReadShortVarint(const char* in, const char* end,
                                                                uint64_t* value) {
  if (ABSL_PREDICT_FALSE(in == nullptr || in == end)) return nullptr;
  *value = static_cast<uint8_t>(*in);
  if (*value < 0x80) return in + 1;
  if (static_cast<size_t>(end - in) < kVarintBytesMax) return ReadVarint(in, end, value);
  bool is_valid = true;
  *value = TakePaddedVarint(&in, &is_valid);
  return is_valid ? in : nullptr;
}

char* WriteSized(absl::string_view bytes, char* out) {
  out = WriteVarint(bytes.size(), out);
  if (!bytes.empty()) std::memcpy(out, bytes.data(), bytes.size());
  return out + bytes.size();
}

// Returns nullptr if `in` is null, or if the bytes are incomplete.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline const char* ReadSized(const char* in, const char* end,
                                                          absl::string_view* bytes) {
  uint64_t size = 0;
  in = ReadShortVarint(in, end, &size);
  if (in == nullptr || size > static_cast<size_t>(end - in)) return nullptr;
  *bytes = absl::string_view(in, size);
  return in + size;
}

char* WriteRareFields(const MessageView& message, uint8_t flags, char* out) {
  if ((flags & bundle_flags::kRejection) != 0) {
    out = WriteVarint(message.reject_hint, WriteVarint(message.reject ? 1 : 0, out));
  }
  if ((flags & bundle_flags::kContext) != 0) out = WriteSized(message.context, out);
  if ((flags & bundle_flags::kUnknownFields) != 0) out = WriteSized(message.unknown_fields, out);
  return out;
}

const char* ReadRareFields(const char* in, const char* end, uint8_t flags, MessageView* message) {
  if ((flags & ~kAllBundledFlags) != 0) return nullptr;
  if ((flags & bundle_flags::kRejection) != 0) {
    uint64_t reject = 0;
    in = ReadShortVarint(ReadShortVarint(in, end, &reject), end, &message->reject_hint);
    if (reject > 1) return nullptr;
    message->reject = reject != 0;
  }
  if ((flags & bundle_flags::kContext) != 0) in = ReadSized(in, end, &message->context);
  if ((flags & bundle_flags::kUnknownFields) != 0) {
    in = ReadSized(in, end, &message->unknown_fields);
  }
  return in;
}

char* WriteEntryDetails(const EntryView& entry, char* out) {
  out = WriteVarint(static_cast<uint8_t>(entry.type), out);
  return WriteSized(entry.unknown_fields, WriteVarint(entry.index, WriteVarint(entry.term, out)));
}

const char* ReadEntryDetails(const char* in, const char* end, EntryView* entry) {
  uint64_t type = 0;
  in = ReadShortVarint(in, end, &type);
  if (type > UINT8_MAX) return nullptr;
  entry->type = static_cast<EntryType>(type);
  in = ReadShortVarint(ReadShortVarint(in, end, &entry->term), end, &entry->index);
  return ReadSized(in, end, &entry->unknown_fields);
}

// Returns true if a message with these flags can have fields that make it unencodable.
bool NeedsEncodingCheck(uint8_t flags) {
  return (flags & (bundle_flags::kUnknownFields | bundle_flags::kEntryDetails)) != 0;
}

}  // namespace

MessageView BundleMessage(absl::string_view records, const BundleTotals& totals, EntryView* entry) {
  *entry = EntryView();
  entry->data = records;
  MessageView bundle;
  bundle.type = kBundleType;
  bundle.index = totals.messages;
  bundle.term = totals.entries;
  bundle.commit = totals.payload_bytes;
  bundle.entries = {entry, 1};
  return bundle;
}

bool BundleReader::Read(absl::string_view records) {
  BundledHead head;
  return ReadBundledHead(records, &head) != nullptr && ReadBody(head);
}

bool BundleReader::ReadBody(const BundledHead& head) {
  const char* in = head.record + head.head_bytes;
  const char* const end = head.record + head.record_bytes;
  group_ = head.group;
  MessageView& message = message_;
  message.type = head.type;
  message.term = head.term;
  message.index = head.index;
  message.log_term = UsualLogTerm(message);
  message.commit = message.reject_hint = 0;
  message.reject = false;
  message.context = message.unknown_fields = {};
  in = ReadShortVarint(ReadShortVarint(in, end, &message.to), end, &message.from);
  if ((head.flags & bundle_flags::kLogTerm) != 0) in = ReadShortVarint(in, end, &message.log_term);
  if ((head.flags & bundle_flags::kCommit) != 0) in = ReadShortVarint(in, end, &message.commit);
  if (head.flags >= bundle_flags::kRejection) in = ReadRareFields(in, end, head.flags, &message);
  size_t payload_bytes = message.context.size() + message.unknown_fields.size();
  for (size_t i = 0; i < head.entries; ++i) {
    EntryView& entry = entries_[i];
    entry = {head.term, head.index + 1 + i, EntryType::kNormal, 0, {}, {}};
    if ((head.flags & bundle_flags::kEntryDetails) != 0) in = ReadEntryDetails(in, end, &entry);
    in = ReadSized(in, end, &entry.data);
    payload_bytes += entry.data.size() + entry.unknown_fields.size();
  }
  message.entries = {entries_.data(), head.entries};
  return in == end && payload_bytes == head.payload_bytes &&
         (!NeedsEncodingCheck(head.flags) || IsEncodable(message));
}

std::optional<BundleWriter::Plan> BundleWriter::PlanOf(const MessageView& message) {
  if (!IsBundledType(message.type) || message.snapshot != nullptr ||
      (message.zero_fields | message.vote | message.responses.size()) != 0 ||
      message.entries.size() > kBundledEntriesMax) {
    return std::nullopt;
  }
  Plan plan;
  plan.payload_bytes = message.context.size() + message.unknown_fields.size();
  uint64_t index = message.index;
  for (const EntryView& entry : message.entries) {
    if (entry.zero_fields != 0 || entry.data.data() == nullptr) return std::nullopt;
    plan.payload_bytes += entry.data.size() + entry.unknown_fields.size();
    if (entry.index != ++index || entry.term != message.term || entry.type != EntryType::kNormal ||
        !entry.unknown_fields.empty()) {
      plan.flags = bundle_flags::kEntryDetails;
    }
  }
  const size_t entry_bytes =
      kBundledLengthBytesMax + (plan.flags != 0 ? kBundledDetailBytesMax : 0);
  plan.record_bytes_max =
      kBundledFieldBytesMax + message.entries.size() * entry_bytes + plan.payload_bytes;
  if ((plan.payload_bytes | message.entries.size()) != 0) plan.flags |= bundle_flags::kPayload;
  if (message.log_term != UsualLogTerm(message)) plan.flags |= bundle_flags::kLogTerm;
  if (message.commit != 0) plan.flags |= bundle_flags::kCommit;
  if (message.reject || message.reject_hint != 0) plan.flags |= bundle_flags::kRejection;
  if (message.context.data() != nullptr) plan.flags |= bundle_flags::kContext;
  if (!message.unknown_fields.empty()) plan.flags |= bundle_flags::kUnknownFields;
  if (NeedsEncodingCheck(plan.flags) && !IsEncodable(message)) return std::nullopt;
  return plan;
}

void BundleWriter::Add(uint64_t group, const MessageView& message, const Plan& plan) {
  if (ABSL_PREDICT_FALSE(memory_ == nullptr)) memory_.reset(new char[bytes_max_]);
  const uint8_t flags = plan.flags;
  char* const record = memory_.get() + bytes_;
  record[2] = static_cast<char>(message.type);
  record[3] = static_cast<char>(flags);
  char* out = WriteShortVarint(message.index,
                               WriteShortVarint(message.term, WriteShortVarint(group, record + 4)));
  if ((flags & bundle_flags::kPayload) != 0) {
    out = WriteVarint(plan.payload_bytes, WriteVarint(message.entries.size(), out));
  }
  out = WriteVarint(message.from, WriteVarint(message.to, out));
  if ((flags & bundle_flags::kLogTerm) != 0) out = WriteVarint(message.log_term, out);
  if ((flags & bundle_flags::kCommit) != 0) out = WriteShortVarint(message.commit, out);
  if (flags >= bundle_flags::kRejection) out = WriteRareFields(message, flags, out);
  for (const EntryView& entry : message.entries) {
    if ((flags & bundle_flags::kEntryDetails) != 0) out = WriteEntryDetails(entry, out);
    out = WriteSized(entry.data, out);
  }
  const auto record_bytes = static_cast<uint16_t>(out - record);
  std::memcpy(record, &record_bytes, sizeof(record_bytes));
  bytes_ += record_bytes;
  ++totals_.messages;
  totals_.entries += message.entries.size();
  totals_.payload_bytes += plan.payload_bytes;
}

}  // namespace hawser
