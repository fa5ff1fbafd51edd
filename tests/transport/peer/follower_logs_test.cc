// Tests how far followers are behind in many groups, and that replicas may leave their groups.

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/node/log_sweep.h"

namespace hawser {
namespace {

// Node 1 leads, and the nodes 2 and 3 follow.
class FollowerLogsTest : public ::testing::Test {
 protected:
  void Open(const Options& options = FakeOptions(1)) {
    leader_ = cluster_.Add(options);
    for (const NodeId id : {2, 3}) {
      FakeNode* const node = followers_[id] = cluster_.Add(id);
      node->raft.on_message = [this, node](NodeId, GroupId group, const MessageView& message,
                                           Lease*) {
        if (message.type != MessageType::kApp || silent_.count({node->id(), group}) != 0) return;
        node->Send(1, group, TestMessage(MessageType::kAppResp, message.index + 1));
      };
      node->AddPeer(1);
      leader_->AddPeer(id);
      node->Start();
    }
    leader_->Start();
    cluster_.RunFor(100);
  }
  // Adds an entry to the log of `group`, and sends it to `nodes`.
  void Append(GroupId group, const std::set<NodeId>& nodes = {2, 3}) {
    const TestAppend append(last_index_[group]++);
    for (const NodeId node : nodes) {
      ASSERT_EQ(leader_->Send(node, group, append.view()), SendResult::kAccepted);
    }
  }
  void Declare(GroupId group, std::vector<GroupMember> members) {
    ASSERT_TRUE(leader_->node()->SetMembers(group, std::move(members)).ok());
    cluster_.RunFor(1);
  }
  // Adds an entry to each of the groups 1 to `groups`.
  void AppendToAll(GroupId groups) {
    for (GroupId group = 1; group <= groups; ++group) Append(group);
    cluster_.RunFor(50);
  }
  // Reads the status once a second, as an admin server does. Meanwhile, node 2 gets heartbeats of
  // `beating`. Returns the last status of node 2.
  PeerStatus Watch(int seconds, const std::set<GroupId>& beating = {}) {
    for (int second = 0; second < seconds; ++second) {
      leader_->Describe();
      for (const GroupId group : beating) {
        leader_->Send(2, group, TestMessage(MessageType::kHeartbeat));
      }
      cluster_.RunFor(1000);
    }
    return leader_->Describe(2);
  }

