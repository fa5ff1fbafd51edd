#include "adapters/raft_network/internal/append_gaps.h"

#include <gtest/gtest.h>

namespace hawser::raft_network_internal {
namespace {

// The queue to member 2 has refused the append behind entry 10, in term 3.
class AppendGapsTest : public ::testing::Test {
 protected:
  AppendGapsTest() { Send(10, SendResult::kQueueBytes); }

  MessageView Append(uint64_t index, uint64_t term = 3) const {
    MessageView append;
    append.type = MessageType::kApp;
    append.to = 2;
    append.term = term;
    append.index = index;
    append.entries = entries_;
    return append;
  }

  // Returns true if the append keeps its entries.
  bool Send(uint64_t index, SendResult result = SendResult::kAccepted, uint64_t term = 3) {
    const bool useless = gaps_.IsUseless(Append(index, term));
    gaps_.OnSent(Append(index, term), result);
    return !useless;
  }

  void Respond(uint64_t index, bool reject, uint64_t term = 3) {
    MessageView response;
    response.type = MessageType::kAppResp;
    response.from = 2;
    response.term = term;
    response.index = index;
    response.reject = reject;
    gaps_.OnReceived(response);
  }

  const EntryView entries_[1] = {};
  AppendGaps gaps_;
};

TEST_F(AppendGapsTest, AppendAfterARejectionIsAProbeEvenIfTheGapHasClosed) {
  Respond(20, /*reject=*/false);
  EXPECT_FALSE(gaps_.IsProbe(Append(20)));
  Respond(30, /*reject=*/true);
  EXPECT_TRUE(gaps_.IsProbe(Append(20)));
  Respond(21, /*reject=*/false);
  EXPECT_FALSE(gaps_.IsProbe(Append(21)));
}

TEST_F(AppendGapsTest, AppendsLoseTheirEntriesUntilTheRaftGoesBack) {
  EXPECT_FALSE(Send(11, SendResult::kQueueMessages));
  Respond(10, /*reject=*/false);
  Respond(11, /*reject=*/true);
  Respond(20, /*reject=*/false, /*term=*/2);
  EXPECT_FALSE(Send(11));
  EXPECT_TRUE(Send(10));
  EXPECT_TRUE(Send(11));
}

TEST_F(AppendGapsTest, OtherMembersAndTermsAreNotAffected) {
  MessageView other = Append(11);
  other.to = 3;
  EXPECT_FALSE(gaps_.IsUseless(other));
  EXPECT_TRUE(Send(11, SendResult::kAccepted, /*term=*/4));
}

TEST_F(AppendGapsTest, FollowerWithTheEntriesClosesTheGap) {
  Respond(20, /*reject=*/false);
  EXPECT_TRUE(Send(20));
}

TEST_F(AppendGapsTest, RepeatedProbeIsEmptyUntilItHasAResponse) {
  EXPECT_TRUE(Send(10));
  Respond(12, /*reject=*/true);
  gaps_.OnRound();
  EXPECT_FALSE(Send(10));
  Respond(10, /*reject=*/false);  // The first copy was lost.
  EXPECT_FALSE(Send(10));
  gaps_.OnRound();
  EXPECT_TRUE(Send(10));
}

TEST_F(AppendGapsTest, RefusedProbeIsRepeatedWithItsEntries) {
  EXPECT_TRUE(Send(10, SendResult::kQueueBytes));
  EXPECT_TRUE(Send(10, SendResult::kNotConnected));
  EXPECT_TRUE(Send(10));
}

TEST_F(AppendGapsTest, LastRefusalOrReturnOfABatchCounts) {
  Respond(20, /*reject=*/false);
  gaps_.OnSent(Append(21), SendResult::kQueueBytes);
  gaps_.OnSent(Append(22), SendResult::kAccepted);
  EXPECT_FALSE(Send(22));
  gaps_.OnSent(Append(20), SendResult::kAccepted);
  EXPECT_TRUE(Send(22));
}

TEST_F(AppendGapsTest, ShortenedAppendCommitsNothingBehindItsEnd) {
  MessageView append = Append(11);
  append.commit = 50;
  KeepEntries(0, &append);
  EXPECT_TRUE(append.entries.empty());
  EXPECT_EQ(append.commit, 11);
}

}  // namespace
}  // namespace hawser::raft_network_internal
