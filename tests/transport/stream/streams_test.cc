// Tests the epochs of both directions of a stream.

#include "transport/stream/streams.h"

#include <gtest/gtest.h>

#include <vector>

namespace hawser {
namespace {

// The streams only compare these pointers.
Session* const kOne = reinterpret_cast<Session*>(0x10);
Session* const kTwo = reinterpret_cast<Session*>(0x20);
// What the decoder of the peer supports.
const DecoderAbilities kDecoder = {100, true};
using Route = ReceiveStream::Route;

class ReceiveStreamTest : public ::testing::Test {
 protected:
  TransitionCounts counts_;
  ReceiveStream stream_{&counts_};
};

TEST_F(ReceiveStreamTest, NoFrameIsConsumedBeforeStart) {
  EXPECT_EQ(stream_.RouteOf(kOne), Route::kBadEpoch);
  EXPECT_EQ(stream_.OnSwitch(kOne, 2), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnStart(kOne, 1), CloseReason::kNone);
  EXPECT_EQ(stream_.RouteOf(kOne), Route::kConsume);
  EXPECT_EQ(stream_.RouteOf(kTwo), Route::kBadEpoch);
}

TEST_F(ReceiveStreamTest, EpochStartsOnNewLinkIfSwitchArrivesFirst) {
  stream_.OnStart(kOne, 1);
  EXPECT_EQ(stream_.OnSwitch(kOne, 2), CloseReason::kNone);
  EXPECT_EQ(stream_.state(), ReceiveState::kEnded);
  EXPECT_EQ(stream_.RouteOf(kOne), Route::kBadEpoch);
  EXPECT_EQ(stream_.OnStart(kTwo, 3), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnStart(kTwo, 2), CloseReason::kNone);
  EXPECT_EQ(stream_.RouteOf(kTwo), Route::kConsume);
  EXPECT_EQ(stream_.epoch(), 2u);
}

TEST_F(ReceiveStreamTest, FramesOfNewEpochWaitIfStartArrivesFirst) {
  stream_.OnStart(kOne, 1);
  EXPECT_EQ(stream_.OnStart(kTwo, 2), CloseReason::kNone);
  EXPECT_EQ(stream_.state(), ReceiveState::kHolding);
  EXPECT_EQ(stream_.next(), kTwo);
  EXPECT_EQ(stream_.RouteOf(kOne), Route::kConsume);
  EXPECT_EQ(stream_.RouteOf(kTwo), Route::kHold);
  EXPECT_EQ(stream_.OnSwitch(kTwo, 2), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnSwitch(kOne, 3), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnSwitch(kOne, 2), CloseReason::kNone);
  EXPECT_EQ(stream_.RouteOf(kTwo), Route::kConsume);
  EXPECT_EQ(stream_.RouteOf(kOne), Route::kBadEpoch);
  EXPECT_EQ(stream_.next(), nullptr);
}

TEST_F(ReceiveStreamTest, SwitchIsAwaitedWhileFramesBeforeItAreConsumed) {
  stream_.OnStart(kOne, 1);
  stream_.OnConsumed(7);
  stream_.OnStart(kTwo, 2);
  EXPECT_FALSE(stream_.TakeProgress()) << "nothing was consumed since the START";
  stream_.OnConsumed(8);
  EXPECT_TRUE(stream_.TakeProgress());
  EXPECT_FALSE(stream_.TakeProgress());
  stream_.OnConsumed(9);
  EXPECT_TRUE(stream_.TakeProgress());
  EXPECT_EQ(stream_.OnSwitch(kOne, 2), CloseReason::kNone);
  EXPECT_FALSE(stream_.TakeProgress());
}

TEST_F(ReceiveStreamTest, UnexpectedOrDecreasingStartIsRejected) {
  stream_.OnStart(kOne, 5);
  EXPECT_EQ(stream_.OnStart(kOne, 6), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnStart(kTwo, 5), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnStart(kOne, 4), CloseReason::kBadEpoch);
  stream_.Fence();
  EXPECT_EQ(stream_.OnStart(kTwo, 4), CloseReason::kBadEpoch);
}

TEST_F(ReceiveStreamTest, OvertakenStartEndsOnlyItsLink) {
  stream_.OnStart(kOne, 5);
  EXPECT_EQ(stream_.OnStart(kTwo, 4), CloseReason::kLinkError);
  EXPECT_FALSE(stream_.OnLinkGone(kTwo));
  EXPECT_EQ(stream_.RouteOf(kOne), Route::kConsume);
}

TEST_F(ReceiveStreamTest, FenceAlsoEndsAnnouncedEpoch) {
  stream_.OnStart(kOne, 1);
  stream_.OnConsumed(9);
  stream_.OnStart(kTwo, 2);
  stream_.Fence();
  EXPECT_EQ(stream_.live(), nullptr);
  EXPECT_EQ(stream_.next(), nullptr);
  EXPECT_EQ(stream_.consumed().epoch, 1u);
  EXPECT_EQ(stream_.consumed().sequence, 9u);
  EXPECT_EQ(stream_.OnStart(kTwo, 2), CloseReason::kBadEpoch);
  EXPECT_EQ(stream_.OnStart(kTwo, 3), CloseReason::kNone);
}

TEST_F(ReceiveStreamTest, FailureOfLinkMattersOnlyIfAnEpochNeedsIt) {
  EXPECT_FALSE(stream_.OnLinkGone(kOne));
  stream_.OnStart(kOne, 1);
  EXPECT_FALSE(stream_.OnLinkGone(kTwo));
  stream_.OnStart(kTwo, 2);
  EXPECT_TRUE(stream_.OnLinkGone(kOne));
  EXPECT_TRUE(stream_.OnLinkGone(kTwo));
  stream_.OnSwitch(kOne, 2);
  EXPECT_FALSE(stream_.OnLinkGone(kOne));
  stream_.OnSwitch(kTwo, 3);
  // Everything that the link carried before SWITCH was consumed, so its failure does not matter.
  EXPECT_FALSE(stream_.OnLinkGone(kTwo));
  EXPECT_EQ(stream_.live(), nullptr);
}

TEST_F(ReceiveStreamTest, EpochThatAnEarlierProcessHasAnnouncedIsForgotten) {
  stream_.OnStart(kOne, 5);
  stream_.OnSwitch(kOne, 6);
  stream_.Fence();
  stream_.Forget();
  stream_.Fence();
  EXPECT_EQ(stream_.OnStart(kTwo, 1), CloseReason::kNone);
}

class SendStreamTest : public ::testing::Test {
 protected:
  void Post(uint32_t sequence, uint64_t bytes = 10) {
    stream_.in_flight_lane(Lane::kAppend)
        ->AddMessage(/*group=*/1, MessageType::kApp, CallRole::kNone, bytes, /*entries=*/1);
    stream_.AddFrame(Lane::kAppend, sequence, 100);
  }
  uint64_t InFlight() { return stream_.in_flight(Lane::kAppend).messages; }
  int Drain() {
    int count = 0;
    stream_.Drain([&](const InFlightMessages&) { ++count; });
    return count;
  }

