// Tests that the frames of a failed RDMA link continue on gRPC, and when a node decides so.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/transport/peer/loaded_pair.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

enum class Fault { kSilent, kOut, kIn, kErrorAtLeader, kErrorAtFollower };

void Inject(Fault fault, LoadedPair* pair) {
  if (fault == Fault::kSilent || fault == Fault::kOut) pair->Silence(1);
  if (fault == Fault::kSilent || fault == Fault::kIn) pair->Silence(2);
  if (fault < Fault::kErrorAtLeader) return;
  const NodeId first = fault == Fault::kErrorAtLeader ? 1 : 2;
  pair->cluster.network.Cut(LoadedPair::Rdma(first), LoadedPair::Rdma(3 - first), 0, 1000 * kMs,
                            /*late=*/true);
}

// The parameters are the fault, the size of an entry, and the number of outstanding appends.
class CarryOverFaultTest : public ::testing::TestWithParam<std::tuple<Fault, size_t, int>> {};

TEST_P(CarryOverFaultTest, CommitsPauseBrieflyAndNothingIsLost) {
  LoadedPair pair;
  ASSERT_NO_FATAL_FAILURE(pair.Open());
  pair.entry_bytes = std::get<1>(GetParam());
  pair.cluster.network.RefuseDials(LoadedPair::Rdma(2), true);
  pair.window = std::get<2>(GetParam());
  pair.RunFor(10);
  Inject(std::get<0>(GetParam()), &pair);
  pair.RunFor(40);
  EXPECT_TRUE(pair.BothUse(LinkKind::kGrpc));
  EXPECT_LE(pair.longest_pause_ns, 28 * kMs);
  pair.ExpectNoLoss();
  for (const PeerStatus& status : {pair.leader->Describe(2), pair.follower->Describe(1)}) {
    EXPECT_EQ(status.fallbacks, 1u);
    EXPECT_EQ(status.last_fallback.number, 1u);
    EXPECT_EQ(status.last_fallback.messages_lost, 0u);
    EXPECT_EQ(status.disconnects, 1u) << "the carried link has ended";
  }
}

INSTANTIATE_TEST_SUITE_P(Faults, CarryOverFaultTest,
                         ::testing::Combine(::testing::Values(Fault::kSilent, Fault::kOut,
                                                              Fault::kIn, Fault::kErrorAtLeader,
                                                              Fault::kErrorAtFollower),
                                            ::testing::Values(100, 100000),
                                            ::testing::Values(1, 16)));

class CarryOverTest : public ::testing::Test, public LoadedPair {
 protected:
  // Fails RDMA, and lets the leader begin to carry its frames over, which do not arrive yet.
  void BeginCarryOver() {
    ASSERT_NO_FATAL_FAILURE(Open());
    window = 8;
    RunFor(5);
    SilenceBoth();
    RunFor(3);
    cluster.network.Stall(FakeAddress(1), FakeAddress(2), true);
    Inject(Fault::kErrorAtLeader, this);
    RunFor(1);
    ASSERT_FALSE(leader->Describe(2).links[1].up);
    ASSERT_GT(leader->Describe(2).ledger.in_flight.messages, 0u);
  }
  void ResumeGrpc() { cluster.network.Stall(FakeAddress(1), FakeAddress(2), false); }

  // Makes the follower keep the leases of all appends while there is a load.
  void KeepLeases() {
    follower->raft.on_message = [this, respond = follower->raft.on_message](
                                    NodeId from, GroupId, const MessageView& message,
                                    Lease* lease) {
      if (window != 0) kept_.push_back(std::move(*lease));
      respond(from, 0, message, lease);
    };
  }

