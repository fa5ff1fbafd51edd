// Tests that each figure of a stream says what has happened to it.

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

constexpr int kApp = static_cast<int>(MessageType::kApp);
constexpr int kAppendLane = static_cast<int>(Lane::kAppend);
constexpr uint64_t kBytes = 300;

// Nodes 1 and 2 have both kinds of links, and use RDMA.
class PeerStatusTest : public testing::Test {
 protected:
  void SetUp() override {
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    a_ = cluster_.Add(FakeOptions(1), parts);
    b_ = cluster_.Add(FakeOptions(2), parts);
    cluster_.RunFor(7000);
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    ASSERT_TRUE(Uses(LinkKind::kRdma));
    cluster_.RunFor(1000);
  }

  static std::string Rdma(NodeId id) { return FakeAddress(id) + "/rdma"; }
  PeerStatus A() const {
    a_->Turn();  // The ages in a status are those of the last turn.
    return a_->Describe(2);
  }
  PeerStatus B() const { return b_->Describe(1); }
  bool Uses(LinkKind kind) {
    return cluster_.RunUntil([&] { return A().link == kind && A().state == PeerState::kUp; });
  }
  void Append(int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(a_->Send(2, 0, TestAppend(++index_, std::string(kBytes, 'x')).view()),
                SendResult::kAccepted);
    }
  }

  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
  uint64_t index_ = 0;
};

TEST_F(PeerStatusTest, IdleStreamShowsItsPeerAgesAndSwitches) {
  const PeerStatus a = A();
  EXPECT_EQ(a.node, 2u);
  EXPECT_EQ(a.addresses, std::vector<std::string>{FakeAddress(2)});
  EXPECT_GE(a.since_ms, 1000);
  EXPECT_LT(a.since_ms, 2000);
  EXPECT_GE(a.selector_since_ms, 1000);
  EXPECT_LE(a.selector_since_ms, a.since_ms);
  EXPECT_EQ(a.down_ms, 0);
  EXPECT_LT(a.silent_ms, 500);
  EXPECT_EQ(a.incarnation, b_->Describe().incarnation);
  EXPECT_NE(a.send_epoch, 0u);
  EXPECT_EQ(a.send_epoch, B().receive_epoch);
  EXPECT_EQ(a.connects, 2u);
  EXPECT_EQ(a.disconnects + a.outages + a.fallbacks, 0u);
  EXPECT_EQ(a.switches, 1u);
  EXPECT_EQ(a.upgrades, 1u);
  EXPECT_EQ(a.rtt_us, a.links[1].rtt_us);
  EXPECT_EQ(a.credit_units_left, a.links[1].credit_units_left);
  ASSERT_EQ(a.rdma_paths.size(), 1u);
  EXPECT_NE(a.rdma_paths[0].local_address, "");
  EXPECT_NE(a.rdma_paths[0].remote_address, "");
  EXPECT_TRUE(a.rdma_paths[0].in_use);
}

TEST_F(PeerStatusTest, BothLinksShowAddressRoundTripAndCredit) {
  const PeerStatus a = A();
  EXPECT_EQ(a.links[0].kind, LinkKind::kGrpc);
  EXPECT_EQ(a.links[1].kind, LinkKind::kRdma);
  for (const LinkStatus& link : a.links) {
    EXPECT_TRUE(link.up);
    EXPECT_NE(link.remote_address, "");
    EXPECT_GT(link.rtt_us, 0);
    EXPECT_GT(link.rtt.count(), 1u);
    EXPECT_GT(link.credit_units_left, 0u);
  }
}

TEST_F(PeerStatusTest, UnacknowledgedAppendsAreShownAsInFlight) {
  b_->Spend(40 * kMs);
  Append(3);
  cluster_.RunFor(30);
  const PeerStatus a = A();
  EXPECT_EQ(a.in_flight[kAppendLane].messages, 3u);
  EXPECT_EQ(a.in_flight[kAppendLane].bytes, 3 * kBytes);
  EXPECT_GT(a.unacknowledged_frame_bytes[kAppendLane], 3 * kBytes);
  EXPECT_EQ(a.frames_unacknowledged, a.frames_sent);
  EXPECT_EQ(a.links[1].frames_unacknowledged, a.frames_sent);
  EXPECT_EQ(a.entries_waiting, 3u);
  EXPECT_EQ(a.append_waiting_ms, 30);
}

