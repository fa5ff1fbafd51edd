// Tests when the application's thread may run the event loop.

#include "transport/node/sharing_policy.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace hawser {
namespace {

constexpr int64_t kUs = 1000;

// Runs a Raft for ten seconds whose rounds take `round_ns`, and lose `lost_ns` if they share the
// loop. Returns the part of the time that is lost.
double LostShare(int64_t round_ns, int64_t lost_ns) {
  constexpr int64_t kEndNs = 10000 * kMs;
  SharingPolicy policy;
  int64_t all_lost_ns = 0;
  for (int64_t now_ns = 0; now_ns < kEndNs; now_ns += round_ns) {
    if (!policy.Shares(now_ns)) continue;
    policy.OnWakeUpSaved();
    policy.OnAbsence(lost_ns, now_ns);
    all_lost_ns += lost_ns;
  }
  return static_cast<double>(all_lost_ns) / kEndNs;
}

TEST(SharingPolicyTest, FirstMessageIsWrittenAtOnceUnlessMoreHaveFollowedLastTime) {
  SharingPolicy policy;
  EXPECT_TRUE(policy.OnSend(/*is_first=*/true));
  EXPECT_TRUE(policy.OnSend(/*is_first=*/true));  // To another peer.
  EXPECT_FALSE(policy.OnSend(/*is_first=*/false));
  policy.OnAbsence(0, kMs);
  policy.OnAbsence(0, kMs);  // A round without messages changes nothing.
  EXPECT_FALSE(policy.OnSend(/*is_first=*/true));
  policy.OnAbsence(0, kMs);
  EXPECT_TRUE(policy.OnSend(/*is_first=*/true));
}

TEST(SharingPolicyTest, RaftThatDelaysItsMessagesLosesAboutOnePercent) {
  for (const int64_t sync_ns : {100 * kUs, 300 * kUs, kMs, 2 * kMs}) {
    EXPECT_LT(LostShare(sync_ns + 30 * kUs, sync_ns), 0.013) << sync_ns;
  }
}

TEST(SharingPolicyTest, DelayBelowAWakeUpKeepsSharing) {
  SharingPolicy policy;
  for (int64_t now_ns = 0; now_ns < 1000 * kMs; now_ns += 50 * kUs) {
    policy.OnWakeUpSaved();
    policy.OnAbsence(15 * kUs, now_ns);
    ASSERT_TRUE(policy.Shares(now_ns));
  }
}

TEST(SharingPolicyTest, SavingsPayForOneLongAbsenceButNotForMany) {
  SharingPolicy policy;
  for (int round = 0; round < 100000; ++round) policy.OnWakeUpSaved();
  policy.OnAbsence(60000 * kMs, kMs);
  EXPECT_TRUE(policy.Shares(kMs));
  for (int round = 0; round < 6; ++round) policy.OnAbsence(kMs, kMs);
  EXPECT_FALSE(policy.Shares(kMs));
}

TEST(SharingPolicyTest, SharingReturnsSoonAfterAPauseOfTheProcess) {
  SharingPolicy policy;
  policy.OnAbsence(60000 * kMs, /*now_ns=*/0);
  EXPECT_FALSE(policy.Shares(100 * kMs));
  EXPECT_TRUE(policy.Shares(300 * kMs));
}

}  // namespace
}  // namespace hawser
