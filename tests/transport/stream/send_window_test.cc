// Tests the steps of the window. tests/transport/peer/peer_line_test.cc tests their sum on paths.

#include "transport/stream/send_window.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "transport/stream/write_limits.h"

namespace hawser {
namespace {

class SendWindowTest : public ::testing::Test {
 protected:
  static constexpr int64_t kBytesPerMs = 10000;

  // Delivers `bytes` in a round trip of `ms`, with an acknowledgement in each millisecond.
  void RoundTrip(size_t bytes, int64_t ms) {
    window_.OnBacklog(++sequence_, acked_, is_awaited_ ? now_ns_ - waited_ns_ : kNever, now_ns_);
    for (int64_t i = 1; i < ms; ++i) window_.OnAck(sequence_ - 1, acked_, now_ns_ += kMs);
    window_.OnAck(sequence_, acked_ += bytes, now_ns_ += kMs);
  }
  // Sends a whole window through a bottleneck, on a path whose round trip is at least `ms`.
  void Saturate(int64_t ms) {
    const size_t bytes = window_.bytes();
    RoundTrip(bytes, std::max(ms, static_cast<int64_t>(bytes) / kBytesPerMs));
  }

  // Returns how often the window is below that of TCP, which grows slowly on a path of `ms`.
  int CountLimitsOfTcp(int64_t ms) {
    window_.OnPong(kMs);
    window_.set_network_ns(ms * kMs);
    int limits = 0;
    for (size_t tcp_bytes = 100000; tcp_bytes < 900000; tcp_bytes += 4000) {
      limits += window_.bytes() < tcp_bytes ? 1 : 0;
      RoundTrip(std::min(window_.bytes(), tcp_bytes), ms);
    }
    return limits;
  }

