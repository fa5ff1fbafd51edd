// Tests streams whose network drops all packets for a while.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/wire/frame.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

void Echo(const Caller& /*caller*/, absl::string_view request, Lease /*lease*/,
          CallResponder responder) {
  std::move(responder).Reply(request);
}

// Two nodes that send entries of many sizes to each other.
class GapPair {
 public:
  explicit GapPair(int64_t round_trip_us, bool checksums = false, bool resumable = true) {
    cluster.network.set_resumable(resumable);
    cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), round_trip_us * 500);
    cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), round_trip_us * 500);
    for (const NodeId id : {1, 2}) {
      Options options = FakeOptions(id);
      options.checksums = checksums;
      nodes.push_back(cluster.Add(options));
      EXPECT_TRUE(nodes.back()->RegisterEndpoint("echo", &Echo).ok());
    }
    EXPECT_TRUE(cluster.Connect(nodes[0], nodes[1]));
    SendFor(330);
  }

  void SendFor(int64_t ms) {
    for (int64_t passed_ms = 0; passed_ms < ms; passed_ms += 10) {
      const TestAppend append(sent_, DataOf(sent_));
      ++sent_;
      for (FakeNode* node : nodes) node->Send(3 - node->id(), 0, append.view());
      cluster.RunFor(10);
    }
  }
  // Drops all packets for `ms`, and returns at the end of that time.
  void Gap(int64_t ms) {
    cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                cluster.network.now_ns() + ms * kMs);
    SendFor(ms);
  }
  // Returns how long it takes until both nodes get a further message.
  int64_t MeasureResumeMs() {
    const int64_t begin_ms = cluster.now_ms();
    const size_t first = nodes[0]->raft.messages.size();
    const size_t second = nodes[1]->raft.messages.size();
    while (cluster.now_ms() < begin_ms + 20000 &&
           (nodes[0]->raft.messages.size() == first || nodes[1]->raft.messages.size() == second)) {
      SendFor(10);
    }
    return cluster.now_ms() - begin_ms;
  }
  void ExpectNothingLost() {
    cluster.RunFor(3000);
    for (const FakeNode* node : nodes) {
      EXPECT_TRUE(node->raft.downs.empty());
      EXPECT_EQ(node->raft.unreachable, 0u);
      ASSERT_EQ(node->raft.messages.size(), sent_);
      for (uint64_t i = 0; i < sent_; ++i) {
        ASSERT_EQ(node->raft.messages[i].data[0], DataOf(i)) << i;
      }
    }
  }
  uint64_t connects() const { return nodes[0]->Describe(2).connects; }

  FakeCluster cluster;
  std::vector<FakeNode*> nodes;

 private:
  static std::string DataOf(uint64_t index) {
    return absl::StrCat(index, std::string(index * index * 37 % 5000, 'x'));
  }

  uint64_t sent_ = 0;
};

TEST(PeerExposureTest, LinkWithoutChecksumsIsNotResumedOnAConnectionThatNeedsThem) {
  GapPair pair(/*round_trip_us=*/100);
  ASSERT_FALSE(pair.nodes[0]->Describe(2).checksums);
  pair.cluster.network.set_exposure(Exposure::kNetwork);
  pair.Gap(1500);
  pair.SendFor(3000);
  ASSERT_GT(pair.connects(), 1u);
  EXPECT_TRUE(pair.nodes[0]->Describe(2).checksums);
}

// The parameter is the round trip in microseconds.
class PeerGapTest : public ::testing::TestWithParam<int64_t> {
 protected:
  static int64_t AimMs() { return 100 + 4 * GetParam() / 1000; }
};

INSTANTIATE_TEST_SUITE_P(RoundTrips, PeerGapTest, ::testing::Values(100, 10000, 50000));