TEST_F(PeerStatusTest, DeliveredAppendsAreCountedByBothNodes) {
  Append(3);
  cluster_.RunFor(100);
  const PeerStatus a = A();
  const PeerStatus b = B();
  EXPECT_EQ(a.entries_acknowledged, 3u);
  EXPECT_EQ(a.entries_waiting + a.frames_unacknowledged + a.append_waiting_ms, 0u);
  EXPECT_EQ(a.links[1].append_times.count(), 1u);
  EXPECT_EQ(b.received.messages, 3u);
  EXPECT_EQ(b.received.bytes, 3 * kBytes);
  EXPECT_GT(a.frames_sent, 0u);
  EXPECT_EQ(b.frames_received, a.frames_sent);
  EXPECT_GT(a.frame_bytes_sent, 3 * kBytes);
  EXPECT_EQ(b.frame_bytes_received, a.frame_bytes_sent);
  EXPECT_GT(b.ack_frames_sent, 0u);
  for (const CodecTally& tally : {a.codec_sent[kApp], b.codec_received[kApp]}) {
    EXPECT_EQ(tally.predicted, 2u);
    EXPECT_EQ(tally.missed, 1u);
    EXPECT_GT(tally.bytes, 3 * kBytes);
    EXPECT_GT(tally.raftpb_bytes, tally.bytes);
  }
}

TEST_F(PeerStatusTest, OnlySwitchesToRdmaCountAsUpgrades) {
  ASSERT_TRUE(a_->PinLink(2, LinkKind::kGrpc).ok());
  ASSERT_TRUE(Uses(LinkKind::kGrpc));
  EXPECT_EQ(A().pinned, LinkKind::kGrpc);
  EXPECT_EQ(A().switches, 2u);
  EXPECT_EQ(A().upgrades, 1u);
  ASSERT_TRUE(a_->PinLink(2, LinkKind::kNone).ok());
  ASSERT_TRUE(Uses(LinkKind::kRdma));
  EXPECT_EQ(A().switches, 3u);
  EXPECT_EQ(A().upgrades, 2u);
  EXPECT_EQ(A().fallbacks, 0u);
}

TEST_F(PeerStatusTest, ReasonForMissingRdmaIsEmptyWhileRdmaWorks) {
  EXPECT_EQ(A().rdma_text, "");
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ASSERT_TRUE(Uses(LinkKind::kGrpc));
  EXPECT_NE(A().rdma_text, "");
  ASSERT_TRUE(Uses(LinkKind::kRdma));
  EXPECT_EQ(A().rdma_text, "");
  ASSERT_TRUE(cluster_.RunUntil([&] { return B().link == LinkKind::kRdma; }));
  EXPECT_EQ(B().rdma_text, "");
}

// The RDMA link cannot be carried over, so a fallback ends with the start of new epochs.
class FencedFallbackStatusTest : public PeerStatusTest {
 protected:
  FencedFallbackStatusTest() { cluster_.network.set_has_cards(false); }
};

TEST_F(FencedFallbackStatusTest, RetriesResetNeitherTheCauseNorTheAgeOfTheLink) {
  cluster_.network.SetDelay(FakeAddress(1), FakeAddress(2), 10 * kMs);
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ASSERT_TRUE(Uses(LinkKind::kGrpc));
  for (int ms = 5; ms <= 1000; ms += 5) {
    cluster_.RunFor(5);
    const PeerStatus a = A();
    ASSERT_EQ(a.link_since_ms, ms);
    ASSERT_EQ(a.last_fallback.age_ms, ms);
    ASSERT_EQ(a.last_fallback.cause, "the connection was cut");
    ASSERT_EQ(a.rdma_text.find("link_error: "), 0u) << a.rdma_text;
  }
  EXPECT_LT(A().selector_since_ms, 900);
}

TEST_F(FencedFallbackStatusTest, CostOfAFallbackIncludesTheTimeToNoticeIt) {
  EXPECT_EQ(A().last_fallback.number, 0u);
  cluster_.network.SetDelay(Rdma(1), Rdma(2), 10000 * kMs);
  cluster_.network.SetDelay(Rdma(2), Rdma(1), 10000 * kMs);
  const int64_t begin_ms = cluster_.now_ms();
  Append(3);
  ASSERT_TRUE(Uses(LinkKind::kGrpc));
  const FallbackStatus fallback = A().last_fallback;
  EXPECT_EQ(fallback.link, LinkKind::kGrpc);
  EXPECT_EQ(fallback.messages_lost, 3u);
  EXPECT_GE(fallback.pause_us, 100000);
  EXPECT_LE(std::abs(fallback.pause_us / 1000 - (cluster_.now_ms() - begin_ms)), 1);
}

