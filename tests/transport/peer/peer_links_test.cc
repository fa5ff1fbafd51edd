// Tests peers with a gRPC link and an RDMA link: switches between them, and failures.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

class PeerLinksTest : public ::testing::Test {
 protected:
  PeerLinksTest() {
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    a_ = cluster_.Add(FakeOptions(1), parts);
    b_ = cluster_.Add(FakeOptions(2), parts);
  }

  void Open() {
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kRdma); }));
    cluster_.RunFor(10);  // Waits for the last PONG on the old link.
  }
  bool On(LinkKind kind) { return a_->Describe(2).link == kind && b_->Describe(1).link == kind; }
  void Pin(LinkKind kind) {
    ASSERT_TRUE(a_->PinLink(2, kind).ok());
    ASSERT_TRUE(b_->PinLink(1, kind).ok());
  }
  void SendSome(int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(a_->Send(2, 0, TestAppend(++sent_, std::string(300, 'x')).view()),
                SendResult::kAccepted);
    }
  }
  void ExpectAllInOrder() {
    ASSERT_TRUE(cluster_.RunUntil([&] { return b_->raft.messages.size() == sent_; }));
    for (size_t i = 0; i < sent_; ++i) ASSERT_EQ(b_->raft.messages[i].index, i + 1);
    EXPECT_TRUE(
        cluster_.RunUntil([&] { return a_->Describe(2).ledger.acknowledged.messages == sent_; }));
    EXPECT_EQ(a_->raft.unreachable, 0u);
  }
  static std::string Rdma(NodeId id) { return FakeAddress(id) + "/rdma"; }

  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
  size_t sent_ = 0;
};

TEST_F(PeerLinksTest, StreamMovesToRdmaWithoutLosingMessages) {
  a_->AddPeer(2);
  b_->AddPeer(1);
  a_->Start();
  b_->Start();
  while (!(a_->Describe(2).state == PeerState::kUp && On(LinkKind::kRdma))) {
    SendSome(3);
    cluster_.RunFor(1);
  }
  ExpectAllInOrder();
  EXPECT_EQ(a_->Describe(2).switches, 1u);
}

TEST_F(PeerLinksTest, RepeatedPinningUnderLoadLosesNothing) {
  Open();
  for (int i = 0; i < 50; ++i) {
    const LinkKind kind = i % 2 == 0 ? LinkKind::kGrpc : LinkKind::kRdma;
    Pin(kind);
    SendSome(20);
    ASSERT_TRUE(cluster_.RunUntil([&] { return On(kind); })) << i;
  }
  ExpectAllInOrder();
  EXPECT_EQ(a_->Describe(2).switches, 51u);
}

TEST_F(PeerLinksTest, FramesOfNextEpochWaitForThoseOfPreviousLink) {
  Open();
  Pin(LinkKind::kGrpc);
  ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
  cluster_.RunFor(10);
  cluster_.network.SetDelay(FakeAddress(1), FakeAddress(2), 30 * kMs);
  SendSome(5);
  cluster_.Settle();
  Pin(LinkKind::kRdma);
  cluster_.Settle();
  SendSome(5);
  ASSERT_TRUE(cluster_.RunUntil([&] { return b_->Describe(1).frames_held > 0; }));
  EXPECT_EQ(b_->raft.messages.size(), 0u);
  ExpectAllInOrder();
}

TEST_F(PeerLinksTest, IncompleteSwitchTimesOutAsLinkFailure) {
  Open();
  Pin(LinkKind::kGrpc);
  ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
  cluster_.RunFor(10);
  cluster_.network.SetDelay(FakeAddress(1), FakeAddress(2), 9000 * kMs);
  SendSome(5);
  cluster_.Settle();
  Pin(LinkKind::kRdma);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->raft.unreachable == 1; }, 6000));
  EXPECT_EQ(a_->raft.reports[0].messages(LossReason::kLinkLost), 5u);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).state == PeerState::kUp; }));
}

