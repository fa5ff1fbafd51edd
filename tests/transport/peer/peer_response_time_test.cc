// Tests how long the Raft of a peer takes to respond, if some of its groups are silent or reject.

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class PeerResponseTimeTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    cluster_.RunFor(20);
    b_->raft.on_message = [this](NodeId from, GroupId group, const MessageView& append, Lease*) {
      if (group <= silent_up_to_) return;
      MessageView response = TestMessage(MessageType::kAppResp, append.index + (rejects_ ? 0 : 1));
      response.reject = rejects_;
      response.reject_hint = rejects_ ? 1 : 0;
      b_->Send(from, group, response);
    };
  }
  // Sends the next append of `group`, and lets `ms` pass.
  void Append(GroupId group, int ms) {
    ASSERT_EQ(a_->Send(2, group, TestAppend(++last_index_[group]).view()), SendResult::kAccepted);
    cluster_.RunFor(ms);
  }

  FakeCluster cluster_;
  FakeNode* const a_ = cluster_.Add(FakeOptions(1));
  FakeNode* const b_ = cluster_.Add(FakeOptions(2));
  GroupId silent_up_to_ = 0;  // The peer does not respond for groups up to this one.
  bool rejects_ = false;
  uint64_t last_index_[4] = {};
};

TEST_F(PeerResponseTimeTest, GroupsThatStopRespondingDoNotMakeThePeerSlow) {
  for (const GroupId group : {1, 2, 3}) Append(group, 10);
  silent_up_to_ = 2;
  Append(1, 600);
  Append(2, 600);
  // The status has the time of the last turn, and a quiet link has a turn every 200 ms.
  EXPECT_NEAR(a_->Describe(2).response_waiting_ms, 1100, 100);
  Append(3, 10);
  EXPECT_EQ(a_->Describe(2).response_waiting_ms, 0);
  EXPECT_EQ(a_->Describe(2).response_times.count(), 4u);
  EXPECT_LT(a_->Describe(2).response_times.max_us(), 10000);
}

TEST_F(PeerResponseTimeTest, PeerWaitsOnlySinceItHasStoppedRespondingForOtherGroups) {
  for (const GroupId group : {1, 2, 3}) Append(group, 10);
  silent_up_to_ = 1;
  Append(1, 10);
  Append(2, 300);
  EXPECT_EQ(a_->Describe(2).response_waiting_ms, 0);
  silent_up_to_ = 3;
  for (const GroupId group : {2, 3, 2}) Append(group, 600);
  EXPECT_NEAR(a_->Describe(2).response_waiting_ms, 1800, 100);
}

TEST_F(PeerResponseTimeTest, PeerThatRespondsForNoGroupIsSlow) {
  for (const GroupId group : {1, 2, 3}) Append(group, 10);
  silent_up_to_ = 3;
  for (const GroupId group : {1, 2, 3, 1}) Append(group, 600);
  EXPECT_NEAR(a_->Describe(2).response_waiting_ms, 2400, 100);
}

TEST_F(PeerResponseTimeTest, GroupWithoutKnownResponsesDoesNotEndTheMeasurements) {
  silent_up_to_ = 1;
  Append(1, 10);
  for (int i = 0; i < 5; ++i) Append(2, 10);
  EXPECT_EQ(a_->Describe(2).response_times.count(), 4u);
}

TEST_F(PeerResponseTimeTest, PeerThatHangsAtTheRepetitionOfARejectedAppendIsSlow) {
  Append(1, 10);
  rejects_ = true;
  Append(1, 10);
  silent_up_to_ = 1;
  --last_index_[1];
  Append(1, 1000);
  EXPECT_NEAR(a_->Describe(2).response_waiting_ms, 900, 120);
}

// C-Raft rejects appends while its disk is far behind, and hashicorp/raft while its disk fails.
TEST_F(PeerResponseTimeTest, PeerThatHangsAndThenRejectsLaterAppendsIsSlow) {
  Append(1, 10);
  silent_up_to_ = 1;
  Append(1, 1000);
  silent_up_to_ = 0;
  rejects_ = true;
  for (int i = 0; i < 10; ++i) Append(1, 100);
  EXPECT_GT(a_->Describe(2).response_waiting_ms, 1700);
}

}  // namespace
}  // namespace hawser
