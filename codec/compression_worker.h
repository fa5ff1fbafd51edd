#ifndef HAWSER_CODEC_COMPRESSION_WORKER_H_
#define HAWSER_CODEC_COMPRESSION_WORKER_H_

// CompressionWorker is the part of PayloadCompressor that runs on other threads.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "codec/payload_compressor.h"
#include "codec/training_schedule.h"

struct ZSTD_CCtx_s;

namespace hawser {

// The level of zstd, for dictionaries and for payloads.
inline constexpr int kCompressionLevel = 3;

// The headers of a zstd frame that consists of one compressed block. They depend only on the size
// of the block's content, so they are not sent.
using ZstdHeaders = std::array<char, 9>;
ZstdHeaders ZstdHeadersFor(size_t content_bytes);

// Payloads from which a dictionary is trained.
struct CompressionSamples {
  std::string bytes;
  std::vector<size_t> sizes;
};

// Compresses blocks, and decides when a dictionary is needed.
//
// Threads: Run is called on one thread, Train on another one, and the other methods on any thread.
class CompressionWorker : public std::enable_shared_from_this<CompressionWorker> {
 public:
  CompressionWorker(PayloadCompressor::Executor train, std::function<void()> wake);
  ~CompressionWorker();
  CompressionWorker(const CompressionWorker&) = delete;
  CompressionWorker& operator=(const CompressionWorker&) = delete;

  // Returns false if `bytes` more bytes of `source` should be sent as they are. Otherwise, Run must
  // be called with them.
  bool Accept(uint64_t source, size_t bytes, bool bulk);
  void Run(uint64_t source, const std::string& plain, bool bulk, CompressedBlock* block);

  bool Await(const CompressedBlock& block) {
    if (block.number_ < awaited_.load()) awaited_.store(block.number_);
    return block.state() == CompressedBlock::State::kPending;
  }
  bool TakeReady() { return ready_.load(std::memory_order_relaxed) && ready_.exchange(false); }

  // Returns true if `block` was compressed before the newest dictionary existed. It cannot share a
  // frame with newer blocks.
  bool IsOutdated(const CompressedBlock& block) const {
    return block.state() == CompressedBlock::State::kReady &&
           block.dictionary_ != newest_.load(std::memory_order_relaxed);
  }

  std::shared_ptr<const CompressionDictionary> dictionary() const {
    MutexLock lock(&mu_);
    return dictionary_;
  }
  CompressorCounts counts() const {
    MutexLock lock(&mu_);
    return counts_;
  }

 private:
  static constexpr uint64_t kNothing = ~uint64_t{0};

  // How often the bytes of a source could not be compressed, and how many blocks are therefore sent
  // as they are.
  struct Habit {
    std::atomic<uint32_t> skip{0};
    uint32_t useless = 0;  // In a row. Only Run uses it.
  };

  Habit& HabitOf(uint64_t source) { return habits_[source % habits_.size()]; }
  void Compress(const std::string& plain, CompressedBlock* block);
  // Adds a payload to the samples if a dictionary is needed, and starts to train it when there are
  // enough.
  void Sample(absl::string_view plain, size_t compressed_bytes);
  void Train(CompressionSamples samples);

  const PayloadCompressor::Executor train_;
  const std::function<void()> wake_;
  std::array<Habit, 256> habits_;
  std::atomic<size_t> waiting_bytes_{0};
  std::atomic<uint64_t> awaited_{kNothing};  // The number of the first block that is awaited.
  std::atomic<bool> ready_{false};
  std::atomic<uint64_t> newest_{0};  // The number of dictionary_, or 0.
  // The weight of the payloads that Accept has skipped and that Sample has not counted yet.
  std::atomic<uint64_t> skipped_bytes_{0};
  std::atomic<bool> random_samples_{false};  // True if no dictionary could shrink the last samples.

  // Only Run uses the following members.
  ZSTD_CCtx_s* const context_;
  std::shared_ptr<const CompressionDictionary> used_;  // The dictionary that context_ uses.
  std::string output_;
  int64_t cpu_ns_ = 0;  // The processor time of the thread that was counted.
  CompressionSamples samples_;
  bool sampling_ = true;
  size_t large_bytes_ = 0;  // The size of the large payloads that `samples_` has left out.
  TrainingSchedule schedule_;

  mutable Mutex mu_;
  std::shared_ptr<const CompressionDictionary> dictionary_ ABSL_GUARDED_BY(mu_);
  CompressorCounts counts_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_CODEC_COMPRESSION_WORKER_H_