TEST_F(FencedFallbackStatusTest, OutageThatBeginsOnRdmaIsNotShownAsFallback) {
  cluster_.network.SetDelay(FakeAddress(2), FakeAddress(1), 10 * kMs);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return A().disconnects == 1; }));
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  ASSERT_TRUE(Uses(LinkKind::kRdma));
  EXPECT_EQ(A().last_fallback.number + A().fallbacks, 0u);
}

// An idle Raft does not repeat them, and an admin server reads the status only once a second.
TEST_F(PeerStatusTest, LogsOutlastASwitchButNotTheProcessOfThePeer) {
  Append(1);
  ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kAppResp, 2)), SendResult::kAccepted);
  cluster_.RunFor(10);
  const LogStatus before = A().logs.at(0);
  ASSERT_EQ(before.confirmed_index, 2u);
  ASSERT_TRUE(a_->PinLink(2, LinkKind::kGrpc).ok() && b_->PinLink(1, LinkKind::kGrpc).ok());
  cluster_.RunFor(100);
  ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kHeartbeatResp)), SendResult::kAccepted);
  cluster_.RunFor(10);
  EXPECT_EQ(A().logs.at(0).sent_index, before.sent_index);
  EXPECT_EQ(A().logs.at(0).confirmed_index, 2u);
  b_->Kill();
  b_ = cluster_.Add(2);
  b_->AddPeer(1);
  b_->Start();
  cluster_.RunFor(1000);
  ASSERT_EQ(A().state, PeerState::kUp);
  EXPECT_TRUE(A().logs.empty());
}

TEST_F(PeerStatusTest, RejectionIsShownUntilThePeerAcceptsAnAppend) {
  Append(1);
  cluster_.RunFor(10);
  EXPECT_FALSE(A().rejects_appends);
  MessageView response;
  response.type = MessageType::kAppResp;
  response.term = TestAppend(1, "").view().term;
  for (const bool reject : {true, false}) {
    response.reject = reject;
    ASSERT_EQ(b_->Send(1, 0, response), SendResult::kAccepted);
    cluster_.RunFor(10);
    EXPECT_EQ(A().rejects_appends, reject);
  }
}

TEST_F(PeerStatusTest, OnlyTheLossOfTheLastLinkCountsAsOutage) {
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ASSERT_TRUE(Uses(LinkKind::kGrpc));
  cluster_.RunFor(20);
  EXPECT_EQ(A().fallbacks, 1u);
  EXPECT_EQ(A().disconnects, 1u);
  EXPECT_EQ(A().outages, 0u);
  EXPECT_FALSE(A().links[1].up);
  EXPECT_NE(A().rdma_text, "");
  for (const NodeId node : {1, 2}) cluster_.network.RefuseDials(FakeAddress(node), true);
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_.RunFor(300);
  const PeerStatus a = A();
  EXPECT_EQ(a.outages, 1u);
  EXPECT_EQ(a.down_ms, 300);
  EXPECT_EQ(a.down_reason, CloseReason::kLinkError);
  EXPECT_EQ(a.down_text, "the connection was cut");
  EXPECT_EQ(a.reason, CloseReason::kLinkError);
  EXPECT_NE(a.reason_text.find("refused"), std::string::npos) << a.reason_text;
}

TEST_F(PeerStatusTest, PathShowsWhyAndWhenLastAttemptHasFailed) {
  EXPECT_EQ(A().rdma_paths.at(0).failed_ms, 0);
  cluster_.network.RefuseDials(Rdma(2), true);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  const std::string failure = "link_error: connection to node:2/rdma refused";
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).rdma_text == failure; }, 1000));
  cluster_.RunFor(20);
  EXPECT_EQ(A().rdma_paths.at(0).failure, failure);
  EXPECT_EQ(A().rdma_paths.at(0).failed_ms, 20);
}

}  // namespace
}  // namespace hawser
