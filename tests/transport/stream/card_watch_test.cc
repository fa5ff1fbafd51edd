#include "transport/stream/card_watch.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

using Action = CardWatch::Action;
using State = CardWatch::State;

class CardWatchTest : public ::testing::Test {
 protected:
  // Sends a frame that is not acknowledged, until the card was asked for 61 frames.
  void SetUp() override {
    facts_.may_ask = true;
    facts_.sent = 1;
    ASSERT_EQ(LookAfter(0), Action::kNone);
    ASSERT_EQ(LookAfter(5), Action::kNone);
    ASSERT_EQ(LookAfter(1), Action::kAskCard);
    facts_.unconfirmed = 61;
    watch_.OnAsked(facts_.unconfirmed);
  }
  Action LookAfter(int64_t ms) {
    facts_.now_ns += ms * kMs;
    return watch_.Look(facts_);
  }

  TransitionCounts transitions_;
  CardWatch watch_{20 * kMs, &transitions_};
  CardWatch::Facts facts_;
};

TEST_F(CardWatchTest, SilentCardIsLeftOnlyWhenGrpcResponds) {
  EXPECT_EQ(LookAfter(13), Action::kNone);
  EXPECT_EQ(LookAfter(1), Action::kPingGrpc);
  EXPECT_EQ(LookAfter(1000), Action::kNone);
  EXPECT_EQ(watch_.due_ns(), kNever);
  facts_.grpc_has_responded = true;
  EXPECT_EQ(LookAfter(0), Action::kCarryOver);
  EXPECT_EQ(watch_.state(), State::kOff);
}

TEST_F(CardWatchTest, ConfirmedFramesAreNotAskedForAgain) {
  facts_.unconfirmed = 0;
  EXPECT_EQ(LookAfter(14), Action::kNone);
  EXPECT_EQ(LookAfter(1000), Action::kNone);
  EXPECT_EQ(watch_.state(), State::kResting);
  ++facts_.sent;
  LookAfter(0);
  EXPECT_EQ(LookAfter(6), Action::kAskCard);
}

TEST_F(CardWatchTest, EachProgressOfTheCardRestartsItsTime) {
  facts_.unconfirmed = 29;
  EXPECT_EQ(LookAfter(14), Action::kNone);
  EXPECT_EQ(LookAfter(14), Action::kPingGrpc);
  facts_.unconfirmed = 1;
  facts_.grpc_has_responded = true;
  EXPECT_EQ(LookAfter(0), Action::kNone);
  EXPECT_EQ(watch_.state(), State::kAwaitsCard);
}

TEST_F(CardWatchTest, CompletionsThatWereNotHandledPostponeTheVerdictByOneTurn) {
  EXPECT_EQ(LookAfter(14), Action::kPingGrpc);
  facts_.grpc_has_responded = facts_.has_news = true;
  EXPECT_EQ(LookAfter(1), Action::kNone);
  EXPECT_EQ(watch_.due_ns(), facts_.now_ns);
  facts_.has_news = false;
  EXPECT_EQ(LookAfter(0), Action::kCarryOver);
}

TEST_F(CardWatchTest, LateAcknowledgementEndsTheSuspicion) {
  EXPECT_EQ(LookAfter(14), Action::kPingGrpc);
  facts_.acked = facts_.sent;
  facts_.grpc_has_responded = true;
  EXPECT_EQ(LookAfter(0), Action::kNone);
  EXPECT_EQ(watch_.state(), State::kResting);
}

}  // namespace
}  // namespace hawser
