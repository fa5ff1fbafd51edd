#ifndef HAWSER_CODEC_SHORT_FORM_H_
#define HAWSER_CODEC_SHORT_FORM_H_

// Finds the short form of a message, if there is one (docs/reference/codec_format.md, "Short
// forms").

#include <array>
#include <cstddef>
#include <cstdint>

#include "codec/message_view.h"
#include "codec/slot_table.h"
#include "codec/tag.h"

namespace hawser {

inline constexpr size_t kContextBytesMax = 255;
inline constexpr size_t kMixedEntriesMax = 256;
inline constexpr size_t kEntryFieldsBytesMax = 255;

// The encoding of a message in a short form.
struct ShortPlan {
  // Form and flags, without GROUP and parity.
  uint8_t tag = 0;
  // The size of tag and fields, 1 to 8 bytes.
  uint8_t fields_bytes = 0;
  // The size of each length in the forms MIXED and MIXED_WITH_FIELDS, or 0.
  uint8_t length_bytes = 0;
  // The tag and the fields as one little-endian number. The byte of the tag is 0.
  uint64_t fields = 0;
  // The total size of the entries' data.
  size_t data_bytes = 0;
  // The total size of the entries' unknown fields, and of their lengths after the checksum.
  size_t entry_fields_bytes = 0;
};

// The properties of a message's entries that determine their encoding.
struct EntryRun {
  // True if all entries are as predicted except for their data and their unknown fields.
  bool regular = false;
  bool has_fields = false;  // An entry has unknown fields.
  bool one_length = false;
  size_t longest = 0;
  size_t total = 0;
};

// Examines the entries of `message`. Regular entries have the zero_fields `entry_zeros`.
EntryRun LookAtEntries(const MessageView& message, uint8_t entry_zeros);

// Returns true and fills in `plan` if `message` fits a short form of `slot`.
bool PlanShort(const MessageView& message, const SlotState& slot, ShortPlan* plan);

// Returns the size of tag and fields for each form and its flags (index: tag & 0x3f). 0 means that
// the tag is not a short form.
constexpr std::array<uint8_t, 64> MakeFieldsBytes() {
  std::array<uint8_t, 64> bytes{};
  for (unsigned tag = 0; tag < 64; ++tag) {
    const Form form = static_cast<Form>(tag & kFormMask);
    const bool wide = (tag & kWide) != 0;
    const bool extra = (tag & kExtra) != 0;
    const unsigned width = wide ? 2 : 1;
    const unsigned commit = extra ? 0 : width;
    unsigned size = 0;
    switch (form) {
      case Form::kEmpty:
        size = 1 + commit;
        break;
      case Form::kOne:
      case Form::kTwo:
        size = 1 + commit + width;
        break;
      case Form::kMany:
        size = 1 + commit + 2 * width;
        break;
      case Form::kOneWithFields:
        size = 1 + commit + width + 1;
        break;
      case Form::kMixed:
      case Form::kMixedWithFields:
        size = 1 + commit + 1 + (wide ? 3 : 2);
        break;
      case Form::kFewTwo:
        size = 1 + (extra ? 0 : 1) + (wide ? 3 : 2);
        break;
      case Form::kFewFour:
        size = 1 + (extra ? 0 : 1) + (wide ? 5 : 4);
        break;
      case Form::kAppendResponse:
      case Form::kHeartbeat:
      case Form::kHeartbeatResponseWithCommit:
        size = 1 + width + (extra ? 1 : 0);
        break;
      case Form::kAppendResponseWithCommit:
        size = 1 + 2 * width + (extra ? 1 : 0);
        break;
      case Form::kHeartbeatResponse:
        size = wide ? 0 : 1 + (extra ? 1 : 0);
        break;
      default:
        break;
    }
    bytes[tag] = static_cast<uint8_t>(size);
  }
  return bytes;
}

inline constexpr std::array<uint8_t, 64> kFieldsBytes = MakeFieldsBytes();

}  // namespace hawser

#endif  // HAWSER_CODEC_SHORT_FORM_H_