TEST_P(PeerGapTest, GapBelowTheLimitForSilenceLosesNothing) {
  for (const int64_t gap_ms :
       {50, 150, 210, 260, 300, 400, 590, 610, 660, 1100, 1500, 2600, 4500}) {
    SCOPED_TRACE(gap_ms);
    GapPair pair(GetParam(), /*checksums=*/gap_ms % 20 != 0);
    pair.Gap(gap_ms);
    EXPECT_LE(pair.MeasureResumeMs(), std::max<int64_t>(AimMs(), 260 - gap_ms + GetParam() / 500));
    pair.ExpectNothingLost();
  }
}

TEST_P(PeerGapTest, MessagesArriveSoonAfterALongGap) {
  for (const int64_t gap_ms : {5000, 5200, 5500, 6100, 7300, 8800, 10000}) {
    GapPair pair(GetParam());
    pair.Gap(gap_ms);
    EXPECT_LE(pair.MeasureResumeMs(), AimMs()) << gap_ms;
  }
}

TEST_P(PeerGapTest, SecondGapAtAnyStepOfTheMoveLosesNothing) {
  for (int64_t between_ms = 0; between_ms <= AimMs() + 20; between_ms += 10) {
    SCOPED_TRACE(between_ms);
    GapPair pair(GetParam());
    pair.Gap(400);
    pair.SendFor(between_ms);
    pair.Gap(400);
    pair.ExpectNothingLost();
  }
}

TEST_P(PeerGapTest, HandshakeThatMeetsASecondGapIsRepeatedAsQuickly) {
  // The second gap begins at each step of the handshake.
  for (int64_t between_ms = 10; between_ms <= AimMs(); between_ms += 10) {
    SCOPED_TRACE(between_ms);
    GapPair pair(GetParam());
    // The old connection's next retransmission follows the end of the second gap.
    pair.Gap(1800);
    pair.SendFor(between_ms);
    pair.Gap(800);
    EXPECT_LE(pair.MeasureResumeMs(), AimMs());
    pair.ExpectNothingLost();
  }
}

// Calls `check` with a pair in which only node 1 can dial, and whose connection has just lost a
// segment in each direction. That of node 2 arrives after `back_ms`, at some step of the handshake.
template <typename Check>
void ForEachLatePong(bool both_arrive, Check check) {
  for (int64_t phase_ms = 0; phase_ms < 100; phase_ms += 20) {
    for (int64_t back_ms = 300; back_ms <= 460; back_ms += 20) {
      SCOPED_TRACE(testing::Message() << "phase " << phase_ms << " ms, back " << back_ms << " ms");
      GapPair pair(/*round_trip_us=*/50000);
      pair.nodes[1]->UpdatePeer(1, {});
      pair.SendFor(phase_ms);
      FakeNetwork& network = pair.cluster.network;
      network.HoldUp(FakeAddress(1), FakeAddress(2),
                     network.now_ns() + (both_arrive ? back_ms - 10 : 3000) * kMs);
      network.HoldUp(FakeAddress(2), FakeAddress(1), network.now_ns() + back_ms * kMs);
      check(&pair, back_ms);
      pair.ExpectNothingLost();
    }
  }
}

TEST(PeerGapCasesTest, LatePongDoesNotKeepAConnectionThatCannotSend) {
  ForEachLatePong(/*both_arrive=*/false, [](GapPair* pair, int64_t back_ms) {
    const uint64_t dials = pair->cluster.network.dials();
    pair->SendFor(back_ms - 10);
    if (pair->cluster.network.dials() == dials) return;  // The link was not late yet.
    EXPECT_LE(pair->MeasureResumeMs(), 300);
  });
}

TEST(PeerGapCasesTest, HandshakeIsRepeatedAlthoughAPongHasArrivedBetweenTwoGaps) {
  ForEachLatePong(/*both_arrive=*/true, [](GapPair* pair, int64_t back_ms) {
    pair->SendFor(back_ms);
    pair->Gap(800);
    EXPECT_LE(pair->MeasureResumeMs(), 300);
  });
}

