// Tests how a peer selects one of its two links: measurements, retries and quarantine.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/match.h"
#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

class PeerSelectTest : public ::testing::Test {
 protected:
  // Connects two nodes. `rdma_a` and `rdma_b` determine which of them have RDMA.
  void Open(bool rdma_a, bool rdma_b) {
    FakeNodeParts parts;
    parts.rdma_ports = rdma_a ? 1 : 0;
    a_ = cluster_.Add(options_, parts);
    parts.rdma_ports = rdma_b ? 1 : 0;
    b_ = cluster_.Add(FakeOptions(2), parts);
    ASSERT_TRUE(cluster_.Connect(a_, b_));
  }
  PeerStatus Status() { return a_->Describe(2); }
  bool RunUntil(SelectorState state, LinkReason reason, int64_t timeout_ms = 2000) {
    return cluster_.RunUntil(
        [&] { return Status().selector_state == state && Status().link_reason == reason; },
        timeout_ms);
  }
  static std::string Rdma(NodeId id) { return FakeAddress(id) + "/rdma"; }
  void SlowRdma(int64_t delay_ms) {
    cluster_.network.SetDelay(Rdma(1), Rdma(2), delay_ms * kMs);
    cluster_.network.SetDelay(Rdma(2), Rdma(1), delay_ms * kMs);
  }

  Options options_ = FakeOptions(1);
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
};

TEST_F(PeerSelectTest, MissingRdmaIsReportedAtBothNodes) {
  Open(false, true);
  EXPECT_EQ(Status().link_reason, LinkReason::kNoRdmaHere);
  EXPECT_EQ(b_->Describe(1).link_reason, LinkReason::kNoRdmaThere);
  EXPECT_EQ(Status().selector_state, SelectorState::kOnGrpc);
}

TEST_F(PeerSelectTest, GrpcPolicyOfOneNodeAppliesToBoth) {
  options_.link_policy = LinkPolicy::kGrpc;
  Open(true, true);
  cluster_.RunFor(1000);
  EXPECT_EQ(Status().link_reason, LinkReason::kGrpcOnly);
  EXPECT_EQ(b_->Describe(1).link_reason, LinkReason::kNoRdmaThere);
  EXPECT_EQ(Status().connects, 1u);
}

TEST_F(PeerSelectTest, RdmaIsMeasuredBeforeItIsSelected) {
  SlowRdma(0);
  Open(true, true);
  EXPECT_EQ(Status().link, LinkKind::kGrpc);
  ASSERT_TRUE(RunUntil(SelectorState::kProbingRdma, LinkReason::kRdmaMeasuring));
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest));
}

TEST_F(PeerSelectTest, RdmaIsSelectedOnlyOnceItIsFaster) {
  SlowRdma(5);
  Open(true, true);
  ASSERT_TRUE(RunUntil(SelectorState::kBackingOff, LinkReason::kRdmaSlower));
  EXPECT_EQ(Status().link, LinkKind::kGrpc);
  SlowRdma(0);
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest));
  EXPECT_EQ(Status().connects, 2u);
}

TEST_F(PeerSelectTest, FailedRdmaIsRetried) {
  cluster_.network.RefuseDials(Rdma(2), true);
  Open(true, true);
  ASSERT_TRUE(RunUntil(SelectorState::kBackingOff, LinkReason::kRdmaFailed));
  cluster_.RunFor(3000);
  EXPECT_EQ(Status().link, LinkKind::kGrpc);
  EXPECT_EQ(Status().state, PeerState::kUp);
  cluster_.network.RefuseDials(Rdma(2), false);
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest, 20000));
}

