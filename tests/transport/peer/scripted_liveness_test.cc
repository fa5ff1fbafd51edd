// Tests how a node shows that it is alive, gives up silent links, and measures links.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/transport/peer/scripted_peer.h"

namespace hawser {
namespace {

using State = LinkMeasurement::State;

class ScriptedLivenessTest : public ScriptedPeerTest {
 protected:
  void Measure() {
    EXPECT_TRUE(node_->MeasureLinks(peer_).ok());
    Settle();
  }
  LinkMeasurement Measured() const { return Status().links[0].measured; }
  // Returns the number of probes before each PING that was sent since `since_ns`.
  static std::vector<int> Bursts(const ScriptedLink* link, int64_t since_ns) {
    std::vector<int> bursts;
    int probes = 0;
    for (const SentFrame& frame : link->sent) {
      if (frame.at_ns < since_ns) continue;
      probes += kFrameHeaderBytes + frame.body.size() == kProbeFrameBytes;
      if (frame.header.type == FrameType::kPing) bursts.push_back(std::exchange(probes, 0));
    }
    return bursts;
  }
  // Sends a PING on `link` every 100 ms for 3 s, and returns how many PINGs the node sends there.
  size_t PingsBesideThoseOfPeer(ScriptedLink* link, bool with_messages = false) {
    AwaitPing(link);
    const size_t before = link->Count(FrameType::kPing);
    for (int i = 0; i < 30; ++i) {
      RunFor(50);
      link->Deliver(FrameType::kPing, "12345678");
      if (with_messages) link->DeliverVote(i);
      RunFor(50);
    }
    return link->Count(FrameType::kPing) - before;
  }
  // Opens a link that stays silent until the node closes it, and returns the explanation.
  std::string ExplanationOfSilence(int64_t machine_silent_ms) {
    ScriptedLink* const link = Open();
    link->responds = false;
    link->properties.machine_silent_ms = machine_silent_ms;
    EXPECT_TRUE(RunUntil([&] { return link->closed; }));
    EXPECT_EQ(link->reason, CloseReason::kPeerSilent);
    return link->text;
  }
};

// --- Signs of life ---

TEST_F(ScriptedLivenessTest, AcksFollowUnansweredPingAndBecomeRarerAfterOneSecond) {
  ScriptedLink* const link = Open();
  link->responds = false;
  AwaitPing(link);
  RunFor(1000);
  EXPECT_EQ(link->Count(FrameType::kAck), 10u);
  RunFor(2000);
  EXPECT_EQ(link->Count(FrameType::kAck), 14u);
}

TEST_F(ScriptedLivenessTest, HigherIdLeavesPingsOfIdleLinkToPeerUntilTheyStop) {
  options_.fast_election = FastElection::kOn;
  ScriptedLink* const link = Open();
  EXPECT_EQ(PingsBesideThoseOfPeer(link), 3u);
  const size_t before = link->Count(FrameType::kPing);
  RunFor(1000);
  EXPECT_EQ(link->Count(FrameType::kPing), before + 10);
}

TEST_F(ScriptedLivenessTest, LowerIdSendsAllPings) {
  options_.fast_election = FastElection::kOn;
  peer_ = 3;
  EXPECT_EQ(PingsBesideThoseOfPeer(Open()), 30u);
}

TEST_F(ScriptedLivenessTest, LinkWithMessagesHasAllPings) {
  options_.fast_election = FastElection::kOn;
  EXPECT_EQ(PingsBesideThoseOfPeer(Open(), /*with_messages=*/true), 30u);
}

TEST_F(ScriptedLivenessTest, FramesOfPeerReplacePingsWithoutFastElection) {
  ScriptedLink* const link = Open();
  RunFor(1100);
  EXPECT_LE(PingsBesideThoseOfPeer(link, /*with_messages=*/true), 3u);
}

TEST_F(ScriptedLivenessTest, RdmaLinkHasAllPings) {
  OpenBoth(LinkKind::kGrpc);
  EXPECT_EQ(PingsBesideThoseOfPeer(rdma_), 30u);
}

TEST_F(ScriptedLivenessTest, AcksLeaveWhileSlowHandlerRuns) {
  ScriptedLink* const link = Open();
  size_t acks = 0;
  raft_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    Pause(100);
    acks = link->Count(FrameType::kAck);
  };
  for (int i = 0; i < 10; ++i) link->DeliverVote(i);
  Settle();
  EXPECT_GE(acks, 8u);
}

// Otherwise the time of the handler would count as a part of the round trip.
TEST_F(ScriptedLivenessTest, PongLeavesBeforeNextMessageIsHandled) {
  ScriptedLink* const link = Open();
  size_t pongs = 0;
  raft_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    pongs = link->Count(FrameType::kPong);
  };
  link->Deliver(FrameType::kPing, "12345678");
  link->DeliverVote(1);
  Settle();
  EXPECT_EQ(pongs, 1u);
}

