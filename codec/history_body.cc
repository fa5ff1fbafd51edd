#include "codec/history_body.h"

#include <zstd.h>

#include <array>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/little_endian.h"
#include "codec/crc32c.h"

namespace hawser {
namespace {

// The head is a u24 with these flags and the expanded size, and the CRC-32C of the expanded body.
constexpr uint32_t kHasHistory = 1u << 23;
constexpr uint32_t kBeginsHistory = 1u << 22;
constexpr size_t kHistoryCheckAt = 3;

constexpr int kHistoryWindowLog = 21;
// The header of a zstd frame: the magic number, no optional fields, and a window of 2 MiB. It is
// not sent, so a peer cannot choose a larger window.
constexpr absl::string_view kHistoryFrameHeader("\x28\xb5\x2f\xfd\x00\x58", 6);

using BlockHeader = std::array<char, 3>;

// Returns the header of a zstd block whose content of `content_bytes` expands to `plain_bytes`.
BlockHeader BlockHeaderFor(size_t content_bytes, size_t plain_bytes) {
  enum Type : size_t { kRaw, kRepeatedByte, kCompressed };
  const Type type = content_bytes == plain_bytes ? kRaw
                    : content_bytes == 1         ? kRepeatedByte
                                                 : kCompressed;
  const size_t header = (type == kCompressed ? content_bytes : plain_bytes) << 3 | type << 1;
  return {static_cast<char>(header), static_cast<char>(header >> 8),
          static_cast<char>(header >> 16)};
}

uint32_t HistoryHeadOf(absl::string_view body) {
  return body.size() > kHistoryHeadBytes ? LoadLittle<uint32_t>(body.data()) & 0xffffff : 0;
}

ZSTD_CCtx* NewHistoryContext() {
  ZSTD_CCtx* const context = ZSTD_createCCtx();
  if (context == nullptr) return nullptr;
  ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, 3);
  ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, kHistoryWindowLog);
  // The usual tables forget most of the window, and with it earlier versions of a rewritten value.
  // The search for long matches remembers them, so that these tables can be small.
  ZSTD_CCtx_setParameter(context, ZSTD_c_enableLongDistanceMatching, 1);
  ZSTD_CCtx_setParameter(context, ZSTD_c_hashLog, 16);
  ZSTD_CCtx_setParameter(context, ZSTD_c_chainLog, 15);
  return context;
}

}  // namespace

HistoryCompressor::~HistoryCompressor() { ZSTD_freeCCtx(context_); }

size_t HistoryCompressor::memory_bytes() const {
  return ZSTD_sizeof_CCtx(context_) + output_.capacity();
}

absl::string_view HistoryCompressor::Compress(absl::string_view plain, size_t bytes_max) {
  HAWSER_CHECK(!plain.empty() && plain.size() <= kHistoryPlainBytesMax);
  const absl::string_view content = CompressBlock(plain);
  const size_t bytes = kHistoryHeadBytes + content.size();
  const bool failed = content.empty() || bytes > bytes_max;
  const uint32_t flags = kHasHistory | (std::exchange(begins_, failed) ? kBeginsHistory : 0);
  if (failed) return absl::string_view();
  char* const body = &output_[content.data() - output_.data() - kHistoryHeadBytes];
  StoreLittle<uint32_t>(flags | static_cast<uint32_t>(plain.size()), body);
  StoreLittle<uint32_t>(Crc32c(plain), body + kHistoryCheckAt);
  return absl::string_view(body, bytes);
}

