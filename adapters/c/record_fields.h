#ifndef HAWSER_ADAPTERS_C_RECORD_FIELDS_H_
#define HAWSER_ADAPTERS_C_RECORD_FIELDS_H_

// Writes and reads the fixed fields of records, which need not be aligned.

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "adapters/c/hawser.h"
#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser::record_fields {

constexpr size_t Padded(size_t bytes) { return (bytes + 7) / 8 * 8; }

// The numbers from `to` to `vote` are copied together.
inline constexpr size_t kNumbersBytes = 8 * sizeof(uint64_t);
#define HAWSER_SAME_PLACE(field)                               \
  (offsetof(MessageView, field) - offsetof(MessageView, to) == \
   offsetof(hawser_message, field) - offsetof(hawser_message, to))
static_assert(HAWSER_SAME_PLACE(from) && HAWSER_SAME_PLACE(term) && HAWSER_SAME_PLACE(log_term) &&
              HAWSER_SAME_PLACE(index) && HAWSER_SAME_PLACE(commit) &&
              HAWSER_SAME_PLACE(reject_hint) && HAWSER_SAME_PLACE(vote));
#undef HAWSER_SAME_PLACE

template <typename T>
void Put(T value, char* record, size_t offset) {
  std::memcpy(record + offset, &value, sizeof(value));
}

template <typename T>
T Get(const char* record, size_t offset) {
  T value;
  std::memcpy(&value, record + offset, sizeof(value));
  return value;
}

// Writes the hawser_message of a record of `bytes` bytes, as if it had no context and no snapshot.
inline void WriteHeader(NodeId node, GroupId group, const MessageView& message, size_t bytes,
                        char* record) {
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
}

inline void WriteEntryHeader(const EntryView& entry, uint32_t type, char* out) {
  Put(entry.term, out, offsetof(hawser_entry, term));
  Put(entry.index, out, offsetof(hawser_entry, index));
  Put(type, out, offsetof(hawser_entry, type));
  Put(static_cast<uint32_t>(entry.data.size()), out, offsetof(hawser_entry, data_bytes));
}

// Reads the type, `reject` and the numbers of a hawser_message. REQUIRES: the type is valid.
inline void ReadHeader(const char* record, MessageView* message) {
  message->type = static_cast<MessageType>(Get<uint32_t>(record, offsetof(hawser_message, type)));
  message->reject = Get<uint32_t>(record, offsetof(hawser_message, reject)) != 0;
  std::memcpy(reinterpret_cast<char*>(message) + offsetof(MessageView, to),
              record + offsetof(hawser_message, to), kNumbersBytes);
}

}  // namespace hawser::record_fields

#endif  // HAWSER_ADAPTERS_C_RECORD_FIELDS_H_
