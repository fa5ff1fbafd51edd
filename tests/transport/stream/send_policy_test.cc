// Tests the steps of the policy. tests/transport/peer/send_rules_test.cc tests their sum.

#include "transport/stream/send_policy.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hawser {
namespace {

class SendPolicyTest : public ::testing::Test {
 protected:
  static constexpr int64_t kBytesPerMs = 10000;

  size_t window() const { return policy_.limits().window_bytes; }
  // Delivers `bytes` in a round trip of `ms`, with an acknowledgement in each millisecond.
  void RoundTrip(size_t bytes, int64_t ms) {
    policy_.OnBacklog(++sequence_, acked_, /*yields=*/false, now_ns_);
    for (int64_t i = 1; i < ms; ++i) policy_.OnAck(sequence_ - 1, acked_, now_ns_ += kMs);
    policy_.OnAck(sequence_, acked_ += bytes, now_ns_ += kMs);
  }
  // Sends a whole window through a bottleneck, on a path whose round trip is at least `ms`.
  void Saturate(int64_t ms) {
    const size_t bytes = window();
    RoundTrip(bytes, std::max(ms, static_cast<int64_t>(bytes) / kBytesPerMs));
  }

  SendPolicy policy_{kMs};
  uint32_t sequence_ = 0xfffffffe;  // Overflows during the tests.
  uint64_t acked_ = 0;
  int64_t now_ns_ = 1000 * kMs;
};

TEST_F(SendPolicyTest, WindowStaysAheadOfSlowStart) {
  policy_.OnPong(100 * kMs);
  for (size_t bytes = 16384; bytes < 10000000; bytes *= 2) {
    EXPECT_GT(window(), bytes);
    RoundTrip(bytes, 100);
  }
}

TEST_F(SendPolicyTest, LargerWriteTakesAtMostAMillisecond) {
  const auto write_bytes_at = [this](uint64_t bytes_per_ms) {
    policy_.OnPath({bytes_per_ms, kMs, kMs}, now_ns_);
    return policy_.limits().write_bytes;
  };
  EXPECT_EQ(write_bytes_at(125000), 256 * 1024u);
  EXPECT_EQ(write_bytes_at(500000), 500000u);
  EXPECT_EQ(write_bytes_at(5000000), 1024 * 1024u);
}

TEST_F(SendPolicyTest, OwnQueueShrinksWhileThePathStaysFull) {
  policy_.OnPong(3 * kMs);
  for (int i = 0; i < 10000; ++i) Saturate(3);
  for (int i = 0; i < 100; ++i) {
    Saturate(3);
    EXPECT_GE(window(), 3u * kBytesPerMs);
    EXPECT_LE(window(), 10u * kBytesPerMs);
  }
}

TEST_F(SendPolicyTest, DelayThatStaysDoublesTheWindow) {
  policy_.OnPong(kMs);
  for (const size_t factor : {1, 2, 4, 8}) {
    RoundTrip(window(), 100);
    EXPECT_EQ(window(), SendLimits().window_bytes * 3 / 4 * factor);
  }
}

TEST_F(SendPolicyTest, ShortestRoundTripExpiresOnlyIfNoWindowRemovesTheDelay) {
  policy_.OnPong(3 * kMs);
  for (int i = 0; i < 200; ++i) policy_.OnPong(50 * kMs);
  for (int i = 0; i < 400; ++i) RoundTrip(100000, i % 80 == 0 ? 4 : 50);
  EXPECT_EQ(policy_.shortest_ns(), 3 * kMs);
  for (int i = 0; i < 30; ++i) RoundTrip(100000, 60);
  EXPECT_EQ(policy_.shortest_ns(), 48 * kMs) << "without two pauses";
}

TEST_F(SendPolicyTest, AwaitedDataDoesNotPileUpAtASlowHandler) {
  policy_.OnPong(20 * kMs);
  policy_.OnPath({200000, 20 * kMs, 20 * kMs}, now_ns_);
  for (int i = 0; i < 200; ++i) {
    Saturate(20);
    EXPECT_LE(window(), 120u * kBytesPerMs);
  }
}

TEST_F(SendPolicyTest, WindowLeavesItsFloorWhenOtherFlowsArrive) {
  policy_.OnPong(kMs);
  for (int i = 0; i < 30; ++i) {
    RoundTrip(window(), static_cast<int64_t>(window()) / 500);
  }
  EXPECT_LT(window(), 48 * 1024u);
  for (int i = 0; i < 6; ++i) RoundTrip(window(), 300);
  EXPECT_GT(window(), SendLimits().window_bytes);
}

TEST_F(SendPolicyTest, HandlerThatBecomesSlowDoesNotDoubleTheWindow) {
  policy_.OnPong(kMs);
  RoundTrip(window(), 30);
  const size_t before = window();
  RoundTrip(window(), 500);
  EXPECT_LT(window(), before);
}

TEST_F(SendPolicyTest, PauseOfAcknowledgementsIsNoQueue) {
  policy_.OnPong(kMs);
  policy_.OnBacklog(1, 0, /*yields=*/true, now_ns_);
  policy_.OnAck(1, window(), now_ns_ + 200 * kMs);
  EXPECT_GT(window(), SendLimits().window_bytes);
}

TEST_F(SendPolicyTest, OneLateAcknowledgementDoesNotHideAQueue) {
  policy_.OnPong(kMs);
  policy_.OnBacklog(1, 0, /*yields=*/true, now_ns_);
  policy_.OnAck(0, 0, now_ns_ += 4 * kMs);
  for (int i = 0; i < 4; ++i) policy_.OnAck(0, 0, now_ns_ += kMs);
  policy_.OnAck(1, window(), now_ns_ + kMs);
  EXPECT_EQ(window(), SendLimits().window_bytes);
}

TEST_F(SendPolicyTest, OnlyASuddenLongQueueCutsTheWindow) {
  policy_.OnPong(20 * kMs);
  for (const int64_t ms : {300, 550, 800, 800, 800}) RoundTrip(window(), ms);
  EXPECT_GT(window(), SendLimits().window_bytes);
  RoundTrip(window(), 1400);
  EXPECT_LT(window(), 48 * 1024u);
}

TEST_F(SendPolicyTest, LaneThatHasSentLessGoesFirstButSavesNothingWhileIdle) {
  const auto first = [this] { return policy_.LaneOrder()[1]; };
  policy_.OnLaneSent(Lane::kAppend, 1000);
  EXPECT_EQ(first(), Lane::kAppend);
  policy_.OnLaneSent(Lane::kAppend, 50000);
  EXPECT_EQ(first(), Lane::kBulk);
  policy_.OnLaneIdle(Lane::kBulk);
  EXPECT_EQ(first(), Lane::kAppend);
  policy_.OnLaneSent(Lane::kBulk, 100000);
  policy_.OnLaneSent(Lane::kAppend, 50000);
  EXPECT_EQ(first(), Lane::kAppend);
  policy_.OnLaneIdle(Lane::kAppend);
  policy_.OnLaneSent(Lane::kAppend, 50000);
  EXPECT_EQ(first(), Lane::kBulk);
}

TEST_F(SendPolicyTest, ChosenDelayIsNoQueue) {
  policy_ = SendPolicy(15 * kMs);
  policy_.OnPong(9 * kMs);
  RoundTrip(window(), 26);
  EXPECT_GT(window(), SendLimits().window_bytes);
}

TEST_F(SendPolicyTest, UnsentBytesOutlastAQuarterOfARoundTripOrARecentLateTurn) {
  const auto unsent_bytes = [this](uint64_t tcp_bytes, int64_t ms) {
    policy_.OnPath({tcp_bytes, ms * kMs}, now_ns_);
    return policy_.limits().unsent_bytes;
  };
  EXPECT_EQ(unsent_bytes(0, 0), SendLimits().unsent_bytes);
  EXPECT_EQ(unsent_bytes(14000, 150), 8 * 1024u);
  EXPECT_EQ(unsent_bytes(400000, 40), 140000u);
  policy_.OnTurn(50 * kMs, now_ns_);
  policy_.OnTurn(kMs, now_ns_ += 100 * kMs);
  EXPECT_EQ(unsent_bytes(400000, 40), 540000u);
  policy_.OnTurn(kMs, now_ns_ += 600 * kMs);
  EXPECT_EQ(unsent_bytes(400000, 40), 140000u);
}

TEST_F(SendPolicyTest, FramesAreSmallOnlyWhileASlowPathHasABacklog) {
  policy_.OnPong(kMs);
  for (int i = 0; i < 10; ++i) Saturate(1);
  policy_.OnPath({}, now_ns_);
  EXPECT_EQ(policy_.limits().frame_bytes, 8 * 1024u);
  policy_.OnPath({}, now_ns_ + 600 * kMs);
  EXPECT_EQ(policy_.limits().frame_bytes, SendLimits().frame_bytes);
}

TEST_F(SendPolicyTest, LateTurnExpiresWithoutAFurtherBacklog) {
  policy_.OnTurn(50 * kMs, now_ns_);
  policy_.OnPath({400000, 40 * kMs}, now_ns_ + 500 * kMs);
  EXPECT_EQ(policy_.limits().unsent_bytes, 540000u);
  policy_.OnPath({400000, 40 * kMs}, now_ns_ + 600 * kMs);
  EXPECT_EQ(policy_.limits().unsent_bytes, 140000u);
}

// A window that had grown without being used could not limit a later queue.
TEST_F(SendPolicyTest, WindowGrowsOnlyWhileAThirdOfItIsUsed) {
  policy_.OnPong(50 * kMs);
  RoundTrip(window(), 100);  // Ends the start.
  const size_t before = window();
  for (int i = 0; i < 20; ++i) RoundTrip(before / 4, 50);
  EXPECT_EQ(window(), before);
  for (int i = 0; i < 20; ++i) RoundTrip(before, 50);
  EXPECT_GT(window(), 2 * before);
  EXPECT_LE(window(), 6 * before);
}

}  // namespace
}  // namespace hawser