// Stalls the connections up to `last_old`, and delays the next CONTROL(Resume).
struct SlowMove : FakeFaults {
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override {
    if (way.connection <= last_old) return {20000 * kMs};
    return {FrameTypeOf(frame->data()) == FrameType::kControl ? std::exchange(resume_ns, 0) : 0};
  }

  uint64_t last_old = 0;
  int64_t resume_ns = 0;
};

TEST(PeerGapCasesTest, RefusedHandshakeDoesNotEndASlowMove) {
  GapPair pair(/*round_trip_us=*/10000);
  FakeNetwork& network = pair.cluster.network;
  SlowMove fault;
  network.set_proxied(true);
  network.set_faults(&fault);
  // After two moves, a node has so much patience that it refuses its own next handshake.
  for (const int64_t resume_ms : {0, 1500}) {
    fault.last_old = network.connections();
    fault.resume_ns = resume_ms * kMs;
    pair.SendFor(5000);
  }
  network.set_faults(nullptr);
  pair.ExpectNothingLost();
}

TEST(PeerGapCasesTest, FirstCallOnANewConnectionNeedsThreeRoundTrips) {
  FakeCluster cluster;
  cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 50 * kMs);
  cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), 50 * kMs);
  FakeNode* const caller = cluster.Add(FakeOptions(1));
  FakeNode* const server = cluster.Add(FakeOptions(2));
  ASSERT_TRUE(server->RegisterEndpoint("echo", &Echo).ok());
  caller->Start();
  server->Start();
  server->AddPeer(1, {});
  caller->AddPeer(2);
  for (const char* connection : {"first", "after a reset"}) {
    ASSERT_TRUE(
        cluster.RunUntil([&] { return caller->Describe(2).state == PeerState::kConnecting; }));
    std::string response;
    caller->Call(2, "echo", connection, /*deadline_ms=*/5000,
                 [&](const CallResult& result) { response = std::string(result.response); });
    EXPECT_TRUE(cluster.RunUntil([&] { return response == connection; }, 310)) << connection;
    cluster.RunFor(1000);
    cluster.network.Cut(FakeAddress(1), FakeAddress(2));
  }
}

// The first frame on a connection that the gap has replaced arrives after the newer link is up.
TEST(PeerGapCasesTest, GapAtAnyStepOfANewLinkLeavesOneLinkThatWorks) {
  for (int64_t begin_ms = 0; begin_ms <= 130; begin_ms += 10) {
    SCOPED_TRACE(begin_ms);
    FakeCluster cluster;
    cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 20 * kMs);
    cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), 20 * kMs);
    FakeNode* const a = cluster.Add(1);
    FakeNode* const b = cluster.Add(2);
    ASSERT_TRUE(cluster.Connect(a, b));
    b->UpdatePeer(1, {});
    cluster.RunFor(1500);
    cluster.network.Cut(FakeAddress(1), FakeAddress(2));
    cluster.RunFor(begin_ms);
    cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                cluster.network.now_ns() + 300 * kMs);
    cluster.RunFor(2000);
    EXPECT_EQ(a->Describe(2).state, PeerState::kUp);
    EXPECT_EQ(b->Describe(1).state, PeerState::kUp);
  }
}

TEST(PeerGapCasesTest, GapAtAnyStepOfTheFirstHandshakeLosesNothingThatWasSent) {
  for (int64_t begin_ms = 0; begin_ms <= 80; begin_ms += 4) {
    FakeCluster cluster;
    cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 10 * kMs);
    cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), 10 * kMs);
    Options options = FakeOptions(1);
    options.tuning.no_link_append_ms = 3000;
    FakeNode* const sender = cluster.Add(options);
    FakeNode* const receiver = cluster.Add(FakeOptions(2));
    receiver->AddPeer(1, {});
    sender->AddPeer(2);
    sender->Start();
    receiver->Start();
    ASSERT_EQ(sender->Send(2, 0, TestAppend(1, "first").view()), SendResult::kAccepted);
    cluster.RunFor(begin_ms);
    cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                cluster.network.now_ns() + 700 * kMs);
    cluster.RunFor(4000);
    EXPECT_EQ(receiver->raft.messages.size(), 1u) << begin_ms;
    EXPECT_EQ(sender->raft.unreachable, 0u) << begin_ms;
  }
}

