// Tests each flow rule. tests/sim/flow_test.cc runs them with a Raft.

#include "transport/stream/append_flow.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace hawser {
namespace {

using ::testing::ElementsAre;

class AppendFlowTest : public testing::Test {
 protected:
  // The index of an append, and that of its last entry.
  using Span = std::pair<int, int>;

  // Returns an append to replica 2, whose entries have their index as their term.
  MessageView Append(uint64_t index, uint64_t last) {
    entries_.clear();
    while (index + entries_.size() < last) {
      EntryView& entry = entries_.emplace_back();
      entry.term = entry.index = index + entries_.size();
      entry.data = data_;
    }
    MessageView append;
    append.type = MessageType::kApp;
    append.to = to_;
    append.term = term_;
    append.log_term = append.index = index;
    append.commit = 1000;
    append.entries = entries_;
    return append;
  }

  // Returns what travels of an append.
  Span Send(int index, int last) {
    const MessageView append = Append(index, last);
    part_ = PartOf(append, flow_.OnAppend(group_, append, limits_), &responses_);
    EXPECT_EQ(part_.log_term, part_.index);
    return {part_.index, part_.index + part_.entries.size()};
  }
  void SendAndRefuse(int index, int last) {
    Send(index, last);
    flow_.OnRefused(group_, part_);
  }
  void Respond(uint64_t index, bool reject) {
    MessageView response;
    response.type = MessageType::kAppResp;
    response.from = to_;
    response.term = term_;
    response.index = index;
    response.reject = reject;
    flow_.OnResponse(group_, response);
  }
  void Accept(uint64_t index) { Respond(index, /*reject=*/false); }
  void Reject(uint64_t index) { Respond(index, /*reject=*/true); }

