#ifndef HAWSER_CODEC_DECODE_ERROR_H_
#define HAWSER_CODEC_DECODE_ERROR_H_

// The errors that decoders report.

#include <cstdint>

namespace hawser {

// The result of decoding a message. After any value except kNone the stream must be closed, because
// the bytes that follow cannot be decoded.
enum class DecodeError : uint8_t {
  kNone,
  kTruncated,       // The input ends before the message does.
  kBadTag,          // The first byte is not a valid tag.
  kReservedForm,    // The tag names a form that this version does not support.
  kBadCheck,        // Wrong checksum: the bytes are damaged, or the two ends differ in state.
  kBadHead,         // A record header has invalid lengths, counts or flags.
  kBadRaftpb,       // Not a valid raftpb message, entry or unknown field.
  kBadSlot,         // Wrong parity bit, a slot that is not open, or a second slot for a group.
  kTooManyGroups,   // More slots than the limit.
  kTooManyEntries,  // More entries or nested responses than the limit.
  kTooLarge,        // A length above the limit for one message.
  kTrailingBytes,   // Bytes follow a message that must be the only one.
};

// Returns the name for logs and metrics, for example "bad_check".
const char* DecodeErrorName(DecodeError error);

}  // namespace hawser

#endif  // HAWSER_CODEC_DECODE_ERROR_H_