TEST(PeerGapCasesTest, GapAtAnyStepOfARenewalLosesNothing) {
  for (int64_t begin_ms = 0; begin_ms <= 120; begin_ms += 4) {
    SCOPED_TRACE(begin_ms);
    FakeCluster cluster;
    cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 10 * kMs);
    cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), 10 * kMs);
    FakeNode* const sender = cluster.Add(1);
    FakeNode* const receiver = cluster.Add(2);
    ASSERT_TRUE(cluster.Connect(sender, receiver));
    cluster.RunFor(1500);
    sender->ChangeCertificates();
    constexpr uint64_t kAppends = 300;
    for (uint64_t i = 0; i < kAppends; ++i) {
      if (static_cast<int64_t>(4 * i) == begin_ms) {
        cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                    cluster.network.now_ns() + 700 * kMs);
      }
      sender->Send(2, 0, TestAppend(1 + i).view());
      cluster.RunFor(4);
    }
    cluster.RunFor(8000);
    EXPECT_EQ(receiver->raft.messages.size(), kAppends);
    EXPECT_EQ(sender->raft.unreachable, 0u);
  }
}

TEST(PeerGapCasesTest, RenewalLosesNothingIfOnlyThePeerCanConnect) {
  for (const NodeId id : {1, 2}) {
    SCOPED_TRACE(id);
    const NodeId peer = 3 - id;
    FakeCluster cluster;
    cluster.network.SetDelay(FakeAddress(id), FakeAddress(peer), 50 * kMs);
    FakeNode* const sender = cluster.Add(id);
    FakeNode* const receiver = cluster.Add(peer);
    cluster.network.RefuseDials(FakeAddress(peer), true);
    ASSERT_TRUE(cluster.Connect(sender, receiver));
    sender->ChangeCertificates();
    constexpr uint64_t kAppends = 2000;  // They take longer than tls_renew_ms.
    for (uint64_t i = 0; i < kAppends; ++i) {
      sender->Send(peer, 0, TestAppend(1 + i).view());
      cluster.RunFor(20);
    }
    cluster.RunFor(1000);
    EXPECT_EQ(receiver->raft.messages.size(), kAppends);
    EXPECT_EQ(sender->raft.unreachable, 0u);
    EXPECT_EQ(sender->Describe(peer).connects, 2u);
  }
}

TEST(PeerGapCasesTest, CallInFlightGetsItsResponse) {
  GapPair pair(100);
  pair.cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                   pair.cluster.network.now_ns() + 700 * kMs);
  std::string response;
  pair.nodes[0]->Call(2, "echo", "request", /*deadline_ms=*/0,
                      [&](const CallResult& result) { response = std::string(result.response); });
  EXPECT_TRUE(pair.cluster.RunUntil([&] { return response == "request"; }, 750));
}

TEST(PeerGapCasesTest, IdleLinkMovesAfterAGap) {
  GapPair pair(100);
  pair.cluster.RunFor(2000);
  pair.cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                   pair.cluster.network.now_ns() + 800 * kMs);
  pair.cluster.RunFor(800);
  EXPECT_LE(pair.MeasureResumeMs(), 40);
  pair.ExpectNothingLost();
}

TEST(PeerGapCasesTest, LinkMovesIfOnlyOneOfTheNodesCanConnect) {
  for (const NodeId closed : {1, 2}) {
    GapPair pair(100);
    pair.cluster.network.RefuseDials(FakeAddress(closed), true);
    pair.Gap(700);
    EXPECT_LE(pair.MeasureResumeMs(), 100) << closed;
    pair.ExpectNothingLost();
  }
}

