// Tests how credit is spent and granted, and that impossible grants are rejected.

#include <gtest/gtest.h>

#include <utility>

#include "transport/stream/link_counters.h"

namespace hawser {
namespace {

constexpr uint32_t kUnit = 8192;

TEST(SendCreditTest, FrameSizeIsRoundedUpToWholeUnits) {
  const SendCredit credit(kUnit);
  EXPECT_EQ(credit.UnitsOf(1), 1u);
  EXPECT_EQ(credit.UnitsOf(kUnit), 1u);
  EXPECT_EQ(credit.UnitsOf(kUnit + 1), 2u);
}

TEST(SendCreditTest, OnlyGrantedCreditCanBeSpent) {
  SendCredit credit(kUnit);
  EXPECT_FALSE(credit.started());
  EXPECT_FALSE(credit.MaySpend(1, 0));
  credit.Start(10);
  EXPECT_TRUE(credit.MaySpend(10, 0));
  EXPECT_FALSE(credit.MaySpend(11, 0));
  EXPECT_TRUE(credit.MaySpend(2, 8));
  EXPECT_FALSE(credit.MaySpend(3, 8));
  credit.Spend(10);
  EXPECT_EQ(credit.left(), 0u);
  EXPECT_FALSE(credit.MaySpend(1, 0));
  EXPECT_TRUE(credit.OnGrant(11));
  EXPECT_EQ(credit.left(), 1u);
}

TEST(SendCreditTest, DecreasingGrantIsRejected) {
  SendCredit credit(kUnit);
  credit.Start(10);
  EXPECT_TRUE(credit.OnGrant(10));
  EXPECT_FALSE(credit.OnGrant(9));
  EXPECT_EQ(credit.left(), 10u);
}

TEST(SendCreditTest, TooLargeGrantIsRejected) {
  SendCredit credit(kUnit);
  credit.Start(10);
  EXPECT_FALSE(credit.OnGrant((1u << 24) + 1));
  EXPECT_TRUE(credit.OnGrant(1u << 24));
}

TEST(SendCreditTest, CountersMayOverflow) {
  SendCredit credit(kUnit);
  credit.Start(512);
  uint32_t granted = 512;
  // 2^33 units in steps of 2^20.
  for (int i = 0; i < 1 << 13; ++i) {
    granted += 1u << 20;
    ASSERT_TRUE(credit.OnGrant(granted)) << i;
    credit.Spend(1u << 20);
    ASSERT_EQ(credit.left(), 512u) << i;
  }
}

TEST(SendCreditTest, SmallestFirstGrantIsEnoughForLargestFrame) {
  const SendCredit credit(kUnit);
  EXPECT_EQ(credit.FirstGrantMin(4096), 32u);
  EXPECT_EQ(credit.FirstGrantMin(128 * 1024), 48u);
}

TEST(ReceiveCreditTest, GrantIsTheWindowPlusFreedUnits) {
  ReceiveCredit credit(kUnit, 64 * kUnit);
  EXPECT_EQ(credit.Grant(), 64u);
  EXPECT_TRUE(credit.OnReceived(3 * kUnit));
  EXPECT_EQ(credit.Grant(), 64u);
  credit.OnFreed(3 * kUnit, true);
  EXPECT_EQ(credit.Grant(), 67u);
}

TEST(ReceiveCreditTest, SpendingMoreThanGrantedIsAnOverrun) {
  ReceiveCredit credit(kUnit, 64 * kUnit);
  credit.Grant();
  for (int i = 0; i < 64; ++i) ASSERT_TRUE(credit.OnReceived(1)) << i;
  // The units are freed, but were not granted again.
  for (int i = 0; i < 64; ++i) credit.OnFreed(1, true);
  EXPECT_FALSE(credit.OnReceived(1));
}

TEST(ReceiveCreditTest, GrantIsDueAfterQuarterOfTheWindow) {
  ReceiveCredit credit(kUnit, 64 * kUnit);
  credit.Grant();
  for (int i = 0; i < 15; ++i) {
    ASSERT_TRUE(credit.OnReceived(1));
    credit.OnFreed(1, false);
    ASSERT_FALSE(credit.GrantDue()) << i;
  }
  ASSERT_TRUE(credit.OnReceived(1));
  credit.OnFreed(1, false);
  EXPECT_TRUE(credit.GrantDue());
  credit.Grant();
  EXPECT_FALSE(credit.GrantDue());
}

// If the peer has few units left, the units of a message are granted immediately, but not those of
// a control frame. Otherwise two idle nodes would exchange grants endlessly.
TEST(ReceiveCreditTest, GrantIsDueImmediatelyIfPeerHasLittleCredit) {
  for (const auto& [sequenced, due] : {std::pair(true, true), {false, false}}) {
    ReceiveCredit credit(kUnit, 64 * kUnit);
    credit.Grant();
    ASSERT_TRUE(credit.OnReceived(56 * kUnit));
    EXPECT_FALSE(credit.GrantDue());
    credit.OnFreed(1, sequenced);
    EXPECT_EQ(credit.GrantDue(), due);
  }
}

TEST(ReceiveCreditTest, CountersMayOverflow) {
  constexpr uint32_t kWindow = 1u << 20;
  ReceiveCredit credit(1, kWindow);
  credit.Grant();
  // Slightly more than 2^32 units, in frames of the size of the window.
  for (int i = 0; i < (1 << 12) + 10; ++i) {
    ASSERT_TRUE(credit.OnReceived(kWindow)) << i;
    credit.OnFreed(kWindow, true);
    ASSERT_TRUE(credit.GrantDue());
    credit.Grant();
  }
  EXPECT_FALSE(credit.OnReceived(kWindow + 1));
}

}  // namespace
}  // namespace hawser
