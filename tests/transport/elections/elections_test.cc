// Tests which voter campaigns after the leader was lost, and when.

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "tests/transport/elections/election_cluster.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

class ElectionsTest : public ElectionCluster {
 protected:
  void OpenGroups(NodeId count, FastElection mode, GroupId groups = 1) {
    Open(count, mode);
    FollowLeader(groups);
  }
  void OpenAndKillLeader(NodeId count, GroupId groups = 1) {
    OpenGroups(count, FastElection::kDirect, groups);
    nodes_[kLeader]->Kill();
    cluster_.RunFor(1);
  }
  // Confirms `loss` at node `id`, which makes that node report it.
  void Confirm(NodeId id, const LeaderLoss& loss, const VoterState& state) {
    EXPECT_TRUE(nodes_[id]->node()->ConfirmLoss(loss, state));
  }
  // Confirms the losses that node `id` has got since the last call. There must be one.
  void Report(NodeId id, uint64_t last_index = 100, uint64_t last_term = kTerm) {
    ASSERT_FALSE(voters_[id].losses.empty()) << "node " << id;
    for (const LeaderLoss& loss : std::exchange(voters_[id].losses, {})) {
      Confirm(id, loss, {last_term, last_index, {}});
    }
  }
};

TEST_F(ElectionsTest, VotersThatCouldWinCampaignOnceEachByLogAndThenById) {
  OpenAndKillLeader(5);
  Report(2, 500, kTerm - 1);
  Report(3);
  Report(4);
  Report(5, 101);
  EXPECT_EQ(Candidates(1), Nodes{5});
  EXPECT_EQ(Candidates(1140), Nodes{});
  EXPECT_EQ(Candidates(20), Nodes{3});
  EXPECT_EQ(Candidates(1150), Nodes{4});
  EXPECT_EQ(Candidates(70000), Nodes{});
}

TEST_F(ElectionsTest, NextVoterDoesNotWaitLongForACandidateThatHasDied) {
  OpenAndKillLeader(7);
  for (NodeId id = 2; id <= 7; ++id) Report(id);
  EXPECT_EQ(Candidates(1), Nodes{2});
  nodes_[2]->Kill();
  EXPECT_EQ(Candidates(160), Nodes{3});
}

TEST_F(ElectionsTest, VoterWithAnOldConfigurationDoesNotDeposeALeaderWithItsQuorum) {
  OpenGroups(5, FastElection::kOn);
  SetVoters(2, {1, 2, 3});
  for (const NodeId id : {2, 3}) Stall(id, true);
  cluster_.RunFor(700);
  Report(2);
  Report(3, 102);
  EXPECT_EQ(Candidates(3000), Nodes{});
}

TEST_F(ElectionsTest, VoterLeavesNoReportAtANodeThatIsNotAmongItsVoters) {
  OpenGroups(4, FastElection::kOn);
  for (const NodeId id : {2, 3, 4}) Stall(id, true);
  cluster_.RunFor(700);
  const LeaderLoss loss = voters_[2].losses.at(0);
  Report(3);
  Report(2);
  cluster_.RunFor(10);
  SetVoters(3, {1, 3, 4});
  cluster_.RunFor(10);
  Report(3);
  cluster_.RunFor(10);
  Confirm(2, loss, {kTerm, 100, {}});
  cluster_.RunFor(10);
  Stall(3, false);
  cluster_.RunFor(10);
  Report(4);
  EXPECT_EQ(Candidates(1000), Nodes{});
}

TEST_F(ElectionsTest, ReportLastsAsLongAsItsEvidence) {
  OpenGroups(3, FastElection::kOn);
  const auto cut = [&](NodeId id) {
    cluster_.network.DropPackets(FakeAddress(kLeader), FakeAddress(id),
                                 cluster_.network.now_ns() + 1000000 * kMs);
    cluster_.RunFor(700);
    Report(id);
  };
  cut(2);
  EXPECT_EQ(Candidates(100000), Nodes{});
  cut(3);
  EXPECT_EQ(Candidates(1), Nodes{2});
}