  AppendFlow flow_;
  CodecLimits limits_;
  GroupId group_ = 1;
  uint64_t to_ = 2;
  uint64_t term_ = 7;
  const std::string data_ = std::string(1000, 'x');
  std::vector<EntryView> entries_;
  std::vector<absl::string_view> responses_;
  MessageView part_;
};

TEST_F(AppendFlowTest, ConsecutiveAppendsAreUnchanged) {
  EXPECT_EQ(Send(10, 20), Span(10, 20));
  EXPECT_EQ(Send(20, 30), Span(20, 30));
  Accept(20);
  EXPECT_EQ(Send(30, 30), Span(30, 30));
  EXPECT_EQ(Send(30, 31), Span(30, 31));
  EXPECT_EQ(part_.commit, 1000u);
}

TEST_F(AppendFlowTest, RepeatedProbeIsEmptyAndKeepsItsIndex) {
  Send(10, 20);
  EXPECT_EQ(Send(10, 25), Span(10, 10));
  EXPECT_EQ(part_.commit, 10u);
  Reject(30);
  Accept(9);
  EXPECT_EQ(Send(10, 25), Span(10, 10));
}

TEST_F(AppendFlowTest, RepetitionFromBeforeTheResponseHasOnlyNewEntries) {
  Send(10, 20);
  Accept(20);
  EXPECT_EQ(Send(10, 20), Span(20, 20));
  EXPECT_EQ(Send(10, 25), Span(20, 25));
  EXPECT_EQ(Send(10, 25), Span(25, 25));
}

TEST_F(AppendFlowTest, RejectedProbeStaysEmptyUntilTheRaftGoesBack) {
  Send(10, 20);
  Reject(10);
  EXPECT_EQ(Send(10, 20), Span(10, 10));
  EXPECT_EQ(Send(9, 20), Span(9, 20));
  Reject(10);
  EXPECT_EQ(Send(9, 20), Span(9, 9));
}

TEST_F(AppendFlowTest, ProbeThatTheFollowerHasDroppedTravelsAgain) {
  Send(10, 20);
  EXPECT_EQ(Send(10, 20), Span(10, 10));
  Accept(10);
  EXPECT_EQ(Send(10, 20), Span(20, 20));
  Reject(20);
  EXPECT_EQ(Send(10, 20), Span(10, 20));
}

TEST_F(AppendFlowTest, ProbeBelowTheCommitIndexCountsAsDiscarded) {
  Send(10, 20);
  Accept(15);
  EXPECT_EQ(Send(15, 25), Span(15, 25));
}

TEST_F(AppendFlowTest, EntriesTravelAgainAfterALoss) {
  Send(10, 20);
  flow_.OnLoss();
  EXPECT_EQ(Send(10, 20), Span(10, 20));
}

TEST_F(AppendFlowTest, AppendsBehindAGapAreEmptyUntilTheRaftGoesBack) {
  Send(10, 20);
  SendAndRefuse(20, 30);
  EXPECT_EQ(Send(30, 40), Span(30, 30));
  Accept(20);
  Reject(30);
  EXPECT_EQ(Send(40, 50), Span(40, 40));
  EXPECT_EQ(Send(20, 40), Span(20, 40));
  Reject(40);
  EXPECT_EQ(Send(20, 40), Span(20, 20));
  EXPECT_EQ(Send(40, 50), Span(40, 50));
}

TEST_F(AppendFlowTest, RefusedAppendTravelsWhenItIsSentAgain) {
  SendAndRefuse(10, 20);
  EXPECT_EQ(Send(10, 20), Span(10, 20));
  Accept(20);
  SendAndRefuse(20, 30);
  EXPECT_EQ(Send(20, 30), Span(20, 30));
}

TEST_F(AppendFlowTest, FollowerWithTheEntriesClosesTheGap) {
  SendAndRefuse(10, 20);
  Accept(50);
  EXPECT_EQ(Send(50, 60), Span(50, 60));
}

TEST_F(AppendFlowTest, RulesApplyAgainAfterAppendsThatWereConfirmed) {
  for (group_ = 1; group_ <= 4; ++group_) {
    Send(0, 2);
    Accept(2);
    EXPECT_EQ(Send(2, 4), Span(2, 4));
    EXPECT_EQ(Send(4, 6), Span(4, 6));
  }
  group_ = 1;
  EXPECT_EQ(Send(2, 8), Span(6, 8));
  group_ = 2;
  Reject(4);
  EXPECT_EQ(Send(6, 8), Span(6, 6));
  EXPECT_EQ(Send(2, 8), Span(2, 8));
  group_ = 3;
  SendAndRefuse(6, 8);
  EXPECT_EQ(Send(8, 10), Span(8, 8));
  group_ = 4;
  ++term_;
  EXPECT_EQ(Send(6, 8), Span(6, 8));
  EXPECT_EQ(Send(6, 8), Span(6, 6));
  --term_;
  group_ = 1;
  Accept(8);
  flow_.OnLoss();
  EXPECT_EQ(Send(6, 8), Span(6, 8));
}

TEST_F(AppendFlowTest, OtherGroupsReplicasAndTermsAreNotAffected) {
  Send(10, 20);
  group_ = 2;
  EXPECT_EQ(Send(10, 20), Span(10, 20));
  to_ = 3;
  EXPECT_EQ(Send(10, 20), Span(10, 20));
  term_ = 8;
  EXPECT_EQ(Send(10, 20), Span(10, 20));
  term_ = 7;
  Accept(30);
  term_ = 8;
  EXPECT_EQ(Send(10, 20), Span(10, 10));
}

TEST_F(AppendFlowTest, OnlyTheFirstPartOfALongProbeTravels) {
  limits_.entries_max = 5;
  EXPECT_EQ(Send(10, 30), Span(10, 30));
  Reject(10);
  EXPECT_EQ(Send(9, 29), Span(9, 14));
  Accept(14);
  EXPECT_EQ(Send(14, 34), Span(14, 34));
}

TEST_F(AppendFlowTest, PartFitsUnlessItHasOneEntry) {
  const MessageView append = Append(0, 16);
  limits_.message_bytes_max = 5000;
  EXPECT_EQ(EndOfPart(append, {0, 16}, limits_), 4u);
  EXPECT_EQ(EndOfPart(append, {13, 16}, limits_), 16u);
  limits_.message_bytes_max = 100;
  EXPECT_EQ(EndOfPart(append, {3, 16}, limits_), 4u);
}

TEST_F(AppendFlowTest, ResponsesStayWithTheirEntries) {
  MessageView append = Append(0, 3);
  const std::vector<absl::string_view> all = {"message", "a", "b", "c"};
  append.responses = all;
  EXPECT_THAT(PartOf(append, {1, 2}, &responses_).responses, ElementsAre("message", "b"));
  EXPECT_THAT(PartOf(append, {3, 3}, &responses_).responses, ElementsAre("message"));
  append.responses = append.responses.first(1);
  EXPECT_THAT(PartOf(append, {1, 2}, &responses_).responses, ElementsAre("message"));
}

TEST_F(AppendFlowTest, NoRunBeginsBelowWhatCanBeCommitted) {
  flow_.OnReceived(group_, Append(10, 20));
  EXPECT_FALSE(flow_.MayBeginRun(group_, Append(19, 30)));
  EXPECT_TRUE(flow_.MayBeginRun(group_, Append(20, 30)));
  EXPECT_TRUE(flow_.MayBeginRun(group_ + 1, Append(19, 30)));
  MessageView heartbeat = Append(0, 0);
  heartbeat.type = MessageType::kHeartbeat;
  heartbeat.commit = 25;
  flow_.OnReceived(group_, heartbeat);
  EXPECT_FALSE(flow_.MayBeginRun(group_, Append(20, 30)));
}

}  // namespace
}  // namespace hawser
