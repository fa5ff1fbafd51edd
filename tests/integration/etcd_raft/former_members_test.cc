// Tests what RaftGroups does when members of the real etcd-raft leave a group or restart.

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>

#include "tests/integration/etcd_raft/cluster_fixture.h"
#include "tests/integration/etcd_raft/commands.h"
#include "tests/integration/raft_recorder.h"

namespace hawser::etcd_raft {
namespace {

class FormerMembersTest : public ClusterFixture {
 protected:
  static constexpr GroupId kGroup = 7;

  // Adds a learner, and promotes it when it has caught up.
  void Join(NodeId node) {
    Change(kGroup, AddLearner(node));
    ExpectEqualStates(kGroup);
    Change(kGroup, AddVoter(node));
    ExpectEqualStates(kGroup);
  }

  void AwaitDeletion(NodeId node) {
    ASSERT_TRUE(RunUntil([&] { return history_.Of(kGroup).removed.count(node) != 0; })) << node;
  }

  // Returns how many messages of `from` the transport of `to` has got.
  uint64_t Arrived(NodeId from, NodeId to) {
    return raft_recorder::PeerOf(nodes_.at(from)->transport(), to).ledger.acknowledged.messages;
  }

  // Removes replica 4 while its node is down. The voters then restart from snapshots.
  void RemoveWhileDown() {
    Stop(4);
    Change(kGroup, Remove(4));
    Write(kGroup, Append('a', "after the removal"));
    CompactLogs(kGroup);
    Restart({1, 2, 3});
  }
};

// Empty replicas on the nodes 2 and 3 would elect the former member.
TEST_F(FormerMembersTest, RequestsForVotesCreateNoDeletedReplicaAfterRestarts) {
  Start({1, 2, 3, 4, 5, 6});
  CreateGroup(kGroup, {3, 2, 1});
  Stop(1);
  for (const NodeId node : {4, 5, 6}) Join(node);
  Lead(kGroup, 6);
  for (const NodeId node : {1, 2, 3}) Change(kGroup, Remove(node));
  Write(kGroup, Append('a', "after the move"));
  for (const NodeId node : {2, 3}) AwaitDeletion(node);
  // A notice of the removal that still waits for node 1 would end its replica before it asks.
  Restart({2, 3, 4, 5, 6});

  Start({1});
  ASSERT_TRUE(RunUntil([&] { return Arrived(1, 2) >= 3 && Arrived(1, 3) >= 3; }));
  Write(kGroup, Append('a', "after the requests"));
  ExpectEqualStates(kGroup);
  EXPECT_EQ(history_.Of(kGroup).joined, (std::set<uint64_t>{4, 5, 6}));
  EXPECT_EQ(Find(2, kGroup), nullptr);
  EXPECT_EQ(Find(3, kGroup), nullptr);
  EXPECT_FALSE(At(1, kGroup).Leads());
}

// The replay passes a ConfState that has replica 4 but lacks replica 5, after one that has both.
TEST_F(FormerMembersTest, ReplayOfOlderConfStatesAfterTheLatestRemovesNobody) {
  settings_.takes_snapshot_after_changes = false;
  settings_.passes_latest_members = true;
  Start({1, 2, 3, 4, 5});
  CreateGroup(kGroup, {1, 2, 3});
  for (const NodeId node : {1, 2, 3}) At(node, kGroup).TakeSnapshot(/*compacts=*/false);
  for (const NodeId node : {4, 5}) Join(node);
  for (const NodeId node : {1, 2, 3}) {
    Restart({node});
    Write(kGroup, Append('a', "after a restart"));
    ExpectEqualStates(kGroup);
  }
  // A replica can lead only if the restarted voters take its messages.
  for (const NodeId node : {4, 5}) {
    Lead(kGroup, node);
    Write(kGroup, Append('b', "of a new member"));
    ExpectEqualStates(kGroup);
  }
  EXPECT_EQ(history_.Of(kGroup).removed, std::set<uint64_t>{});
}

TEST_F(FormerMembersTest, VoterThatWasDownLearnsOfItsRemovalAfterRestartsFromSnapshots) {
  Start({1, 2, 3, 4});
  CreateGroup(kGroup, {1, 2, 3, 4});
  RemoveWhileDown();
  Start({4});
  AwaitDeletion(4);
  EXPECT_EQ(history_.Of(kGroup).removed, std::set<uint64_t>{4});
}

// A learner never asks for votes.
TEST_F(FormerMembersTest, LearnerThatWasDownLearnsOfItsRemovalAfterRestartsFromSnapshots) {
  Start({1, 2, 3, 4});
  CreateGroup(kGroup, {1, 2, 3});
  Change(kGroup, AddLearner(4));
  ExpectEqualStates(kGroup);
  RemoveWhileDown();
  Start({4});
  AwaitDeletion(4);
  EXPECT_EQ(history_.Of(kGroup).removed, std::set<uint64_t>{4});
}

// Replica 4 is paused during its removal, so it still forwards proposals to replica 1.
TEST_F(FormerMembersTest, ForwardedProposalIsDroppedAfterRestartsFromSnapshots) {
  Start({1, 2, 3, 4});
  CreateGroup(kGroup, {1, 2, 3, 4});
  Replica& former = At(4, kGroup);
  const std::string of_member = Append('a', "of a member");
  ASSERT_TRUE(Insist(
      kGroup, [&](Replica&) { former.raft().Propose(of_member); },
      [&] { return history_.HasCommitted(kGroup, of_member); }));
  Lead(kGroup, 1);
  ASSERT_TRUE(RunUntil([&] { return former.raft().Status().leader == 1; }));
  paused_.insert(4);
  Change(kGroup, Remove(4));
  CompactLogs(kGroup);
  Restart({1, 2, 3});
  Lead(kGroup, 1);

  const std::string of_former = Append('a', "of a former member");
  const uint64_t before = Arrived(4, 1);
  ASSERT_TRUE(RunUntil([&] {
    former.raft().Propose(of_former);
    former.HandleReadies();
    return Arrived(4, 1) >= before + 10;
  }));
  Write(kGroup, Append('a', "of the leader"));
  EXPECT_FALSE(history_.HasCommitted(kGroup, of_former));
}

}  // namespace
}  // namespace hawser::etcd_raft
