// Tests what a node does with the members and the leaders that its application reports.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/transport/elections/election_cluster.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

class MembersTest : public ElectionCluster {
 protected:
  static std::vector<GroupMember> ThreeVoters() {
    return {{1, true, "one"}, {2, true, "two"}, {3, true, ""}};
  }
  // Starts three voters, which follow kLeader in the groups below `groups`.
  void OpenGroups(FastElection mode, GroupId groups = 1) {
    Open(3, mode);
    for (const auto& [id, node] : nodes_) {
      for (GroupId group = 0; group < groups; ++group) {
        ASSERT_TRUE(node->node()->SetMembers(group, ThreeVoters()).ok());
        node->node()->ReportLeader(group, kLeader, kTerm);
      }
    }
    cluster_.Settle();
  }
  // Returns the losses that `id` gets until `ms` more milliseconds have passed.
  std::vector<LeaderLoss> Losses(NodeId id, int64_t ms) {
    cluster_.RunFor(ms);
    return std::exchange(voters_[id].losses, {});
  }
  // Confirms the losses that the two followers have, and returns their number.
  size_t ConfirmAll() {
    size_t count = 0;
    for (const NodeId id : {2, 3}) {
      for (const LeaderLoss& loss : Losses(id, 0)) {
        count += nodes_[id]->node()->ConfirmLoss(loss, {kTerm, 100, {}}) ? 1 : 0;
      }
    }
    return count;
  }
};

TEST_F(MembersTest, StatusHasTheMembersOfAllGroupsAndTheirSetsOfVoters) {
  OpenGroups(FastElection::kOff, 2);
  Node* const node = nodes_[2]->node();
  ASSERT_TRUE(node->SetMembers(5, {{4, false, "line\nbreak"}, {2, true, ""}}).ok());
  cluster_.Settle();
  TransportStatus status = node->Describe();
  ASSERT_EQ(status.members.size(), 4u);
  EXPECT_EQ(status.members[1].name, "two");
  EXPECT_EQ(status.members[3].name, "line?break");
  EXPECT_FALSE(status.members[3].votes);
  EXPECT_EQ(status.replicas, 3u);
  EXPECT_TRUE(status.voter_sets.empty());
  for (const GroupId group : {0, 1, 5}) ASSERT_TRUE(node->SetMembers(group, {}).ok());
  cluster_.Settle();
  status = node->Describe();
  EXPECT_TRUE(status.members.empty() && status.voter_sets.empty());
}

TEST_F(MembersTest, NodeZeroAndRepeatedNodesAreRefused) {
  Open(1, FastElection::kOff);
  EXPECT_TRUE(absl::IsInvalidArgument(nodes_[1]->node()->SetMembers(0, {{0, true, ""}})));
  EXPECT_TRUE(absl::IsInvalidArgument(
      nodes_[1]->node()->SetMembers(0, {{2, true, ""}, {1, true, ""}, {2, false, ""}})));
}

TEST_F(MembersTest, VoterOnDemandStaysConnectedUntilItLeaves) {
  for (const NodeId id : {1, 2}) Start(id, FastElection::kOff);
  Node* const node = nodes_[2]->node();
  ASSERT_TRUE(node->SetPeerOnDemand(1, {FakeAddress(1)}).ok());
  cluster_.RunFor(40000);
  ASSERT_TRUE(node->Describe().peers.empty());
  for (const NodeId id : {1, 2}) ASSERT_TRUE(nodes_[id]->node()->SetMembers(0, ThreeVoters()).ok());
  cluster_.RunFor(200000);
  EXPECT_EQ(nodes_[2]->Describe(1).state, PeerState::kUp);
  EXPECT_EQ(nodes_[2]->Describe(1).disconnects, 0u);
  ASSERT_TRUE(node->SetMembers(0, {{2, true, ""}}).ok());
  cluster_.RunFor(1000);
  EXPECT_TRUE(node->Describe().peers.empty());
}

