#include "adapters/libraft/follower_limits.h"

#include "gtest/gtest.h"

namespace hawser::libraft {
namespace {

TEST(FollowerLimitsTest, LossesOfTheSameSizeLowerTheLimitOfOneFollowerOnce) {
  FollowerLimits limits;
  limits.OnLoss(2, {2, 800'000}, 0);
  limits.OnLoss(2, {1, 400'000}, 0);
  EXPECT_EQ(limits.AppendBytesMax(2), 200'000u);
  EXPECT_EQ(limits.EntryBytesMax(2), 200'000u);
  EXPECT_EQ(limits.AppendBytesMax(3), FollowerLimits::kNoLimit);
}

// A follower that lacks memory lowers its limit only for a while.
TEST(FollowerLimitsTest, LimitDoublesUntilItHasGone) {
  FollowerLimits limits;
  limits.OnLoss(2, {1, 2000}, 500);
  limits.Raise(FollowerLimits::kRaiseMs);
  EXPECT_EQ(limits.AppendBytesMax(2), 1000u);
  limits.Raise(FollowerLimits::kRaiseMs + 500);
  EXPECT_EQ(limits.AppendBytesMax(2), 2000u);
  limits.OnLoss(2, {1, 0}, 2 * FollowerLimits::kRaiseMs);
  EXPECT_EQ(limits.EntryBytesMax(2), FollowerLimits::kEntryBytesMin);
  for (int i = 3; i < 32; ++i) limits.Raise(i * FollowerLimits::kRaiseMs);
  EXPECT_EQ(limits.AppendBytesMax(2), FollowerLimits::kNoLimit);
}

}  // namespace
}  // namespace hawser::libraft
