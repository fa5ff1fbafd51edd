#include "transport/stream/send_window.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

class SendWindowTest : public ::testing::Test {
 protected:
  // Sends one frame that is acknowledged after `ms`. `limited` means that the window was the limit.
  void RoundTrip(int64_t ms, bool limited = true) {
    if (limited) window_.OnLimit();
    window_.OnSent(++sequence_, now_ns_);
    now_ns_ += ms * kMs;
    window_.OnAck(sequence_, now_ns_);
  }

  // Like RoundTrip, but earlier frames are acknowledged in each millisecond.
  void SteadyRoundTrip(int64_t ms) {
    window_.OnLimit();
    window_.OnSent(++sequence_, now_ns_);
    for (int64_t i = 1; i <= ms; ++i) window_.OnAck(sequence_ - (i < ms ? 1 : 0), now_ns_ += kMs);
  }

  SendWindow window_{kMs * 3 / 4};
  uint32_t sequence_ = 0xfffffffe;  // Overflows during the tests.
  int64_t now_ns_ = 1000 * kMs;
};

TEST_F(SendWindowTest, WindowChangesOnlyIfItWasTheLimit) {
  window_.OnPong(kMs);
  RoundTrip(1, /*limited=*/false);
  RoundTrip(200, /*limited=*/false);
  EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes);
  RoundTrip(1);
  EXPECT_EQ(window_.bytes(), 2 * SendWindow::kStartBytes);
}

TEST_F(SendWindowTest, WindowShrinksByQuarterForEachRoundTripWithLongDelay) {
  window_.OnPong(100 * kMs);
  RoundTrip(121);
  EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes * 3 / 4);
  RoundTrip(121);
  EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes * 9 / 16);
  for (int i = 0; i < 20; ++i) RoundTrip(121);
  EXPECT_EQ(window_.bytes(), SendWindow::kFloorBytes);
}

TEST_F(SendWindowTest, WindowGrowsByEighthAfterFirstDelay) {
  window_.OnPong(kMs);
  RoundTrip(30);
  const size_t before = window_.bytes();
  RoundTrip(1);
  EXPECT_EQ(window_.bytes(), before + before / 8);
}

TEST_F(SendWindowTest, ModerateDelayKeepsWindow) {
  window_.OnPong(10 * kMs);
  RoundTrip(28);
  EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes);
}

TEST_F(SendWindowTest, FastNetworkMayQueueForShorterTime) {
  window_.OnPong(kMs);
  for (int i = 0; i < 5; ++i) RoundTrip(1);
  const size_t before = window_.bytes();
  RoundTrip(3);
  EXPECT_EQ(window_.bytes(), before - before / 4);
}

TEST_F(SendWindowTest, WindowOfFastNetworkFollowsTheChosenDelay) {
  window_ = SendWindow(10 * kMs);
  window_.OnPong(kMs);
  for (int i = 0; i < 5; ++i) RoundTrip(1);
  const size_t before = window_.bytes();
  RoundTrip(14);
  EXPECT_EQ(window_.bytes(), before);
  RoundTrip(15);
  EXPECT_EQ(window_.bytes(), before - before / 4);
}

TEST_F(SendWindowTest, SlowPathQueuesOnlyForThePausesBetweenAcknowledgements) {
  window_ = SendWindow(10 * kMs);
  window_.OnPong(kMs);
  RoundTrip(10);
  const size_t before = window_.bytes();
  EXPECT_GT(before, SendWindow::kStartBytes);
  for (int i = 0; i < 30; ++i) SteadyRoundTrip(15);
  EXPECT_EQ(window_.bytes(), SendWindow::kFloorBytes);
  EXPECT_EQ(window_.frame_bytes_max(), 8u * 1024);
  EXPECT_EQ(window_.write_bytes_max(), 16u * 1024);
  RoundTrip(10);
  EXPECT_GT(window_.bytes(), SendWindow::kFloorBytes);
}

TEST_F(SendWindowTest, SingleSlowRoundTripsDoNotMakeWritesSmall) {
  window_.OnPong(kMs);
  for (int i = 0; i < 40; ++i) {
    SteadyRoundTrip(i % 4 == 0 ? 1 : 10);
    EXPECT_GE(window_.write_bytes_max(), 256u * 1024);
    EXPECT_GT(window_.frame_bytes_max(), window_.bytes() / 4);
  }
}

TEST_F(SendWindowTest, JitterOfLongPathIsAccepted) {
  window_.OnPong(100 * kMs);
  for (int i = 0; i < 5; ++i) RoundTrip(100);
  const size_t before = window_.bytes();
  RoundTrip(110);
  EXPECT_GT(window_.bytes(), before);
}

TEST_F(SendWindowTest, LongerRoundTripBecomesBaselineAfterTenSeconds) {
  window_.OnPong(kMs);
  for (int i = 0; i < 40; ++i) RoundTrip(100);
  EXPECT_EQ(window_.bytes(), SendWindow::kFloorBytes);
  for (int i = 0; i < 80; ++i) RoundTrip(100);
  EXPECT_GT(window_.bytes(), SendWindow::kFloorBytes);
}

TEST_F(SendWindowTest, AcknowledgementOfOlderFrameIsNotMeasured) {
  window_.OnLimit();
  window_.OnSent(5, now_ns_);
  window_.OnAck(4, now_ns_ + kMs);
  EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes);
  window_.OnAck(6, now_ns_ + kMs);
  EXPECT_EQ(window_.bytes(), 2 * SendWindow::kStartBytes);
}

}  // namespace
}  // namespace hawser