// The path drops large packets in one direction or in both.
TEST_F(PeerSelectTest, RdmaPathThatDropsLargeFramesCarriesNoMessages) {
  for (const int directions : {1, 2, 3}) {
    SCOPED_TRACE(directions);
    FakeCluster cluster;
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    const auto limit = [&](size_t bytes) {
      if ((directions & 1) != 0) cluster.network.SetFrameBytesMax(Rdma(1), Rdma(2), bytes);
      if ((directions & 2) != 0) cluster.network.SetFrameBytesMax(Rdma(2), Rdma(1), bytes);
    };
    limit(1500);
    FakeNode* const nodes[] = {cluster.Add(options_, parts), cluster.Add(FakeOptions(2), parts)};
    ASSERT_TRUE(cluster.Connect(nodes[0], nodes[1]));
    // A pinned link is not measured, but must not be used either.
    ASSERT_TRUE(nodes[1]->PinLink(1, LinkKind::kRdma).ok());
    const auto status = [&](int i) { return nodes[i]->Describe(i == 0 ? 2 : 1); };
    uint64_t index = 1;
    for (int i = 0; i < 5000; ++i) {
      for (FakeNode* node : nodes) {
        TestAppend append(index++, "small");
        const NodeId to = node == nodes[0] ? 2 : 1;
        ASSERT_EQ(node->Send(to, 0, append.view()), SendResult::kAccepted);
      }
      cluster.RunFor(1);
    }
    cluster.RunFor(100);
    for (const int i : {0, 1}) {
      EXPECT_GE(status(i).disconnects, 2u) << "RDMA was not tried again";
      EXPECT_EQ(status(i).switches, 0u);
      EXPECT_EQ(status(i).ledger.acknowledged.messages, 5000u);
      EXPECT_EQ(status(i).link, LinkKind::kGrpc);
      EXPECT_THAT(status(i).rdma_text, HasSubstr("no response to a frame of 4096 bytes"));
    }
    limit(SIZE_MAX);
    EXPECT_TRUE(cluster.RunUntil(
        [&] { return status(0).link == LinkKind::kRdma && status(1).link == LinkKind::kRdma; },
        400000));
  }
}

TEST_F(PeerSelectTest, RepeatedlyFailingRdmaIsQuarantined) {
  options_.tuning.rdma_quarantine_ms = 20000;
  Open(true, true);
  for (uint32_t i = 0; i < options_.tuning.rdma_flaps_max; ++i) {
    ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest, 20000)) << i;
    cluster_.network.Cut(Rdma(1), Rdma(2));
    ASSERT_TRUE(cluster_.RunUntil([&] { return Status().link == LinkKind::kGrpc; }));
  }
  ASSERT_TRUE(RunUntil(SelectorState::kQuarantined, LinkReason::kRdmaFlapping));
  const uint64_t connects = Status().connects;
  cluster_.RunFor(19000);
  EXPECT_EQ(Status().connects, connects);
  EXPECT_EQ(Status().selector_state, SelectorState::kQuarantined);
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest, 20000));
}

TEST_F(PeerSelectTest, PinnedLinkIsReportedAsReason) {
  Open(true, true);
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest));
  cluster_.RunFor(10);
  ASSERT_TRUE(a_->PinLink(2, LinkKind::kGrpc).ok());
  ASSERT_TRUE(RunUntil(SelectorState::kOnGrpc, LinkReason::kPinned));
  EXPECT_EQ(b_->Describe(1).link, LinkKind::kRdma) << "each direction selects its own link";
  ASSERT_TRUE(a_->PinLink(2, LinkKind::kNone).ok());
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest));
  EXPECT_EQ(Status().ledger.lost_total().messages, 0u);
}

// Both nodes use RDMA. A round trip takes 100 us on gRPC.
class SlowRdmaTest : public PeerSelectTest {
 protected:
  void SetUp() override {
    options_.log_sink = [this](const LogLine& line) {
      if (absl::StrContains(line.text, "rdma is slower than grpc")) ++log_lines_;
    };
    options_.queue_delay_us = 3000;  // Lets a full link have a queue that makes it look slow.
    SlowRdma(0);
    ASSERT_NO_FATAL_FAILURE(Open(true, true));
    ASSERT_TRUE(RunUntil(SelectorState::kOnRdma, LinkReason::kRdmaBest));
    cluster_.RunFor(1000);
    ASSERT_EQ(Status().switches, 1u);
  }
  // Node 1 sends an append in each millisecond, unless 100 are waiting or in flight.
  void SendFor(int64_t ms, size_t bytes) {
    const std::string payload(bytes, 'x');
    for (const int64_t end_ms = cluster_.now_ms() + ms; cluster_.now_ms() < end_ms;) {
      if (sent_ - Status().ledger.acknowledged.messages < 100) {
        ASSERT_EQ(a_->Send(2, 0, TestAppend(++sent_, payload).view()), SendResult::kAccepted);
      }
      cluster_.RunFor(1);
      b_->raft.messages.clear();
    }
  }
  void ExpectNoMove() {
    EXPECT_EQ(Status().switches, 1u);
    EXPECT_EQ(b_->Describe(1).switches, 1u);
    EXPECT_EQ(Status().disconnects, 0u);
    EXPECT_EQ(log_lines_, 0);
  }

  uint64_t sent_ = 0;
  int log_lines_ = 0;
};