TEST_F(ElectionsTest, VoterCampaignsAgainWhenTheMajorityHasReturned) {
  OpenGroups(3, FastElection::kOn);
  for (const NodeId id : {2, 3}) Stall(id, true);
  cluster_.RunFor(700);
  Report(2);
  Report(3);
  EXPECT_EQ(Candidates(1), Nodes{2});
  Stall(3, false);
  cluster_.RunFor(100);
  Stall(3, true);
  cluster_.RunFor(700);
  Report(3);
  EXPECT_EQ(Candidates(1), Nodes{2});
}

TEST_F(ElectionsTest, WithdrawalThatIsLostWithALinkDoesNotLeaveTheReport) {
  OpenGroups(5, FastElection::kOn);
  for (const NodeId id : {2, 3, 4}) Stall(id, true);
  cluster_.RunFor(700);
  Report(2);
  Report(3);
  cluster_.RunFor(10);
  cluster_.network.Cut(FakeAddress(2), FakeAddress(3), 5 * kMs, 5 * kMs);
  Stall(3, false);
  cluster_.RunFor(100);
  Report(4);
  EXPECT_EQ(Candidates(1000), Nodes{});
}

TEST_F(ElectionsTest, HalfOfTheVotersIsNoMajority) {
  OpenAndKillLeader(4);
  Report(2);
  Report(3);
  EXPECT_EQ(Candidates(1050), Nodes{});
  Report(4, 101);
  EXPECT_EQ(Candidates(1), Nodes{4});
}

TEST_F(ElectionsTest, LateVoterWithBetterLogDoesNotSplitTheVotes) {
  OpenAndKillLeader(5);
  for (const NodeId id : {2, 3, 4}) Report(id);
  EXPECT_EQ(Candidates(19), Nodes{});
  EXPECT_EQ(Candidates(2), Nodes{2});
  Report(5, 101);
  EXPECT_EQ(Candidates(140), Nodes{});
}

TEST_F(ElectionsTest, LeaderThatIsHeardAgainWithdrawsTheReportsOfThousandsOfGroups) {
  constexpr GroupId kGroups = 3000;
  OpenGroups(3, FastElection::kOn, kGroups);
  for (const NodeId id : {2, 3}) Stall(id, true);
  cluster_.RunFor(700);
  Report(2);
  EXPECT_EQ(Candidates(10), Nodes{});
  Stall(2, false);
  cluster_.RunFor(1);
  Report(3);
  EXPECT_EQ(Candidates(300), Nodes{});
  Stall(2, true);
  cluster_.RunFor(700);
  Report(2);
  EXPECT_EQ(Candidates(10).size(), kGroups);
}

TEST_F(ElectionsTest, CandidateOfManyGroupsHasMoreTime) {
  constexpr GroupId kGroups = 4000;
  OpenAndKillLeader(3, kGroups);
  Report(2);
  Report(3);
  EXPECT_EQ(Candidates(1340).size(), kGroups);
  EXPECT_EQ(Candidates(30).size(), kGroups);
}

TEST_F(ElectionsTest, DeadVoterIsNotAwaited) {
  OpenAndKillLeader(5);
  nodes_[5]->Kill();
  for (const NodeId id : {2, 3, 4}) Report(id);
  EXPECT_EQ(Candidates(1), Nodes{2});
}

TEST_F(ElectionsTest, VoterWithoutTheOptionLeavesTheElectionToTheTimers) {
  OpenAndKillLeader(5);
  nodes_[5]->Kill();
  Start(5, FastElection::kOff);
  cluster_.RunFor(10);
  for (const NodeId id : {2, 3, 4}) Report(id);
  EXPECT_EQ(Candidates(1000), Nodes{});
}

TEST_F(ElectionsTest, ReportWithoutOwnEvidenceIsIgnored) {
  OpenGroups(3, FastElection::kOn);
  Stall(2, true);
  cluster_.RunFor(700);
  Confirm(3, voters_[2].losses.at(0), {kTerm, 100, {}});
  Report(2);
  EXPECT_EQ(Candidates(1000), Nodes{});
}

TEST_F(ElectionsTest, ReportsOfOtherTermsAndOfNonVotersDoNotCount) {
  OpenGroups(4, FastElection::kDirect);
  for (const NodeId id : {2, 3}) SetVoters(id, {1, 2, 3});
  nodes_[3]->node()->ReportLeader(0, kLeader, kTerm - 1);
  nodes_[kLeader]->Kill();
  cluster_.RunFor(1);
  for (const NodeId id : {2, 3, 4}) Report(id);
  EXPECT_EQ(Candidates(1000), Nodes{});
}

