#include "transport/stream/network_limit.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

constexpr int64_t kSecond = 1000 * kMs;

// Looks every 20 ms for a second, and returns whether the network is the limit then. The network
// could deliver `spare` times the rate. The peer's socket is full for `full_us` between two looks.
bool Applies(uint64_t bytes_per_s, int64_t queued_us, uint64_t spare = 1, uint64_t full_us = 0) {
  NetworkLimit::Path path = {queued_us, spare * bytes_per_s, 0};
  NetworkLimit limit;
  int64_t now_ns = kSecond;
  limit.Look(now_ns, 0, {});
  for (uint64_t sent = 0; now_ns < 2 * kSecond;) {
    now_ns += 20 * kMs;
    sent += bytes_per_s / 50;
    EXPECT_TRUE(limit.due(now_ns));
    path.peer_full_us += full_us;
    limit.Look(now_ns, sent, path);
  }
  EXPECT_FALSE(limit.due(now_ns));
  return limit.applies(now_ns);
}

TEST(NetworkLimitTest, AppliesIfManyBytesWaitForLong) {
  EXPECT_TRUE(Applies(125'000, 200'000)) << "1 Mbit/s";
  EXPECT_TRUE(Applies(12'500'000, 10'000)) << "100 Mbit/s";
  EXPECT_TRUE(Applies(125'000'000, 2'000)) << "1 Gbit/s";
  EXPECT_FALSE(Applies(1'000'000'000, 500)) << "a fast network, in which nothing waits for long";
  EXPECT_FALSE(Applies(10'000, 40'000)) << "few bytes, whose acknowledgements are delayed";
  EXPECT_FALSE(Applies(0, 40'000));
}

TEST(NetworkLimitTest, SlowReceiverIsNoSlowNetwork) {
  EXPECT_FALSE(Applies(30'000'000, 15'000, /*spare=*/200)) << "its system acknowledges late";
  EXPECT_FALSE(Applies(30'000'000, 15'000, /*spare=*/1, /*full_us=*/4000)) << "its socket is full";
}

TEST(NetworkLimitTest, UndeliveredBytesRevealATokenBucket) {
  const auto applies = [](uint64_t undelivered_bytes, int64_t shortest_round_trip_us) {
    NetworkLimit limit;
    // 20 Mbit/s, and bursts of 480 Mbit/s.
    for (uint64_t i = 0; i < 5; ++i) {
      limit.Look(kSecond + static_cast<int64_t>(i) * 20 * kMs, i * 50'000,
                 {10'000, 60'000'000, 0, undelivered_bytes, shortest_round_trip_us});
    }
    return limit.applies(2 * kSecond);
  };
  EXPECT_TRUE(applies(16'000, 10));
  EXPECT_FALSE(applies(40, 10)) << "only a control frame is on its way";
  EXPECT_FALSE(applies(50'000, 20'000)) << "a long path holds that many bytes without a queue";
}

TEST(NetworkLimitTest, OneLowMeasurementOfTheRateIsIgnored) {
  NetworkLimit limit;
  for (uint64_t i = 0; i < 50; ++i) {
    const uint64_t delivery_bytes_per_s = i % 5 == 0 ? 1'000'000 : 5'000'000'000;
    limit.Look(kSecond + static_cast<int64_t>(i) * 20 * kMs, i * 1'000'000,
               {10'000, delivery_bytes_per_s, 0});
  }
  EXPECT_FALSE(limit.applies(2 * kSecond));
}

TEST(NetworkLimitTest, EndsAfterSomeSeconds) {
  NetworkLimit limit;
  for (uint64_t i = 0; i < 3; ++i) {
    limit.Look(kSecond + static_cast<int64_t>(i) * 20 * kMs, i * 1'000'000, {10'000, 0, 0});
  }
  EXPECT_TRUE(limit.applies(5 * kSecond));
  EXPECT_FALSE(limit.applies(20 * kSecond));
}

}  // namespace
}  // namespace hawser
