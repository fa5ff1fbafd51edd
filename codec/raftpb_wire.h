#ifndef HAWSER_CODEC_RAFTPB_WIRE_H_
#define HAWSER_CODEC_RAFTPB_WIRE_H_

// Reads and writes raftpb messages as protobuf bytes, without a protobuf library.

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/decode_error.h"
#include "codec/message_view.h"

namespace hawser {

// Return the exact encoded size. The encoding is that of a protobuf library: fields are ordered by
// number, and unknown fields come last.
size_t RaftpbSize(const MessageView& message);
size_t RaftpbSize(const EntryView& entry);

// Write exactly RaftpbSize() bytes to `out` and return the end of these bytes.
char* WriteRaftpb(const MessageView& message, char* out);
char* WriteRaftpb(const EntryView& entry, char* out);

// Returns true if `message` can be encoded and decoded without a change: its types are valid,
// zero_fields names only fields with the value 0, and unknown_fields contains only complete fields
// that are unknown. Applications can check a MessageView that they have filled in. Views of a
// raftpb::Message and views from a RaftpbDecoder always pass.
bool IsEncodable(const MessageView& message);

// Returns true if the message codec can encode `message`. In contrast to IsEncodable(), accepts the
// messages of calls too.
bool IsOnTheWire(const MessageView& message);

// Limits for bytes that were received.
struct RaftpbLimits {
  // The maximum number of entries in a message, and of nested responses.
  size_t entries_max = 64 * 1024;
};

// Decodes raftpb messages. The results are views of the input.
//
// Each stream has its own decoder. A decoded message is valid until the next Decode(), and as long
// as the input exists. The decoder reuses its memory and allocates nothing in the steady state.
//
// The decoder behaves like a protobuf library. If a scalar field occurs twice, the last value
// counts. If a snapshot occurs twice, the two are merged. Unknown fields keep their order, and an
// enum value that raftpb does not define becomes an unknown field. There are three differences:
// snapshot metadata and nested responses are not parsed, varints of more than 64 bits are rejected,
// and so are unknown groups with more than 64 levels.
//
// Not thread-safe.
class RaftpbDecoder {
 public:
  explicit RaftpbDecoder(const RaftpbLimits& limits = RaftpbLimits()) : limits_(limits) {}
  RaftpbDecoder(const RaftpbDecoder&) = delete;
  RaftpbDecoder& operator=(const RaftpbDecoder&) = delete;

  // Returns kNone, kBadRaftpb or kTooManyEntries. `message` is valid only after kNone.
  DecodeError Decode(absl::string_view bytes, MessageView* message);

  // Decodes one entry. Its views are valid until the next Decode() or ResetEntries().
  DecodeError DecodeEntry(absl::string_view bytes, EntryView* entry);
  // Starts a new series of DecodeEntry() calls, whose inputs have at most `bytes` bytes in total.
  void ResetEntries(size_t bytes);

  // Returns true if byte strings of the last result lie in the decoder instead of the input,
  // because their parts were not adjacent in the input.
  bool has_joined() const {
    return !(entry_unknown_.empty() && message_unknown_.empty() && snapshot_unknown_.empty() &&
             snapshot_metadata_.empty());
  }

  // Returns the size of this object and of its arrays.
  size_t held_bytes() const {
    return sizeof(*this) + entries_.capacity() * sizeof(EntryView) +
           responses_.capacity() * sizeof(absl::string_view);
  }

 private:
  struct Runs;

  DecodeError AddEntry(absl::string_view bytes);
  DecodeError AddSnapshot(absl::string_view bytes, Runs* metadata, Runs* unknown);

  const RaftpbLimits limits_;
  std::vector<EntryView> entries_;
  std::vector<absl::string_view> responses_;
  SnapshotView snapshot_;
  // Buffers for fields whose parts must be joined because they are not adjacent in the input.
  // Rarely used.
  size_t joined_bytes_max_ = 0;
  std::string entry_unknown_;
  std::string message_unknown_;
  std::string snapshot_unknown_;
  std::string snapshot_metadata_;
};

}  // namespace hawser

#endif  // HAWSER_CODEC_RAFTPB_WIRE_H_
