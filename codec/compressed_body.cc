#include "codec/compressed_body.h"

#include <zstd.h>

#include <cstring>
#include <utility>

#include "base/check.h"
#include "codec/byte_reader.h"
#include "codec/compression_worker.h"
#include "codec/varint.h"

namespace hawser {
namespace {

// The upper 8 bits of the head are the id of the dictionary, and the others the expanded size.
constexpr int kSizeBits = 24;
// The lowest bit of the head of a segment.
constexpr uint64_t kIsBlock = 1;

}  // namespace

void CompressedBodyWriter::AddPlain(absl::string_view bytes) {
  if (bytes.empty()) return;
  HAWSER_CHECK(HasRoom(bytes.size()));
  at_ = WriteVarint(bytes.size() << 1, at_);
  std::memcpy(at_, bytes.data(), bytes.size());
  at_ += bytes.size();
  plain_bytes_ += bytes.size();
}

void CompressedBodyWriter::AddBlock(const CompressedBlock& block, size_t plain_bytes) {
  const absl::string_view bytes = block.bytes();
  HAWSER_CHECK(HasRoom(bytes.size()) && Accepts(block));
  at_ = WriteVarint(plain_bytes, WriteVarint(bytes.size() << 1 | kIsBlock, at_));
  std::memcpy(at_, bytes.data(), bytes.size());
  at_ += bytes.size();
  plain_bytes_ += plain_bytes;
  has_block_ = true;
  dictionary_ = block.dictionary();
}

size_t CompressedBodyWriter::Finish() {
  HAWSER_CHECK(plain_bytes_ <= kExpandedBytesMax);
  const uint32_t head = static_cast<uint32_t>(plain_bytes_) | uint32_t{DictionaryId(dictionary_)}
                                                                  << kSizeBits;
  std::memcpy(out_, &head, sizeof(head));
  return static_cast<size_t>(at_ - out_);
}

BodyExpander::BodyExpander() : context_(ZSTD_createDCtx()) {}

BodyExpander::~BodyExpander() {
  ZSTD_freeDCtx(context_);
  for (const Dictionary& dictionary : dictionaries_) ZSTD_freeDDict(dictionary.prepared);
}

bool BodyExpander::AddDictionary(uint32_t id, size_t bytes, size_t offset, absl::string_view part) {
  if (offset == 0) {
    partial_.clear();
    partial_id_ = id;
  }
  if (id == 0 || id != partial_id_ || offset != partial_.size() || part.empty() ||
      bytes > kDictionaryBytesMax || offset + part.size() > bytes) {
    return false;
  }
  partial_.append(part.data(), part.size());
  if (partial_.size() < bytes) return true;
  ZSTD_DDict* const prepared = ZSTD_createDDict(partial_.data(), partial_.size());
  partial_ = std::string();
  partial_id_ = 0;
  if (prepared == nullptr) return false;
  ZSTD_freeDDict(dictionaries_[1].prepared);
  dictionaries_[1] = std::exchange(dictionaries_[0], {id, prepared});
  return true;
}

size_t BodyExpander::ExpandedBytes(absl::string_view body) {
  const size_t bytes = ByteReader(body).U32() & ((1u << kSizeBits) - 1);
  return bytes <= kExpandedBytesMax ? bytes : 0;
}

bool BodyExpander::Expand(absl::string_view body, char* out) {
  ByteReader in(body);
  const uint32_t id = in.U32() >> kSizeBits;
  size_t left = ExpandedBytes(body);
  const ZSTD_DDict* dictionary = nullptr;
  for (const Dictionary& known : dictionaries_) {
    if (dictionary == nullptr && known.id == id) dictionary = known.prepared;
  }
  if (id != 0 && dictionary == nullptr) return false;
  while (in.left() > 0) {
    const uint64_t head = in.Varint();
    const bool is_block = (head & kIsBlock) != 0;
    const uint64_t bytes = is_block ? in.Varint() : head >> 1;
    const absl::string_view segment = in.Bytes(head >> 1);
    if (in.failed() || bytes == 0 || bytes > left) return false;
    if (!is_block) {
      std::memcpy(out, segment.data(), segment.size());
    } else if (!ExpandBlock(segment, dictionary, out, bytes)) {
      return false;
    }
    out += bytes;
    left -= bytes;
  }
  return left == 0;
}

bool BodyExpander::ExpandBlock(absl::string_view block, const ZSTD_DDict* dictionary, char* out,
                               size_t bytes) {
  if (context_ == nullptr) return false;
  const ZstdHeaders headers = ZstdHeadersFor(block.size());
  input_.assign(headers.data(), headers.size());
  input_.append(block.data(), block.size());
  const size_t written =
      ZSTD_decompress_usingDDict(context_, out, bytes, input_.data(), input_.size(), dictionary);
  return written == bytes;
}

}  // namespace hawser