TEST_F(PeerLinksTest, MessagesUseGrpcWhileRdmaIsDown) {
  Open();
  const uint64_t connects = a_->Describe(2).connects;
  const int64_t cut_ms = cluster_.now_ms();
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
  EXPECT_LT(cluster_.now_ms() - cut_ms, 5);
  EXPECT_EQ(a_->Describe(2).connects, connects);
  EXPECT_EQ(a_->raft.unreachable, 0u);
  SendSome(10);
  ExpectAllInOrder();
  cluster_.network.RefuseDials(Rdma(2), false);
  EXPECT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kRdma); }));
  EXPECT_EQ(a_->Describe(2).fallbacks, 1u);
  EXPECT_EQ(b_->Describe(1).fallbacks, 1u);
}

// Only node 1 notices that the link has failed. It asks node 2 to send a FENCE.
TEST_F(PeerLinksTest, FailureNoticedByOneNodeSettlesMessages) {
  cluster_.network.set_has_cards(false);
  Open();
  cluster_.network.RefuseDials(Rdma(2), true);
  SendSome(10);
  cluster_.Settle();
  cluster_.network.Cut(Rdma(1), Rdma(2), 0, 300 * kMs);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->raft.unreachable == 1; }, 50));
  const uint64_t delivered = b_->raft.messages.size();
  const Ledger ledger = a_->Describe(2).ledger;
  EXPECT_EQ(ledger.acknowledged.messages, delivered);
  EXPECT_EQ(ledger.lost_total().messages, 10 - delivered);
  EXPECT_EQ(a_->raft.downs.size(), 0u);
  // Each node counts one fallback, although node 2 notices the failure of its link later.
  ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
  cluster_.RunFor(400);
  EXPECT_EQ(a_->Describe(2).fallbacks, 1u);
  EXPECT_EQ(b_->Describe(1).fallbacks, 1u);
}

// No messages are in flight. Node 2 must not begin the next epoch on the RDMA link, which only node
// 1 knows to have failed.
TEST_F(PeerLinksTest, FailureNoticedByOneNodeOfIdleStreamMovesToGrpc) {
  Open();
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2), 0, 300 * kMs);
  ASSERT_TRUE(cluster_.RunUntil(
      [&] {
        return On(LinkKind::kGrpc) && a_->Describe(2).state == PeerState::kUp &&
               b_->Describe(1).state == PeerState::kUp;
      },
      10));
  EXPECT_FALSE(b_->Describe(1).links[1].up);
}

// The request for a new link is delayed on the old one, so the new link arrives first.
TEST_F(PeerLinksTest, NewCertificatesLoseNothingIfOldLinkIsSlow) {
  Open();
  Pin(LinkKind::kGrpc);
  ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
  const uint64_t connects = b_->Describe(1).connects;
  cluster_.network.HoldUp(FakeAddress(1), FakeAddress(2), cluster_.network.now_ns() + 200 * kMs);
  SendSome(20);
  a_->ChangeCertificates();
  ASSERT_TRUE(cluster_.RunUntil([&] { return b_->Describe(1).connects == connects + 1; }, 100));
  SendSome(20);
  ExpectAllInOrder();
}

TEST_F(PeerLinksTest, BothNodesCountFallbackWhicheverNoticesFirst) {
  Open();
  for (const bool a_first : {true, false}) {
    const uint64_t before = a_->Describe(2).fallbacks;
    ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kRdma); }, 60000));
    cluster_.network.Cut(Rdma(1), Rdma(2), a_first ? 0 : 20 * kMs, a_first ? 20 * kMs : 0);
    ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
    cluster_.RunFor(30);
    EXPECT_EQ(a_->Describe(2).fallbacks, before + 1);
    EXPECT_EQ(b_->Describe(1).fallbacks, before + 1);
  }
}

// Switching to another link is not a fallback, and neither is the loss of an unused link.
TEST_F(PeerLinksTest, OnlyLossOfUsedLinkIsAFallback) {
  Open();
  Pin(LinkKind::kGrpc);
  ASSERT_TRUE(cluster_.RunUntil([&] { return On(LinkKind::kGrpc); }));
  cluster_.RunFor(10);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  cluster_.RunFor(100);
  EXPECT_EQ(a_->Describe(2).fallbacks + b_->Describe(1).fallbacks, 0u);
}

TEST_F(PeerLinksTest, LossOfGrpcWhileUsingRdmaLosesNoMessage) {
  Open();
  SendSome(10);
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  SendSome(10);
  ExpectAllInOrder();
  EXPECT_EQ(a_->raft.downs.size(), 0u);
}

}  // namespace
}  // namespace hawser
