#ifndef HAWSER_CODEC_COMPRESSED_BODY_H_
#define HAWSER_CODEC_COMPRESSED_BODY_H_

// The format of frames with compressed payloads ("Compression" in docs/reference/wire_format.md).

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "codec/payload_compressor.h"

struct ZSTD_DCtx_s;
struct ZSTD_DDict_s;

namespace hawser {

// The size of the largest body that a frame can contain when it is expanded.
inline constexpr size_t kExpandedBytesMax = 256 * 1024;
inline constexpr size_t kDictionaryBytesMax = 64 * 1024;

// Writes the body of a frame as segments: bytes as they are, and compressed blocks.
//
// Not thread-safe.
class CompressedBodyWriter {
 public:
  // The size of the head of a segment, at most.
  static constexpr size_t kSegmentHeadBytes = 6;
  static constexpr size_t kHeadBytes = 4;

  // Writes to the `capacity` bytes at `out`.
  CompressedBodyWriter(char* out, size_t capacity)
      : out_(out), at_(out + kHeadBytes), end_(out + capacity) {}

  // Returns true if a segment of `bytes` bytes can be added.
  bool HasRoom(size_t bytes) const {
    return static_cast<size_t>(end_ - at_) >= bytes + kSegmentHeadBytes;
  }
  // Returns the size of the largest segment that can be added.
  size_t room() const {
    const auto left = static_cast<size_t>(end_ - at_);
    return left < kSegmentHeadBytes ? 0 : left - kSegmentHeadBytes;
  }
  // Returns true if the blocks in the body need the same dictionary as `block`, or none like it.
  bool Accepts(const CompressedBlock& block) const {
    return !has_block_ || dictionary_ == block.dictionary();
  }

  // Add a segment. REQUIRES: HasRoom, and Accepts for a block.
  void AddPlain(absl::string_view bytes);
  void AddBlock(const CompressedBlock& block, size_t plain_bytes);

  size_t plain_bytes() const { return plain_bytes_; }
  // Completes the body and returns its size.
  size_t Finish();

 private:
  char* const out_;
  char* at_;
  char* const end_;
  size_t plain_bytes_ = 0;
  bool has_block_ = false;
  uint64_t dictionary_ = 0;  // The number of the dictionary of all blocks, or 0.
};

// Expands the bodies of the frames of one link. Any input is safe.
//
// Not thread-safe.
class BodyExpander {
 public:
  BodyExpander();
  ~BodyExpander();
  BodyExpander(const BodyExpander&) = delete;
  BodyExpander& operator=(const BodyExpander&) = delete;

  // Adds `part`, which starts at `offset`, to the dictionary `id`, which will have `bytes` bytes.
  // The parts must arrive in order. Keeps the last two complete dictionaries. Returns false if the
  // part is not the next one, or the dictionary is too large.
  bool AddDictionary(uint32_t id, size_t bytes, size_t offset, absl::string_view part);

  // Returns the size of the expanded body; 0 if the body is malformed or too large.
  static size_t ExpandedBytes(absl::string_view body);
  // Writes the expanded body to `out`, which must have ExpandedBytes(body) bytes. Returns false if
  // the body is malformed, or needs a dictionary that is not known.
  bool Expand(absl::string_view body, char* out);

 private:
  struct Dictionary {
    uint32_t id = 0;
    ZSTD_DDict_s* prepared = nullptr;
  };

  bool ExpandBlock(absl::string_view block, const ZSTD_DDict_s* dictionary, char* out,
                   size_t bytes);

  ZSTD_DCtx_s* const context_;
  std::array<Dictionary, 2> dictionaries_;  // The newest one first.
  uint32_t partial_id_ = 0;
  std::string partial_;  // The parts of a dictionary that is not complete.
  std::string input_;    // A block with the bytes that are not sent.
};

}  // namespace hawser

#endif  // HAWSER_CODEC_COMPRESSED_BODY_H_