  void ExpectNoFallback() {
    ExpectNoLoss();
    EXPECT_TRUE(BothUse(LinkKind::kRdma));
    EXPECT_EQ(leader->Describe(2).disconnects, 0u);
  }
  // Expects that RDMA is left, and that the leader's Raft hears of lost appends.
  void ExpectReportedLoss() {
    ASSERT_TRUE(RunUntil([&] { return leader->raft.unreachable > 0; }));
    EXPECT_GT(leader->Describe(2).ledger.lost_total().messages, 0u);
    responded = sent;
    const uint64_t before = arrivals;
    EXPECT_TRUE(RunUntil([&] { return arrivals > before + 20; }));
  }

  std::vector<Lease> kept_;
};

TEST_F(CarryOverTest, BothNodesShowTheCauseAndThePause) {
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth();
  RunFor(40);
  for (const PeerStatus& status : {leader->Describe(2), follower->Describe(1)}) {
    EXPECT_THAT(status.last_fallback.cause, HasSubstr("the card has confirmed nothing for 20 ms"));
    EXPECT_THAT(status.rdma_text, HasSubstr("the card has confirmed nothing for 20 ms"));
    EXPECT_NEAR(status.last_fallback.pause_us, 23000, 3000);
  }
}

TEST_F(CarryOverTest, FramesAreSplitForSmallGrpcFramesAndLittleCredit) {
  for (Options* const options : {&leader_options, &follower_options}) {
    options->tuning.grpc_frame_bytes_max = 8192;
    options->receive_window_bytes = 256 * 1024;
  }
  entry_bytes = 300000;
  window = 4;
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth();
  ASSERT_TRUE(RunUntil([&] { return BothUse(LinkKind::kGrpc); }, 100));
  ExpectNoLoss();
}

// The follower holds the frames on gRPC, and their credit, until it has those of RDMA.
TEST_F(CarryOverTest, FailureDuringTheSwitchToGrpcFindsCredit) {
  leader_options.receive_window_bytes = follower_options.receive_window_bytes = 512 * 1024;
  entry_bytes = 4000;
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth();
  window = 16;
  RunFor(1);
  ASSERT_TRUE(leader->PinLink(2, LinkKind::kGrpc).ok());
  for (int ms = 0; ms < 40; ++ms, window += 20) RunFor(1);
  ExpectNoLoss();
  EXPECT_LE(longest_pause_ns, 30 * kMs);
}

// A follower at its limit of leases grants no credit for the rest of a large append.
TEST_F(CarryOverTest, NoNewLinkIsMadeWhileOneIsCarried) {
  follower_options.leased_bytes_max = 1 << 20;
  ASSERT_NO_FATAL_FAILURE(Open());
  KeepLeases();
  entry_bytes = 300000;
  window = 8;
  RunFor(100);
  Inject(Fault::kErrorAtLeader, this);
  RunFor(500);
  EXPECT_EQ(leader->Describe(2).disconnects, 0u);
  EXPECT_FALSE(leader->Describe(2).links[1].up);
  kept_.clear();
  ExpectNoLoss();
  EXPECT_TRUE(RunUntil([&] { return BothUse(LinkKind::kRdma); }));
}

// The parameters are the window of gRPC, which is smaller or larger than the 1 MiB of RDMA, and
// whether TCP is reset each time that the stream has returned to RDMA.
class CarryOverWindowTest : public CarryOverTest,
                            public ::testing::WithParamInterface<std::tuple<uint32_t, bool>> {};