TEST_F(MembersTest, ConfirmedLossesLeadToACampaignAndAnElectionWithNames) {
  OpenGroups(FastElection::kDirect);
  nodes_[kLeader]->Kill();
  cluster_.RunFor(1);
  ASSERT_EQ(ConfirmAll(), 2u);
  EXPECT_EQ(Candidates(1), Nodes{2});
  nodes_[2]->node()->ReportLeader(0, 2, kTerm + 1);
  cluster_.Settle();
  EXPECT_EQ(ElectionText(nodes_[2]->Describe().elections.last),
            "node two is the new leader of group 0 in term 8; evidence about node one: refused; "
            "writes have paused for 2 ms");
}

TEST_F(MembersTest, OnlyVotersLoseTheLeaderAndOnlyWhereItLeads) {
  OpenGroups(FastElection::kDirect, 3);
  nodes_[2]->node()->ReportLeader(0, 3, kTerm + 1);
  ASSERT_TRUE(nodes_[2]->node()->SetMembers(1, {{1, true, ""}, {2, false, ""}}).ok());
  cluster_.Settle();
  nodes_[kLeader]->Kill();
  std::vector<LeaderLoss> losses = Losses(2, 10000);
  ASSERT_EQ(losses.size(), 1u);
  EXPECT_EQ(losses[0].group, 2u);
  ASSERT_TRUE(nodes_[2]->node()->SetMembers(1, ThreeVoters()).ok());
  losses = Losses(2, 1);
  ASSERT_EQ(losses.size(), 1u);
  EXPECT_EQ(losses[0].group, 1u);
}

TEST_F(MembersTest, SilentLeaderIsForgottenOnlyALeaseAfterTheLastResponse) {
  OpenGroups(FastElection::kOn);
  nodes_[kLeader]->Kill();
  const std::vector<LeaderLoss> losses = Losses(2, 700);
  ASSERT_EQ(losses.size(), 1u);
  EXPECT_FALSE(nodes_[2]->node()->ConfirmLoss(losses[0], {kTerm, 100, 200}));
  ASSERT_EQ(ConfirmAll(), 1u);
  EXPECT_EQ(Candidates(399), Nodes{});
  EXPECT_TRUE(voters_[2].losses.empty());
  ASSERT_EQ(Losses(2, 2).size(), 1u);
  EXPECT_TRUE(nodes_[2]->node()->ConfirmLoss(losses[0], {kTerm, 100, 600}));
  EXPECT_EQ(Candidates(1), Nodes{2});
}

TEST_F(MembersTest, LeaderThatHasEndedIsForgottenAtOnce) {
  OpenGroups(FastElection::kDirect);
  nodes_[kLeader]->Kill();
  const std::vector<LeaderLoss> losses = Losses(2, 1);
  ASSERT_EQ(losses.size(), 1u);
  EXPECT_TRUE(nodes_[2]->node()->ConfirmLoss(losses[0], {kTerm, 100, 0}));
}

TEST_F(MembersTest, ConfirmationAfterTheLeaderWasHeardAgainIsIgnored) {
  OpenGroups(FastElection::kOn);
  for (const NodeId id : {2, 3}) Stall(id, true);
  cluster_.RunFor(700);
  Stall(3, false);
  cluster_.RunFor(1);
  ASSERT_EQ(ConfirmAll(), 2u);
  EXPECT_EQ(Candidates(2000), Nodes{});
  Stall(3, true);
  cluster_.RunFor(700);
  ASSERT_EQ(ConfirmAll(), 1u);
  EXPECT_EQ(Candidates(1), Nodes{2});
}

TEST_F(MembersTest, LeaderThatIsReportedAfterItsEndIsLost) {
  OpenGroups(FastElection::kDirect);
  nodes_[3]->Kill();
  EXPECT_TRUE(Losses(2, 10).empty());
  nodes_[2]->node()->ReportLeader(0, 3, kTerm + 1);
  EXPECT_EQ(Losses(2, 1).size(), 1u);
}

TEST_F(MembersTest, NewProcessOfTheLostLeaderCanLead) {
  OpenGroups(FastElection::kOn);
  nodes_[kLeader]->Kill();
  Start(kLeader, FastElection::kOn);
  ASSERT_EQ(Losses(2, 100).size(), 1u);
  nodes_[2]->node()->ReportLeader(0, kLeader, kTerm + 1);
  EXPECT_TRUE(Losses(2, 10000).empty());
  nodes_[kLeader]->Kill();
  EXPECT_EQ(Losses(2, 700).size(), 1u);
}

