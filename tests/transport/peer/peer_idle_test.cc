// Tests peers that become idle because nothing uses them (Options::peer_idle_ms).

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;

class PeerIdleTest : public ::testing::Test {
 protected:
  FakeNode* Add(NodeId id) {
    Options options = FakeOptions(id);
    options.peer_idle_ms = 5000;
    return cluster_.Add(options);
  }
  static bool Active(const FakeNode* node, NodeId peer) {
    return node->core().FindPeer(peer) != nullptr;
  }
  bool Connect() {
    a_->SetPeerOnDemand(2);
    b_->SetPeerOnDemand(1);
    a_->Start();
    b_->Start();
    return cluster_.RunUntil([&] { return !a_->raft.up.empty() && !b_->raft.up.empty(); });
  }
  // Returns true if a vote of `from` arrives.
  bool VoteArrives(FakeNode* from, FakeNode* to) {
    const size_t before = to->raft.messages.size();
    return from->Send(to->id(), 0, TestMessage(MessageType::kVote, 1)) == SendResult::kAccepted &&
           cluster_.RunUntil([&] { return to->raft.messages.size() > before; });
  }

  FakeCluster cluster_;
  FakeNode* const a_ = Add(1);
  FakeNode* b_ = Add(2);
};

TEST_F(PeerIdleTest, DeadPeerDisappearsAndComesBackWithTheNextMessage) {
  ASSERT_TRUE(Connect());
  b_->Kill();
  cluster_.RunFor(4000);
  EXPECT_TRUE(Active(a_, 2));
  cluster_.RunFor(2000);
  EXPECT_THAT(a_->Describe().peers, ::testing::IsEmpty());
  b_ = Add(2);
  b_->SetPeerOnDemand(1, {});
  b_->Start();
  cluster_.RunFor(4000);
  EXPECT_THAT(b_->raft.up, ::testing::IsEmpty());
  ASSERT_EQ(a_->Send(2, 0, TestMessage(MessageType::kApp, 1)), SendResult::kAccepted);
  EXPECT_TRUE(cluster_.RunUntil([&] { return b_->raft.messages.size() == 1; }));
}

TEST_F(PeerIdleTest, DeadPeerStaysWhileMessagesToItAreRefused) {
  ASSERT_TRUE(Connect());
  b_->Kill();
  for (int i = 0; i < 20; ++i) {
    cluster_.RunFor(1000);
    ASSERT_TRUE(Active(a_, 2));
    EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kApp, 1)), SendResult::kNotConnected);
  }
}

TEST_F(PeerIdleTest, CallKeepsItsPeerAndNamesWhyThereIsNoConnection) {
  a_->SetPeerOnDemand(3);
  a_->Start();
  std::string text;
  a_->Call(3, "echo", "", 20000,
           [&](const CallResult& result) { text = std::string(result.text); });
  ASSERT_TRUE(cluster_.RunUntil([&] { return !text.empty(); }, 21000));
  EXPECT_THAT(text, ::testing::HasSubstr("before the deadline; there is no connection: "));
  EXPECT_TRUE(cluster_.RunUntil([&] { return !Active(a_, 3); }));
}

TEST_F(PeerIdleTest, MessagesInOneDirectionKeepBothPeers) {
  ASSERT_TRUE(Connect());
  for (int i = 0; i < 5; ++i) {
    cluster_.RunFor(20000);
    ASSERT_TRUE(VoteArrives(a_, b_));
  }
  EXPECT_THAT(a_->raft.downs, ::testing::IsEmpty());
}

TEST_F(PeerIdleTest, StatusCallsDoNotKeepAConnectedPeer) {
  ASSERT_TRUE(Connect());
  for (int i = 0; i < 29; ++i) {
    a_->Call(2, kStatusEndpoint, "", 1000, [](const CallResult&) {});
    b_->Call(1, kStatusEndpoint, "", 1000, [](const CallResult&) {});
    cluster_.RunFor(1000);
  }
  EXPECT_TRUE(Active(a_, 2) && Active(b_, 1));
  cluster_.RunFor(2000);
  EXPECT_FALSE(Active(a_, 2) || Active(b_, 1));
  EXPECT_THAT(a_->raft.downs, ElementsAre(CloseReason::kDrained));
  // An idle peer is not an unknown one, which the handlers would refuse.
  EXPECT_TRUE(VoteArrives(b_, a_));
  EXPECT_FALSE(a_->Describe(2).provisional);
}

