// Tests links on which nothing arrives, and peers that respond slowly.

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/wire/frame.h"

namespace hawser {
namespace {

std::string Grpc(NodeId id) { return FakeAddress(id); }
std::string Rdma(NodeId id) { return FakeAddress(id) + "/rdma"; }

class PeerSilenceTest : public ::testing::Test {
 protected:
  void Open(bool rdma) {
    FakeNodeParts parts;
    parts.rdma_ports = rdma ? 1 : 0;
    a_ = cluster_.Add(FakeOptions(1), parts);
    b_ = cluster_.Add(FakeOptions(2), parts);
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    const LinkKind link = rdma ? LinkKind::kRdma : LinkKind::kGrpc;
    ASSERT_TRUE(cluster_.RunUntil(
        [&] { return a_->Describe(2).link == link && b_->Describe(1).link == link; }));
    cluster_.RunFor(100);
  }
  void StallBothWays(const std::string& a, const std::string& b, bool stalled) {
    cluster_.network.Stall(a, b, stalled);
    cluster_.network.Stall(b, a, stalled);
  }
  void SendOne() {
    const TestAppend append(++index_, "data");
    ASSERT_EQ(a_->Send(2, 0, append.view()), SendResult::kAccepted);
  }
  bool Delivered() const { return b_->raft.messages.size() == index_; }

  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
  uint64_t index_ = 0;
};

TEST_F(PeerSilenceTest, SilentRdmaIsReplacedIfGrpcResponds) {
  Open(/*rdma=*/true);
  const int64_t before_ms = cluster_.now_ms();
  StallBothWays(Rdma(1), Rdma(2), true);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).link == LinkKind::kGrpc; }));
  EXPECT_LE(cluster_.now_ms() - before_ms, 220);
  EXPECT_TRUE(a_->raft.downs.empty());
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).state == PeerState::kUp; }));
  SendOne();
  EXPECT_TRUE(cluster_.RunUntil([&] { return Delivered(); }, 100));
}

// Delays all frames, so that other frames arrive between a PING and its PONG.
class LongPath : public FakeFaults {
 public:
  FrameFate OnFrame(const FrameWay& /*way*/, std::string* /*frame*/) override {
    return {/*extra_delay_ns=*/40 * int64_t{1000000}};
  }
};

// On iWARP, the card does not report such a failure for minutes.
TEST_F(PeerSilenceTest, RdmaThatFailsBetweenPingAndPongIsReplaced) {
  Open(/*rdma=*/true);
  static LongPath path;
  cluster_.network.set_faults(&path);
  const auto uses = [this](LinkKind link) {
    return a_->Describe(2).link == link && b_->Describe(1).link == link;
  };
  for (int phase_ms = 0; phase_ms < 100; phase_ms += 25) {
    ASSERT_TRUE(cluster_.RunUntil([&] { return uses(LinkKind::kRdma); }, 120000));
    for (int ms = 0; ms < 500 + phase_ms; ms += 5) {
      SendOne();
      cluster_.RunFor(5);
    }
    StallBothWays(Rdma(1), Rdma(2), true);
    ASSERT_TRUE(cluster_.RunUntil([&] { return uses(LinkKind::kGrpc); }, 2500)) << phase_ms;
    StallBothWays(Rdma(1), Rdma(2), false);
  }
}

TEST_F(PeerSilenceTest, PeerThatPausesKeepsItsLinks) {
  Open(/*rdma=*/true);
  for (const int64_t pause_ms : {450, 2000, 4000}) {
    StallBothWays(Rdma(1), Rdma(2), true);
    StallBothWays(Grpc(1), Grpc(2), true);
    SendOne();
    cluster_.RunFor(pause_ms);
    StallBothWays(Rdma(1), Rdma(2), false);
    StallBothWays(Grpc(1), Grpc(2), false);
    EXPECT_TRUE(cluster_.RunUntil([&] { return Delivered(); }, 10)) << pause_ms;
    cluster_.RunFor(1000);
    EXPECT_EQ(a_->raft.unreachable, 0u) << pause_ms;
    EXPECT_EQ(a_->Describe(2).link, LinkKind::kRdma) << pause_ms;
  }
}

// TCP may wait long before it retransmits, even if the network works again.
TEST_F(PeerSilenceTest, StalledConnectionIsReplaced) {
  cluster_.network.set_resumable(false);
  Open(/*rdma=*/false);
  const int64_t until_ns = cluster_.network.now_ns() + 60000 * kMs;
  cluster_.network.HoldUp(Grpc(1), Grpc(2), until_ns);
  cluster_.network.HoldUp(Grpc(2), Grpc(1), until_ns);
  SendOne();
  const int64_t before_ms = cluster_.now_ms();
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).connects == 2; }));
  EXPECT_LE(cluster_.now_ms() - before_ms, 1800);
  EXPECT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).state == PeerState::kUp; }, 100));
  SendOne();
  EXPECT_TRUE(cluster_.RunUntil([&] { return b_->raft.messages.size() == 1; }, 100));
}