TEST_F(MembersTest, PromotedLearnerWatchesTheProcessThatContinuesTheTerm) {
  OpenGroups(FastElection::kOn);
  ASSERT_TRUE(nodes_[2]->node()->SetMembers(0, {{1, true, ""}, {2, false, ""}}).ok());
  cluster_.Settle();
  nodes_[kLeader]->Kill();
  Start(kLeader, FastElection::kOn);
  cluster_.RunFor(2000);
  ASSERT_TRUE(nodes_[2]->node()->SetMembers(0, ThreeVoters()).ok());
  EXPECT_TRUE(Losses(2, 2000).empty());
  Stall(2, true);
  const std::vector<LeaderLoss> losses = Losses(2, 700);
  ASSERT_EQ(losses.size(), 1u);
  EXPECT_EQ(losses[0].evidence, Evidence::kSilent);
}

TEST_F(MembersTest, RepeatedLossDoesNotEndThePromiseToALaterProcess) {
  OpenGroups(FastElection::kOn);
  nodes_[kLeader]->Kill();
  std::vector<LeaderLoss> losses = Losses(2, 700);
  ASSERT_EQ(losses.size(), 1u);
  ASSERT_FALSE(nodes_[2]->node()->ConfirmLoss(losses[0], {kTerm, 100, 100}));
  Start(kLeader, FastElection::kOn);
  losses = Losses(2, 600);
  ASSERT_EQ(losses.size(), 1u);
  EXPECT_FALSE(nodes_[2]->node()->ConfirmLoss(losses[0], {kTerm, 100, 1}));
  EXPECT_TRUE(nodes_[2]->node()->ConfirmLoss(losses[0], {kTerm, 100, 600}));
}

TEST_F(MembersTest, AllLossesPrecedeTheNewProcessOfTheLeader) {
  constexpr GroupId kGroups = 30000;
  OpenGroups(FastElection::kOn, kGroups);
  nodes_[kLeader]->Kill();
  Start(kLeader, FastElection::kOn);
  cluster_.RunFor(100);
  EXPECT_EQ(voters_[2].losses_before_heard, kGroups);
}

TEST_F(MembersTest, LossCountsWhenTheLastVoterGetsTheOption) {
  Open(5, FastElection::kDirect);
  FollowLeader();
  const auto restart = [&](FastElection mode) {
    nodes_[5]->Kill();
    Start(5, mode);
  };
  restart(FastElection::kOff);
  nodes_[kLeader]->Kill();
  cluster_.RunFor(100);
  for (const NodeId id : {2, 3, 4}) {
    nodes_[id]->node()->ConfirmLoss(voters_[id].losses.at(0), {kTerm, 100, {}});
  }
  EXPECT_EQ(Candidates(1000), Nodes{});
  restart(FastElection::kDirect);
  EXPECT_EQ(Candidates(100), Nodes{2});
}

// Counts the reports that nodes send.
class ReportCounter : public FakeFaults {
 public:
  FrameFate OnFrame(const FrameWay& /*way*/, std::string* frame) override {
    Control control;
    if (FrameTypeOf(frame->data()) == FrameType::kControl &&
        DecodeControl(frame->substr(kFrameHeaderBytes), &control)) {
      reports += control.reports.size();
    }
    return {};
  }

  size_t reports = 0;
};

TEST_F(MembersTest, EachOfManyGroupsCostsAFewReportsHoweverLongItHasNoLeader) {
  constexpr GroupId kGroups = 5000;
  OpenGroups(FastElection::kDirect, kGroups);
  ReportCounter counter;
  cluster_.network.set_faults(&counter);
  nodes_[kLeader]->Kill();
  cluster_.RunFor(1);
  ASSERT_EQ(ConfirmAll(), 2 * kGroups);
  EXPECT_EQ(Candidates(100).size(), kGroups);
  cluster_.RunFor(30000);
  // Each of two voters reports the loss, responds to the other one, and reports its campaign.
  EXPECT_LE(counter.reports, 6 * kGroups);
  cluster_.network.set_faults(nullptr);
}

}  // namespace
}  // namespace hawser
