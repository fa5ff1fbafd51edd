// Tests the frames with which a node ends, starts and moves epochs. See "Epochs" in
// docs/reference/wire_format.md.

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/transport/peer/scripted_peer.h"

namespace hawser {
namespace {

class ScriptedEpochsTest : public ScriptedPeerTest {
 protected:
  void RequestFence(ScriptedLink* link, uint32_t epoch) {
    link->Deliver(FrameType::kControl, EncodeFenceRequest(epoch));
    Settle();
  }
  // Returns the credit that the node grants in its response to a PING, without that of the PING.
  uint32_t Grant(ScriptedLink* link) {
    link->Deliver(FrameType::kPing, "12345678");
    Settle();
    return link->Last(FrameType::kPong).header.credit - ++pings_;
  }
  // Makes the node use the credit of `link` until only the reserved units are left.
  void ExhaustCredit(ScriptedLink* link) {
    link->grants = false;
    while (Status().links[link == rdma_].credit_units_left > kCreditLeftByUrgentAndControl) {
      Grant(link);
    }
  }
  void GrantMore(ScriptedLink* link) {
    link->credit += 100;
    link->Deliver(FrameType::kAck);
    Settle();
  }
  // Calls an endpoint that responds with `response`.
  void CallNode(ScriptedLink* link, const std::string& response) {
    node_->ShareStatus(response);
    Settle();
    EntryView entry;
    link->DeliverMessage(ViewOf(CallRequest{1, 0, kStatusEndpoint, ""}, &entry));
    Settle();
  }
  // Runs for `ms`, in which the peer sends an ACK every 100 ms.
  void RunWithAcks(ScriptedLink* link, int ms) {
    for (int i = 100; i <= ms; i += 100) link->Deliver(FrameType::kAck, "", i * kMs);
    RunFor(ms);
  }

