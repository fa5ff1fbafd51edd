#include "codec/payload_compressor.h"

// Makes the library a part of this program.
#define XXH_INLINE_ALL  // NOLINT(readability-identifier-naming)
#include <xxhash.h>
#include <zstd.h>

#include <random>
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
      prepared_(ZSTD_createCDict(bytes_.data(), bytes_.size(), kCompressionLevel)) {
  HAWSER_CHECK(prepared_ != nullptr);
}

CompressionDictionary::~CompressionDictionary() { ZSTD_freeCDict(prepared_); }

PayloadCompressor::PayloadCompressor(Executor compress, Executor train, std::function<void()> wake)
    : worker_(std::make_shared<CompressionWorker>(std::move(train), std::move(wake))),
      compress_(std::move(compress)),
      seed_(uint64_t{std::random_device()()} << 32 | std::random_device()()) {}

PayloadCompressor::~PayloadCompressor() = default;

std::shared_ptr<const CompressedBlock> PayloadCompressor::Compress(uint64_t source,
                                                                   absl::string_view bytes) {
  HAWSER_CHECK(bytes.size() <= kBlockBytesMax);
  if (bytes.size() < kWorthwhileBytesMin) return nullptr;
  const XXH128_hash_t hash = XXH3_128bits_withSeed(bytes.data(), bytes.size(), seed_);
  const absl::uint128 key = absl::MakeUint128(hash.high64, hash.low64);
  const auto known = blocks_.find(key);
  if (known != blocks_.end() && !worker_->IsOutdated(*known->second)) return known->second;
  if (!worker_->Accept(source, bytes.size())) return nullptr;
  auto block = std::make_shared<CompressedBlock>();
  block->number_ = ++last_number_;
  blocks_[key] = block;
  order_.emplace_back(key, bytes.size());
  kept_bytes_ += bytes.size();
  while (kept_bytes_ > kKeptBytesMax || order_.size() > kKeptBlocksMax) Forget();
  compress_([worker = worker_, source, plain = std::string(bytes), block] {
    worker->Run(source, plain, block.get());
  });
  return block;
}

void PayloadCompressor::Forget() {
  blocks_.erase(order_.front().first);
  kept_bytes_ -= order_.front().second;
  order_.pop_front();
}

bool PayloadCompressor::Await(const CompressedBlock& block) { return worker_->Await(block); }
bool PayloadCompressor::TakeReady() { return worker_->TakeReady(); }

std::shared_ptr<const CompressionDictionary> PayloadCompressor::dictionary() const {
  return worker_->dictionary();
}

CompressorCounts PayloadCompressor::counts() const { return worker_->counts(); }

}  // namespace hawser
