#include "codec/payload_compressor.h"

// Makes the library a part of this program.
#define XXH_INLINE_ALL  // NOLINT(readability-identifier-naming)
#include <xxhash.h>
#include <zstd.h>

#include <utility>

#include "base/check.h"
#include "codec/compression_worker.h"

namespace hawser {
namespace {

// The head of a block and of its segment take about 10 bytes.
constexpr size_t kWorthwhileBytesMin = 32;
constexpr size_t kKeptBytesMax = 16 * 1024 * 1024;
constexpr size_t kKeptBlocksMax = 32 * 1024;

}  // namespace

CompressionDictionary::CompressionDictionary(uint64_t number, std::string bytes)
    : number_(number),
      bytes_(std::move(bytes)),
      prepared_(ZSTD_createCDict(bytes_.data(), bytes_.size(), kCompressionLevel)) {}

CompressionDictionary::~CompressionDictionary() { ZSTD_freeCDict(prepared_); }

PayloadCompressor::PayloadCompressor(Executor compress, Executor train, std::function<void()> wake,
                                     Hash hash)
    : worker_(std::make_shared<CompressionWorker>(std::move(train), std::move(wake))),
      compress_(std::move(compress)),
      hash_(hash) {}

PayloadCompressor::~PayloadCompressor() = default;

uint64_t PayloadCompressor::DefaultHash(absl::string_view bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

std::shared_ptr<const CompressedBlock> PayloadCompressor::Compress(uint64_t source,
                                                                   absl::string_view bytes,
                                                                   bool bulk) {
  HAWSER_CHECK(bytes.size() <= kBlockBytesMax);
  if (bytes.size() < kWorthwhileBytesMin) return nullptr;
  const uint64_t hash = hash_(bytes);
  if (const auto found = newest_.find(hash); found != newest_.end()) {
    const Kept& candidate = *found->second;
    if (*candidate.plain == bytes && !worker_->IsOutdated(*candidate.block)) return candidate.block;
  }
  if (!worker_->Accept(source, bytes.size(), bulk)) return nullptr;
  auto plain = std::make_shared<const std::string>(bytes);
  auto block = std::make_shared<CompressedBlock>();
  block->number_ = ++last_number_;
  kept_.push_back({hash, plain, block});
  newest_[hash] = &kept_.back();
  kept_bytes_ += bytes.size();
  while (kept_bytes_ > kKeptBytesMax || kept_.size() > kKeptBlocksMax) ForgetOldest();
  compress_([worker = worker_, source, bulk, plain = std::move(plain), block] {
    worker->Run(source, *plain, bulk, block.get());
  });
  return block;
}

void PayloadCompressor::ForgetOldest() {
  const Kept& oldest = kept_.front();
  const auto found = newest_.find(oldest.hash);
  if (found->second == &oldest) newest_.erase(found);
  kept_bytes_ -= oldest.plain->size();
  kept_.pop_front();
}

bool PayloadCompressor::Await(const CompressedBlock& block) { return worker_->Await(block); }
bool PayloadCompressor::TakeReady() { return worker_->TakeReady(); }

std::shared_ptr<const CompressionDictionary> PayloadCompressor::dictionary() const {
  return worker_->dictionary();
}

CompressorCounts PayloadCompressor::counts() const { return worker_->counts(); }

}  // namespace hawser
