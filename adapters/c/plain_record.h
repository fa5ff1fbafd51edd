#ifndef HAWSER_ADAPTERS_C_PLAIN_RECORD_H_
#define HAWSER_ADAPTERS_C_PLAIN_RECORD_H_

// Converts plain messages, which are almost all messages, without the loops of records.h and with
// the same result. A plain message has at most one entry, whose data is in the record, and no
// context, snapshot or unknown fields. No I/O.

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "absl/strings/string_view.h"
#include "adapters/c/hawser.h"
#include "adapters/c/record_fields.h"
#include "adapters/c/records.h"
#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser {

inline constexpr size_t kPlainDataOffset = sizeof(hawser_message) + sizeof(hawser_entry);

// Returns the size of the record for `message`, or 0 if the message is not plain or its entry is
// large enough to stay at its address.
inline size_t PlainRecordBytes(const MessageView& message) {
  if ((message.context.size() | message.unknown_fields.size()) != 0 ||
      message.snapshot != nullptr) {
    return 0;
  }
  if (message.entries.empty()) return sizeof(hawser_message);
  const EntryView& entry = *message.entries.data();
  const bool is_plain = message.entries.size() == 1 && entry.unknown_fields.empty() &&
                        !entry.data.empty() && entry.data.size() < kAtAddressBytesMin;
  return is_plain ? kPlainDataOffset + record_fields::Padded(entry.data.size()) : 0;
}

// Writes the record for a message from `node`. REQUIRES: `bytes` is PlainRecordBytes(message), and
// not 0.
inline void WritePlainRecord(NodeId node, GroupId group, const MessageView& message, char* out,
                             size_t bytes) {
  record_fields::WriteHeader(node, group, message, bytes, out);
  if (bytes == sizeof(hawser_message)) return;
  const EntryView& entry = *message.entries.data();
  record_fields::WriteEntryHeader(entry, static_cast<uint32_t>(entry.type),
                                  out + sizeof(hawser_message));
  record_fields::Put<uint64_t>(0, out, bytes - sizeof(uint64_t));
  std::memcpy(out + kPlainDataOffset, entry.data.data(), entry.data.size());
}

// A MessageView of a plain record. Each record changes only the fields that such records can have.
class PlainReader {
 public:
  PlainReader() = default;
  PlainReader(const PlainReader&) = delete;
  PlainReader& operator=(const PlainReader&) = delete;

  // Reads the first of `records`, and returns its size. Returns 0 if it is not a complete and valid
  // HAWSER_MESSAGE with a plain message.
  size_t Read(absl::string_view records) {
    using record_fields::Get;
    if (records.size() < sizeof(hawser_message)) return 0;
    const char* const record = records.data();
    const size_t bytes = Get<uint32_t>(record, offsetof(hawser_record, bytes));
    if (Get<uint16_t>(record, offsetof(hawser_record, kind)) != HAWSER_MESSAGE ||
        Get<uint32_t>(record, offsetof(hawser_message, type)) >= kMessageTypeCount ||
        Get<uint32_t>(record, offsetof(hawser_message, context_bytes)) != 0 ||
        Get<uint64_t>(record, offsetof(hawser_message, metadata_bytes)) != 0) {
      return 0;
    }
    const uint32_t count = Get<uint32_t>(record, offsetof(hawser_message, entries));
    const bool is_plain = count == 0
                              ? bytes == sizeof(hawser_message)
                              : count == 1 && bytes <= records.size() && ReadEntry(record, bytes);
    if (!is_plain) return 0;
    message_.entries = {&entry_, count};
    record_fields::ReadHeader(record, &message_);
    return bytes;
  }

  // Returns the message, which refers to the record. Valid until the next call of Read.
  const MessageView& message() const { return message_; }

 private:
  static_assert(offsetof(hawser_message, snapshot_bytes) ==
                    offsetof(hawser_message, metadata_bytes) + sizeof(uint32_t),
                "Read checks both sizes at once");

  // Reads the only entry of a record of `bytes` bytes. Returns false unless it fills the record.
  bool ReadEntry(const char* record, size_t bytes) {
    using record_fields::Get;
    if (bytes <= kPlainDataOffset) return false;
    const char* const header = record + sizeof(hawser_message);
    const auto type = Get<uint32_t>(header, offsetof(hawser_entry, type));
    const size_t data_bytes = Get<uint32_t>(header, offsetof(hawser_entry, data_bytes));
    entry_.term = Get<uint64_t>(header, offsetof(hawser_entry, term));
    entry_.index = Get<uint64_t>(header, offsetof(hawser_entry, index));
    entry_.type = static_cast<EntryType>(type);
    entry_.data = {record + kPlainDataOffset, data_bytes};
    return type <= UINT8_MAX && bytes == kPlainDataOffset + record_fields::Padded(data_bytes);
  }

  MessageView message_;
  EntryView entry_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_PLAIN_RECORD_H_