absl::string_view HistoryCompressor::CompressBlock(absl::string_view plain) {
  if (context_ == nullptr) context_ = NewHistoryContext();
  if (context_ == nullptr) return absl::string_view();
  if (begins_) ZSTD_CCtx_reset(context_, ZSTD_reset_session_only);
  const size_t room = kHistoryHeadBytes + ZSTD_compressBound(plain.size());
  if (output_.size() < room) output_ = std::string(room, '\0');
  ZSTD_inBuffer in = {plain.data(), plain.size(), 0};
  ZSTD_outBuffer out = {&output_[kHistoryHeadBytes], output_.size() - kHistoryHeadBytes, 0};
  if (ZSTD_compressStream2(context_, &out, &in, ZSTD_e_flush) != 0) return absl::string_view();

  // The receiver derives the headers, so zstd must have written just these.
  const absl::string_view written(&output_[kHistoryHeadBytes], out.pos);
  const absl::string_view frame_header = begins_ ? kHistoryFrameHeader : absl::string_view();
  const size_t content_at = frame_header.size() + sizeof(BlockHeader);
  if (written.size() <= content_at) return absl::string_view();
  const absl::string_view content = written.substr(content_at);
  const BlockHeader header = BlockHeaderFor(content.size(), plain.size());
  const bool expected =
      content.size() <= plain.size() && written.substr(0, frame_header.size()) == frame_header &&
      std::memcmp(&written[frame_header.size()], header.data(), header.size()) == 0;
  return expected ? content : absl::string_view();
}

HistoryExpander::~HistoryExpander() { ZSTD_freeDCtx(context_); }

size_t HistoryExpander::memory_bytes() const { return ZSTD_sizeof_DCtx(context_); }

size_t HistoryExpander::ExpandedBytes(absl::string_view body) {
  const uint32_t head = HistoryHeadOf(body);
  const size_t bytes = head & ~(kHasHistory | kBeginsHistory);
  return (head & kHasHistory) != 0 && bytes <= kHistoryPlainBytesMax ? bytes : 0;
}

HistoryExpander::Result HistoryExpander::Expand(absl::string_view body, char* out) {
  const bool continues = std::exchange(intact_, false);
  const size_t bytes = ExpandedBytes(body);
  if (bytes == 0 || body.size() > kHistoryHeadBytes + bytes) return Result::kInvalid;
  if ((HistoryHeadOf(body) & kBeginsHistory) != 0) {
    if (const Result result = Begin(); result != Result::kExpanded) return result;
  } else if (!continues) {
    return Result::kInvalid;
  }
  intact_ = ExpandBlock(body.substr(kHistoryHeadBytes), out, bytes) &&
            Crc32c(absl::string_view(out, bytes)) == LoadLittle<uint32_t>(&body[kHistoryCheckAt]);
  return intact_ ? Result::kExpanded : Result::kInvalid;
}

HistoryExpander::Result HistoryExpander::Begin() {
  if (context_ == nullptr) context_ = ZSTD_createDCtx();
  if (context_ == nullptr) return Result::kNoMemory;
  ZSTD_DCtx_reset(context_, ZSTD_reset_session_only);
  ZSTD_inBuffer in = {kHistoryFrameHeader.data(), kHistoryFrameHeader.size(), 0};
  ZSTD_outBuffer out = {nullptr, 0, 0};
  // The header is valid, and makes zstd allocate the window.
  return ZSTD_isError(ZSTD_decompressStream(context_, &out, &in)) ? Result::kNoMemory
                                                                  : Result::kExpanded;
}

bool HistoryExpander::ExpandBlock(absl::string_view content, char* out, size_t bytes) {
  const auto feed = [this](absl::string_view input, ZSTD_outBuffer* output) {
    ZSTD_inBuffer in = {input.data(), input.size(), 0};
    return !ZSTD_isError(ZSTD_decompressStream(context_, output, &in)) && in.pos == in.size;
  };
  const BlockHeader header = BlockHeaderFor(content.size(), bytes);
  ZSTD_outBuffer expanded = {out, bytes, 0};
  // The last call finds out whether the block expands to more than was announced.
  char extra = 0;
  ZSTD_outBuffer excess = {&extra, 1, 0};
  return feed(absl::string_view(header.data(), header.size()), &expanded) &&
         feed(content, &expanded) && expanded.pos == bytes && feed("", &excess) && excess.pos == 0;
}

}  // namespace hawser
