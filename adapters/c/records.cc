#include "adapters/c/records.h"

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "adapters/c/record_fields.h"

namespace hawser {
namespace {

using record_fields::Get;
using record_fields::Padded;
using record_fields::Put;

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
  record_fields::WriteEntryHeader(entry, type, out);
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
void WriteRest(const MessageView& message, char* record, char* out) {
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
  record_fields::WriteHeader(node, group, message, bytes, record);
  out += sizeof(hawser_message);
  for (const EntryView& entry : message.entries) out = WriteEntry(entry, where, out);
  if (out != record + bytes) WriteRest(message, record, out);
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

bool RecordReader::ReadRest(const char* record, absl::string_view rest) {
  const uint32_t metadata_bytes = Get<uint32_t>(record, offsetof(hawser_message, metadata_bytes));
  const uint32_t snapshot_bytes = Get<uint32_t>(record, offsetof(hawser_message, snapshot_bytes));
  snapshot_.unknown_fields = absl::string_view();
  if (metadata_bytes > 0 || snapshot_bytes > 0) message_.snapshot = &snapshot_;
  return TakePadded(Get<uint32_t>(record, offsetof(hawser_message, context_bytes)), &rest,
                    &message_.context) &&
         TakePadded(metadata_bytes, &rest, &snapshot_.metadata) &&
         TakePadded(snapshot_bytes, &rest, &snapshot_.data) && ReadFields(rest);
}

bool RecordReader::Read(absl::string_view record, EntryData where) {
  if (record.size() < sizeof(hawser_message)) return false;
  const char* const header = record.data();
  absl::string_view rest(header + sizeof(hawser_message), record.size() - sizeof(hawser_message));
  const uint32_t type = Get<uint32_t>(header, offsetof(hawser_message, type));
  const uint64_t count = Get<uint32_t>(header, offsetof(hawser_message, entries));
  if (count * sizeof(hawser_entry) > rest.size() || type >= kMessageTypeCount) return false;
  if (count > entries_.size()) entries_.resize(count);
  const absl::Span<EntryView> entries(entries_.data(), count);
  for (EntryView& entry : entries) {
    if (!TakeEntry(where, &rest, &entry)) return false;
  }
  record_fields::ReadHeader(header, &message_);
  message_.entries = entries;
  message_.context = message_.unknown_fields = absl::string_view();
  message_.snapshot = nullptr;
  return ReadRest(header, rest);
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