  int acknowledged_ = 0;
  TransitionCounts counts_;
  SendStream stream_{CodecLimits(), &counts_};
};

TEST_F(SendStreamTest, EachLinkAcknowledgesItsEpoch) {
  stream_.Open(1, kOne, 0, kDecoder);
  Post(1);
  Post(2);
  stream_.Switch(2, kTwo, 7, kDecoder);
  Post(8);
  const auto take = [&](const InFlightMessages&) { ++acknowledged_; };
  EXPECT_EQ(stream_.unacked_bytes(Lane::kAppend), 300u);
  stream_.Acknowledge(kTwo, 8, take);
  EXPECT_EQ(acknowledged_, 1);
  stream_.Acknowledge(kOne, 2, take);
  EXPECT_EQ(acknowledged_, 3);
  EXPECT_TRUE(stream_.previous().empty());
  stream_.SwitchDone();
  EXPECT_EQ(stream_.state(), SendState::kOpen);
  EXPECT_EQ(stream_.previous().link, nullptr);
}

TEST_F(SendStreamTest, FenceOfEpochWithoutFramesNamesTheLastFrameOfItsLink) {
  stream_.Open(1, kOne, 7, kDecoder);
  const auto none = [](const InFlightMessages&) {};
  EXPECT_FALSE(stream_.Settle(1, 6, none));
  EXPECT_TRUE(stream_.Settle(1, 7, none));
}

TEST_F(SendStreamTest, FenceOfNewEpochAcknowledgesPreviousOne) {
  stream_.Open(1, kOne, 0, kDecoder);
  Post(1);
  stream_.Switch(2, kTwo, 0, kDecoder);
  Post(1);
  Post(2);
  EXPECT_TRUE(stream_.Settle(2, 1, [&](const InFlightMessages&) { ++acknowledged_; }));
  EXPECT_EQ(acknowledged_, 2);
  stream_.Fail();
  EXPECT_EQ(Drain(), 1);
}

TEST_F(SendStreamTest, FenceOfPreviousEpochAcknowledgesNothingOfNewOne) {
  stream_.Open(1, kOne, 0, kDecoder);
  Post(1);
  Post(2);
  stream_.Switch(2, kTwo, 0, kDecoder);
  Post(1);
  EXPECT_TRUE(stream_.Settle(1, 1, [&](const InFlightMessages&) { ++acknowledged_; }));
  EXPECT_EQ(acknowledged_, 1);
  EXPECT_EQ(Drain(), 2);
}

TEST_F(SendStreamTest, ImpossibleFenceIsRejected) {
  stream_.Open(1, kOne, 0, kDecoder);
  Post(1);
  const auto none = [](const InFlightMessages&) {};
  EXPECT_FALSE(stream_.Settle(1, 2, none));
  stream_.Acknowledge(kOne, 1, none);
  EXPECT_FALSE(stream_.Settle(1, 0, none));
  EXPECT_TRUE(stream_.Settle(0, 0, none));
  EXPECT_EQ(InFlight(), 0u);
}

// A process may send a FENCE of an old epoch if it was suspended while another process used its
// node id.
TEST_F(SendStreamTest, FenceOfOldEpochIsAcceptedAndAcknowledgesNothing) {
  const auto none = [](const InFlightMessages&) {};
  stream_.Open(1, kOne, 0, kDecoder);
  Post(1);
  Post(2);
  stream_.Switch(2, kTwo, 0, kDecoder);
  stream_.Fail();
  Drain();
  stream_.Open(3, kOne, 0, kDecoder);
  EXPECT_TRUE(stream_.Settle(3, 0, none));
  stream_.Fail();
  EXPECT_TRUE(stream_.Settle(1, 1, none));
}

TEST(TransitionsTest, StatesHaveNamesAndTransitionsAreCounted) {
  for (int machine = 0; machine < kMachineCount; ++machine) {
    for (int state = 0; state < StateCount(static_cast<Machine>(machine)); ++state) {
      EXPECT_STRNE(StateName(static_cast<Machine>(machine), state), "");
    }
  }
  TransitionCounts counts;
  counts.Take(Machine::kSend, 0, 1);
  EXPECT_EQ(counts.count(Machine::kSend, 0, 1), 1u);
  EXPECT_FALSE(MayTransit(Machine::kSend, 0, 2));
  EXPECT_DEATH(counts.Take(Machine::kSend, 0, 2), "MayTransit");
}

}  // namespace
}  // namespace hawser
