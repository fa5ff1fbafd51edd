#ifndef HAWSER_CODEC_RECORD_H_
#define HAWSER_CODEC_RECORD_H_

// The header of a record, which can describe any message (docs/reference/codec_format.md,
// "RECORD").

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/byte_reader.h"
#include "codec/decode_error.h"
#include "codec/message_view.h"
#include "codec/slot_table.h"

namespace hawser {

// Appends the header of `message`, from its type on, to `head`. `slot` predicts some fields; it is
// empty if the message has no slot. `call` is the number of the message's call, or 0.
void AppendRecordHead(const MessageView& message, const SlotState& slot, uint64_t call,
                      std::string* head);

// Returns the total size of snapshot data and entry data.
size_t RecordPayloadBytes(const MessageView& message);

// The arrays of a message that was read from a record.
//
// Each decoder has one object and reuses it. After ReadRecordHead(), views of snapshot data and
// entry data have the right size, but the caller must replace their pointers, unless these are null
// (absent data).
struct RecordScratch {
  // Returns true if `message` refers to this object.
  bool Contains(const MessageView& message) const {
    return message.snapshot == &snapshot ||
           (!message.entries.empty() && message.entries.data() == entries.data()) ||
           (!message.responses.empty() && message.responses.data() == responses.data());
  }
  // Returns the size of this object and of its arrays.
  size_t held_bytes() const {
    return sizeof(*this) + entries.capacity() * sizeof(EntryView) +
           responses.capacity() * sizeof(absl::string_view);
  }

  SnapshotView snapshot;
  std::vector<EntryView> entries;
  std::vector<absl::string_view> responses;
  // The total size of snapshot data and entry data.
  size_t payload_bytes = 0;
  // The number of the message's call, or 0.
  uint64_t call = 0;
  // True if the message is a response whose commit index must be stored in its slot.
  bool stores_commit = false;
};

// Reads the header of a record, from its type to its end.
DecodeError ReadRecordHead(ByteReader* in, const SlotState& slot, size_t entries_max,
                           size_t payload_bytes_max, RecordScratch* scratch, MessageView* message);

}  // namespace hawser

#endif  // HAWSER_CODEC_RECORD_H_