TEST_F(PeerIdleTest, NodeThatIsProvisionalForItsPeerClosesFirstAndCanReturn) {
  b_->raft.unknown_peer = UnknownPeerVerdict::kUnlessRemoved;
  a_->SetPeerOnDemand(2);
  a_->Start();
  b_->Start();
  ASSERT_TRUE(VoteArrives(a_, b_));
  cluster_.RunFor(40000);
  EXPECT_THAT(b_->raft.downs, ElementsAre(CloseReason::kDrained));
  EXPECT_FALSE(Active(a_, 2) || Active(b_, 1));
  EXPECT_TRUE(VoteArrives(a_, b_));
}

TEST_F(PeerIdleTest, MorePeersThanPeersMaxCanBeAdded) {
  a_->Start();
  for (NodeId node = 10; node < 10 + a_->options().peers_max; ++node) a_->SetPeerOnDemand(node, {});
  a_->SetPeerOnDemand(2);
  b_->SetPeerOnDemand(1, {});
  b_->Start();
  EXPECT_TRUE(VoteArrives(a_, b_));
  EXPECT_TRUE(cluster_.RunUntil([&] { return a_->Describe().peers.size() == 1; }));
}

TEST_F(PeerIdleTest, IdlePeerCanBeUpdatedDrainedAndRemoved) {
  for (const NodeId node : {2, 3, 4}) a_->SetPeerOnDemand(node, {});
  a_->Start();
  cluster_.RunFor(6000);
  a_->UpdatePeer(2, {FakeAddress(2)});
  a_->DrainPeer(3);
  a_->RemovePeer(4);
  b_->SetPeerOnDemand(1, {});
  b_->Start();
  EXPECT_TRUE(VoteArrives(a_, b_));
  cluster_.RunFor(60000);
  EXPECT_TRUE(Active(a_, 3));
  EXPECT_EQ(a_->Send(4, 0, TestMessage(MessageType::kVote, 1)), SendResult::kUnknownPeer);
}

TEST_F(PeerIdleTest, PeerFromAddPeerStaysConnectedForANodeWithoutItsAddress) {
  a_->AddPeer(2);
  b_->AddPeer(1, {});
  a_->Start();
  b_->Start();
  cluster_.RunFor(100000);
  EXPECT_TRUE(VoteArrives(b_, a_));
  EXPECT_THAT(a_->raft.downs, ::testing::IsEmpty());
}

TEST_F(PeerIdleTest, PeerFromAddPeerIsDialedAgainAfterItHasClosedTheIdleStream) {
  a_->AddPeer(2);
  b_->SetPeerOnDemand(1, {});
  a_->Start();
  b_->Start();
  ASSERT_TRUE(cluster_.RunUntil([&] { return !b_->raft.downs.empty(); }, 40000));
  EXPECT_TRUE(cluster_.RunUntil([&] { return b_->raft.up.size() == 2; }));
}

TEST_F(PeerIdleTest, PeerThatLosesItsAddressesIsIdleAtOnceUnlessItIsConnected) {
  ASSERT_TRUE(Connect());
  a_->SetPeerOnDemand(3);
  a_->Call(
      3, "echo", "", 10, [](const CallResult&) {}, Lane::kUrgent);
  cluster_.RunFor(20);
  for (const NodeId node : {2, 3}) a_->SetPeerOnDemand(node, {});
  cluster_.RunFor(1);
  EXPECT_TRUE(Active(a_, 2));
  EXPECT_FALSE(Active(a_, 3));
}

TEST_F(PeerIdleTest, AddPeerMakesAPeerPermanentInEitherOrder) {
  a_->SetPeerOnDemand(3);
  a_->AddPeer(4);
  a_->SetPeerOnDemand(4);
  a_->SetPeerOnDemand(5);
  a_->Start();
  cluster_.RunFor(6000);
  ASSERT_FALSE(Active(a_, 3));
  a_->AddPeer(3);
  cluster_.RunFor(60000);
  EXPECT_TRUE(Active(a_, 3) && Active(a_, 4));
  EXPECT_FALSE(Active(a_, 5));
  a_->RemovePeer(4);
  a_->SetPeerOnDemand(4);
  cluster_.RunFor(6000);
  EXPECT_FALSE(Active(a_, 4));
}

TEST_F(PeerIdleTest, AppendRightAfterTheOtherNodeHasClosedTheIdleStreamArrives) {
  a_->AddPeer(2);
  b_->SetPeerOnDemand(1);
  a_->Start();
  b_->Start();
  ASSERT_TRUE(cluster_.RunUntil([&] { return !a_->raft.downs.empty(); }, 40000));
  ASSERT_EQ(a_->Send(2, 0, TestAppend(1).view()), SendResult::kAccepted);
  EXPECT_TRUE(cluster_.RunUntil([&] { return b_->raft.messages.size() == 1; }, 50));
  EXPECT_THAT(a_->raft.refusals, ::testing::IsEmpty());
  EXPECT_EQ(a_->raft.unreachable, 0u);
}