  uint32_t pings_ = 0;
};

// --- The node receives ---

TEST_F(ScriptedEpochsTest, RequestedFenceReportsWhatWasConsumed) {
  ScriptedLink* const link = Open();
  link->DeliverVote(1);
  link->DeliverVote(2);
  RunFor(500);
  RequestFence(link, 1);
  ASSERT_EQ(link->Count(FrameType::kFence), 2u);
  EXPECT_EQ(link->Last(FrameType::kFence).body, FenceBody(1, 2, link->fence()));
  EXPECT_EQ(Status().state, PeerState::kSettling);
  EXPECT_EQ(Status().since_ms, 0);
  EXPECT_EQ(Status().fallbacks, 0u) << "there is no other link";
}

TEST_F(ScriptedEpochsTest, RequestOnBothLinksForUnknownEpochCausesOneFence) {
  OpenBoth(LinkKind::kGrpc);
  RequestFence(grpc_, 7);
  RequestFence(rdma_, 7);
  EXPECT_EQ(rdma_->Count(FrameType::kFence), 1u);
  EXPECT_EQ(Status().fallbacks, 0u) << "no message has used RDMA";
}

TEST_F(ScriptedEpochsTest, FencesInBothDirectionsCountAsOneFallback) {
  OpenBoth(LinkKind::kRdma);
  Fence(grpc_);
  ASSERT_EQ(Status().state, PeerState::kUp);
  RequestFence(grpc_, 1);
  EXPECT_EQ(Status().fallbacks, 1u);
}

TEST_F(ScriptedEpochsTest, FramesOfFencedEpochAreDroppedAndTheirCreditIsGranted) {
  ScriptedLink* const link = Open();
  RequestFence(link, 1);
  const uint32_t granted = Grant(link);
  link->DeliverVote(1);
  link->DeliverVote(2);
  EXPECT_EQ(Grant(link), granted + 2);
  EXPECT_EQ(link->Last(FrameType::kPong).header.ack, 0u);
  link->DeliverStart(2, link->fence());
  Grant(link);
  EXPECT_EQ(link->Last(FrameType::kPong).header.ack, 2u);
  link->DeliverVote(3);
  Settle();
  ASSERT_EQ(raft_.messages.size(), 1u);
  EXPECT_EQ(raft_.messages[0].index, 3u);
}

TEST_F(ScriptedEpochsTest, FramesAfterStartForOlderFenceAreDropped) {
  StartNode();
  ScriptedLink* const link = Fence(Greet(Connect()));
  const uint32_t older = link->fence();
  RequestFence(link, 1);
  link->DeliverStart(1, older);
  link->DeliverVote(1);
  link->DeliverStart(2, link->fence());
  link->DeliverVote(2);
  Settle();
  ASSERT_EQ(raft_.messages.size(), 1u);
  EXPECT_EQ(raft_.messages[0].index, 2u);
}

TEST_F(ScriptedEpochsTest, FenceWithoutResponseIsRepeatedOnNewLink) {
  ScriptedLink* const link = Open();
  RequestFence(link, 1);
  EXPECT_EQ(AddLink(LinkKind::kRdma)->fence(), link->fence());
}

TEST_F(ScriptedEpochsTest, FenceIsSentAsSoonAsThereIsCredit) {
  ScriptedLink* const link = Open();
  ExhaustCredit(link);
  RequestFence(link, 1);
  EXPECT_EQ(link->Count(FrameType::kFence), 1u);
  GrantMore(link);
  EXPECT_EQ(link->Count(FrameType::kFence), 2u);
}

TEST_F(ScriptedEpochsTest, FenceDropsResponsesThatWereNotSent) {
  ScriptedLink* const link = Open();
  link->has_room = false;
  CallNode(link, "done");
  ASSERT_EQ(Status().ledger.queued.messages, 1u);
  RequestFence(link, 1);
  EXPECT_EQ(Status().ledger.queued.messages, 0u);
}

TEST_F(ScriptedEpochsTest, ResponseThatWasSentInPartEndsWithLastLink) {
  ScriptedLink* const link = Open();
  link->acknowledges = false;
  CallNode(link, std::string(1 << 20, 'x'));
  RequestFence(link, 1);
  ASSERT_EQ(Status().ledger.queued.messages, 1u);
  link->Fail();
  Settle();
  EXPECT_EQ(Status().ledger.queued.messages, 0u);
}

// --- The peer moves to another link ---

TEST_F(ScriptedEpochsTest, HeldFramesAreNotAcknowledgedAndFenceGrantsTheirCredit) {
  OpenBoth(LinkKind::kGrpc);
  rdma_->DeliverStart(2, grpc_->fence());
  const uint32_t granted = Grant(rdma_);
  rdma_->DeliverVote(1);
  rdma_->DeliverVote(2);
  EXPECT_EQ(Grant(rdma_), granted);
  EXPECT_EQ(rdma_->Last(FrameType::kPong).header.ack, 0u);
  RequestFence(grpc_, 2);
  EXPECT_EQ(Grant(rdma_), granted + 2);
  EXPECT_TRUE(raft_.messages.empty());
}

TEST_F(ScriptedEpochsTest, MalformedHeldFrameClosesItsLink) {
  OpenBoth(LinkKind::kGrpc);
  rdma_->DeliverStart(2, grpc_->fence());
  rdma_->DeliverData(Lane::kAppend, "abcdef");
  Settle();
  EXPECT_FALSE(rdma_->closed);
  grpc_->DeliverSwitch(2);
  Settle();
  EXPECT_EQ(rdma_->reason, CloseReason::kBadMessage);
  EXPECT_FALSE(grpc_->closed);
}

TEST_F(ScriptedEpochsTest, SwitchWithoutStartIsFencedInTime) {
  options_.tuning.switch_timeout_ms = 30;
  OpenBoth(LinkKind::kGrpc);
  grpc_->DeliverSwitch(2);
  RunFor(29);
  EXPECT_EQ(rdma_->Count(FrameType::kFence), 0u);
  RunFor(1);
  EXPECT_EQ(rdma_->Count(FrameType::kFence), 1u);
  EXPECT_EQ(Status().state, PeerState::kSettling);
}

TEST_F(ScriptedEpochsTest, StartWithoutSwitchClosesOldLinkInTime) {
  options_.tuning.switch_timeout_ms = 30;
  OpenBoth(LinkKind::kRdma);
  rdma_->DeliverStart(2, grpc_->fence());
  RunFor(29);
  EXPECT_FALSE(grpc_->closed);
  RunFor(1);
  EXPECT_EQ(grpc_->reason, CloseReason::kLinkError);
}

TEST_F(ScriptedEpochsTest, FrameBeforeMissingSwitchGivesOldLinkOneMoreTimeout) {
  options_.tuning.switch_timeout_ms = 30;
  OpenBoth(LinkKind::kRdma);
  rdma_->DeliverStart(2, grpc_->fence());
  grpc_->DeliverVote(1);
  RunFor(59);
  EXPECT_FALSE(grpc_->closed);
  RunFor(1);
  EXPECT_EQ(grpc_->reason, CloseReason::kLinkError);
}

TEST_F(ScriptedEpochsTest, LinkAfterLossBetweenSwitchAndStartBeginsWithFence) {
  ScriptedLink* const link = Open();
  link->DeliverSwitch(2);
  link->Fail();
  EXPECT_EQ(AddLink(LinkKind::kGrpc)->Count(FrameType::kFence), 1u);
}

// --- The node sends ---

TEST_F(ScriptedEpochsTest, LossOfSendingLinkIsShownUntilRequestedFenceArrives) {
  OpenBoth(LinkKind::kRdma);
  const uint32_t epoch = Status().send_epoch;
  rdma_->Fail();
  Settle();
  EXPECT_EQ(Status().state, PeerState::kSettling);
  EXPECT_EQ(Status().reason_text, "the link has failed");
  for (const ScriptedLink* link : {grpc_, AddLink(LinkKind::kRdma)}) {
    const std::vector<Control> requests = link->Controls(Control::Kind::kFenceRequest);
    ASSERT_EQ(requests.size(), 1u);
    EXPECT_EQ(requests[0].epoch, epoch);
  }
  Fence(grpc_);
  EXPECT_EQ(Status().state, PeerState::kUp);
}

TEST_F(ScriptedEpochsTest, EachFenceGetsStartAtOnceAndPingAfterIt) {
  StartNode();
  ScriptedLink* const link = Fence(Greet(Connect()));
  RunFor(10);
  Fence(Fence(link));
  EXPECT_EQ(link->Count(FrameType::kStart), 3u);
  EXPECT_EQ(link->Count(FrameType::kPing, now_ns()), 1u);
  const int64_t started_ns = now_ns();
  RunFor(1);
  EXPECT_EQ(link->Count(FrameType::kPing, started_ns), 2u) << "one follows the first PONG";
}

TEST_F(ScriptedEpochsTest, MessageAcceptedInTurnOfFenceIsSentInNextEpoch) {
  ScriptedLink* const link = Open();
  raft_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    Send(TestMessage(MessageType::kVoteResp));
  };
  link->DeliverVote(1);
  Fence(link);
  EXPECT_EQ(raft_.lost, 0u);
  EXPECT_EQ(link->Last(FrameType::kStart).header.sequence, 0u);
  EXPECT_EQ(link->Count(FrameType::kData), 1u);
}

TEST_F(ScriptedEpochsTest, FenceEndsWaitForLostAppendAndCall) {
  ScriptedLink* const link = Open();
  link->acknowledges = false;
  link->DeliverMessage(TestMessage(MessageType::kAppResp, 4));
  Send(TestAppend(4).view());
  std::optional<CallStatus> ended;
  node_->Call(
      peer_, "work", "", kNever, [&](CallResult result) { ended = result.status; }, Lane::kUrgent);
  RunFor(150);
  EXPECT_GT(Status().append_waiting_ms, 0);
  EXPECT_GT(Status().response_waiting_ms, 0);
  Fence(link);
  EXPECT_EQ(Status().append_waiting_ms, 0);
  EXPECT_EQ(Status().response_waiting_ms, 0);
  EXPECT_TRUE(ended == CallStatus::kUnavailable);
  node_.reset();
}

// --- The node moves to another link ---

TEST_F(ScriptedEpochsTest, SwitchFollowsLastMessageAndEndsWithPongOnOldLink) {
  OpenBoth(LinkKind::kRdma);
  EXPECT_EQ(Logged("peer 1: now uses rdma"), 1);
  rdma_->pong_delay_ns = 3 * kMs;
  Send(TestAppend(1).view());
  Pin(LinkKind::kGrpc);
  EXPECT_EQ(rdma_->Last(FrameType::kSwitch).header.sequence, 1u);
  EXPECT_EQ(rdma_->Count(FrameType::kPing, now_ns()), 1u);
  EXPECT_EQ(grpc_->Count(FrameType::kPing, now_ns()), 1u);
  EXPECT_EQ(Logged("peer 1: now uses grpc"), 1);
  RunFor(2);
  EXPECT_EQ(Status().selector_state, SelectorState::kDraining);
  RunFor(1);
  EXPECT_EQ(Status().selector_state, SelectorState::kOnGrpc);
}

TEST_F(ScriptedEpochsTest, SwitchEndsWithAcknowledgementThatFollowsPong) {
  OpenBoth(LinkKind::kRdma);
  rdma_->acknowledges = false;
  Send(TestAppend(1).view());
  Pin(LinkKind::kGrpc);
  RunFor(5);
  EXPECT_EQ(Status().selector_state, SelectorState::kDraining);
  rdma_->ack = 1;
  rdma_->Deliver(FrameType::kAck);
  Settle();
  EXPECT_EQ(Status().selector_state, SelectorState::kOnGrpc);
}

TEST_F(ScriptedEpochsTest, SwitchWaitsForCredit) {
  OpenBoth(LinkKind::kRdma);
  ExhaustCredit(grpc_);
  Pin(LinkKind::kGrpc);
  EXPECT_EQ(Status().switches, 1u);
  GrantMore(grpc_);
  EXPECT_EQ(Status().switches, 2u);
  EXPECT_EQ(Status().link, LinkKind::kGrpc);
}

// --- Epochs that do not start ---

TEST_F(ScriptedEpochsTest, LinkIsClosedIfPeerDoesNotRespondToFence) {
  ScriptedLink* const link = Open();
  RunFor(6000);
  RequestFence(link, 1);
  RunFor(4800);
  EXPECT_FALSE(link->closed);
  RunFor(400);
  EXPECT_EQ(link->reason, CloseReason::kHelloTimeout);
}

TEST_F(ScriptedEpochsTest, EachNewFenceRestartsTimeToStart) {
  ScriptedLink* const link = Open();
  RequestFence(link, 1);
  RunFor(3000);
  RequestFence(link, 2);
  RunFor(3000);
  Fence(link);
  RunFor(4800);
  EXPECT_FALSE(link->closed);
  RunFor(400);
  EXPECT_TRUE(link->closed);
}

TEST_F(ScriptedEpochsTest, BusyPeerGetsMoreTimeToStart) {
  ScriptedLink* const link = Open();
  link->responds = false;
  RequestFence(link, 1);
  RunWithAcks(link, 8000);
  link->DeliverStart(2, link->fence());
  Settle();
  EXPECT_EQ(Status().state, PeerState::kUp);
}

// --- Drains ---

TEST_F(ScriptedEpochsTest, IdleNodeRespondsToDrainAtOnce) {
  ScriptedLink* const link = Open();
  link->Deliver(FrameType::kControl, EncodeDrain(DrainStep::kAsk, 1));
  Settle();
  ASSERT_EQ(link->Controls(Control::Kind::kDrain).size(), 1u);
  EXPECT_EQ(link->Controls(Control::Kind::kDrain)[0].drain_step, DrainStep::kDone);
}

TEST_F(ScriptedEpochsTest, DrainIsRequestedOnNewLinkAndAgainAfterLossOfLink) {
  const ScriptedLink* const grpc = Open();
  ASSERT_TRUE(node_->DrainPeer(peer_).ok());
  ScriptedLink* const rdma = AddLink(LinkKind::kRdma);
  EXPECT_EQ(rdma->Controls(Control::Kind::kDrain).size(), 1u);
  rdma->Fail();
  Settle();
  EXPECT_EQ(grpc->Controls(Control::Kind::kDrain).size(), 2u);
}

// The peer may have accepted messages while it had no link.
TEST_F(ScriptedEpochsTest, DrainNeedsNewResponseAfterLossOfAllLinks) {
  ScriptedLink* link = Open();
  link->has_room = false;
  Send(TestMessage(MessageType::kVote));
  ASSERT_TRUE(node_->DrainPeer(peer_).ok());
  link->Deliver(FrameType::kControl, EncodeDrain(DrainStep::kDone, 1));
  link->Fail();
  link = Open();
  RunFor(500);
  EXPECT_EQ(Status().ledger.acknowledged.messages, 1u);
  EXPECT_EQ(Status().drain, DrainState::kDraining);
  link->Deliver(FrameType::kControl, EncodeDrain(DrainStep::kDone, 1));
  Settle();
  EXPECT_EQ(link->reason, CloseReason::kDrained);
}

}  // namespace
}  // namespace hawser