TEST_F(SlowRdmaTest, BusyStreamLeavesWithoutLossAndReturnsAfterTheRecovery) {
  uint64_t received = 0;
  b_->raft.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    EXPECT_EQ(message.index, ++received);
  };
  SlowRdma(5);
  SendFor(3000, 1000);
  EXPECT_EQ(Status().link, LinkKind::kGrpc);
  EXPECT_EQ(Status().link_reason, LinkReason::kRdmaSlower);
  EXPECT_EQ(b_->Describe(1).link, LinkKind::kGrpc);
  cluster_.RunFor(120000);
  EXPECT_EQ(Status().switches, 2u);
  SlowRdma(0);
  SendFor(31000, 10);
  EXPECT_EQ(Status().link, LinkKind::kRdma);
  cluster_.RunFor(100);
  EXPECT_EQ(received, sent_);
  EXPECT_EQ(Status().ledger.acknowledged.messages, sent_);
  EXPECT_EQ(Status().disconnects, 0u);
  EXPECT_EQ(log_lines_, 1);
}

TEST_F(SlowRdmaTest, IdleStreamLeaves) {
  SlowRdma(40);
  EXPECT_TRUE(RunUntil(SelectorState::kBackingOff, LinkReason::kRdmaSlower, 3000));
  EXPECT_EQ(Status().disconnects, 0u);
}

TEST_F(SlowRdmaTest, StreamStaysAfterShortDisturbances) {
  for (int i = 0; i < 10; ++i) {
    SlowRdma(5);
    cluster_.RunFor(1500);
    SlowRdma(0);
    cluster_.RunFor(300);
  }
  ExpectNoMove();
}

TEST_F(SlowRdmaTest, StreamStaysOnAFullLink) {
  cluster_.network.SetBandwidth(Rdma(1), Rdma(2), 60 * 1000 * 1000);
  cluster_.network.SetBuffered(Rdma(1), Rdma(2), true);
  SendFor(6000, 100000);
  EXPECT_GT(Status().links[1].rtt_us, 1000);
  ExpectNoMove();
}

TEST_F(SlowRdmaTest, StreamStaysWithASlowHandler) {
  b_->raft.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) { b_->Spend(2 * kMs); };
  SendFor(10000, 100);
  EXPECT_GT(Status().links[1].rtt_us, 1000);
  ExpectNoMove();
}

TEST_F(SlowRdmaTest, StreamStaysWhileAProcessPausesRepeatedly) {
  for (int i = 0; i < 40; ++i) {
    (i < 20 ? a_ : b_)->Spend(300 * kMs);
    cluster_.RunFor(301);
  }
  ExpectNoMove();
}

// Node 1 has the policy LinkPolicy::kRdma.
class RdmaOnlyTest : public PeerSelectTest {
 protected:
  RdmaOnlyTest() { options_.link_policy = LinkPolicy::kRdma; }
  // Starts two nodes that are peers of each other, without waiting for a link.
  void Start(bool rdma_a, bool rdma_b, const Options& options_b = FakeOptions(2)) {
    FakeNodeParts parts;
    parts.rdma_ports = rdma_a ? 1 : 0;
    a_ = cluster_.Add(options_, parts);
    parts.rdma_ports = rdma_b ? 1 : 0;
    b_ = cluster_.Add(options_b, parts);
    a_->AddPeer(2);
    b_->AddPeer(1);
    a_->Start();
    b_->Start();
  }
  SendResult SendAppend(FakeNode* from, NodeId to) {
    TestAppend append(index_++, "data");
    return from->Send(to, 0, append.view());
  }
  bool OnRdma() {
    return cluster_.RunUntil(
        [&] {
          return Status().state == PeerState::kUp && Status().link == LinkKind::kRdma &&
                 b_->Describe(1).link == LinkKind::kRdma;
        },
        20000);
  }

  uint64_t index_ = 1;
};

