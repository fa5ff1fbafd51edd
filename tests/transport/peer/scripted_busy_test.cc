// Tests that a node does not blame its peer for time in which the node itself did not read.

#include <gtest/gtest.h>

#include "tests/transport/peer/scripted_peer.h"

namespace hawser {
namespace {

class ScriptedBusyTest : public ScriptedPeerTest {
 protected:
  // Runs the timers as after a callback that has taken longer than each timeout. What the peer
  // delivers next stands for frames that have arrived during the callback.
  void BeBusy() {
    Pause(11000);
    Settle();
  }
};

TEST_F(ScriptedBusyTest, ConnectionStaysIfHelloWaitsToBeRead) {
  StartNode();
  ScriptedLink* const link = Connect();
  BeBusy();
  ASSERT_FALSE(link->closed);
  StartEpochs(Greet(link));
}

// The peer sends messages on such a link already.
TEST_F(ScriptedBusyTest, AcceptedLinkStaysIfCommitWaitsToBeRead) {
  StartNode();
  ScriptedLink* const link = Greet(Connect());
  BeBusy();
  ASSERT_FALSE(link->closed);
  StartEpochs(link);
}

TEST_F(ScriptedBusyTest, ConnectionWithoutHelloIsClosedAfterRestOfTimeout) {
  StartNode();
  const ScriptedLink* const link = Connect();
  RunFor(500);
  BeBusy();
  RunFor(1399);
  EXPECT_FALSE(link->closed);
  RunFor(1);
  EXPECT_EQ(link->reason, CloseReason::kHelloTimeout);
}

TEST_F(ScriptedBusyTest, SecondProcessDoesNotReplaceOneWhosePongWaitsToBeRead) {
  ScriptedLink* const old = Open();
  old->pong_delay_ns = 11001 * kMs;
  ++incarnation_;
  ScriptedLink* const second = Greet(Connect());
  BeBusy();
  RunFor(1);
  EXPECT_EQ(second->reason, CloseReason::kDuplicateNode);
  EXPECT_FALSE(old->closed);
}

TEST_F(ScriptedBusyTest, PeerWhosePongWaitsToBeReadIsNotStalled) {
  ScriptedLink* const link = Open();
  link->responds = false;
  AwaitPing(link);
  BeBusy();
  EXPECT_FALSE(Status().stalled);
}

TEST_F(ScriptedBusyTest, OldLinkStaysIfSwitchWaitsToBeRead) {
  OpenBoth(LinkKind::kRdma);
  rdma_->DeliverStart(2, grpc_->fence());
  rdma_->DeliverVote(1);
  Settle();
  BeBusy();
  grpc_->DeliverSwitch(2);
  Settle();
  EXPECT_FALSE(grpc_->closed);
  EXPECT_EQ(raft_.messages.size(), 1u);
}

TEST_F(ScriptedBusyTest, NothingIsFencedIfStartWaitsToBeRead) {
  OpenBoth(LinkKind::kGrpc);
  grpc_->DeliverSwitch(2);
  Settle();
  BeBusy();
  EXPECT_EQ(rdma_->Count(FrameType::kFence), 0u);
}

TEST_F(ScriptedBusyTest, ReplacedLinkStaysIfLastPingOfPeerWaitsToBeRead) {
  ScriptedLink* const old = Open();
  ScriptedLink* const link = AddLink(LinkKind::kGrpc);
  old->DeliverSwitch(++epoch_);
  link->DeliverStart(epoch_, old->fence());
  RunFor(10);
  BeBusy();
  EXPECT_FALSE(old->closed);
  RunFor(options_.tuning.switch_timeout_ms);
  EXPECT_EQ(old->reason, CloseReason::kReplaced);
}

TEST_F(ScriptedBusyTest, DrainDeliversLastMessageThatWaitsToBeRead) {
  ScriptedLink* const link = Open();
  ASSERT_TRUE(node_->DrainPeer(peer_).ok());
  RunFor(10);
  BeBusy();
  link->DeliverVote(1);
  link->Deliver(FrameType::kControl, EncodeDrain(DrainStep::kDone, 1));
  RunFor(100);
  EXPECT_EQ(raft_.messages.size(), 1u);
  EXPECT_EQ(link->reason, CloseReason::kDrained);
}

}  // namespace
}  // namespace hawser