  SendWindow window_{kMs};
  bool is_awaited_ = true;
  int64_t waited_ns_ = 0;
  uint32_t sequence_ = 0xfffffffe;  // Overflows during the tests.
  uint64_t acked_ = 0;
  int64_t now_ns_ = 1000 * kMs;
};

TEST_F(SendWindowTest, WindowStaysAheadOfSlowStart) {
  window_.OnPong(100 * kMs);
  for (size_t bytes = 16384; bytes < 10000000; bytes *= 2) {
    EXPECT_GT(window_.bytes(), bytes);
    RoundTrip(bytes, 100);
  }
}

TEST_F(SendWindowTest, OwnQueueShrinksWhileThePathStaysFull) {
  window_.OnPong(3 * kMs);
  for (int i = 0; i < 100; ++i) Saturate(3);
  for (int i = 0; i < 100; ++i) {
    Saturate(3);
    EXPECT_GE(window_.bytes(), 3u * kBytesPerMs);
    EXPECT_LE(window_.bytes(), 10u * kBytesPerMs);
  }
}

TEST_F(SendWindowTest, DelayThatStaysDoublesTheWindow) {
  window_.OnPong(kMs);
  for (const size_t factor : {2, 1, 2, 4, 8}) {
    RoundTrip(window_.bytes(), 100);
    EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes * 3 / 8 * factor);
  }
}

TEST_F(SendWindowTest, WindowSeldomLimitsWhatTcpAllowsBesideOtherFlows) {
  constexpr size_t kTcpBytes = 500000;
  window_.OnPong(kMs);
  int limited = 0;
  for (int i = 0; i < 300; ++i) {
    limited += window_.bytes() < kTcpBytes ? 1 : 0;
    RoundTrip(std::min(window_.bytes(), kTcpBytes), 100);
    EXPECT_LE(window_.bytes(), 6 * kTcpBytes);
  }
  EXPECT_LE(limited, 300 / 15);
}

TEST_F(SendWindowTest, AwaitedBurstsAreNeverLimitedByTheDelayOfTheNetwork) {
  EXPECT_EQ(CountLimitsOfTcp(80), 0);
}

TEST_F(SendWindowTest, AwaitedBacklogSeldomTriesASmallerWindowBesideOtherFlows) {
  waited_ns_ = 500 * kMs;
  EXPECT_LE(CountLimitsOfTcp(80), 10) << "of 200";
}

TEST_F(SendWindowTest, AwaitedBacklogDrainsItsOwnQueue) {
  waited_ns_ = 500 * kMs;
  for (const int64_t path_ms : {2, 30}) {
    window_ = SendWindow(kMs);
    window_.OnPong(path_ms * kMs);
    int64_t longest_ms = 0;
    for (int i = 0; i < 200; ++i) {
      const size_t bytes = std::min<size_t>(window_.bytes(), 130 * kBytesPerMs);
      const int64_t ms = std::max(path_ms, static_cast<int64_t>(bytes) / kBytesPerMs);
      window_.set_network_ns(ms * kMs);
      RoundTrip(bytes, ms);
      if (i >= 100) longest_ms = std::max(longest_ms, ms);
    }
    EXPECT_LE(longest_ms, 2 * path_ms + 6);
  }
}

TEST_F(SendWindowTest, DataThatIsNotAwaitedTriesSmallerWindows) {
  is_awaited_ = false;
  EXPECT_GT(CountLimitsOfTcp(80), 0);
}

TEST_F(SendWindowTest, AwaitedDataTriesSmallerWindowsIfTheQueueEndangersHeartbeats) {
  EXPECT_GT(CountLimitsOfTcp(300), 0);
}

TEST_F(SendWindowTest, AwaitedDataDoesNotPileUpAtASlowHandler) {
  window_.OnPong(20 * kMs);
  window_.set_network_ns(20 * kMs);
  for (int i = 0; i < 200; ++i) {
    Saturate(20);
    EXPECT_LE(window_.bytes(), 120u * kBytesPerMs);
  }
}

TEST_F(SendWindowTest, WritesOfAwaitedDataAreLargeUntilTcpHasStarted) {
  window_.OnPong(50 * kMs);
  window_.set_network_ns(50 * kMs);
  RoundTrip(200000, 50);
  EXPECT_EQ(WriteLimits::For(window_, {400000, 50 * kMs, true}, now_ns_).write_bytes, 200000u);
  EXPECT_EQ(WriteLimits::For(window_, {400000, 50 * kMs, false}, now_ns_).write_bytes,
            WriteLimits::kWriteBytesMin);
}

TEST_F(SendWindowTest, WindowLeavesItsFloorWhenOtherFlowsArrive) {
  window_.OnPong(kMs);
  for (int i = 0; i < 50; ++i) {
    RoundTrip(window_.bytes(), static_cast<int64_t>(window_.bytes()) / 500);
  }
  EXPECT_LT(window_.bytes(), 2 * SendWindow::kFloorBytes);
  for (int i = 0; i < 6; ++i) RoundTrip(window_.bytes(), 300);
  EXPECT_GT(window_.bytes(), SendWindow::kStartBytes);
}

TEST_F(SendWindowTest, HandlerThatBecomesSlowDoesNotDoubleTheWindow) {
  window_.OnPong(kMs);
  RoundTrip(window_.bytes(), 30);
  const size_t before = window_.bytes();
  RoundTrip(window_.bytes(), 500);
  EXPECT_LT(window_.bytes(), before);
}

TEST_F(SendWindowTest, PauseOfAcknowledgementsIsNoQueue) {
  window_.OnPong(kMs);
  window_.OnBacklog(1, 0, kNever, now_ns_);
  window_.OnAck(1, window_.bytes(), now_ns_ + 200 * kMs);
  EXPECT_GT(window_.bytes(), SendWindow::kStartBytes);
}

TEST_F(SendWindowTest, OneLateAcknowledgementDoesNotHideAQueue) {
  window_.OnPong(kMs);
  window_.OnBacklog(1, 0, kNever, now_ns_);
  window_.OnAck(0, 0, now_ns_ += 4 * kMs);
  for (int i = 0; i < 4; ++i) window_.OnAck(0, 0, now_ns_ += kMs);
  window_.OnAck(1, window_.bytes(), now_ns_ + kMs);
  EXPECT_EQ(window_.bytes(), SendWindow::kStartBytes);
}

TEST_F(SendWindowTest, ChosenDelayIsNoQueue) {
  window_ = SendWindow(15 * kMs);
  window_.OnPong(9 * kMs);
  RoundTrip(window_.bytes(), 26);
  EXPECT_GT(window_.bytes(), SendWindow::kStartBytes);
}

TEST_F(SendWindowTest, UnsentBytesTakeAnEighthOfALongRoundTripAnd4MsOfAShortOne) {
  EXPECT_EQ(WriteLimits::For(window_, {}, now_ns_).unsent_bytes, WriteLimits::kUnsentBytesUsual);
  EXPECT_EQ(WriteLimits::For(window_, {8000000, 100 * kMs}, now_ns_).unsent_bytes, 1000000u);
  EXPECT_EQ(WriteLimits::For(window_, {50000, 5 * kMs}, now_ns_).unsent_bytes, 40000u);
  EXPECT_EQ(WriteLimits::For(window_, {14000, 150 * kMs}, now_ns_).unsent_bytes,
            WriteLimits::kUnsentBytesMin);
  EXPECT_EQ(WriteLimits::For(window_, {640000, kMs / 10}, now_ns_).unsent_bytes,
            WriteLimits::kUnsentBytesUsual);
}

TEST_F(SendWindowTest, KernelHoldsMoreAwaitedDataOnAShortPathThatLosesPackets) {
  const auto unsent_bytes = [this](uint64_t tcp_bytes, int64_t ms, bool loses_packets) {
    return WriteLimits::For(window_, {tcp_bytes, ms * kMs, false, loses_packets}, now_ns_)
        .unsent_bytes;
  };
  RoundTrip(30000, 10);
  EXPECT_EQ(unsent_bytes(30000, 10, false), 12000u);
  EXPECT_EQ(unsent_bytes(30000, 10, true), WriteLimits::kUnsentBytesUsual);
  EXPECT_EQ(unsent_bytes(3000, 10, true), 30000u);
  EXPECT_EQ(unsent_bytes(30000, 150, true), WriteLimits::kUnsentBytesMin);
  is_awaited_ = false;
  RoundTrip(30000, 10);
  EXPECT_EQ(unsent_bytes(30000, 10, true), 12000u);
}

TEST_F(SendWindowTest, WritesAreSmallOnlyWhileASlowPathHasABacklog) {
  window_.OnPong(kMs);
  for (int i = 0; i < 10; ++i) Saturate(1);
  EXPECT_EQ(WriteLimits::For(window_, {}, now_ns_).write_bytes, WriteLimits::kWriteBytesMin);
  EXPECT_EQ(WriteLimits::For(window_, {}, now_ns_ + 300 * kMs).write_bytes,
            WriteLimits().write_bytes);
}

}  // namespace
}  // namespace hawser
