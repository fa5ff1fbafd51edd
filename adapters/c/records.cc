#include "adapters/c/records.h"

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"

namespace hawser {
namespace {

constexpr size_t Padded(size_t bytes) { return (bytes + 7) / 8 * 8; }

// The numbers from `to` to `vote` are copied together.
constexpr size_t kNumbersBytes = 8 * sizeof(uint64_t);
#define HAWSER_SAME_PLACE(field)                               \
  (offsetof(MessageView, field) - offsetof(MessageView, to) == \
   offsetof(hawser_message, field) - offsetof(hawser_message, to))
static_assert(HAWSER_SAME_PLACE(from) && HAWSER_SAME_PLACE(term) && HAWSER_SAME_PLACE(log_term) &&
              HAWSER_SAME_PLACE(index) && HAWSER_SAME_PLACE(commit) &&
              HAWSER_SAME_PLACE(reject_hint) && HAWSER_SAME_PLACE(vote));
#undef HAWSER_SAME_PLACE

// Write and read a field of a record, which need not be aligned.
template <typename T>
void Put(T value, char* record, size_t offset) {
  std::memcpy(record + offset, &value, sizeof(value));
}

uint32_t Get32(const char* record, size_t offset) {
  uint32_t value;
  std::memcpy(&value, record + offset, sizeof(value));
  return value;
}

// Copies `bytes` to `out` and fills the rest of the last 8 bytes with zeros. Returns the end.
char* WritePadded(absl::string_view bytes, char* out) {
  if (bytes.empty()) return out;
  const size_t padded = Padded(bytes.size());
  std::memset(out + padded - 8, 0, 8);
  std::memcpy(out, bytes.data(), bytes.size());
  return out + padded;
}

// Takes `bytes` bytes and their padding from the beginning of `rest`. Returns false if `rest` is
// too short. The result is absent (null) if `bytes` is 0.
bool TakePadded(size_t bytes, absl::string_view* rest, absl::string_view* taken) {
  *taken = absl::string_view();
  if (bytes == 0) return true;
  if (Padded(bytes) > rest->size()) return false;
  *taken = rest->substr(0, bytes);
  rest->remove_prefix(Padded(bytes));
  return true;
}

bool IsAtAddress(const EntryView& entry, EntryData where) {
  return where == EntryData::kAtAddress && entry.data.size() >= kAtAddressBytesMin;
}

// Writes an entry to `out`. Returns the end.
char* WriteEntry(const EntryView& entry, EntryData where, char* out) {
  const bool at_address = IsAtAddress(entry, where);
  const uint32_t type = static_cast<uint32_t>(entry.type) + (at_address ? HAWSER_AT_ADDRESS : 0);
  Put(entry.term, out, offsetof(hawser_entry, term));
  Put(entry.index, out, offsetof(hawser_entry, index));
  Put(type, out, offsetof(hawser_entry, type));
  Put(static_cast<uint32_t>(entry.data.size()), out, offsetof(hawser_entry, data_bytes));
  out += sizeof(hawser_entry);
  if (!at_address) return WritePadded(entry.data, out);
  Put<uint64_t>(reinterpret_cast<uintptr_t>(entry.data.data()), out, 0);
  return out + sizeof(uint64_t);
}

// Takes an address from the beginning of `rest`, and returns the `bytes` bytes there in `data`.
bool TakeAddress(size_t bytes, absl::string_view* rest, absl::string_view* data) {
  uint64_t address = 0;
  if (rest->size() < sizeof(address)) return false;
  std::memcpy(&address, rest->data(), sizeof(address));
  rest->remove_prefix(sizeof(address));
  if (bytes == 0) return true;
  // NOLINTNEXTLINE(performance-no-int-to-ptr): records have no pointers.
  *data = {reinterpret_cast<const char*>(static_cast<uintptr_t>(address)), bytes};
  return address != 0;
}

// Takes an entry from the beginning of `rest`. Returns false if it is malformed.
bool TakeEntry(EntryData where, absl::string_view* rest, EntryView* entry) {
  hawser_entry header;
  if (rest->size() < sizeof(header)) return false;
  std::memcpy(&header, rest->data(), sizeof(header));
  rest->remove_prefix(sizeof(header));
  const bool at_address = where == EntryData::kAtAddress && (header.type & HAWSER_AT_ADDRESS) != 0;
  if (at_address) header.type -= HAWSER_AT_ADDRESS;
  if (header.type > UINT8_MAX) return false;
  *entry = EntryView();
  entry->term = header.term;
  entry->index = header.index;
  entry->type = static_cast<EntryType>(header.type);
  return at_address ? TakeAddress(header.data_bytes, rest, &entry->data)
                    : TakePadded(header.data_bytes, rest, &entry->data);
}

// Returns the size of a hawser_fields with `fields`, or 0 if there are none.
size_t FieldsBytes(absl::string_view fields) {
  return fields.empty() ? 0 : sizeof(hawser_fields) + Padded(fields.size());
}

// Writes FieldsBytes(fields) bytes to `out`. Returns the end.
char* WriteFields(uint32_t owner, absl::string_view fields, char* out) {
  if (fields.empty()) return out;
  const hawser_fields header = {owner, static_cast<uint32_t>(fields.size())};
  std::memcpy(out, &header, sizeof(header));
  return WritePadded(fields, out + sizeof(header));
}

// Writes what follows the entries of `message` to `out`, and its sizes to the header of `record`.
ABSL_ATTRIBUTE_NOINLINE void WriteRest(const MessageView& message, char* record, char* out) {
  const SnapshotView snapshot = message.snapshot == nullptr ? SnapshotView() : *message.snapshot;
  const auto write = [&](absl::string_view bytes, size_t size_offset) {
    Put(static_cast<uint32_t>(bytes.size()), record, size_offset);
    out = WritePadded(bytes, out);
  };
  write(message.context, offsetof(hawser_message, context_bytes));
  write(snapshot.metadata, offsetof(hawser_message, metadata_bytes));
  write(snapshot.data, offsetof(hawser_message, snapshot_bytes));
  uint32_t position = 0;
  for (const EntryView& entry : message.entries) {
    out = WriteFields(position++, entry.unknown_fields, out);
  }
  out = WriteFields(HAWSER_OF_SNAPSHOT, snapshot.unknown_fields, out);
  WriteFields(HAWSER_OF_MESSAGE, message.unknown_fields, out);
}

}  // namespace

size_t RecordBytes(const MessageView& message, EntryData where) {
  size_t bytes =
      sizeof(hawser_message) + Padded(message.context.size()) + FieldsBytes(message.unknown_fields);
  for (const EntryView& entry : message.entries) {
    bytes += sizeof(hawser_entry) + FieldsBytes(entry.unknown_fields);
    bytes += IsAtAddress(entry, where) ? sizeof(uint64_t) : Padded(entry.data.size());
  }
  if (message.snapshot != nullptr) {
    bytes += Padded(message.snapshot->metadata.size()) + Padded(message.snapshot->data.size()) +
             FieldsBytes(message.snapshot->unknown_fields);
  }
  return bytes;
}

void WriteRecord(NodeId node, GroupId group, const MessageView& message, char* out, size_t bytes,
                 EntryData where) {
  char* const record = out;
  Put(static_cast<uint32_t>(bytes), record, offsetof(hawser_record, bytes));
  Put<uint16_t>(HAWSER_MESSAGE, record, offsetof(hawser_record, kind));
  Put<uint16_t>(0, record, offsetof(hawser_record, result));
  Put(node, record, offsetof(hawser_record, node));
  Put(group, record, offsetof(hawser_record, group));
  Put(static_cast<uint32_t>(message.type), record, offsetof(hawser_message, type));
  Put<uint32_t>(message.reject ? 1 : 0, record, offsetof(hawser_message, reject));
  std::memcpy(record + offsetof(hawser_message, to),
              reinterpret_cast<const char*>(&message) + offsetof(MessageView, to), kNumbersBytes);
  Put(static_cast<uint32_t>(message.entries.size()), record, offsetof(hawser_message, entries));
  std::memset(record + offsetof(hawser_message, context_bytes), 0, 3 * sizeof(uint32_t));
  out += sizeof(hawser_message);
  for (const EntryView& entry : message.entries) out = WriteEntry(entry, where, out);
  if (ABSL_PREDICT_FALSE(out != record + bytes)) WriteRest(message, record, out);
}

bool RecordReader::ReadFields(absl::string_view rest) {
  for (uint64_t owner_min = 0; !rest.empty();) {
    hawser_fields header;
    if (rest.size() < sizeof(header)) return false;
    std::memcpy(&header, rest.data(), sizeof(header));
    rest.remove_prefix(sizeof(header));
    absl::string_view fields;
    if (header.owner < owner_min || header.bytes == 0 ||
        !TakePadded(header.bytes, &rest, &fields)) {
      return false;
    }
    if (header.owner < message_.entries.size()) {
      entries_[header.owner].unknown_fields = fields;
    } else if (header.owner == HAWSER_OF_SNAPSHOT) {
      snapshot_.unknown_fields = fields;
      message_.snapshot = &snapshot_;
    } else if (header.owner == HAWSER_OF_MESSAGE) {
      message_.unknown_fields = fields;
    } else {
      return false;
    }
    owner_min = uint64_t{header.owner} + 1;
  }
  return true;
}

ABSL_ATTRIBUTE_NOINLINE bool RecordReader::ReadRest(const char* record, absl::string_view rest) {
  const uint32_t metadata_bytes = Get32(record, offsetof(hawser_message, metadata_bytes));
  const uint32_t snapshot_bytes = Get32(record, offsetof(hawser_message, snapshot_bytes));
  snapshot_.unknown_fields = absl::string_view();
  if (metadata_bytes > 0 || snapshot_bytes > 0) message_.snapshot = &snapshot_;
  return TakePadded(Get32(record, offsetof(hawser_message, context_bytes)), &rest,
                    &message_.context) &&
         TakePadded(metadata_bytes, &rest, &snapshot_.metadata) &&
         TakePadded(snapshot_bytes, &rest, &snapshot_.data) && ReadFields(rest);
}

bool RecordReader::Read(absl::string_view record, EntryData where) {
  if (record.size() < sizeof(hawser_message)) return false;
  const char* const header = record.data();
  absl::string_view rest(header + sizeof(hawser_message), record.size() - sizeof(hawser_message));
  const uint32_t type = Get32(header, offsetof(hawser_message, type));
  const uint64_t count = Get32(header, offsetof(hawser_message, entries));
  if (count * sizeof(hawser_entry) > rest.size() || type >= kMessageTypeCount) return false;
  if (count > entries_.size()) entries_.resize(count);
  const absl::Span<EntryView> entries(entries_.data(), count);
  for (EntryView& entry : entries) {
    if (!TakeEntry(where, &rest, &entry)) return false;
  }
  message_.type = static_cast<MessageType>(type);
  message_.reject = Get32(header, offsetof(hawser_message, reject)) != 0;
  std::memcpy(reinterpret_cast<char*>(&message_) + offsetof(MessageView, to),
              header + offsetof(hawser_message, to), kNumbersBytes);
  message_.entries = entries;
  message_.context = message_.unknown_fields = absl::string_view();
  message_.snapshot = nullptr;
  const uint32_t sizes = Get32(header, offsetof(hawser_message, context_bytes)) |
                         Get32(header, offsetof(hawser_message, metadata_bytes)) |
                         Get32(header, offsetof(hawser_message, snapshot_bytes));
  return ABSL_PREDICT_TRUE(sizes == 0 && rest.empty()) || ReadRest(header, rest);
}

size_t RecordBytes(const CallView& call) {
  return sizeof(hawser_call) + Padded(call.endpoint.size()) + Padded(call.data.size());
}

void WriteRecord(const CallView& call, char* out) {
  hawser_call header = call.header;
  header.record.bytes = static_cast<uint32_t>(RecordBytes(call));
  header.endpoint_bytes = static_cast<uint32_t>(call.endpoint.size());
  header.data_bytes = static_cast<uint32_t>(call.data.size());
  std::memcpy(out, &header, sizeof(header));
  WritePadded(call.data, WritePadded(call.endpoint, out + sizeof(header)));
}

bool ReadCall(absl::string_view record, CallView* call) {
  if (record.size() < sizeof(call->header)) return false;
  std::memcpy(&call->header, record.data(), sizeof(call->header));
  absl::string_view rest = record.substr(sizeof(call->header));
  return TakePadded(call->header.endpoint_bytes, &rest, &call->endpoint) &&
         TakePadded(call->header.data_bytes, &rest, &call->data) && rest.empty();
}

}  // namespace hawser