TEST_F(ElectionsTest, RepeatedConfirmationReplacesTheLogInTheReport) {
  OpenAndKillLeader(3);
  const LeaderLoss loss = voters_[3].losses.at(0);
  Report(3);
  cluster_.RunFor(10);
  Confirm(3, loss, {kTerm, 101, {}});
  Report(2);
  EXPECT_EQ(Candidates(1), Nodes{3});
}

TEST_F(ElectionsTest, VoterThatHearsTheLeaderAgainWithdrawsItsReport) {
  OpenGroups(5, FastElection::kOn);
  for (const NodeId id : {2, 3, 4}) Stall(id, true);
  cluster_.RunFor(700);
  Report(2);
  Report(3);
  cluster_.RunFor(10);
  Stall(3, false);
  cluster_.RunFor(1);
  Report(4);
  EXPECT_EQ(Candidates(1000), Nodes{});
}

TEST_F(ElectionsTest, ReportsThatAreLostWithALinkAreRepeated) {
  OpenAndKillLeader(3);
  cluster_.network.Cut(FakeAddress(2), FakeAddress(3), 5 * kMs, 5 * kMs);
  Report(2);
  Report(3);
  EXPECT_EQ(Candidates(110), Nodes{2});
}

TEST_F(ElectionsTest, NewLeaderEndsTheTurnsAndIsCountedWithItsPause) {
  OpenAndKillLeader(3);
  Report(2);
  Report(3);
  EXPECT_EQ(Candidates(4), Nodes{2});
  nodes_[2]->node()->ReportLeader(0, 2, kTerm + 1);
  EXPECT_EQ(Candidates(3), Nodes{});
  nodes_[3]->node()->ReportLeader(0, 2, kTerm + 1);
  EXPECT_EQ(Candidates(1000), Nodes{});
  const ElectionStatus status = nodes_[3]->Describe().elections;
  EXPECT_EQ(status.count[static_cast<int>(Evidence::kRefused)], 1u);
  EXPECT_EQ(status.pause_us[static_cast<int>(Evidence::kRefused)], 8000);
  EXPECT_EQ(ElectionText(status.last),
            "node 2 is the new leader of group 0 in term 8; evidence about node 1: refused; writes "
            "have paused for 8 ms");
}

TEST_F(ElectionsTest, ElectionCountsAlthoughTheReportArrivesWithItsWithdrawal) {
  OpenAndKillLeader(3);
  cluster_.network.Stall(FakeAddress(2), FakeAddress(3), true);
  Report(2);
  Report(3);
  EXPECT_EQ(Candidates(1), Nodes{2});
  nodes_[2]->node()->ReportLeader(0, 2, kTerm + 1);
  cluster_.RunFor(1);
  cluster_.network.Stall(FakeAddress(2), FakeAddress(3), false);
  cluster_.RunFor(1);
  nodes_[3]->node()->ReportLeader(0, 2, kTerm + 1);
  cluster_.Settle();
  EXPECT_EQ(nodes_[3]->Describe().elections.last.new_leader, 2u);
}

TEST_F(ElectionsTest, VoterThatWasAloneCountsNoElection) {
  OpenAndKillLeader(3);
  Report(2);
  cluster_.RunFor(1000);
  nodes_[2]->node()->ReportLeader(0, 3, kTerm + 1);
  cluster_.Settle();
  EXPECT_EQ(nodes_[2]->Describe().elections.last.new_leader, 0u);
}

TEST_F(ElectionsTest, LeadersOfManyGroupsAreSpread) {
  OpenAndKillLeader(3, /*groups=*/3000);
  Report(2);
  Report(3);
  cluster_.RunFor(5);
  EXPECT_EQ(voters_[2].campaigns.size() + voters_[3].campaigns.size(), 3000u);
  EXPECT_GT(voters_[2].campaigns.size(), 1400u);
  EXPECT_GT(voters_[3].campaigns.size(), 1400u);
}

TEST_F(ElectionsTest, LargestBatchOfReportsFitsIntoAControlFrame) {
  const VoterReport largest = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, true, true, true};
  const std::vector<VoterReport> reports(kVoterReportsMax, largest);
  EXPECT_LE(EncodeVoterReports(reports).size(), kHelloBytesMax);
}

}  // namespace
}  // namespace hawser