TEST_P(CarryOverWindowTest, StalledFollowerLosesNothingInAnyNumberOfFallbacks) {
  const auto [grpc_bytes, resets] = GetParam();
  for (Options* const options : {&leader_options, &follower_options}) {
    options->leased_bytes_max = 1 << 20;
    options->receive_window_bytes = grpc_bytes;
    options->tuning.grpc_frame_bytes_max = grpc_bytes / 32;
    options->rdma_receive_slots = 128;
    options->tuning.rdma_retry_ms_max = options->tuning.rdma_quarantine_ms = 100;
  }
  ASSERT_NO_FATAL_FAILURE(Open());
  KeepLeases();
  entry_bytes = 7000;
  window = 300;
  RunFor(100);
  for (int i = 0; i < 30; ++i) {
    SilenceBoth();
    RunFor(800);
    if (resets && BothUse(LinkKind::kRdma)) {
      cluster.network.Cut(FakeAddress(1), FakeAddress(2));
      RunFor(800);
    }
    EXPECT_LE(follower->Describe(1).leased_bytes, (1u << 20) + 2 * std::max(grpc_bytes, 1u << 20));
  }
  EXPECT_GE(leader->Describe(2).fallbacks, 3u);
  for (const FakeNode* const node : {leader, follower}) {
    EXPECT_EQ(node->Describe().refused[static_cast<int>(CloseReason::kResourceExhausted)], 0u);
  }
  kept_.clear();
  ExpectNoLoss();
  EXPECT_TRUE(RunUntil([&] { return BothUse(LinkKind::kRdma); }));
  RunFor(300);
  EXPECT_GT(leader->Describe(2).credit_units_left, 100u);

  ASSERT_TRUE(leader->PinLink(2, LinkKind::kGrpc).ok());
  const uint32_t most_units = grpc_bytes / kGrpcCreditUnitBytes * 3 / 4;
  EXPECT_TRUE(RunUntil([&] {
    const PeerStatus status = leader->Describe(2);
    return status.link == LinkKind::kGrpc && status.credit_units_left > most_units;
  }));
}

INSTANTIATE_TEST_SUITE_P(Windows, CarryOverWindowTest,
                         ::testing::Combine(::testing::Values(512u << 10, 4u << 20),
                                            ::testing::Bool()));

TEST_F(CarryOverTest, RecoveredFollowerSoonHasAWholeWindowAgain) {
  follower_options.leased_bytes_max = 1 << 20;
  follower_options.receive_window_bytes = 4 << 20;
  ASSERT_NO_FATAL_FAILURE(Open());
  KeepLeases();
  entry_bytes = 7000;
  window = 300;
  RunFor(100);
  cluster.network.Cut(FakeAddress(1), FakeAddress(2));
  RunFor(800);
  ASSERT_TRUE(leader->PinLink(2, LinkKind::kGrpc).ok());
  window = 0;
  RunFor(300);
  const uint32_t half_units = follower_options.receive_window_bytes / kGrpcCreditUnitBytes / 2;
  ASSERT_LT(leader->Describe(2).credit_units_left, half_units);
  kept_.clear();
  RunFor(300);
  EXPECT_EQ(leader->Describe(2).link, LinkKind::kGrpc);
  EXPECT_GT(leader->Describe(2).credit_units_left, half_units);
  ExpectNoLoss();
}

TEST_F(CarryOverTest, StalledFollowerLosesNothingInAnyNumberOfRenewals) {
  for (Options* const options : {&leader_options, &follower_options}) {
    options->leased_bytes_max = options->receive_window_bytes = 1 << 20;
    options->rdma_receive_slots = 64;
    options->tuning.tls_renew_ms = 60000;
  }
  ASSERT_NO_FATAL_FAILURE(Open());
  ASSERT_TRUE(leader->PinLink(2, LinkKind::kGrpc).ok());
  KeepLeases();
  entry_bytes = 7000;
  window = 300;
  for (int i = 0; i < 6; ++i) {
    RunFor(3000);
    (i % 2 == 0 ? leader : follower)->ChangeCertificates();
  }
  EXPECT_LE(follower->Describe(1).leased_bytes, 3u << 20);
  const uint64_t connects = leader->Describe(2).connects;
  kept_.clear();
  ExpectNoLoss();
  EXPECT_TRUE(RunUntil([&] { return leader->Describe(2).connects > connects; }));
  EXPECT_EQ(leader->Describe(2).outages, 0u);
}

