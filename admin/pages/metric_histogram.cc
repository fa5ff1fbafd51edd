#include "admin/pages/metric_histogram.h"

#include <cstdint>

namespace hawser::admin {
namespace {

// The shortest and the longest bucket of the histograms: 2 us and 17 s. Each one is twice as long
// as the one before it.
constexpr int kFirstPower = 1;
constexpr int kLastPower = 24;

}  // namespace

prometheus::ClientMetric::Histogram HistogramOf(const Durations& durations) {
  prometheus::ClientMetric::Histogram histogram;
  histogram.sample_count = durations.count();
  histogram.sample_sum = static_cast<double>(durations.sum_us()) / 1e6;
  uint64_t count = 0;
  int next = 0;
  for (int power = kFirstPower; power <= kLastPower; ++power) {
    const int64_t end_us = int64_t{1} << power;
    while (next < durations.buckets_size() && durations.buckets(next).upper_us() < end_us) {
      count += durations.buckets(next++).count();
    }
    histogram.bucket.push_back({count, static_cast<double>(end_us) / 1e6});
  }
  return histogram;
}

}  // namespace hawser::admin
