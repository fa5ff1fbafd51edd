// Tests when an event loop that polls yields its core.

#include "transport/node/yield_policy.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace hawser {
namespace {

constexpr int64_t kStartNs = 10000 * kMs;

TEST(YieldPolicyTest, LoopYieldsAtOnceOnlyWhileItSharesItsCore) {
  YieldPolicy policy;
  policy.OnWork(kStartNs);
  EXPECT_FALSE(policy.ShouldYield(kStartNs + 1000));
  EXPECT_TRUE(policy.ShouldYield(kStartNs + 20000));
  policy.OnYield(kStartNs + 20000, kStartNs + 40000);
  policy.OnWork(kStartNs + 41000);
  EXPECT_TRUE(policy.ShouldYield(kStartNs + 42000));
  policy.OnWork(kStartNs + 2 * kMs);
  EXPECT_FALSE(policy.ShouldYield(kStartNs + 2 * kMs + 1000));
}

TEST(YieldPolicyTest, OneLostSliceDoesNotEndPolling) {
  YieldPolicy policy;
  policy.OnYield(kStartNs, kStartNs + 3 * kMs);
  EXPECT_TRUE(policy.HasSpareCore(kStartNs + 3 * kMs));
}

TEST(YieldPolicyTest, ThreadThatComputesGetsFewSlices) {
  YieldPolicy policy;
  int slices = 0;
  for (int64_t now_ns = kStartNs; now_ns < kStartNs + 3000 * kMs; now_ns += 3 * kMs) {
    if (!policy.ShouldYield(now_ns)) continue;
    policy.OnYield(now_ns, now_ns + 3 * kMs);
    ++slices;
  }
  EXPECT_LE(slices, 25) << "of 1000";
}

TEST(YieldPolicyTest, PollingResumesSoonAfterTheProcessWasPaused) {
  YieldPolicy policy;
  policy.OnYield(0, kStartNs);
  EXPECT_FALSE(policy.HasSpareCore(kStartNs));
  EXPECT_TRUE(policy.HasSpareCore(kStartNs + 2000 * kMs));
}

}  // namespace
}  // namespace hawser