TEST_F(CarryOverTest, FrameThatIsOpenWhenThePreviousLinkEndsIsFreed) {
  window = 0;
  ASSERT_NO_FATAL_FAILURE(Open());
  ASSERT_TRUE(leader->PinLink(2, LinkKind::kGrpc).ok());
  RunFor(50);
  cluster.network.Stall(FakeAddress(1), FakeAddress(2), true);
  ASSERT_TRUE(leader->PinLink(2, LinkKind::kRdma).ok());
  ASSERT_TRUE(RunUntil([&] { return leader->Describe(2).link == LinkKind::kRdma; }));
  follower->raft.on_message = nullptr;
  leader->raft.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    leader->Send(2, 0, TestMessage(MessageType::kHeartbeatResp));
    leader->core().FindPeer(2)->grpc_link()->Close(CloseReason::kLinkError, "reset");
  };
  follower->Send(1, 0, TestMessage(MessageType::kHeartbeat));
  RunFor(5);
  ResumeGrpc();
  RunFor(1000);
  ASSERT_TRUE(BothUse(LinkKind::kRdma));
  Inject(Fault::kErrorAtLeader, this);
  RunFor(10);
  EXPECT_TRUE(BothUse(LinkKind::kGrpc));
}

// With fast_election, another thread sends the keepalives of an application that polls late.
TEST_F(CarryOverTest, FailureWhileTheFollowerPollsLateLosesNothing) {
  ASSERT_NO_FATAL_FAILURE(Open());
  cluster.Forget(follower);
  Inject(Fault::kErrorAtLeader, this);
  for (int i = 0; i < 42; ++i) {
    follower->core().FindPeer(1)->SendSignsOfLife();
    RunFor(100);
  }
  cluster.Drive(follower);
  ExpectNoLoss();
}

TEST_F(CarryOverTest, StopMeanwhileIsReportedToThePeer) {
  ASSERT_NO_FATAL_FAILURE(BeginCarryOver());
  window = 0;
  ResumeGrpc();
  leader->Stop();
  cluster.RunFor(10);
  EXPECT_THAT(follower->raft.downs, ::testing::ElementsAre(CloseReason::kPeerStop));
  EXPECT_EQ(arrivals, sent);
}

TEST_F(CarryOverTest, FailureOfGrpcMeanwhileIsReportedAsLoss) {
  ASSERT_NO_FATAL_FAILURE(BeginCarryOver());
  cluster.network.Cut(FakeAddress(1), FakeAddress(2));
  ResumeGrpc();
  ExpectReportedLoss();
  EXPECT_EQ(leader->Describe(2).fallbacks, 0u);
}

// The follower is busy, so the frames are still in its card when that fails.
TEST_F(CarryOverTest, ConfirmedFrameThatIsMissingIsReportedAsLoss) {
  ASSERT_NO_FATAL_FAILURE(Open());
  follower->Spend(20 * kMs);
  RunFor(10);
  cluster.network.Cut(Rdma(1), Rdma(2), 0, 1000 * kMs);
  EXPECT_TRUE(RunUntil([&] { return leader->Describe(2).last_fallback.messages_lost > 0; }, 100));
  ExpectReportedLoss();
}

TEST_F(CarryOverTest, PeerWithoutTheFeatureIsLeftOnlyWhenKeepalivesAreMissing) {
  cluster.network.set_has_cards(false);
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth();
  EXPECT_FALSE(RunUntil([&] { return BothUse(LinkKind::kGrpc); }, 100));
  ExpectReportedLoss();
}

TEST_F(CarryOverTest, WithoutQuickDetectionKeepalivesStartTheCarryOver) {
  leader_options.tuning.rdma_silent_ms = follower_options.tuning.rdma_silent_ms = 0;
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth();
  EXPECT_FALSE(RunUntil([&] { return BothUse(LinkKind::kGrpc); }, 100));
  EXPECT_TRUE(RunUntil([&] { return BothUse(LinkKind::kGrpc); }, 150));
  ExpectNoLoss();
}

TEST_F(CarryOverTest, RdmaOnlyStreamWaitsForItsCard) {
  leader_options.link_policy = LinkPolicy::kRdma;
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth(80);
  RunFor(200);
  ExpectNoFallback();
}

