#include "codec/compression_worker.h"

#include <zdict.h>
#include <zstd.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <optional>
#include <utility>

namespace hawser {
namespace {

// How many bytes may wait for the thread. It compresses them in a few milliseconds.
constexpr size_t kQueuedBytesMax = 1024 * 1024;
// After n blocks in a row that could not be compressed, 2^n blocks of the source are not tried, up
// to this limit.
constexpr uint32_t kUselessMax = 8;

constexpr size_t kDictionaryBytes = 32 * 1024;
constexpr size_t kSampleBytes = 256 * 1024;
// A larger payload counts with this size for the schedule of trainings, because it gains less from
// a dictionary, and such payloads come at higher rates.
constexpr size_t kWeightBytesMax = 2048;
// Such payloads become samples only after this many of their bytes, so that a few of them do not
// displace the small ones.
constexpr size_t kLargeUnsampledBytes = 4 * kSampleBytes;
// A new dictionary must save at least this part of what the payloads need without it.
constexpr double kSavedMin = 0.05;
// One of so many samples is not used for training but to test the result.
constexpr size_t kTestedPart = 8;
// The position of the size of the window in a zstd frame.
constexpr size_t kWindowAt = 5;

int64_t ThreadCpuNs() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return time.tv_sec * int64_t{1000000000} + time.tv_nsec;
}

// Returns nullptr if there is no memory.
ZSTD_CCtx* NewContext() {
  ZSTD_CCtx* const context = ZSTD_createCCtx();
  if (context == nullptr) return nullptr;
  ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, kCompressionLevel);
  // The frames of the transport contain the sizes and the id of the dictionary.
  ZSTD_CCtx_setParameter(context, ZSTD_c_contentSizeFlag, 0);
  ZSTD_CCtx_setParameter(context, ZSTD_c_dictIDFlag, 0);
  return context;
}

// Makes `context` compress with `dictionary`. Returns false if zstd fails.
bool UseDictionary(const CompressionDictionary& dictionary, ZSTD_CCtx* context) {
  // After a failed compression, zstd refuses another dictionary until this reset.
  ZSTD_CCtx_reset(context, ZSTD_reset_session_only);
  return dictionary.prepared() != nullptr &&
         !ZSTD_isError(ZSTD_CCtx_refCDict(context, dictionary.prepared()));
}

// Returns a part of the samples for a test, and removes it from them.
CompressionSamples TakeTested(CompressionSamples* samples) {
  CompressionSamples tested;
  while (tested.sizes.size() < samples->sizes.size() / kTestedPart) {
    const size_t size = samples->sizes.back();
    samples->sizes.pop_back();
    tested.sizes.push_back(size);
    tested.bytes.append(samples->bytes, samples->bytes.size() - size, size);
    samples->bytes.resize(samples->bytes.size() - size);
  }
  return tested;
}

// Returns the compressed size of the samples with `dictionary`, which can be null. Returns nothing
// if zstd fails.
std::optional<double> SizeWith(const CompressionDictionary* dictionary,
                               const CompressionSamples& samples) {
  const std::unique_ptr<ZSTD_CCtx, size_t (*)(ZSTD_CCtx*)> context(NewContext(), &ZSTD_freeCCtx);
  if (context == nullptr || (dictionary != nullptr && !UseDictionary(*dictionary, context.get()))) {
    return std::nullopt;
  }
  std::string output(ZSTD_compressBound(kBlockBytesMax), '\0');
  size_t total = 0;
  size_t at = 0;
  for (const size_t size : samples.sizes) {
    const size_t bytes =
        ZSTD_compress2(context.get(), &output[0], output.size(), samples.bytes.data() + at, size);
    if (ZSTD_isError(bytes)) return std::nullopt;
    total += bytes;
    at += size;
  }
  return static_cast<double>(total);
}

// Returns a dictionary for the samples, or nullptr if it is not better than `old`, which can be
// null.
std::shared_ptr<const CompressionDictionary> TrainBetterThan(const CompressionDictionary* old,
                                                             CompressionSamples samples) {
  const CompressionSamples tested = TakeTested(&samples);
  std::string bytes(kDictionaryBytes, '\0');
  const size_t size =
      ZDICT_trainFromBuffer(&bytes[0], bytes.size(), samples.bytes.data(), samples.sizes.data(),
                            static_cast<unsigned>(samples.sizes.size()));
  if (ZDICT_isError(size)) return nullptr;
  bytes.resize(size);
  const uint64_t number = old == nullptr ? 1 : old->number() + 1;
  auto trained = std::make_shared<const CompressionDictionary>(number, std::move(bytes));
  const std::optional<double> before = SizeWith(old, tested);
  const std::optional<double> after = SizeWith(trained.get(), tested);
  return before && after && *after <= *before * (1 - kSavedMin) ? trained : nullptr;
}

// Returns true if the samples hardly shrink even when they are compressed together. This takes a
// hundredth of the time of a training.
bool AreRandom(const CompressionSamples& samples) {
  const std::string& bytes = samples.bytes;
  std::string output(bytes.size() - bytes.size() / 8, '\0');
  return ZSTD_isError(
      ZSTD_compress(&output[0], output.size(), bytes.data(), bytes.size(), kCompressionLevel));
}

}  // namespace