TEST(PeerGapCasesTest, ShortGapIsDialedByOneNode) {
  GapPair pair(100);
  const uint64_t dials = pair.cluster.network.dials();
  pair.Gap(400);
  // The link is late after 160 ms, and one node repeats its request every 20 ms.
  EXPECT_LE(pair.cluster.network.dials() - dials, 1 + (400 - 160) / 20u);
  pair.ExpectNothingLost();
}

TEST(PeerGapCasesTest, ConnectionThatRecoversDuringTheHandshakeIsKept) {
  GapPair pair(/*round_trip_us=*/100000);
  // The PING waits behind the entries, so that no PONG shows the recovery.
  pair.cluster.network.SetBandwidth(FakeAddress(1), FakeAddress(2), 20000);
  pair.cluster.network.SetBuffered(FakeAddress(1), FakeAddress(2), true);
  pair.SendFor(200);
  const uint64_t dials = pair.cluster.network.dials();
  pair.Gap(850);
  pair.cluster.RunFor(20000);
  EXPECT_GT(pair.cluster.network.dials(), dials);
  EXPECT_EQ(pair.connects(), 1u);
  pair.ExpectNothingLost();
}

TEST(PeerGapCasesTest, PeerWithoutResumeGetsANewLink) {
  GapPair pair(100, /*checksums=*/false, /*resumable=*/false);
  pair.Gap(1600);
  EXPECT_LE(pair.MeasureResumeMs(), 700);
  EXPECT_EQ(pair.connects(), 2u);
}

TEST(PeerGapCasesTest, LongRoundTripAndFullLinkCauseNoDial) {
  GapPair pair(/*round_trip_us=*/600000);
  pair.cluster.network.SetBandwidth(FakeAddress(1), FakeAddress(2), 100000);
  const uint64_t dials = pair.cluster.network.dials();
  pair.SendFor(5000);
  EXPECT_EQ(pair.cluster.network.dials(), dials);
}

TEST(PeerGapCasesTest, PeerThatStaysAwayIsDialedRarely) {
  GapPair pair(100);
  pair.cluster.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                   pair.cluster.network.now_ns() + 100000 * kMs);
  pair.cluster.RunFor(15000);
  const uint64_t dials = pair.cluster.network.dials();
  pair.cluster.RunFor(60000);
  EXPECT_LE(pair.cluster.network.dials() - dials, 2 * 31u);
}

TEST(PeerGapCasesTest, ListenerThatIsAwayBrieflyIsFoundInProportion) {
  for (const int64_t away_ms : {100, 250, 400, 1600}) {
    GapPair pair(100);
    for (const NodeId id : {1, 2}) pair.cluster.network.RefuseDials(FakeAddress(id), true);
    pair.cluster.network.Cut(FakeAddress(1), FakeAddress(2));
    pair.SendFor(away_ms);
    for (const NodeId id : {1, 2}) pair.cluster.network.RefuseDials(FakeAddress(id), false);
    EXPECT_LE(pair.MeasureResumeMs(), 30 + away_ms / 8) << away_ms;
  }
}

// A node with a hundred peers that have no address of it, so that all dials are its own.
class HubGapTest : public ::testing::Test {
 protected:
  static constexpr NodeId kPeers = 100;

  void SetUp() override {
    Options options = FakeOptions(1);
    options.peers_max = kPeers;
    hub_ = cluster_.Add(options);
    hub_->Start();
    for (NodeId id = 2; id < 2 + kPeers; ++id) {
      FakeNode* const node = cluster_.Add(id);
      node->AddPeer(1, {});
      node->Start();
      hub_->AddPeer(id);
    }
    ASSERT_TRUE(cluster_.RunUntil([&] { return hub_->raft.up.size() == kPeers; }));
    dials_before_ = cluster_.network.dials();
  }
  uint64_t dials() const { return cluster_.network.dials() - dials_before_; }