// Each new connection becomes silent when messages are sent, for longer than the previous one was
// allowed to be. This happens while the kernel detects the largest packet size of the path.
TEST_F(PeerSilenceTest, SilentConnectionsGetMoreTimeAfterEachFailure) {
  cluster_.network.set_resumable(false);
  Open(/*rdma=*/false);
  uint64_t connects = 1;
  for (int i = 0; i < 5; ++i) {
    cluster_.network.HoldUp(Grpc(1), Grpc(2), cluster_.network.now_ns() + 7000 * kMs);
    SendOne();
    if (cluster_.RunUntil([&] { return a_->Describe(2).connects > connects; }, 7200)) {
      connects = a_->Describe(2).connects;
      ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).state == PeerState::kUp; }, 100));
      continue;
    }
    EXPECT_EQ(b_->raft.messages.size(), 1u);
    EXPECT_TRUE(b_->raft.downs.size() == connects - 1);
    return;
  }
  ADD_FAILURE() << "no connection stayed open for 7 s";
}

// Delays the first large frame of each connection by the 7 s in which the kernel detects the
// largest packet size of the path.
class PathWithSmallPackets : public FakeFaults {
 public:
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override {
    const bool delays = frame->size() > 1500 && detected_.insert(way.connection).second;
    return {/*extra_delay_ns=*/delays ? 7000 * kMs : 0};
  }

 private:
  std::set<uint64_t> detected_;
};

TEST_F(PeerSilenceTest, MovesLeaveTimeToDetectThePacketSize) {
  Open(/*rdma=*/false);
  PathWithSmallPackets path;
  cluster_.network.set_faults(&path);
  const TestAppend append(1, std::string(5000, 'd'));
  for (int second = 0; second < 40 && b_->raft.messages.empty(); ++second) {
    a_->Send(2, 0, append.view());
    cluster_.RunFor(1000);
  }
  EXPECT_FALSE(b_->raft.messages.empty());
  cluster_.network.set_faults(nullptr);
}

// Frames arrive only in the direction from node 2 to node 1. Node 2 therefore detects the silence,
// and node 1 detects that nothing is acknowledged.
TEST_F(PeerSilenceTest, PeerThatAcknowledgesNothingIsStalled) {
  Options options = FakeOptions(1);
  options.peer_silent_ms = 60000;
  a_ = cluster_.Add(options);
  options = FakeOptions(2);
  options.peer_silent_ms = 60000;
  b_ = cluster_.Add(options);
  ASSERT_TRUE(cluster_.Connect(a_, b_));
  cluster_.network.RefuseDials(Grpc(1), true);
  cluster_.network.RefuseDials(Grpc(2), true);
  cluster_.network.Stall(Grpc(1), Grpc(2), true);
  cluster_.RunFor(9500);
  EXPECT_FALSE(a_->Describe(2).stalled);
  cluster_.RunFor(1000);
  EXPECT_TRUE(a_->Describe(2).stalled);
  cluster_.network.Stall(Grpc(1), Grpc(2), false);
  cluster_.RunFor(10);
  EXPECT_FALSE(a_->Describe(2).stalled);
  EXPECT_EQ(a_->Describe(2).connects, 1u);
}

// Counts the ACK frames that node 2 sends.
class AckCounter : public FakeFaults {
 public:
  ~AckCounter() override = default;
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override {
    acks += way.from == Grpc(2) && ((*frame)[0] & 0x0f) == static_cast<int>(FrameType::kAck);
    return {};
  }
  int acks = 0;
};

TEST_F(PeerSilenceTest, SlowHandlerAcknowledgesInTheMiddleOfAFrame) {
  Open(/*rdma=*/false);
  AckCounter counter;
  cluster_.network.set_faults(&counter);
  b_->raft.on_message = [this](NodeId, GroupId, const MessageView&, Lease*) {
    b_->Spend(10 * kMs);
  };
  for (int i = 0; i < 100; ++i) SendOne();
  ASSERT_TRUE(cluster_.RunUntil([&] { return Delivered(); }, 10));
  EXPECT_EQ(b_->Describe(1).frames_received, 1u);
  cluster_.RunFor(1);
  // The handler needs 1 s. An acknowledgement is sent every 100 ms.
  EXPECT_GE(counter.acks, 9);
  EXPECT_LE(counter.acks, 12);
  cluster_.network.set_faults(nullptr);
}

}  // namespace
}  // namespace hawser
