#ifndef HAWSER_CODEC_SHORT_FORM_READ_H_
#define HAWSER_CODEC_SHORT_FORM_READ_H_

// Reads the fields of short forms. Private to the implementation of MessageDecoder.

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "codec/decode_error.h"
#include "codec/message_view.h"
#include "codec/slot_table.h"
#include "codec/tag.h"

namespace hawser {

// Returns the first 8 bytes of `bytes` as a little-endian number. Missing bytes count as 0.
inline uint64_t LoadWord(absl::string_view bytes) {
  uint64_t word = 0;
  if (bytes.size() >= sizeof(word)) {
    std::memcpy(&word, bytes.data(), sizeof(word));
    return word;
  }
  for (size_t at = 0; at < bytes.size(); ++at) {
    word |= uint64_t{static_cast<uint8_t>(bytes[at])} << (8 * at);
  }
  return word;
}

// Sets `message` to what `slot` predicts for messages of all types. Assigns each field, because the
// compiler clears a whole struct of this size with a slow instruction.
inline void FillPredicted(const SlotState& slot, MessageView* message) {
  message->type = MessageType::kHup;
  message->reject = false;
  message->zero_fields = slot.zero_fields;
  message->to = slot.to;
  message->from = slot.from;
  message->term = slot.term;
  message->log_term = 0;
  message->index = 0;
  message->commit = 0;
  message->reject_hint = 0;
  message->vote = 0;
  message->entries = absl::Span<const EntryView>();
  message->context = absl::string_view();
  message->snapshot = nullptr;
  message->responses = absl::Span<const absl::string_view>();
  message->unknown_fields = absl::string_view();
}

// Reads the fields after the tag of a short form, lowest byte first.
class FieldCursor {
 public:
  explicit FieldCursor(uint64_t fields) : rest_(fields >> 8) {}

  uint64_t Unsigned(unsigned bytes) {
    const uint64_t value = rest_ & ((uint64_t{1} << (8 * bytes)) - 1);
    rest_ >>= 8 * bytes;
    return value;
  }

  // Returns 0 if `bytes` is 0, which is the size of an omitted field.
  uint64_t Signed(unsigned bytes) {
    const uint64_t value = Unsigned(bytes);
    return bytes == 2 ? static_cast<uint64_t>(int64_t{static_cast<int16_t>(value)})
                      : static_cast<uint64_t>(int64_t{static_cast<int8_t>(value)});
  }

 private:
  uint64_t rest_;
};

// The entries of an append in a short form.
struct AppendShape {
  size_t count = 0;
  // The total size of the entries' data.
  uint64_t total = 0;
  // The difference between the commit index and its prediction.
  uint64_t commit_delta = 0;
  // The length of each entry if `lengths` is null.
  size_t one_length = 0;
  // The lengths with `width` bytes each, or null.
  const char* lengths = nullptr;
  unsigned width = 1;
  // The size of the lengths that follow the checksum.
  size_t lengths_bytes = 0;
  // The length of each entry's unknown fields, or null if the form has none, and their total.
  const char* field_lengths = nullptr;
  size_t fields_total = 0;
  char few[8];

  size_t LengthOf(size_t at) const {
    if (lengths == nullptr) return one_length;
    if (width == 1) return static_cast<uint8_t>(lengths[at]);
    uint16_t length;
    std::memcpy(&length, lengths + 2 * at, sizeof(length));
    return length;
  }
};

// Reads the fields of an append. `behind` contains the bytes after the checksum.
DecodeError ReadAppendShape(uint8_t tag, uint64_t fields, absl::string_view behind,
                            AppendShape* shape);

}  // namespace hawser

#endif  // HAWSER_CODEC_SHORT_FORM_READ_H_