  FakeCluster cluster_;
  FakeNode* hub_ = nullptr;
  uint64_t dials_before_ = 0;
};

TEST_F(HubGapTest, LatePeersShareOneRateOfDials) {
  for (NodeId id = 2; id < 2 + kPeers; ++id) {
    cluster_.network.DropPackets(FakeAddress(1), FakeAddress(id),
                                 cluster_.network.now_ns() + 1200 * kMs);
  }
  cluster_.RunFor(1200);
  // Each peer gets one request at once, and all share 400 repetitions in a second.
  EXPECT_LE(dials(), kPeers + 400 * 1200 / 1000);
  cluster_.RunFor(300);
  // A link without messages can be silent for 300 ms, but not since the gap began.
  for (const PeerStatus& peer : hub_->Describe().peers) EXPECT_LE(peer.silent_ms, 300) << peer.node;
  EXPECT_TRUE(hub_->raft.downs.empty());
}

TEST_F(HubGapTest, RefusingPeersShareOneRateOfDials) {
  for (NodeId id = 2; id < 2 + kPeers; ++id) {
    cluster_.network.RefuseDials(FakeAddress(id), true);
    cluster_.network.Cut(FakeAddress(1), FakeAddress(id));
  }
  cluster_.RunFor(1000);
  const uint64_t in_first_second = dials();
  cluster_.RunFor(1000);
  // Jitter shortens each delay by a quarter on average.
  EXPECT_LE(dials() - in_first_second, 600u);
}

// Replaces the body of one CONTROL(Resume): the first if `skipped` is 0, or else its response.
class WrongResume : public FakeFaults {
 public:
  WrongResume(int skipped, std::string body) : skipped_(skipped), body_(std::move(body)) {}

  FrameFate OnFrame(const FrameWay& /*way*/, std::string* frame) override {
    Control control;
    if (FrameTypeOf(frame->data()) == FrameType::kControl &&
        DecodeControl(frame->substr(kFrameHeaderBytes), &control) &&
        control.kind == Control::Kind::kResume && skipped_-- == 0) {
      frame->replace(kFrameHeaderBytes, std::string::npos, body_);
    }
    return {};
  }

 private:
  int skipped_;
  const std::string body_;
};

TEST(PeerGapCasesTest, ImpossibleResumeEndsTheLinkAndRepeatsNoMessage) {
  for (const int skipped : {0, 1}) {
    for (const std::string& body : {EncodeResume({1, 1000000}), EncodeResume({0, 1}),
                                    EncodeResume({1, 0}), std::string("\xff")}) {
      GapPair pair(100);
      WrongResume fault(skipped, body);
      pair.cluster.network.set_faults(&fault);
      pair.Gap(400);
      pair.SendFor(6000);
      pair.cluster.network.set_faults(nullptr);
      EXPECT_LE(pair.MeasureResumeMs(), 10);
      for (const FakeNode* node : pair.nodes) {
        EXPECT_FALSE(node->raft.downs.empty());
        const auto repeats = [](const auto& a, const auto& b) { return a.index >= b.index; };
        const std::vector<ReceivedMessage>& messages = node->raft.messages;
        EXPECT_TRUE(std::adjacent_find(messages.begin(), messages.end(), repeats) ==
                    messages.end());
      }
    }
  }
}

TEST(PeerGapCasesTest, PauseOfThePeerMovesNoLink) {
  GapPair pair(100);
  pair.nodes[1]->Spend(3000 * kMs);
  pair.cluster.RunFor(4000);
  EXPECT_EQ(pair.connects(), 1u);
}

