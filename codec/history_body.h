#ifndef HAWSER_CODEC_HISTORY_BODY_H_
#define HAWSER_CODEC_HISTORY_BODY_H_

// The format of frames that are compressed against earlier frames ("History" in
// docs/reference/wire_format.md).

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace hawser {

// The size of the head of a body, which is also the most by which a body can grow.
inline constexpr size_t kHistoryHeadBytes = 7;
// The size of the largest body before it is compressed.
inline constexpr size_t kHistoryPlainBytesMax = 64 * 1024;

// Compresses the bodies of frames against the last 2 MiB of those that it has compressed before.
//
// Each sender has one instance for the current epoch. Not thread-safe.
class HistoryCompressor {
 public:
  // An upper bound of memory_bytes().
  static constexpr size_t kMemoryBytesMax = size_t{3584} * 1024;

  HistoryCompressor() = default;
  ~HistoryCompressor();
  HistoryCompressor(const HistoryCompressor&) = delete;
  HistoryCompressor& operator=(const HistoryCompressor&) = delete;

  // Returns the body that stands for `plain`, which must have 1 to kHistoryPlainBytesMax bytes. The
  // body is valid until the next call, and the receiver needs it to expand later ones. Returns an
  // empty body if it would exceed `bytes_max` or if there is no memory; the next body then begins a
  // new history.
  absl::string_view Compress(absl::string_view plain, size_t bytes_max);

  size_t memory_bytes() const;

 private:
  // Returns the content of the block for `plain` in `output_`, or an empty string.
  absl::string_view CompressBlock(absl::string_view plain);

  ZSTD_CCtx_s* context_ = nullptr;
  bool begins_ = true;  // True if the next body is the first of a history.
  std::string output_;
};

// Expands the bodies of a HistoryCompressor, in the same order. Any input is safe.
//
// Each receiver has one instance for the current epoch. Not thread-safe.
class HistoryExpander {
 public:
  // An upper bound of memory_bytes().
  static constexpr size_t kMemoryBytesMax = size_t{2560} * 1024;

  enum class Result : uint8_t {
    kExpanded,
    kInvalid,  // The body is malformed, or was compressed against another history.
    kNoMemory,
  };

  HistoryExpander() = default;
  ~HistoryExpander();
  HistoryExpander(const HistoryExpander&) = delete;
  HistoryExpander& operator=(const HistoryExpander&) = delete;

  // Returns the size of the expanded body; 0 if `body` has another format, or is too large.
  static size_t ExpandedBytes(absl::string_view body);
  // Writes the expanded body to `out`, which must have ExpandedBytes(body) bytes. After a failure,
  // only a body that begins a new history is accepted.
  Result Expand(absl::string_view body, char* out);

  size_t memory_bytes() const;

 private:
  Result Begin();
  bool ExpandBlock(absl::string_view content, char* out, size_t bytes);

  ZSTD_DCtx_s* context_ = nullptr;
  bool intact_ = false;  // True if a history has begun, and all of its bodies were expanded.
};

}  // namespace hawser

#endif  // HAWSER_CODEC_HISTORY_BODY_H_
