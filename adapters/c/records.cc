#include "adapters/c/records.h"

#include <cstdint>
#include <cstring>

namespace hawser {
namespace {

constexpr size_t Padded(size_t bytes) { return (bytes + 7) / 8 * 8; }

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
  hawser_entry header = {entry.term, entry.index, static_cast<uint32_t>(entry.type),
                         static_cast<uint32_t>(entry.data.size())};
  const uint64_t address = reinterpret_cast<uintptr_t>(entry.data.data());
  absl::string_view data = entry.data;
  if (IsAtAddress(entry, where)) {
    header.type += HAWSER_AT_ADDRESS;
    data = {reinterpret_cast<const char*>(&address), sizeof(address)};
  }
  std::memcpy(out, &header, sizeof(header));
  return WritePadded(data, out + sizeof(header));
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

// Writes the unknown fields of `message` and of its parts to `out`.
void WriteAllFields(const MessageView& message, char* out) {
  uint32_t position = 0;
  for (const EntryView& entry : message.entries) {
    out = WriteFields(position++, entry.unknown_fields, out);
  }
  if (message.snapshot != nullptr) {
    out = WriteFields(HAWSER_OF_SNAPSHOT, message.snapshot->unknown_fields, out);
  }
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

void WriteRecord(NodeId node, GroupId group, const MessageView& message, char* out,
                 EntryData where) {
  hawser_message header = {};
  header.record.bytes = static_cast<uint32_t>(RecordBytes(message, where));
  header.record.kind = HAWSER_MESSAGE;
  header.record.node = node;
  header.record.group = group;
  header.type = static_cast<uint32_t>(message.type);
  header.reject = message.reject ? 1 : 0;
  header.to = message.to;
  header.from = message.from;
  header.term = message.term;
  header.log_term = message.log_term;
  header.index = message.index;
  header.commit = message.commit;
  header.reject_hint = message.reject_hint;
  header.vote = message.vote;
  header.entries = static_cast<uint32_t>(message.entries.size());
  header.context_bytes = static_cast<uint32_t>(message.context.size());
  const SnapshotView snapshot = message.snapshot == nullptr ? SnapshotView() : *message.snapshot;
  header.metadata_bytes = static_cast<uint32_t>(snapshot.metadata.size());
  header.snapshot_bytes = static_cast<uint32_t>(snapshot.data.size());
  const char* const end = out + header.record.bytes;
  std::memcpy(out, &header, sizeof(header));
  out += sizeof(header);
  for (const EntryView& entry : message.entries) out = WriteEntry(entry, where, out);
  out = WritePadded(message.context, out);
  out = WritePadded(snapshot.metadata, out);
  out = WritePadded(snapshot.data, out);
  if (out != end) WriteAllFields(message, out);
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
    if (header.owner < entries_.size()) {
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

bool RecordReader::Read(absl::string_view record, EntryData where) {
  hawser_message header;
  if (record.size() < sizeof(header)) return false;
  std::memcpy(&header, record.data(), sizeof(header));
  absl::string_view rest = record.substr(sizeof(header));
  if (header.entries > rest.size() / sizeof(hawser_entry) || header.type >= kMessageTypeCount) {
    return false;
  }
  entries_.resize(header.entries);
  for (EntryView& entry : entries_) {
    if (!TakeEntry(where, &rest, &entry)) return false;
  }
  message_ = MessageView();
  snapshot_.unknown_fields = absl::string_view();
  if (!TakePadded(header.context_bytes, &rest, &message_.context) ||
      !TakePadded(header.metadata_bytes, &rest, &snapshot_.metadata) ||
      !TakePadded(header.snapshot_bytes, &rest, &snapshot_.data)) {
    return false;
  }
  message_.type = static_cast<MessageType>(header.type);
  message_.reject = header.reject != 0;
  message_.to = header.to;
  message_.from = header.from;
  message_.term = header.term;
  message_.log_term = header.log_term;
  message_.index = header.index;
  message_.commit = header.commit;
  message_.reject_hint = header.reject_hint;
  message_.vote = header.vote;
  message_.entries = entries_;
  if (header.metadata_bytes > 0 || header.snapshot_bytes > 0) message_.snapshot = &snapshot_;
  return rest.empty() || ReadFields(rest);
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
