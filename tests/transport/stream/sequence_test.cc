// Tests sequence numbers, acknowledgements, and when an acknowledgement is due.

#include <gtest/gtest.h>

#include <cstring>
#include <type_traits>

#include "transport/stream/link_counters.h"

namespace hawser {
namespace {

constexpr Tuning AckTuning() {
  Tuning tuning;
  tuning.ack_delay_ms = 5;
  tuning.ack_frames_max = 4;
  tuning.ack_bytes_max = 1000;
  return tuning;
}
constexpr Tuning kTuning = AckTuning();

TEST(SendSequenceTest, NumbersStartAtOneAndUnacknowledgedFramesAreCounted) {
  SendSequence send;
  EXPECT_EQ(send.Next(), 1u);
  EXPECT_EQ(send.Next(), 2u);
  EXPECT_EQ(send.unacknowledged(), 2u);
  EXPECT_TRUE(send.OnAck(1));
  EXPECT_EQ(send.unacknowledged(), 1u);
}

TEST(SendSequenceTest, AckOfUnsentFrameIsRejected) {
  SendSequence send;
  send.Next();
  EXPECT_FALSE(send.OnAck(2));
  EXPECT_FALSE(send.OnAck(0x80000000));
  EXPECT_EQ(send.acked(), 0u);
}

TEST(SendSequenceTest, DecreasingAckIsRejected) {
  SendSequence send;
  send.Next();
  send.Next();
  EXPECT_TRUE(send.OnAck(2));
  EXPECT_TRUE(send.OnAck(2));
  EXPECT_FALSE(send.OnAck(1));
}

// Sending 2^32 frames takes too long, so the test sets all counters to the largest number.
TEST(SendSequenceTest, NumbersMayOverflow) {
  static_assert(std::is_trivially_copyable<SendSequence>::value, "may be overwritten by bytes");
  SendSequence send;
  std::memset(static_cast<void*>(&send), 0xff, sizeof(send));
  ASSERT_EQ(send.sent(), 0xffffffffu);
  EXPECT_EQ(send.Next(), 0u);
  EXPECT_EQ(send.Next(), 1u);
  EXPECT_EQ(send.unacknowledged(), 2u);
  EXPECT_FALSE(send.OnAck(2));
  EXPECT_FALSE(send.OnAck(0xfffffffe));
  EXPECT_TRUE(send.OnAck(0));
  EXPECT_FALSE(send.OnAck(0xffffffff));
  EXPECT_TRUE(send.OnAck(1));
  EXPECT_EQ(send.unacknowledged(), 0u);
}

TEST(ReceiveSequenceTest, MissingOrRepeatedFrameIsRejected) {
  for (uint32_t bad : {0u, 1u, 3u, 0x80000002u}) {
    ReceiveSequence receive(kTuning);
    ASSERT_TRUE(receive.OnFrame(1));
    EXPECT_FALSE(receive.OnFrame(bad)) << bad;
  }
}

TEST(ReceiveSequenceTest, OnlyConsumedFramesAreAcknowledged) {
  ReceiveSequence receive(kTuning);
  ASSERT_TRUE(receive.OnFrame(1));
  EXPECT_EQ(receive.TakeAck(), 0u);
  EXPECT_FALSE(receive.AckDue(kNever));
  receive.OnConsumed(receive.received(), 10, 0);
  EXPECT_EQ(receive.TakeAck(), 1u);
}

TEST(ReceiveSequenceTest, AckIsDueAfterDelayOfOldestFrame) {
  ReceiveSequence receive(kTuning);
  EXPECT_EQ(receive.AckDeadline(), kNever);
  receive.OnFrame(1);
  receive.OnConsumed(receive.received(), 10, 1 * kMs);
  receive.OnFrame(2);
  receive.OnConsumed(receive.received(), 10, 4 * kMs);
  EXPECT_EQ(receive.AckDeadline(), 6 * kMs);
  EXPECT_FALSE(receive.AckDue(6 * kMs - 1));
  EXPECT_TRUE(receive.AckDue(6 * kMs));
  receive.TakeAck();
  EXPECT_FALSE(receive.AckDue(100 * kMs));
  EXPECT_EQ(receive.AckDeadline(), kNever);
}

TEST(ReceiveSequenceTest, AckIsDueAfterMaximumNumberOfFrames) {
  ReceiveSequence receive(kTuning);
  for (uint32_t i = 1; i <= 4; ++i) {
    EXPECT_FALSE(receive.AckDue(0));
    receive.OnFrame(i);
    receive.OnConsumed(receive.received(), 1, 0);
  }
  EXPECT_TRUE(receive.AckDue(0));
}

TEST(ReceiveSequenceTest, AckIsDueAfterMaximumNumberOfBytes) {
  ReceiveSequence receive(kTuning);
  receive.OnFrame(1);
  receive.OnConsumed(receive.received(), 999, 0);
  EXPECT_FALSE(receive.AckDue(0));
  receive.OnFrame(2);
  receive.OnConsumed(receive.received(), 1, 0);
  EXPECT_TRUE(receive.AckDue(0));
  receive.TakeAck();
  receive.OnFrame(3);
  receive.OnConsumed(receive.received(), 999, 0);
  EXPECT_FALSE(receive.AckDue(0));
}

TEST(ReceiveSequenceTest, QuarterOfTheBytesIsAcknowledgedIfItsFramesArriveSlowly) {
  ReceiveSequence receive(kTuning);
  const auto is_due_after = [&](size_t bytes, int64_t now_ns) {
    receive.OnFrame(receive.received() + 1);
    receive.OnConsumed(receive.received(), bytes, now_ns);
    return receive.AckDue(now_ns);
  };
  EXPECT_FALSE(is_due_after(200, 10 * kMs));
  EXPECT_FALSE(is_due_after(49, 11 * kMs));
  EXPECT_TRUE(is_due_after(1, 11 * kMs));
  receive.TakeAck();
  EXPECT_FALSE(is_due_after(250, 11 * kMs));
  EXPECT_FALSE(is_due_after(250, 11 * kMs + kMs / 4 - 1)) << "the link is fast";
  receive.TakeAck();
  EXPECT_FALSE(is_due_after(250, 13 * kMs)) << "there is only one frame";
  EXPECT_TRUE(is_due_after(1, 13 * kMs));
  EXPECT_EQ(receive.AckDeadline(), 18 * kMs) << "an earlier timer would wake the event loop";
}

TEST(ReceiveSequenceTest, FramesThatWaitForASwitchAreNotAcknowledged) {
  ReceiveSequence receive(kTuning);
  receive.OnFrame(1);
  receive.OnFrame(2);
  EXPECT_EQ(receive.received(), 2u);
  EXPECT_EQ(receive.TakeAck(), 0u);
  receive.OnConsumed(1, 10, 0);
  EXPECT_EQ(receive.TakeAck(), 1u);
}

TEST(ReceiveSequenceTest, SkippedFramesAreAcknowledged) {
  ReceiveSequence receive(kTuning);
  receive.OnFrame(1);
  receive.OnFrame(2);
  receive.SkipToReceived();
  EXPECT_EQ(receive.TakeAck(), 2u);
}

}  // namespace
}  // namespace hawser
