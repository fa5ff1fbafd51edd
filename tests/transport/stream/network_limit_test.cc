#include "transport/stream/network_limit.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

constexpr int64_t kSecond = 1000 * kMs;

// Looks every 20 ms for a second, and returns whether the network is the limit then.
bool Applies(uint64_t bytes_per_s, int64_t queued_us) {
  NetworkLimit limit;
  int64_t now_ns = kSecond;
  limit.Look(now_ns, 0, 0);
  for (uint64_t sent = 0; now_ns < 2 * kSecond;) {
    now_ns += 20 * kMs;
    sent += bytes_per_s / 50;
    EXPECT_TRUE(limit.due(now_ns));
    limit.Look(now_ns, sent, queued_us);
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

TEST(NetworkLimitTest, EndsAfterSomeSeconds) {
  NetworkLimit limit;
  limit.Look(kSecond, 0, 0);
  limit.Look(kSecond + 20 * kMs, 1'000'000, 10'000);
  EXPECT_TRUE(limit.applies(5 * kSecond));
  EXPECT_FALSE(limit.applies(20 * kSecond));
}

}  // namespace
}  // namespace hawser
