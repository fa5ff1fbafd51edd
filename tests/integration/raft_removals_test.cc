// Tests when a replica of RaftGroups learns that it was removed.

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "adapters/raft_network/raft_groups.h"
#include "tests/integration/groups_recorder.h"

namespace hawser::raft_recorder {
namespace {

// The replica on `c_` leaves the group.
class RaftRemovalsTest : public ::testing::Test {
 protected:
  static constexpr GroupId kGroup = 7;

  RaftRemovalsTest() {
    for (GroupsNode* const node : {&a_, &b_, &c_}) node->Add(kGroup);
  }

  // The states have the indexes from `index` on.
  static void Apply(GroupsNode* node, const std::vector<Lists>& history, uint64_t index = 10) {
    for (const Lists& lists : history) node->network.SetMembers(kGroup, lists, index++);
  }

  void ConnectAll() {
    for (GroupsNode* const node : {&a_, &b_}) node->ConnectTo(&c_);
  }

  void Campaign(NodeId to) { c_.network.Send(kGroup, Plain(MessageType::kPreVote, 3, to)); }

  // A second question shows that the first one has not ended the replica.
  void ExpectToKeepAsking() {
    const uint64_t before = PeerOf(a_.network.transport(), 3).calls_received;
    EXPECT_TRUE(DeliverUntil({&a_, &b_, &c_}, [&] {
      return PeerOf(a_.network.transport(), 3).calls_received >= before + 2;
    }));
    EXPECT_EQ(c_.replicas[kGroup].removals, 0);
  }

  bool AwaitRemoval() {
    return DeliverUntil({&a_, &b_, &c_}, [&] { return c_.replicas[kGroup].removals == 1; });
  }

  GroupsNode a_{OptionsOf(1)};
  GroupsNode b_{OptionsOf(2)};
  GroupsNode c_{OptionsOf(3)};
};

TEST_F(RaftRemovalsTest, ReplicaVotesUntilAMajorityKnowsAndItsNodeStays) {
  for (GroupsNode* const node : {&a_, &c_}) Apply(node, {{{1, 2, 3}}, {{1, 2}}});
  Apply(&b_, {{{1, 2, 3}}});
  ConnectAll();
  ExpectToKeepAsking();
  for (const NodeId to : {1, 2}) c_.network.Send(kGroup, Plain(MessageType::kVoteResp, 3, to));
  EXPECT_TRUE(DeliverUntil({&b_}, [&] { return b_.replicas[kGroup].messages.size() == 1; }));
  Apply(&b_, {{{1, 2}}}, 11);
  ASSERT_TRUE(AwaitRemoval());
  for (GroupsNode* const node : {&a_, &c_}) node->Add(/*group=*/8);
  c_.network.Send(8, Plain(MessageType::kHeartbeatResp, 3, 1));
  EXPECT_TRUE(DeliverUntil({&a_}, [&] { return a_.replicas[8].messages.size() == 1; }));
  EXPECT_TRUE(a_.replicas[kGroup].messages.empty());
}

TEST_F(RaftRemovalsTest, VoterThatReplaysTheTimeBeforeTheReplicaDoesNotEndIt) {
  Apply(&c_, {{{1, 3}}, {{1, 2}, {}, {1, 3}}, {{1, 2}}}, 11);
  Apply(&a_, {{{1}}});
  ConnectAll();
  ExpectToKeepAsking();
}

TEST_F(RaftRemovalsTest, VoterThatReplaysTheSameVotersDoesNotEndIt) {
  Apply(&c_, {{{1}}, {{1, 3}}, {{1}}});
  Apply(&a_, {{{1}}});
  ConnectAll();
  ExpectToKeepAsking();
  Apply(&a_, {{{1, 3}}, {{1}}}, 11);
  EXPECT_TRUE(AwaitRemoval());
}

TEST_F(RaftRemovalsTest, VoterThatWasDownAsksTheVotersThatItDidNotKnow) {
  Apply(&c_, {{{1, 3}}});
  for (GroupsNode* const node : {&a_, &b_}) Apply(node, {{{1, 2}}}, 20);
  ConnectAll();
  Campaign(1);
  EXPECT_TRUE(AwaitRemoval());
}

TEST_F(RaftRemovalsTest, LearnerThatWasDownAsks) {
  Apply(&c_, {{{1}, {3}}});
  Apply(&a_, {{{1}}}, 20);
  ConnectAll();
  EXPECT_TRUE(AwaitRemoval());
}

TEST_F(RaftRemovalsTest, ReplicaThatRestartsAfterApplyingItsRemovalAsks) {
  Apply(&a_, {{{1, 3}}, {{1}}});
  Apply(&c_, {{{1}}}, 11);
  ConnectAll();
  EXPECT_TRUE(AwaitRemoval());
}

TEST_F(RaftRemovalsTest, ReplicaThatHasAppliedItsRemovalEndsAlthoughTheVotersHaveRestarted) {
  Apply(&c_, {{{1, 3}}, {{1}}});
  Apply(&a_, {{{1}}}, 11);
  ConnectAll();
  EXPECT_TRUE(AwaitRemoval());
}

TEST_F(RaftRemovalsTest, VoterThatReplaysOlderStatesAfterItsLatestOneEndsNobody) {
  Apply(&c_, {{{1, 2, 3}}}, 12);
  for (GroupsNode* const node : {&a_, &b_}) {
    Apply(node, {{{1, 2, 3}}}, 12);
    Apply(node, {{{1}}, {{1, 2}}});
  }
  ConnectAll();
  for (const NodeId to : {1, 2}) Campaign(to);
  EXPECT_TRUE(DeliverUntil({&a_, &b_}, [&] {
    return a_.replicas[kGroup].messages.size() + b_.replicas[kGroup].messages.size() == 2;
  }));
  c_.network.Deliver(0);
  EXPECT_EQ(PeerOf(c_.network.transport(), 1).calls_received, 0);
  EXPECT_EQ(c_.replicas[kGroup].removals, 0);
}

TEST_F(RaftRemovalsTest, ReplicaThatJoinsWithTheFutureMembersIsNotEndedByVotersThatLackIt) {
  Apply(&c_, {{{1, 3}}}, 0);
  Apply(&a_, {{{1}}}, 50);
  ConnectAll();
  Campaign(1);
  EXPECT_TRUE(
      DeliverUntil({&a_}, [&] { return PeerOf(c_.network.transport(), 1).calls_received == 1; }));
  c_.network.Deliver(0);
  EXPECT_EQ(c_.replicas[kGroup].removals, 0);
  EXPECT_EQ(a_.replicas[kGroup].messages.size(), 1);
}

}  // namespace
}  // namespace hawser::raft_recorder