TEST_F(PeerIdleTest, PeerOnDemandConnectsOnlyWithItsNextMessageIfTheOtherNodeWasIdleFirst) {
  Options options = FakeOptions(3);
  options.peer_idle_ms = 100000;
  FakeNode* const patient = cluster_.Add(options);
  patient->SetPeerOnDemand(1);
  a_->SetPeerOnDemand(3);
  patient->Start();
  a_->Start();
  cluster_.RunFor(40000);
  EXPECT_EQ(patient->raft.up.size(), 1u);
  ASSERT_EQ(patient->Send(1, 0, TestAppend(1).view()), SendResult::kAccepted);
  EXPECT_TRUE(cluster_.RunUntil([&] { return a_->raft.messages.size() == 1; }, 50));
}

TEST_F(PeerIdleTest, AllLossesAreReportedAndStayInTheLedger) {
  a_->SetPeerOnDemand(2);
  a_->Start();
  for (uint64_t i = 0; i < 3; ++i) {
    ASSERT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote, i)), SendResult::kAccepted);
    cluster_.RunFor(1500);
  }
  ASSERT_TRUE(cluster_.RunUntil([&] { return !Active(a_, 2); }));
  EXPECT_EQ(a_->raft.lost, 3u);
  a_->SetPeerOnDemand(2);
  cluster_.RunFor(1);
  EXPECT_EQ(a_->Describe(2).ledger.lost_total().messages, 3u);
}

TEST_F(PeerIdleTest, PeersOnDemandLeaveRoomForAnUnknownNode) {
  a_->raft.unknown_peer = UnknownPeerVerdict::kUnlessRemoved;
  for (NodeId node = 10; node < 10 + a_->options().peers_max; ++node) a_->SetPeerOnDemand(node, {});
  a_->Start();
  b_->AddPeer(1);
  b_->Start();
  EXPECT_TRUE(cluster_.RunUntil([&] { return !b_->raft.up.empty(); }, 1000));
}

TEST_F(PeerIdleTest, ManyPeersOnDemandConnectInStepsAndOneWithAMessageComesFirst) {
  const auto dialed = [this] {
    int count = 0;
    for (const PeerStatus& peer : a_->Describe().peers) {
      count += peer.state != PeerState::kIdle || peer.reason != CloseReason::kNone;
    }
    return count;
  };
  b_->SetPeerOnDemand(1, {});
  b_->Start();
  for (NodeId node = 10; node < 310; ++node) a_->SetPeerOnDemand(node);
  a_->Start();
  cluster_.RunFor(10);
  EXPECT_EQ(dialed(), 64);
  a_->SetPeerOnDemand(2);
  ASSERT_EQ(a_->Send(2, 0, TestAppend(1).view()), SendResult::kAccepted);
  EXPECT_TRUE(cluster_.RunUntil([&] { return b_->raft.messages.size() == 1; }, 70));
  cluster_.RunFor(250);
  EXPECT_EQ(dialed(), 301);
}

TEST_F(PeerIdleTest, PeersOnDemandBeyondAThousandBeginAsIdle) {
  b_->SetPeerOnDemand(1, {});
  b_->Start();
  for (NodeId node = 10; node < 3000; ++node) a_->SetPeerOnDemand(node);
  a_->SetPeerOnDemand(2);
  a_->Start();
  cluster_.RunFor(10);
  EXPECT_EQ(a_->Describe().peers.size(), 1024u);
  EXPECT_TRUE(VoteArrives(a_, b_));
}

TEST_F(PeerIdleTest, MessageFromBeforeTheRemovalDoesNotReachThePeerThatIsAddedAgain) {
  b_->AddPeer(1, {});
  b_->Start();
  a_->Start();
  a_->AddPeer(2, {FakeAddress(9)});
  ASSERT_EQ(a_->SendFromOtherThread(2, 0, TestAppend(1).view()), SendResult::kAccepted);
  a_->RemovePeer(2);
  a_->AddPeer(2);
  ASSERT_EQ(a_->SendFromOtherThread(2, 0, TestAppend(2).view()), SendResult::kAccepted);
  cluster_.RunFor(1000);
  ASSERT_EQ(b_->raft.messages.size(), 1u);
  EXPECT_EQ(b_->raft.messages[0].index, 2u);
}

}  // namespace
}  // namespace hawser
