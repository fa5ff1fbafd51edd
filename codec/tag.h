#ifndef HAWSER_CODEC_TAG_H_
#define HAWSER_CODEC_TAG_H_

// The tag (first byte) of a message, and the slot number (docs/reference/codec_format.md, "Tag").

#include <cstddef>
#include <cstdint>

namespace hawser {

// The layout of a message. The numbers are part of the wire format: do not change them.
enum class Form : uint8_t {
  kWhole = 0,
  kRecord = 1,
  kEmpty = 2,
  kOne = 3,
  kTwo = 4,
  kMany = 5,
  kMixed = 6,
  kFewTwo = 7,   // Two entries, or three with WIDE.
  kFewFour = 8,  // Four entries, or five with WIDE.
  kAppendResponse = 9,
  kHeartbeat = 10,
  kHeartbeatResponse = 11,
  kAppendResponseWithCommit = 12,
  kHeartbeatResponseWithCommit = 13,
  kOneWithFields = 14,  // An entry with unknown fields, such as the context of raft-rs.
  kMixedWithFields = 15,
};

inline constexpr uint8_t kFormMask = 0x0f;
inline constexpr uint8_t kWide = 0x10;
inline constexpr uint8_t kExtra = 0x20;
inline constexpr uint8_t kGroup = 0x40;
inline constexpr uint8_t kTagParity = 0x80;

// The tags of the form ONE without and with EXTRA. WIDE and GROUP are not set.
inline constexpr uint8_t kTagOne = 0x83;
inline constexpr uint8_t kTagOneExtra = 0x23;
// The tag of a response to an append without flags.
inline constexpr uint8_t kTagAppendResponse = 0x89;

// A slot number names a slot within a page. The tag of the form WHOLE with WIDE or EXTRA is a
// prefix, which selects another page than the first one for the message that follows it.
inline constexpr size_t kSlotBytes = 2;
inline constexpr uint32_t kPageSlots = 1 << 15;
inline constexpr uint32_t kSlotsMax = 4 * kPageSlots;
inline constexpr uint8_t kPageMask = kWide | kExtra;
inline constexpr unsigned kPageShift = 4;

inline Form FormOf(uint8_t tag) { return static_cast<Form>(tag & kFormMask); }

// Returns true for the forms of appends whose entries have unknown fields.
inline bool HasEntryFields(Form form) { return form >= Form::kOneWithFields; }

// Returns true for the forms of responses that have a commit index.
inline bool HasResponseCommit(Form form) {
  return form == Form::kAppendResponseWithCommit || form == Form::kHeartbeatResponseWithCommit;
}

// Returns `bits` (form and flags) with a parity bit: the number of set bits is odd.
inline uint8_t SealTag(uint8_t bits) {
  return __builtin_parity(bits) != 0 ? bits : static_cast<uint8_t>(bits | kTagParity);
}

inline bool IsSealedTag(uint8_t tag) { return __builtin_parity(tag) != 0; }

// Returns the prefix for the page of `slot`. REQUIRES: kPageSlots <= slot < kSlotsMax.
inline uint8_t PagePrefix(uint32_t slot) {
  return SealTag(static_cast<uint8_t>((slot / kPageSlots) << kPageShift));
}

inline bool IsPagePrefix(uint8_t tag) {
  return (tag & (kFormMask | kGroup)) == 0 && (tag & kPageMask) != 0;
}

// Returns the first slot of the page that `prefix` selects.
inline uint32_t FirstSlotOfPage(uint8_t prefix) {
  return ((uint32_t{prefix} & kPageMask) >> kPageShift) * kPageSlots;
}

// Returns `slot` with a parity bit, as it is sent. REQUIRES: slot < kPageSlots.
inline uint16_t SealSlot(uint32_t slot) {
  const auto number = static_cast<uint16_t>(slot);
  return __builtin_parity(number) != 0 ? number : static_cast<uint16_t>(number | kPageSlots);
}

inline bool IsSealedSlot(uint16_t slot) { return __builtin_parity(slot) != 0; }

}  // namespace hawser

#endif  // HAWSER_CODEC_TAG_H_
