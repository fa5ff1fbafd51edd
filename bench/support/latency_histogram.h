#ifndef HAWSER_BENCH_SUPPORT_LATENCY_HISTOGRAM_H_
#define HAWSER_BENCH_SUPPORT_LATENCY_HISTOGRAM_H_

// Counts latencies in log-linear buckets. Percentiles are accurate to 0.8 %, and recording a value
// takes a few nanoseconds.

#include <cstdint>
#include <utility>
#include <vector>

namespace hawser::bench {

// A LatencyHistogram has 128 buckets for each power of two up to 2^40 ns (18 minutes). Longer
// latencies count in the last bucket. The maximum is exact.
//
// There is one per measurement. Its buckets take 36 KiB. Record() does not allocate memory.
//
// Threads: not thread-safe.
class LatencyHistogram {
 public:
  LatencyHistogram();

  // Counts one latency. Negative values count as 0.
  void Record(int64_t latency_ns);

  // Counts all latencies of `other`.
  void Add(const LatencyHistogram& other);

  void Clear();

  uint64_t count() const { return count_; }
  int64_t max_ns() const { return max_ns_; }
  // Returns the upper edge and the count of each bucket that is not empty, in ascending order.
  std::vector<std::pair<int64_t, uint64_t>> Buckets() const;

  // Returns the latency that `percent` (0 to 100) percent of the recorded values do not exceed. The
  // result is the upper edge of the value's bucket, but at most max_ns(). Returns 0 if nothing was
  // recorded.
  int64_t PercentileNs(double percent) const;

 private:
  std::vector<uint64_t> buckets_;
  uint64_t count_ = 0;
  int64_t max_ns_ = 0;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_LATENCY_HISTOGRAM_H_