TEST_F(ScriptedLivenessTest, PingLeavesBeforeNextMessageIsHandled) {
  ScriptedLink* const link = Open();
  link->responds = false;
  Measure();
  const size_t before = link->Count(FrameType::kPing);
  size_t pings = 0;
  raft_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    pings = link->Count(FrameType::kPing);
  };
  link->Deliver(FrameType::kPong, link->Last(FrameType::kPing).body);
  link->DeliverVote(1);
  Settle();
  EXPECT_EQ(pings, before + 1);
}

// Sending less would not make such a peer any quicker.
TEST_F(ScriptedLivenessTest, AcknowledgementsInBatchesDoNotShrinkWhatIsInFlight) {
  ScriptedLink* const link = Open();
  link->acknowledges = false;
  for (int i = 0; i < 400; ++i) Send(TestAppend(i, std::string(8000, 'x')).view());
  Settle();
  for (int round = 0; round < 2; ++round) {
    RunFor(150);
    link->ack = link->Last(FrameType::kData).header.sequence;
    link->Deliver(FrameType::kAck);
    Settle();
  }
  EXPECT_GE(Status().ledger.in_flight.bytes, 512u * 1024);
}

// --- Silence ---

TEST_F(ScriptedLivenessTest, SilenceIsExplainedByWhatMachineOfPeerDoes) {
  const std::string text = "nothing has arrived for 5000 ms";
  EXPECT_EQ(ExplanationOfSilence(-1), text);
  EXPECT_EQ(ExplanationOfSilence(100),
            text + "; its machine responds, so its process is suspended or blocked");
  EXPECT_EQ(ExplanationOfSilence(5000),
            text + ", not even from its machine: it is down, or the network is interrupted");
}

TEST_F(ScriptedLivenessTest, SilenceIsShownAndLoggedOnce) {
  ScriptedLink* const link = Open();
  link->responds = false;
  RunFor(900);
  EXPECT_EQ(Logged("trying a second connection"), 0);
  RunFor(1100);
  EXPECT_EQ(Logged("nothing arrives on the gRPC link; trying a second connection"), 1);
  EXPECT_NEAR(Status().silent_ms, 2000, 100);
}

TEST_F(ScriptedLivenessTest, SilentRdmaIsClosedTenMillisecondsAfterTwoPongsOnGrpc) {
  OpenBoth(LinkKind::kGrpc);
  rdma_->responds = false;
  AwaitPing(rdma_);
  const int64_t late_ns = now_ns() + 100 * kMs;
  RunFor(150);
  EXPECT_EQ(rdma_->reason, CloseReason::kPeerSilent);
  // The two PINGs follow the regular one, which leaves at the same beat as those on RDMA.
  EXPECT_EQ(grpc_->Count(FrameType::kPing, late_ns), 3u);
  EXPECT_EQ(rdma_->closed_ns, late_ns + 3 * grpc_->pong_delay_ns + 10 * kMs);
}

TEST_F(ScriptedLivenessTest, PingThatLeavesAfterItsBeatIsLateAfterTheSameTime) {
  OpenBoth(LinkKind::kGrpc);
  AwaitPing(rdma_);
  RunFor(90);
  rdma_->responds = false;
  Pause(30);
  const int64_t late_ns = now_ns() + 100 * kMs;
  RunFor(150);
  EXPECT_EQ(rdma_->reason, CloseReason::kPeerSilent);
  EXPECT_NEAR(rdma_->closed_ns, late_ns + 10 * kMs, kMs);
}

TEST_F(ScriptedLivenessTest, RdmaWhosePongsAreSlightlyLateStays) {
  OpenBoth(LinkKind::kGrpc);
  rdma_->pong_delay_ns = 105 * kMs;
  RunFor(1000);
  EXPECT_FALSE(rdma_->closed);
}

TEST_F(ScriptedLivenessTest, RdmaStaysIfLatePongArrivesWhileNodeIsSuspended) {
  OpenBoth(LinkKind::kGrpc);
  for (int i = 0; i < 2; ++i) {
    rdma_->pong_delay_ns = 120 * kMs;
    AwaitPing(rdma_);
    rdma_->pong_delay_ns = 10000;
    RunFor(105);
    Pause(30);
    RunFor(300);
    ASSERT_FALSE(rdma_->closed) << i;
  }
}