// Leaving the link would lose messages, because it cannot be carried over.
TEST(PeerGapCasesTest, RdmaLinkThatRecoversAfterTheMoveIsKept) {
  FakeCluster cluster;
  cluster.network.set_has_cards(false);
  FakeNodeParts parts;
  parts.rdma_ports = 1;
  FakeNode* const a = cluster.Add(FakeOptions(1), parts);
  FakeNode* const b = cluster.Add(FakeOptions(2), parts);
  ASSERT_TRUE(cluster.Connect(a, b));
  ASSERT_TRUE(cluster.RunUntil([&] { return a->Describe(2).link == LinkKind::kRdma; }));
  const int64_t now_ns = cluster.network.now_ns();
  cluster.network.DropPackets(FakeAddress(1), FakeAddress(2), now_ns + 400 * kMs);
  cluster.network.HoldUp(FakeAddress(1) + "/rdma", FakeAddress(2) + "/rdma", now_ns + 800 * kMs);
  cluster.network.HoldUp(FakeAddress(2) + "/rdma", FakeAddress(1) + "/rdma", now_ns + 800 * kMs);
  a->Send(2, 0, TestAppend(1).view());
  cluster.RunFor(2000);
  EXPECT_EQ(b->raft.messages.size(), 1u);
  EXPECT_EQ(a->Describe(2).fallbacks + b->Describe(1).fallbacks, 0u);
}

// Three nodes with TLS behind a proxy that refuses all connections for a while.
class ProxyRestart {
 public:
  // `leader` sends heartbeats, unless it is 0. Unless `can_dial`, it has no addresses. Otherwise
  // it makes its links. `sleeper` leads a group without messages, unless it is 0.
  explicit ProxyRestart(NodeId leader, bool can_dial = true, NodeId sleeper = 0) : leader_(leader) {
    for (const NodeId id : {1, 2, 3}) {
      Options options = FakeOptions(id);
      options.tls_certificate_file = options.tls_key_file = options.tls_ca_file = "unread";
      options.fast_election = FastElection::kOn;
      nodes_.push_back(cluster_.Add(options));
    }
    for (const auto& [a, b] : kPairs) {
      cluster_.network.SetDelay(FakeAddress(a), FakeAddress(b), 5 * kMs);
      cluster_.network.SetDelay(FakeAddress(b), FakeAddress(a), 5 * kMs);
      // Only one node of a pair can make the first link.
      const bool b_dials = can_dial ? b == leader : a == leader;
      cluster_.network.RefuseDials(FakeAddress(b_dials ? b : a), true);
      EXPECT_TRUE(cluster_.Connect(nodes_[a - 1], nodes_[b - 1]));
      cluster_.network.RefuseDials(FakeAddress(b_dials ? b : a), false);
      if (a == leader && !can_dial) nodes_[a - 1]->UpdatePeer(b, {});
    }
    Run(500);
    for (FakeNode* const node : nodes_) {
      if (sleeper == 0) continue;
      EXPECT_TRUE(node->node()->SetMembers(9, {{1, true, ""}, {2, true, ""}, {3, true, ""}}).ok());
      node->node()->ReportLeader(9, sleeper, /*term=*/1);
    }
    Run(500);
    for (const NodeId id : {1, 2, 3}) cluster_.network.RefuseDials(FakeAddress(id), true);
    for (const auto& [a, b] : kPairs) cluster_.network.Cut(FakeAddress(a), FakeAddress(b));
    Run(300);
    for (const NodeId id : {1, 2, 3}) cluster_.network.RefuseDials(FakeAddress(id), false);
    connections_ = cluster_.network.connections();
  }