TEST_F(CarryOverTest, StoppedOrSlowFollowerCausesNoFallback) {
  ASSERT_NO_FATAL_FAILURE(Open());
  follower->Spend(2000 * kMs);
  for (window = 1; window < 80; ++window) RunFor(20);
  for (const int64_t ms : {1, 15, 40, 150}) {
    handler_ns = ms * kMs;
    window = 8;
    RunFor(1500);
  }
  ExpectNoFallback();
}

TEST_F(CarryOverTest, PausesOfTwelveMillisecondsCauseNoFallback) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (int i = 0; i < 60; ++i) {
    handler_ns = i % 3 * 4 * kMs;
    SilenceBoth(12);
    RunFor(42 + i % 7);
  }
  ExpectNoFallback();
}

TEST_F(CarryOverTest, FalseAlarmsEveryTwoSecondsKeepTheDelayShort) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (uint64_t alarms = 1; alarms <= 8; ++alarms) {
    SilenceBoth(40);
    RunFor(200);
    ASSERT_EQ(leader->Describe(2).fallbacks, alarms);
    ASSERT_TRUE(BothUse(LinkKind::kRdma));
    RunFor(1800);
  }
  ExpectNoLoss();
}

TEST_F(CarryOverTest, LongPathAndDeepQueueCauseNoFallback) {
  cluster.network.SetBandwidth(Rdma(1), Rdma(2), 12500000);
  cluster.network.SetBuffered(Rdma(1), Rdma(2), true);
  for (const NodeId from : {1, 2}) cluster.network.SetDelay(Rdma(from), Rdma(3 - from), 20 * kMs);
  for (const NodeId from : {1, 2}) {
    cluster.network.SetDelay(FakeAddress(from), FakeAddress(3 - from), 25 * kMs);
  }
  entry_bytes = 200000;
  ASSERT_NO_FATAL_FAILURE(Open());
  for (const uint64_t appends : {1, 16}) {
    window = appends;
    RunFor(2000);
  }
  ExpectNoFallback();
}

TEST_F(CarryOverTest, OutageOfBothLinksThatTheCardSurvivesCausesNoFallback) {
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth(60);
  cluster.network.DropPackets(FakeAddress(1), FakeAddress(2), cluster.network.now_ns() + 60 * kMs);
  RunFor(1000);
  ExpectNoLoss();
  EXPECT_EQ(leader->Describe(2).fallbacks, 0u);
}

TEST_F(CarryOverTest, OutageOfBothLinksEndsWhenGrpcRecoversFirst) {
  ASSERT_NO_FATAL_FAILURE(Open());
  SilenceBoth();
  cluster.network.DropPackets(FakeAddress(1), FakeAddress(2), cluster.network.now_ns() + 400 * kMs);
  RunFor(600);
  ExpectNoLoss();
  EXPECT_LE(longest_pause_ns, 500 * kMs);
}

TEST_F(CarryOverTest, FalseAlarmsCauseNoQuarantineButFailuresDo) {
  leader_options.tuning.rdma_retry_ms_max = follower_options.tuning.rdma_retry_ms_max = 100;
  ASSERT_NO_FATAL_FAILURE(Open());
  for (const int64_t ms : {35, 400}) {
    for (uint32_t i = 0; i < leader_options.tuning.rdma_flaps_max; ++i) {
      ASSERT_TRUE(RunUntil([&] { return BothUse(LinkKind::kRdma); }));
      SilenceBoth();
      cluster.network.RefuseDials(Rdma(2), true);
      RunFor(ms);
      EXPECT_TRUE(BothUse(LinkKind::kGrpc));
      cluster.network.RefuseDials(Rdma(2), false);
    }
    for (const PeerStatus& status : {leader->Describe(2), follower->Describe(1)}) {
      EXPECT_EQ(status.selector_state == SelectorState::kQuarantined, ms == 400);
    }
  }
  ExpectNoLoss();
}

}  // namespace
}  // namespace hawser