TEST_F(ScriptedLivenessTest, SilentRdmaIsClosedWhenNewGrpcLinkResponds) {
  OpenBoth(LinkKind::kGrpc);
  RunFor(3000);
  grpc_->responds = rdma_->responds = false;
  RunFor(300);
  EXPECT_FALSE(rdma_->closed);
  Open();
  RunFor(120);
  EXPECT_EQ(rdma_->reason, CloseReason::kPeerSilent);
}

// --- The choice of RDMA ---

TEST_F(ScriptedLivenessTest, NewRdmaLinkGetsProbeAndPingAtOnce) {
  Open();
  EXPECT_EQ(Bursts(AddLink(LinkKind::kRdma), 0), std::vector<int>{1});
}

TEST_F(ScriptedLivenessTest, ComparisonOfLinksRestartsWithNewGrpcLink) {
  peer_rdma_addresses_ = {"192.0.2.1:7001"};
  ScriptedLink* const old = Open();
  RunFor(3000);
  old->pong_delay_ns = 20 * kMs;
  AddLink(LinkKind::kRdma);
  RunFor(1);
  ASSERT_EQ(Status().link, LinkKind::kGrpc);
  AddLink(LinkKind::kGrpc);
  RunFor(100);
  EXPECT_EQ(Status().link, LinkKind::kRdma);
}

// --- Measurements ---

TEST_F(ScriptedLivenessTest, MeasurementSendsPlainPingsAndThenGrowingBursts) {
  ScriptedLink* const link = Open();
  link->properties.mtu = 9000;
  link->properties.retransmissions = 3;
  const int64_t start_ns = now_ns();
  Measure();
  EXPECT_EQ(Measured().state, State::kRunning);
  RunFor(5);
  EXPECT_EQ(Bursts(link, start_ns),
            (std::vector<int>{0, 0, 0, 0, 0, 0, 0, 0, 2, 4, 8, 16, 32, 32, 32, 32}));
  EXPECT_EQ(Measured().mtu, 9000u);
  EXPECT_EQ(Measured().retransmissions, 3u);
  link->Fail();
  Settle();
  EXPECT_EQ(Measured().state, State::kDone);
}

TEST_F(ScriptedLivenessTest, MeasurementIsRepeatedOnlyAfterOneSecond) {
  ScriptedLink* const link = Open();
  Measure();
  RunFor(999);
  link->pong_delay_ns = 300000;
  Measure();
  EXPECT_EQ(Measured().state, State::kDone);
  EXPECT_EQ(Measured().rtt_ns, 100000);
  RunFor(10);
  Measure();
  RunFor(10);
  EXPECT_EQ(Measured().state, State::kDone);
  EXPECT_EQ(Measured().rtt_ns, 300000);
}

TEST_F(ScriptedLivenessTest, ProbesWithoutCreditDoNotCountAsBandwidth) {
  ScriptedLink* const link = Open();
  link->grants = false;
  while (Status().credit_units_left > 20) {
    link->Deliver(FrameType::kPing, "12345678");
    Settle();
  }
  const int64_t start_ns = now_ns();
  Measure();
  for (int i = 0; i < 7; ++i) AwaitPing(link);
  link->pong_delay_ns = kMs;
  AwaitPing(link);
  link->credit += 7;
  RunFor(20);
  EXPECT_EQ(Measured().state, State::kDone);
  const std::vector<int> bursts = Bursts(link, start_ns);
  const int64_t bytes = *std::max_element(bursts.begin(), bursts.end()) * kProbeFrameBytes;
  EXPECT_EQ(Measured().bytes_per_s, bytes * 1000 * kMs / (kMs - Measured().rtt_ns));
}

// --- Figures ---

TEST_F(ScriptedLivenessTest, StatusShowsBusyTimeOfGrpcOnly) {
  OpenBoth(LinkKind::kGrpc);
  grpc_->properties.busy_us = rdma_->properties.busy_us = 42;
  EXPECT_EQ(Status().links[0].busy_us, 42);
  EXPECT_EQ(Status().links[1].busy_us, 0);
}

TEST_F(ScriptedLivenessTest, StatusShowsMessagesOfOtherThreadsUntilNextTurn) {
  Open();
  for (int i = 0; i < 500; ++i) {
    ASSERT_EQ(node_->SendFromOtherThread(peer_, 0, TestAppend(i, "abc").view(), {}),
              SendResult::kAccepted);
  }
  EXPECT_EQ(Status().handed_over.messages, 500u);
  EXPECT_EQ(Status().handed_over.bytes, 1500u);
  Settle();
  EXPECT_EQ(Status().handed_over.messages, 0u);
  ASSERT_EQ(Status().logs.size(), 1u);
  EXPECT_EQ(Status().logs[0].sent_term, 7u);
  EXPECT_EQ(Status().logs[0].sent_index, 500u);
}

}  // namespace
}  // namespace hawser