ZstdHeaders ZstdHeadersFor(size_t content_bytes) {
  // The magic number, no optional fields, and a window of 128 KiB.
  ZstdHeaders headers = {'\x28', '\xb5', '\x2f', '\xfd', '\0', '\x38'};
  constexpr size_t kLastCompressedBlock = 5;
  const size_t block = content_bytes << 3 | kLastCompressedBlock;
  for (size_t i = 0; i < 3; ++i) headers[kWindowAt + 1 + i] = static_cast<char>(block >> 8 * i);
  return headers;
}

CompressionWorker::CompressionWorker(PayloadCompressor::Executor train, std::function<void()> wake)
    : train_(std::move(train)),
      wake_(std::move(wake)),
      context_(NewContext()),
      output_(ZSTD_compressBound(kBlockBytesMax), '\0') {}

CompressionWorker::~CompressionWorker() { ZSTD_freeCCtx(context_); }

bool CompressionWorker::Accept(uint64_t source, size_t bytes, bool bulk) {
  std::atomic<uint32_t>& skip = HabitOf(source).skip;
  if (const uint32_t left = skip.load(std::memory_order_relaxed); left > 0) {
    skip.store(left - 1, std::memory_order_relaxed);
    const size_t weight = std::min(bytes, kWeightBytesMax);
    if (!bulk) skipped_bytes_.fetch_add(weight, std::memory_order_relaxed);
    return false;
  }
  if (waiting_bytes_.load(std::memory_order_relaxed) + bytes > kQueuedBytesMax) return false;
  waiting_bytes_.fetch_add(bytes);
  return true;
}

void CompressionWorker::Run(uint64_t source, const std::string& plain, bool bulk,
                            CompressedBlock* block) {
  Compress(plain, block);
  const bool useless = block->bytes_.empty();
  Habit& habit = HabitOf(source);
  habit.useless = useless ? std::min(habit.useless + 1, kUselessMax) : 0;
  // Entries are needed for the next dictionary, and may need it to shrink.
  const bool needed = sampling_ && !bulk;
  if (useless && !needed) habit.skip.store(1u << habit.useless, std::memory_order_relaxed);
  const size_t compressed = useless ? plain.size() : block->bytes_.size();
  const bool last = waiting_bytes_.fetch_sub(plain.size()) == plain.size();
  {
    MutexLock lock(&mu_);
    counts_.plain_bytes += plain.size();
    // Reading the time takes a system call.
    if (last || block->number_ % 64 == 0) {
      const int64_t cpu_ns = ThreadCpuNs();
      counts_.cpu_ns += cpu_ns - std::exchange(cpu_ns_, cpu_ns);
    }
  }
  block->state_.store(useless ? CompressedBlock::State::kUseless : CompressedBlock::State::kReady);
  if (awaited_.load() <= block->number_ && awaited_.exchange(kNothing) != kNothing) {
    ready_.store(true);
    wake_();
  }
  if (!bulk) Sample(plain, compressed);
}

void CompressionWorker::Compress(const std::string& plain, CompressedBlock* block) {
  if (context_ == nullptr) return;
  if (std::shared_ptr<const CompressionDictionary> newest = dictionary(); newest != used_) {
    if (!UseDictionary(*newest, context_)) return;
    used_ = std::move(newest);
    schedule_.OnNewDictionary();
  }
  const size_t size =
      ZSTD_compress2(context_, &output_[0], output_.size(), plain.data(), plain.size());
  if (ZSTD_isError(size)) return;
  const size_t content_bytes = size - sizeof(ZstdHeaders);
  ZstdHeaders headers = ZstdHeadersFor(content_bytes);
  // The receiver's window is large enough for every block.
  headers[kWindowAt] = output_[kWindowAt];
  if (content_bytes > plain.size() - plain.size() / 8 ||
      !std::equal(headers.begin(), headers.end(), output_.begin())) {
    return;
  }
  block->bytes_.assign(output_, headers.size(), content_bytes);
  block->dictionary_ = used_ == nullptr ? 0 : used_->number();
}

void CompressionWorker::Sample(absl::string_view plain, size_t compressed_bytes) {
  if (sampling_) {
    if (plain.size() > kWeightBytesMax && large_bytes_ < kLargeUnsampledBytes) {
      large_bytes_ += plain.size();
      return;
    }
    samples_.bytes.append(plain.data(), plain.size());
    samples_.sizes.push_back(plain.size());
    if (samples_.bytes.size() < kSampleBytes) return;
    sampling_ = false;
    large_bytes_ = 0;
    train_([self = shared_from_this(), samples = std::exchange(samples_, {})]() mutable {
      self->Train(std::move(samples));
    });
    return;
  }
  if (random_samples_.load(std::memory_order_relaxed)) schedule_.OnRandomSamples();
  // If the dictionary does not fit, almost all payloads are skipped.
  const uint64_t skipped_bytes = skipped_bytes_.exchange(0, std::memory_order_relaxed);
  const size_t weight = std::min(plain.size(), kWeightBytesMax);
  sampling_ = schedule_.Add(weight + skipped_bytes,
                            compressed_bytes * weight / plain.size() + skipped_bytes);
}

void CompressionWorker::Train(CompressionSamples samples) {
  const int64_t start_ns = ThreadCpuNs();
  const bool random = AreRandom(samples);
  random_samples_.store(random, std::memory_order_relaxed);
  std::shared_ptr<const CompressionDictionary> trained =
      random ? nullptr : TrainBetterThan(dictionary().get(), std::move(samples));
  MutexLock lock(&mu_);
  counts_.cpu_ns += ThreadCpuNs() - start_ns;
  if (trained == nullptr) return;
  newest_.store(trained->number());
  dictionary_ = std::move(trained);
}

}  // namespace hawser
