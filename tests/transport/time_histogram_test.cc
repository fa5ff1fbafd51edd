// Tests the accuracy of TimeHistogram, and values outside of its range.

#include "transport/time_histogram.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

constexpr int64_t kUs = 1000;

TEST(TimeHistogramTest, EmptyHistogramReturnsZeros) {
  const TimeHistogram histogram;
  EXPECT_EQ(histogram.count(), 0u);
  EXPECT_EQ(histogram.min_us(), 0);
  EXPECT_EQ(histogram.QuantileUs(0.5), 0);
}

TEST(TimeHistogramTest, BucketsHaveNoGaps) {
  TimeHistogram histogram;
  int64_t below = -1;
  for (int bucket = 0; bucket < TimeHistogram::kBuckets; ++bucket) {
    ASSERT_GT(TimeHistogram::UpperUs(bucket), below);
    histogram.Add(TimeHistogram::UpperUs(bucket) * kUs);
    ASSERT_EQ(histogram.CountIn(bucket), 1u) << bucket;
    if (bucket == TimeHistogram::kBuckets - 1) break;
    histogram.Add((TimeHistogram::UpperUs(bucket) + 1) * kUs);
    ASSERT_EQ(histogram.CountIn(bucket + 1), 1u) << bucket;
    histogram = TimeHistogram();
    below = TimeHistogram::UpperUs(bucket);
  }
  EXPECT_GT(below, 10000000);
}

TEST(TimeHistogramTest, QuantilesAreAtMostQuarterTooHigh) {
  TimeHistogram histogram;
  for (int64_t rtt_us = 1; rtt_us <= 1000; ++rtt_us) histogram.Add(rtt_us * kUs);
  EXPECT_GE(histogram.QuantileUs(0.5), 500);
  EXPECT_LE(histogram.QuantileUs(0.5), 625);
  EXPECT_GE(histogram.QuantileUs(0.99), 990);
  EXPECT_EQ(histogram.QuantileUs(1), 1000);
  EXPECT_EQ(histogram.min_us(), 1);
  EXPECT_EQ(histogram.max_us(), 1000);
}

TEST(TimeHistogramTest, OutOfRangeValuesAreInFirstAndLastBucket) {
  TimeHistogram histogram;
  histogram.Add(-5);
  histogram.Add(int64_t{1} << 62);
  EXPECT_EQ(histogram.CountIn(0), 1u);
  EXPECT_EQ(histogram.CountIn(TimeHistogram::kBuckets - 1), 1u);
  EXPECT_EQ(histogram.min_us(), 0);
}

TEST(TimeHistogramTest, BucketHoldsMoreThan32BitsOfSamples) {
  TimeHistogram times;
  times.Add(50'000);
  for (int i = 0; i < 32; ++i) times.Merge(TimeHistogram(times));
  const TimeHistogram before = times;
  times.Add(50'000);
  uint64_t in_buckets = 0;
  for (int i = 0; i < TimeHistogram::kBuckets; ++i) in_buckets += times.CountIn(i);
  EXPECT_EQ(in_buckets, (uint64_t{1} << 32) + 1);
  EXPECT_EQ(times.QuantileUs(0.5), 50);
  EXPECT_EQ(times.Since(before).QuantileUs(0.5), 50);
}

}  // namespace
}  // namespace hawser
