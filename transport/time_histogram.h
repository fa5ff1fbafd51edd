#ifndef HAWSER_TRANSPORT_TIME_HISTOGRAM_H_
#define HAWSER_TRANSPORT_TIME_HISTOGRAM_H_

// A histogram of durations.

#include <algorithm>
#include <array>
#include <cstdint>

namespace hawser {

// Counts durations in less than 1 KiB of memory.
//
// There are four buckets for each power of two, from 1 us to 16 s. A quantile is therefore at most
// a quarter too high. Not thread-safe.
class TimeHistogram {
 public:
  static constexpr int kBuckets = 96;

  void Add(int64_t duration_ns) {
    const int64_t us = std::max<int64_t>(duration_ns / 1000, 0);
    min_us_ = count_ == 0 ? us : std::min(min_us_, us);
    max_us_ = std::max(max_us_, us);
    sum_us_ += static_cast<uint64_t>(us);
    ++buckets_[BucketOf(us)];
    ++count_;
  }

  uint64_t count() const { return count_; }
  int64_t min_us() const { return min_us_; }  // 0 if nothing was counted.
  int64_t max_us() const { return max_us_; }
  uint64_t sum_us() const { return sum_us_; }

  // Returns an upper bound of the `share` (0 to 1) shortest durations; 0 if nothing was counted.
  int64_t QuantileUs(double share) const {
    const auto wanted = static_cast<uint64_t>(share * static_cast<double>(count_));
    uint64_t seen = 0;
    for (int bucket = 0; bucket < kBuckets; ++bucket) {
      seen += buckets_[bucket];
      if (seen > wanted || (seen == count_ && count_ != 0)) {
        return std::clamp(UpperUs(bucket), min_us_, max_us_);
      }
    }
    return 0;
  }

  // Returns the durations that were added since `before`, an earlier copy of this histogram. Its
  // smallest and largest duration are those of all durations.
  TimeHistogram Since(const TimeHistogram& before) const {
    TimeHistogram since = *this;
    for (int bucket = 0; bucket < kBuckets; ++bucket) {
      since.buckets_[bucket] -= before.buckets_[bucket];
    }
    since.count_ -= before.count_;
    since.sum_us_ -= before.sum_us_;
    return since;
  }
  void Merge(const TimeHistogram& other) {
    if (other.count_ == 0) return;
    min_us_ = count_ == 0 ? other.min_us_ : std::min(min_us_, other.min_us_);
    max_us_ = std::max(max_us_, other.max_us_);
    for (int bucket = 0; bucket < kBuckets; ++bucket) buckets_[bucket] += other.buckets_[bucket];
    count_ += other.count_;
    sum_us_ += other.sum_us_;
  }

  // Returns the longest duration that belongs into `bucket`.
  static int64_t UpperUs(int bucket) {
    if (bucket < 4) return bucket;
    return (int64_t{5 + bucket % 4} << (bucket / 4 - 1)) - 1;
  }
  uint64_t CountIn(int bucket) const { return buckets_[bucket]; }

 private:
  static int BucketOf(int64_t us) {
    if (us < 4) return static_cast<int>(us);
    const int doubling = 63 - __builtin_clzll(static_cast<uint64_t>(us));
    const int bucket = (doubling - 1) * 4 + static_cast<int>(us >> (doubling - 2) & 3);
    return std::min(bucket, kBuckets - 1);
  }

  std::array<uint64_t, kBuckets> buckets_{};
  uint64_t count_ = 0;
  uint64_t sum_us_ = 0;
  int64_t min_us_ = 0;
  int64_t max_us_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TIME_HISTOGRAM_H_
