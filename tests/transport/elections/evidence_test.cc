// Tests what counts as evidence about the process of a peer, and what does not.

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"
#include "tests/transport/elections/election_cluster.h"

namespace hawser {
namespace {

class EvidenceTest : public ElectionCluster {
 protected:
  // Returns what node 2 has learned after `ms` more milliseconds.
  const Events& After(int64_t ms) {
    cluster_.RunFor(ms);
    return voters_[2].events;
  }
  void Reset() { cluster_.network.Cut(FakeAddress(kLeader), FakeAddress(2)); }
  void SendFromLeader() {
    ASSERT_EQ(nodes_[kLeader]->Send(2, 0, TestAppend(1, "data").view()), SendResult::kAccepted);
  }
};

TEST_F(EvidenceTest, KilledProcessOnDirectNetworkRefusesAtOnce) {
  Open(2, FastElection::kDirect);
  nodes_[kLeader]->Kill();
  EXPECT_EQ(After(1), Events{"refused"});
  EXPECT_EQ(After(10000), Events{"refused"});
}

TEST_F(EvidenceTest, ProcessThatHasJustReturnedRefusesAtOnce) {
  Open(2, FastElection::kDirect);
  nodes_[kLeader]->Kill();
  cluster_.RunFor(10000);
  Start(kLeader, FastElection::kDirect);
  cluster_.RunFor(2);
  nodes_[kLeader]->Kill();
  EXPECT_EQ(After(1), (Events{"refused", "restarted", "heard", "refused"}));
}

TEST_F(EvidenceTest, KilledProcessBehindProxyIsSilentExactlyAtTheLimit) {
  Open(2, FastElection::kOn);
  SendFromLeader();
  cluster_.RunFor(1);
  nodes_[kLeader]->Kill();
  EXPECT_EQ(After(598), Events{"message"});
  EXPECT_EQ(After(3), (Events{"message", "silent"}));
}

TEST_F(EvidenceTest, ThousandResetsAreNoEvidence) {
  Open(2, FastElection::kDirect);
  for (int i = 0; i < 1000; ++i) {
    Reset();
    ASSERT_EQ(After(1 + i % 50), Events{});
  }
  EXPECT_GT(nodes_[2]->Describe(kLeader).connects, 700u);
}

TEST_F(EvidenceTest, RefusalAtAddressThatNeverWorkedIsNoEvidence) {
  cluster_.network.RefuseDials(FakeAddress(kLeader), true);
  Open(2, FastElection::kDirect);
  cluster_.network.Cut(FakeAddress(kLeader), FakeAddress(2), /*a_notices_ns=*/100 * kMs);
  EXPECT_EQ(After(1000), Events{});
}

TEST_F(EvidenceTest, RefusalAtNewAddressIsNoEvidence) {
  Open(2, FastElection::kDirect);
  nodes_[2]->UpdatePeer(kLeader, {"wrong:1"});
  cluster_.network.Cut(FakeAddress(kLeader), FakeAddress(2), /*a_notices_ns=*/100 * kMs);
  EXPECT_EQ(After(1000), Events{});
}

TEST_F(EvidenceTest, RefusalsCountOnlyIfAllAddressesRefuse) {
  Open(2, FastElection::kDirect);
  nodes_[2]->UpdatePeer(kLeader, {FakeAddress(kLeader), "wrong:1"});
  cluster_.RunFor(100);
  cluster_.network.Cut(FakeAddress(kLeader), FakeAddress(2), /*a_notices_ns=*/100 * kMs);
  EXPECT_EQ(After(1000), Events{});
  nodes_[kLeader]->Kill();
  EXPECT_EQ(After(3), Events{"refused"});
}

TEST_F(EvidenceTest, StopAfterResignIsReportedAfterTheLastMessage) {
  rdma_ports_ = 1;
  Open(2, FastElection::kOn);
  cluster_.network.SetDelay(FakeAddress(kLeader) + "/rdma", FakeAddress(2) + "/rdma", 5 * kMs);
  SendFromLeader();
  cluster_.Settle();
  nodes_[kLeader]->node()->Resign();
  nodes_[kLeader]->Stop();
  EXPECT_EQ(After(6), (Events{"message", "stopped"}));
}

TEST_F(EvidenceTest, StopWithoutResignIsOnlySilence) {
  Open(2, FastElection::kDirect);
  nodes_[kLeader]->Stop();
  EXPECT_EQ(After(590), Events{});
  EXPECT_EQ(After(20), Events{"silent"});
}

TEST_F(EvidenceTest, RestartNamesTheOldProcessBeforeTheNewOneIsHeard) {
  Open(2, FastElection::kOn);
  const uint64_t incarnation = nodes_[kLeader]->Describe().incarnation;
  nodes_[kLeader]->Kill();
  Start(kLeader, FastElection::kOn);
  SendFromLeader();
  EXPECT_EQ(After(1000), (Events{"restarted", "heard", "message"}));
  EXPECT_EQ(voters_[2].lost_incarnation, incarnation);
}

TEST_F(EvidenceTest, SilentProcessIsHeardBeforeItsNextMessage) {
  Open(2, FastElection::kOn);
  Stall(2, true);
  SendFromLeader();
  EXPECT_EQ(After(700), Events{"silent"});
  Stall(2, false);
  EXPECT_EQ(After(10), (Events{"silent", "heard", "message"}));
}

TEST_F(EvidenceTest, PauseOfBothNodesIsNoSilence) {
  Open(2, FastElection::kOn);
  nodes_[2]->Spend(3000 * kMs);
  nodes_[kLeader]->Spend(3200 * kMs);
  EXPECT_EQ(After(5000), Events{});
}

TEST_F(EvidenceTest, TimeInWhichNodeOnlySendsIsNoSilence) {
  Open(2, FastElection::kOn);
  cluster_.Forget(nodes_[2]);
  for (int i = 0; i < 20; ++i) {
    cluster_.RunFor(50);
    ASSERT_TRUE(nodes_[2]->node()->SendTogether([] {}));
  }
  cluster_.Drive(nodes_[2]);
  EXPECT_EQ(After(1000), Events{});
}

TEST_F(EvidenceTest, FailoverFromRdmaAndNewCertificatesAreNoEvidence) {
  rdma_ports_ = 1;
  Open(2, FastElection::kDirect);
  cluster_.network.Stall(FakeAddress(kLeader) + "/rdma", FakeAddress(2) + "/rdma", true);
  cluster_.RunFor(1000);
  EXPECT_EQ(nodes_[kLeader]->Describe(2).fallbacks, 1u);
  nodes_[kLeader]->ChangeCertificates();
  EXPECT_EQ(After(10000), Events{});
}

TEST_F(EvidenceTest, PeerWithoutTheOptionIsNeverFoundGone) {
  ids_ = {1, 2};
  Start(kLeader, FastElection::kOff);
  Start(2, FastElection::kDirect);
  cluster_.RunFor(500);
  nodes_[kLeader]->Kill();
  EXPECT_EQ(After(10000), Events{"unwatched"});
}

TEST_F(EvidenceTest, SuccessorWithoutTheOptionEndsTheAbsenceOfItsNode) {
  Open(2, FastElection::kOn);
  nodes_[kLeader]->Kill();
  Start(kLeader, FastElection::kOff);
  EXPECT_EQ(After(1000), (Events{"restarted", "heard", "unwatched"}));
}

TEST_F(EvidenceTest, SuccessorOfAProcessThatHasNotResignedWaitsForItsSilence) {
  Open(2, FastElection::kOn);
  nodes_[kLeader]->Stop();
  Start(kLeader, FastElection::kOn);
  EXPECT_EQ(After(490), Events{});
  EXPECT_EQ(After(130), (Events{"silent", "restarted", "heard"}));
}

TEST_F(EvidenceTest, SuccessorOfAProcessThatLeadsNothingDoesNotWait) {
  Open(2, FastElection::kOn);
  ASSERT_TRUE(nodes_[2]->node()->SetMembers(0, {{1, true, ""}, {2, true, ""}}).ok());
  nodes_[kLeader]->Stop();
  Start(kLeader, FastElection::kOn);
  EXPECT_EQ(After(10), (Events{"unwatched", "heard"}));
}

TEST_F(EvidenceTest, RemovedPeerBecomesSilent) {
  Open(2, FastElection::kOn);
  ASSERT_TRUE(nodes_[2]->node()->RemovePeer(kLeader).ok());
  EXPECT_EQ(After(490), Events{});
  EXPECT_EQ(After(120), Events{"silent"});
}

TEST_F(EvidenceTest, PeerThatIsAddedAgainAtOnceIsNoEvidence) {
  Open(2, FastElection::kOn);
  ASSERT_TRUE(nodes_[2]->node()->RemovePeer(kLeader).ok());
  nodes_[2]->AddPeer(kLeader);
  EXPECT_EQ(After(3000), Events{});
}

TEST_F(EvidenceTest, IdlePeerBecomesSilent) {
  Start(kLeader, FastElection::kOn);
  Start(2, FastElection::kOn);
  ASSERT_TRUE(nodes_[2]->node()->SetPeerOnDemand(kLeader, {FakeAddress(kLeader)}).ok());
  EXPECT_EQ(After(1000), Events{"heard"});
  EXPECT_EQ(After(40000), (Events{"heard", "silent"}));
}

TEST_F(EvidenceTest, TwinProvesNothingAboutTheProcessBesideWhichItHasRun) {
  Open(2, FastElection::kOn);
  RawPeer twin(&cluster_.network, kLeader + 10);
  cluster_.Drive(&twin);
  const auto greet = [&] {
    twin.Dial(2);
    cluster_.RunFor(1);
    Hello hello = twin.MakeHello(2);
    hello.node_id = kLeader;
    hello.features |= kFeatureElections | kFeatureLastingReports;
    twin.SendHello(hello);
    cluster_.RunFor(5);
  };
  greet();
  ASSERT_EQ(twin.closed, CloseReason::kDuplicateNode);
  Reset();
  cluster_.network.DropPackets(FakeAddress(kLeader), FakeAddress(2),
                               cluster_.network.now_ns() + 10000 * kMs);
  greet();
  EXPECT_EQ(twin.Find(FrameType::kHello), nullptr);
  EXPECT_EQ(After(700), Events{"silent"});
  EXPECT_NE(twin.Find(FrameType::kHello), nullptr);
  cluster_.Forget(&twin);
}

TEST_F(EvidenceTest, NodeWithoutTheOptionGetsNoEvidence) {
  ids_ = {1, 2};
  Start(kLeader, FastElection::kDirect);
  Start(2, FastElection::kOff);
  cluster_.RunFor(500);
  nodes_[kLeader]->node()->Resign();
  nodes_[kLeader]->Stop();
  EXPECT_EQ(After(10000), Events{});
}

TEST_F(EvidenceTest, StatusNamesThePeerThatLacksFastElection) {
  Open(3, FastElection::kOn);
  nodes_[3]->Kill();
  Start(3, FastElection::kOff);
  cluster_.RunFor(3000);
  EXPECT_TRUE(nodes_[2]->Describe(3).lacks_fast_election);
  EXPECT_FALSE(nodes_[2]->Describe(kLeader).lacks_fast_election);
  EXPECT_FALSE(nodes_[3]->Describe(2).lacks_fast_election);
}

}  // namespace
}  // namespace hawser