TEST_F(RdmaOnlyTest, NoMessageIsSentInEitherDirectionWithoutRdma) {
  cluster_.network.RefuseDials(Rdma(2), true);
  Start(true, true);
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kAccepted);
  // Node 2 has the policy kAuto, but follows the policy of node 1.
  EXPECT_EQ(SendAppend(b_, 1), SendResult::kAccepted);
  cluster_.RunFor(5000);
  for (FakeNode* node : {a_, b_}) {
    const PeerStatus status = node->Describe(node == a_ ? 2 : 1);
    EXPECT_TRUE(status.links[0].up);
    EXPECT_EQ(status.link, LinkKind::kNone);
    EXPECT_EQ(status.state, PeerState::kSettling);
    EXPECT_EQ(status.disconnects, 0u) << "the gRPC link stays open although it carries no stream";
    EXPECT_EQ(status.received.messages, 0u);
    EXPECT_EQ(status.ledger.lost[static_cast<int>(LossReason::kExpired)].messages, 1u);
    EXPECT_EQ(SendAppend(node, node == a_ ? 2 : 1), SendResult::kNotConnected);
  }
  EXPECT_EQ(Status().link_reason, LinkReason::kRdmaFailed);
  cluster_.network.RefuseDials(Rdma(2), false);
  ASSERT_TRUE(OnRdma());
  EXPECT_EQ(Status().link_reason, LinkReason::kRdmaOnly);
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kAccepted);
  EXPECT_EQ(SendAppend(b_, 1), SendResult::kAccepted);
  cluster_.RunFor(100);
  EXPECT_EQ(Status().received.messages, 1u);
  EXPECT_EQ(b_->Describe(1).received.messages, 1u);
}

TEST_F(RdmaOnlyTest, SlowerRdmaIsSelected) {
  SlowRdma(5);
  Start(true, true);
  ASSERT_TRUE(OnRdma());
  EXPECT_EQ(Status().switches, 0u);
}

TEST_F(RdmaOnlyTest, LossOfRdmaIsReportedOnce) {
  Start(true, true);
  ASSERT_TRUE(OnRdma());
  const uint64_t connects = Status().connects;
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kAccepted);
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return Status().link == LinkKind::kNone; }));
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kAccepted)
      << "messages are accepted for 100 ms without a link";
  cluster_.RunFor(200);
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kNotConnected);
  EXPECT_TRUE(Status().links[0].up);
  EXPECT_EQ(Status().fallbacks, 0u);
  EXPECT_EQ(Status().ledger.queued.messages + Status().ledger.in_flight.messages, 0u);
  EXPECT_EQ(a_->raft.reports.size(), 1u);
  cluster_.RunFor(5000);
  EXPECT_EQ(Status().connects, connects);
  EXPECT_EQ(a_->raft.reports.size(), 1u);
  cluster_.network.RefuseDials(Rdma(2), false);
  ASSERT_TRUE(OnRdma());
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kAccepted);
  cluster_.RunFor(100);
  EXPECT_EQ(Status().ledger.queued.messages + Status().ledger.in_flight.messages, 0u);
  EXPECT_EQ(Status().connects, connects + 1) << "the gRPC link was not replaced";
}

// Messages that expire after the first report are reported when the stream is open again.
TEST_F(RdmaOnlyTest, LaterLossesAreReportedWhenRdmaIsBack) {
  Start(true, true);
  ASSERT_TRUE(OnRdma());
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  cluster_.RunFor(200);
  const size_t reports = a_->raft.reports.size();
  EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  cluster_.RunFor(2000);
  EXPECT_EQ(a_->raft.reports.size(), reports);
  cluster_.network.RefuseDials(Rdma(2), false);
  ASSERT_TRUE(OnRdma());
  EXPECT_EQ(a_->raft.reports.size(), reports + 1);
}

TEST_F(RdmaOnlyTest, LossOfGrpcHasNoEffectWhileRdmaIsUp) {
  Start(true, true);
  ASSERT_TRUE(OnRdma());
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_.RunFor(1);
  EXPECT_EQ(Status().link, LinkKind::kRdma);
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kAccepted);
  cluster_.RunFor(1000);
  EXPECT_EQ(Status().ledger.acknowledged.messages, 1u);
  EXPECT_EQ(Status().ledger.lost_total().messages, 0u);
}

TEST_F(RdmaOnlyTest, PeerWithoutRdmaIsNotConnectedAndReportsWhy) {
  Start(true, false);
  cluster_.RunFor(5000);
  EXPECT_EQ(Status().link, LinkKind::kNone);
  EXPECT_EQ(Status().link_reason, LinkReason::kNoRdmaThere);
  EXPECT_EQ(Status().disconnects, 0u);
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kNotConnected);
  EXPECT_EQ(b_->Describe(1).link_reason, LinkReason::kNoRdmaHere);
}

TEST_F(RdmaOnlyTest, PeerWithGrpcPolicyIsRefused) {
  Options grpc_only = FakeOptions(2);
  grpc_only.link_policy = LinkPolicy::kGrpc;
  Start(true, true, grpc_only);
  cluster_.RunFor(1000);
  EXPECT_EQ(Status().connects, 0u);
  EXPECT_EQ(Status().reason, CloseReason::kVersionMismatch);
  EXPECT_EQ(SendAppend(a_, 2), SendResult::kNotConnected);
}

}  // namespace
}  // namespace hawser