  void Run(int64_t ms) {
    for (int64_t passed_ms = 0; passed_ms < ms; passed_ms += 50) {
      for (const NodeId id : {1, 2, 3}) {
        if (leader_ == 0 || id == leader_) continue;
        nodes_[leader_ - 1]->Send(id, 0, TestMessage(MessageType::kHeartbeat));
        // Followers have messages too, as when an adapter looks for its peers.
        nodes_[id - 1]->Send(leader_, 0, TestMessage(MessageType::kHeartbeatResp));
      }
      cluster_.RunFor(50);
    }
  }
  int CountLinks() const {
    return static_cast<int>(std::count_if(kPairs.begin(), kPairs.end(), [this](const auto& pair) {
      return nodes_[pair.first - 1]->Describe(pair.second).state == PeerState::kUp;
    }));
  }
  uint64_t new_connections() const { return cluster_.network.connections() - connections_; }

 private:
  static constexpr std::array<std::pair<NodeId, NodeId>, 3> kPairs = {{{1, 2}, {1, 3}, {2, 3}}};

  const NodeId leader_;
  FakeCluster cluster_;
  std::vector<FakeNode*> nodes_;
  uint64_t connections_ = 0;
};

TEST(PeerGapCasesTest, AfterAProxyRestartOnlyTheLeaderMakesHandshakesAtOnce) {
  for (const NodeId leader : {1, 3}) {
    ProxyRestart restart(leader);
    restart.Run(100);
    EXPECT_EQ(restart.CountLinks(), 2);
    EXPECT_EQ(restart.new_connections(), 2u);
    restart.Run(200);
    EXPECT_EQ(restart.CountLinks(), 3);
  }
}

TEST(PeerGapCasesTest, AfterAProxyRestartNobodyWaitsWithoutALeader) {
  ProxyRestart restart(/*leader=*/0);
  restart.Run(100);
  EXPECT_EQ(restart.CountLinks(), 3);
}

TEST(PeerGapCasesTest, AfterAProxyRestartNobodyWaitsForTheLeaderOfASleepingGroup) {
  ProxyRestart restart(/*leader=*/1, /*can_dial=*/true, /*sleeper=*/2);
  restart.Run(100);
  EXPECT_EQ(restart.CountLinks(), 3);
}

TEST(PeerGapCasesTest, LeaderThatCannotDialIsReachedAtOnce) {
  ProxyRestart restart(/*leader=*/1, /*can_dial=*/false);
  restart.Run(100);
  EXPECT_EQ(restart.CountLinks(), 2);
}

class SilenceCounter : public OneThreadRaft {
 public:
  void OnEvidence(NodeId /*node*/, Evidence evidence, uint64_t /*incarnation*/) override {
    if (evidence == Evidence::kSilent) ++silences;
  }

  int silences = 0;
};

TEST(PeerGapCasesTest, ShortRefusalsDoNotMakeAnIdleLeaderSilent) {
  for (const uint32_t suspect_ms : {400, 600}) {
    for (const int64_t idle_ms : {1000, 1030, 1060, 1090}) {
      SilenceCounter counters[2];
      FakeCluster cluster;
      cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 5 * kMs);
      cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), 5 * kMs);
      std::vector<FakeNode*> nodes;
      for (const NodeId id : {1, 2}) {
        Options options = FakeOptions(id);
        options.tls_certificate_file = options.tls_key_file = options.tls_ca_file = "unread";
        options.fast_election = FastElection::kOn;
        options.peer_suspect_ms = suspect_ms;
        FakeNodeParts parts;
        parts.handler = &counters[id - 1];
        nodes.push_back(cluster.Add(options, parts));
      }
      ASSERT_TRUE(cluster.Connect(nodes[0], nodes[1]));
      cluster.RunFor(idle_ms);
      for (const NodeId id : {1, 2}) cluster.network.RefuseDials(FakeAddress(id), true);
      cluster.network.Cut(FakeAddress(1), FakeAddress(2));
      cluster.RunFor(150);
      for (const NodeId id : {1, 2}) cluster.network.RefuseDials(FakeAddress(id), false);
      cluster.RunFor(1000);
      EXPECT_EQ(counters[0].silences + counters[1].silences, 0) << suspect_ms << " " << idle_ms;
    }
  }
}

}  // namespace
}  // namespace hawser