  FakeCluster cluster_;
  FakeNode* leader_ = nullptr;
  std::map<NodeId, FakeNode*> followers_;
  std::set<std::pair<NodeId, GroupId>> silent_;  // These replicas do not respond.
  std::map<GroupId, uint64_t> last_index_;
};

TEST_F(FollowerLogsTest, GroupsShowTheirLeaderPositionsAndRequestsForVotes) {
  Open();
  const auto describe = [](FakeNode* node) {
    GroupStates states;
    EXPECT_TRUE(node->node()->DescribeGroups(/*first=*/5, /*count=*/1, &states));
    return states.groups.at(0);
  };
  Declare(5, {{1}, {2}, {3}});
  ASSERT_TRUE(followers_[2]->node()->SetMembers(5, {{1}, {2}, {3}}).ok());
  silent_.insert({3, 5});
  leader_->Send(2, 5, TestMessage(MessageType::kHeartbeat));
  cluster_.RunFor(50);
  EXPECT_EQ(describe(followers_[2]).leader, 1u);
  Append(5);
  followers_[2]->Send(1, 5, TestMessage(MessageType::kPreVote));
  cluster_.RunFor(50);
  const GroupState state = describe(leader_);
  EXPECT_EQ(state.leader, 1u);
  EXPECT_EQ(state.members[1].confirmed_index, state.last_index);
  EXPECT_TRUE(state.members[1].asked_ms.has_value());
  EXPECT_TRUE(describe(followers_[2]).members[1].asked_ms.has_value());
  EXPECT_FALSE(state.members[1].ignores_appends);
  EXPECT_TRUE(state.members[2].ignores_appends);

  // Node 2 has asked for votes before it has responded to the append, and does so again.
  EXPECT_TRUE(state.members[1].has_responded);
  EXPECT_TRUE(describe(followers_[2]).members[0].was_answered);
  followers_[2]->Send(1, 5, TestMessage(MessageType::kPreVote));
  cluster_.RunFor(50);
  EXPECT_FALSE(describe(leader_).members[1].has_responded);
  EXPECT_FALSE(describe(followers_[2]).members[0].was_answered);

  // The response to a heartbeat of a later term does not renew the position.
  MessageView response = TestMessage(MessageType::kHeartbeatResp);
  response.term = state.term + 2;
  followers_[2]->Send(1, 5, response);
  cluster_.RunFor(50);
  EXPECT_EQ(describe(leader_).term, response.term);
  EXPECT_EQ(describe(leader_).members[1].confirmed_term, 0u);
}

TEST_F(FollowerLogsTest, FurthestGroupIsFoundAmongThousandsOverSeveralTurns) {
  constexpr GroupId kGroups = LogSweep::kStepSize + 100;
  Open();
  AppendToAll(kGroups);
  // Raft has stopped sending entries of these groups to node 2.
  for (int i = 0; i < 40; ++i) Append(kGroups - 7, {3});
  for (int i = 0; i < 3; ++i) Append(50, {3});
  cluster_.RunFor(50);
  EXPECT_EQ(leader_->Describe(2).other_logs.groups, 0u);
  const OtherLogs logs = Watch(12, {kGroups - 7, 50}).other_logs;
  EXPECT_EQ(logs.groups, kGroups);
  EXPECT_EQ(logs.entries, 43u);
  EXPECT_EQ(logs.furthest.group, kGroups - 7);
  EXPECT_EQ(logs.furthest.entries, 40u);
  EXPECT_GE(logs.age_ms, 9000);
  EXPECT_LE(logs.age_ms, 12000);
  EXPECT_FALSE(logs.incomplete);
  EXPECT_EQ(leader_->Describe(3).other_logs.entries, 0u);
  EXPECT_TRUE(leader_->Describe().busiest_groups.empty());
  EXPECT_EQ(leader_->Describe().other_groups_led, kGroups);
  Append(kGroups - 7);
  Append(50);
  EXPECT_EQ(Watch(2).other_logs.entries, 0u);
}

TEST_F(FollowerLogsTest, ReplicaThatNeverRespondsIsBehindWhileItGetsHeartbeats) {
  Open();
  silent_.insert({2, 70});
  AppendToAll(100);
  Watch(1);
  for (int i = 0; i < 9; ++i) Append(70);
  EXPECT_EQ(Watch(20, {70}).other_logs.entries, 10u);
  EXPECT_EQ(Watch(8).other_logs.entries, 0u);
  // The leader has only paused.
  EXPECT_EQ(Watch(1, {70}).other_logs.entries, 10u);
}

TEST_F(FollowerLogsTest, IdleReplicaWhoseConfirmationIsUnknownIsNotBehindIfItResponds) {
  Open();
  silent_.insert({2, 70});
  AppendToAll(100);
  EXPECT_EQ(Watch(2, {70}).other_logs.entries, 1u);
  followers_[2]->Send(1, 70, TestMessage(MessageType::kHeartbeatResp));
  EXPECT_EQ(Watch(2, {70}).other_logs.entries, 0u);
}

TEST_F(FollowerLogsTest, MovedReplicaIsNeverBehindForLong) {
  Open();
  AppendToAll(100);
  for (int second = 0; second < 15; ++second) {
    Append(70, {3});
    EXPECT_LT(Watch(1).other_logs.age_ms, 3000);
  }
  EXPECT_EQ(Watch(0).other_logs.entries, 0u);
  EXPECT_EQ(Watch(0).other_logs.groups, 99u);
}

TEST_F(FollowerLogsTest, DeletedReplicaIsNotAwaitedEvenWithoutFurtherAppends) {
  Open();
  AppendToAll(2);
  silent_.insert({2, 1});
  Append(1);
  EXPECT_GT(Watch(3, {2}).response_waiting_ms, 2000);
  const PeerStatus status = Watch(5, {2});
  EXPECT_EQ(status.response_waiting_ms, 0);
  ASSERT_EQ(status.logs.size(), 2u);
  for (const LogStatus& log : status.logs) EXPECT_EQ(log.left, log.group == 1);
}

TEST_F(FollowerLogsTest, LeaderThatSendsNothingMayWaitForAResponseForAMinute) {
  Open();
  AppendToAll(1);
  silent_.insert({2, 1});
  Append(1);
  const PeerStatus waiting = Watch(55);
  EXPECT_FALSE(waiting.logs.at(0).left);
  EXPECT_GT(waiting.response_waiting_ms, 50000);
  const PeerStatus later = Watch(10);
  EXPECT_TRUE(later.logs.at(0).left);
  EXPECT_EQ(later.response_waiting_ms, 0);
}

TEST_F(FollowerLogsTest, DisconnectedFollowerStaysBehind) {
  Open();
  AppendToAll(100);
  followers_[2]->Kill();
  for (GroupId group = 1; group <= 100; ++group) Append(group, {3});
  const OtherLogs logs = Watch(20).other_logs;
  EXPECT_EQ(logs.entries, 100u);
  EXPECT_GE(logs.age_ms, 15000);
}

TEST_F(FollowerLogsTest, DeclaredMembersDecideWhoIsBehind) {
  Open();
  AppendToAll(100);
  for (const GroupId group : {70, 71, 72, 73}) {
    Declare(group, {{1}, {2}, {3}});
    Append(group, {3});
  }
  EXPECT_EQ(Watch(20).other_logs.entries, 4u);
  EXPECT_GE(Watch(0).other_logs.age_ms, 15000);
  followers_[2]->Kill();
  Declare(70, {{1}, {3}});
  Declare(71, {{2}, {3}});
  Declare(72, {});
  EXPECT_EQ(Watch(2).other_logs.entries, 1u);
  EXPECT_EQ(leader_->Describe().other_groups_led, 99u);
}

TEST_F(FollowerLogsTest, GroupThatIsCreatedAgainHasANewLog) {
  Open();
  AppendToAll(100);
  Declare(70, {{1}, {2}, {3}});
  for (int i = 0; i < 9; ++i) Append(70, {3});
  EXPECT_EQ(Watch(2).other_logs.entries, 9u);
  Declare(70, {});
  Declare(70, {{1}, {2}, {3}});
  EXPECT_EQ(Watch(100).other_logs.entries, 0u);
  EXPECT_EQ(leader_->Describe().other_groups_led, 99u);
  last_index_[70] = 0;
  for (int i = 0; i < 3; ++i) Append(70);
  Append(70, {3});
  EXPECT_EQ(Watch(2).other_logs.entries, 1u);
}

TEST_F(FollowerLogsTest, ConfirmationOfADeletedGroupDoesNotCountForItsSuccessor) {
  Open();
  AppendToAll(100);
  Declare(70, {{1}, {2}, {3}});
  for (int i = 0; i < 9; ++i) Append(70);
  Watch(2);
  Declare(70, {});
  Declare(70, {{1}, {2}, {3}});
  silent_.insert({2, 70});
  MessageView response = TestMessage(MessageType::kHeartbeatResp);
  --response.term;
  followers_[2]->Send(1, 70, response);
  last_index_[70] = 0;
  Append(70);
  Watch(2);
  for (int i = 0; i < 3; ++i) Append(70);
  EXPECT_EQ(Watch(100).other_logs.entries, 3u);
}

TEST_F(FollowerLogsTest, ConfirmationOfADeletedGroupEndsNoMeasurementOfItsSuccessor) {
  Open();
  AppendToAll(100);
  Declare(70, {{1}, {2}, {3}});
  for (int i = 0; i < 9; ++i) Append(70);
  const uint64_t measured = Watch(2).response_times.count();
  Declare(70, {});
  Declare(70, {{1}, {2}, {3}});
  silent_.insert({2, 70});
  last_index_[70] = 0;
  Append(70);
  Watch(2);
  followers_[2]->Send(1, 1, TestMessage(MessageType::kHeartbeatResp));
  EXPECT_EQ(Watch(1).response_times.count(), measured);
}

TEST_F(FollowerLogsTest, SuccessorThatPausesAtTheIndexOfADeletedGroupDoesNotLookSlow) {
  Open();
  Declare(70, {{1}, {2}, {3}});
  Append(70);
  Watch(2);
  Append(71);
  Watch(1);
  Declare(70, {});
  Declare(70, {{1}, {2}, {3}});
  last_index_[70] = 0;
  Append(70);
  Watch(10);
  Append(70);
  const PeerStatus status = Watch(1);
  EXPECT_EQ(status.response_times.count(), 3u);
  EXPECT_LT(status.response_times.max_us(), 100'000);
}

TEST_F(FollowerLogsTest, RejectionOfADeletedGroupDoesNotCountForItsSuccessor) {
  Open();
  AppendToAll(100);
  Declare(70, {{1}, {2}, {3}});
  for (int i = 0; i < 9; ++i) Append(70);
  MessageView rejection = TestMessage(MessageType::kAppResp);
  rejection.reject = true;
  rejection.index = 10;
  rejection.reject_hint = 8;
  Watch(1);
  ASSERT_EQ(followers_[2]->Send(1, 70, rejection), SendResult::kAccepted);
  EXPECT_EQ(Watch(2).other_logs.entries, 2u);
  Declare(70, {});
  Declare(70, {{1}, {2}, {3}});
  silent_.insert({2, 70});
  last_index_[70] = 0;
  Append(70);
  Watch(2);
  for (int i = 0; i < 3; ++i) Append(70);
  EXPECT_FALSE(Watch(2).rejects_appends);
  EXPECT_EQ(Watch(100).other_logs.entries, 4u);
}

TEST_F(FollowerLogsTest, BusiestGroupsFollowTheirDeclaredMembers) {
  Open();
  Declare(1, {{1}, {3}});
  Append(1, {3});
  ASSERT_EQ(Watch(1).logs.size(), 1u);
  EXPECT_TRUE(Watch(0).logs[0].not_member);
  EXPECT_FALSE(leader_->Describe(3).logs.at(0).not_member);
  EXPECT_EQ(followers_[3]->Describe(1).logs.at(0).led_term, leader_->Describe(3).logs[0].sent_term);
  Declare(1, {});
  EXPECT_TRUE(leader_->Describe().busiest_groups.empty());
  Watch(2);
  EXPECT_EQ(leader_->Describe().other_groups_led, 0u);
}

TEST_F(FollowerLogsTest, GroupsWithALaterTermAreNotLed) {
  Open();
  AppendToAll(100);
  Append(70, {3});
  cluster_.RunFor(50);
  MessageView later = TestMessage(MessageType::kHeartbeat);
  ++later.term;
  followers_[3]->Send(1, 70, later);
  later.type = MessageType::kHeartbeatResp;
  leader_->Send(3, 71, later);
  EXPECT_EQ(Watch(2, {70}).other_logs.entries, 0u);
  EXPECT_EQ(leader_->Describe().other_groups_led, 98u);
  EXPECT_EQ(followers_[2]->Describe().other_groups_led, 0u);
}

TEST_F(FollowerLogsTest, GroupsWithoutSlotsAreNotBehind) {
  Options options = FakeOptions(1);
  options.tuning.codec_groups_max = 64;
  Open(options);
  AppendToAll(100);
  const OtherLogs logs = Watch(2).other_logs;
  EXPECT_TRUE(logs.incomplete);
  EXPECT_EQ(logs.entries, 0u);
}

}  // namespace
}  // namespace hawser
