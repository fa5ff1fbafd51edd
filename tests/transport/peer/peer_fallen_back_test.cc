// Tests when a stream reports that it should be on RDMA, which cause both ends name, and what
// counts as a fallback.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "tests/support/fake_node.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Longer than a stream may need to reach RDMA.
constexpr int64_t kSettledMs = 6000;

struct Machine {
  bool has_card = true;
  bool names_address = true;
  LinkPolicy policy = LinkPolicy::kAuto;
  bool opens_devices = false;
};
constexpr Machine kMerelyCard = {true, false};
constexpr Machine kMissingCard = {false, true};
constexpr Machine kWithoutRdma = {false, false};

class FallenBackTest : public testing::Test {
 protected:
  // Starts node `id`, and kills its earlier process.
  void Start(NodeId id, const Machine& machine = {}) {
    if (nodes_[id] != nullptr && nodes_[id]->running()) nodes_[id]->Kill();
    Options options = FakeOptions(id);
    options.link_policy = machine.policy;
    if (machine.names_address) options.rdma_listen_address = "192.0.2.1:0";
    options.log_sink = [this, id](const LogLine& line) {
      if (absl::StrContains(line.text, "instead of RDMA")) logs_[id].emplace_back(line.text);
      if (absl::StrContains(line.text, "gRPC link works")) grpc_logs_[id].emplace_back(line.text);
    };
    FakeNodeParts parts;
    parts.rdma_ports = machine.has_card ? 1 : 0;
    parts.opens_devices = machine.opens_devices;
    nodes_[id] = cluster_.Add(options, parts);
    nodes_[id]->AddPeer(3 - id);
    nodes_[id]->Start();
  }
  void StartBoth(const Machine& first = {}, const Machine& second = {}) {
    Start(1, first);
    Start(2, second);
    cluster_.RunFor(kSettledMs);
  }
  void Cut(bool cut = true) {
    cluster_.network.RefuseDials(Rdma(2), cut);
    if (cut) cluster_.network.Cut(Rdma(1), Rdma(2));
  }
  void SlowDownRdma(int64_t ms) { cluster_.network.SetDelay(Rdma(1), Rdma(2), ms * kMs); }

  static std::string Rdma(NodeId id) { return FakeAddress(id) + "/rdma"; }
  PeerStatus At(NodeId id) { return nodes_[id]->Describe(3 - id); }
  // Returns the nodes whose stream has fallen back.
  std::vector<NodeId> Alarms() {
    std::vector<NodeId> alarms;
    for (const NodeId id : {1, 2}) {
      if (At(id).fallen_back) alarms.push_back(id);
    }
    return alarms;
  }
  bool AlarmsWithin(int64_t ms) {
    return cluster_.RunUntil([this] { return !Alarms().empty(); }, ms);
  }
  bool BothUse(LinkKind kind) { return At(1).link == kind && At(2).link == kind; }

  std::map<NodeId, std::vector<std::string>> logs_;
  std::map<NodeId, std::vector<std::string>> grpc_logs_;
  FakeCluster cluster_;
  std::map<NodeId, FakeNode*> nodes_;
};

TEST_F(FallenBackTest, FallbackIsReportedAtOnceAndUntilRdmaReturns) {
  StartBoth(kMerelyCard, kMerelyCard);
  Cut();
  cluster_.RunFor(20);
  EXPECT_THAT(Alarms(), ElementsAre(1, 2));
  cluster_.RunFor(kSettledMs);
  EXPECT_THAT(At(1).rdma_text, HasSubstr("refused"));
  EXPECT_EQ(At(2).rdma_text, "node 1 reports: " + At(1).rdma_text);
  for (const NodeId id : {1, 2}) {
    ASSERT_THAT(logs_[id].size(), testing::AllOf(testing::Ge(1), testing::Le(3)));
    EXPECT_THAT(logs_[id].back(), HasSubstr(At(1).rdma_text));
  }
  Cut(false);
  ASSERT_TRUE(cluster_.RunUntil([this] { return BothUse(LinkKind::kRdma); }, 30000));
  EXPECT_THAT(Alarms(), IsEmpty());
}

TEST_F(FallenBackTest, DeadGrpcLinkIsReportedAfterAGracePeriodAndUntilItReturns) {
  StartBoth();
  for (const bool resets : {true, false}) {
    SCOPED_TRACE(resets);
    grpc_logs_.clear();
    cluster_.network.DropPackets(FakeAddress(1), FakeAddress(2),
                                 cluster_.network.now_ns() + 20000 * kMs);
    if (resets) cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
    const auto either_reports = [this] { return At(1).lacks_grpc || At(2).lacks_grpc; };
    EXPECT_FALSE(cluster_.RunUntil(either_reports, 4500));
    cluster_.RunFor(15000);
    for (const NodeId id : {1, 2}) {
      EXPECT_TRUE(At(id).lacks_grpc);
      EXPECT_FALSE(At(id).links[0].up || At(id).stalled || At(id).fallen_back);
    }
    cluster_.RunFor(10000);
    EXPECT_FALSE(either_reports());
    for (const NodeId id : {1, 2}) {
      EXPECT_THAT(grpc_logs_[id], ElementsAre(HasSubstr("no gRPC link works"), HasSubstr("again")));
    }
  }
}

TEST_F(FallenBackTest, RestartsRenewalsDrainsAndPausesAreNoLossOfGrpc) {
  StartBoth();
  for (const NodeId id : {1, 2}) {
    Start(id);
    cluster_.RunFor(10000);
    nodes_[id]->ChangeCertificates();
    cluster_.RunFor(10000);
    nodes_[id]->Spend(9000 * kMs);
    cluster_.RunFor(15000);
    nodes_[id]->DrainPeer(3 - id);
    cluster_.RunFor(10000);
    nodes_[id]->UpdatePeer(3 - id, {FakeAddress(3 - id)});
    cluster_.RunFor(10000);
    nodes_[id]->Stop();
    cluster_.RunFor(10000);
    Start(id);
  }
  EXPECT_THAT(grpc_logs_, IsEmpty());
}

TEST_F(FallenBackTest, StreamAwaitsRdmaUntilItsAlarmIsDecided) {
  StartBoth();
  EXPECT_FALSE(At(1).awaits_rdma || At(2).awaits_rdma);
  for (const Machine& machine : {Machine{false, true, LinkPolicy::kAuto, true}, kMissingCard}) {
    Start(2, machine);
    ASSERT_TRUE(cluster_.RunUntil([this] { return At(2).state == PeerState::kUp; }));
    ASSERT_TRUE(cluster_.RunUntil([this] { return !At(2).awaits_rdma; }, 70000));
    EXPECT_TRUE(At(2).fallen_back);
  }
}

TEST_F(FallenBackTest, StreamWithoutRdmaAwaitsNothing) {
  Start(1, kMerelyCard);
  Start(2, kWithoutRdma);
  EXPECT_FALSE(cluster_.RunUntil([this] { return At(1).awaits_rdma || At(2).awaits_rdma; }));
}

TEST_F(FallenBackTest, RestartsDuringAnOutageKeepTheAlarm) {
  StartBoth();
  Cut();
  cluster_.RunFor(100);
  for (const NodeId id : {1, 2}) {
    Start(id);
    cluster_.RunFor(1000);
    EXPECT_TRUE(At(3 - id).fallen_back);
    cluster_.RunFor(kSettledMs);
    EXPECT_THAT(Alarms(), ElementsAre(1, 2));
  }
}

TEST_F(FallenBackTest, PathThatNeverWorkedAlarmsOnlyNodesThatNameAnAddress) {
  Cut();
  StartBoth(kMerelyCard, {});
  EXPECT_THAT(Alarms(), ElementsAre(2));
  EXPECT_THAT(logs_[1], IsEmpty());
  EXPECT_EQ(At(2).rdma_text, "node 1 reports: " + At(1).rdma_text);
}

TEST_F(FallenBackTest, NodeMayNeedAMinuteToOpenItsDevices) {
  Machine starting = kMissingCard;
  starting.opens_devices = true;
  StartBoth(starting);
  EXPECT_FALSE(AlarmsWithin(50000));
  EXPECT_TRUE(AlarmsWithin(20000));
  EXPECT_THAT(At(1).rdma_text, HasSubstr("still being opened"));
}

TEST_F(FallenBackTest, RestartsWithALinkThatWasNeverFasterRaiseNoAlarm) {
  SlowDownRdma(20);
  StartBoth();
  for (const bool orderly : {true, false}) {
    cluster_.RunFor(90000);  // The delay between attempts reaches its maximum.
    if (orderly) nodes_[2]->Stop();
    Start(2);
    EXPECT_FALSE(AlarmsWithin(kSettledMs));
  }
}

TEST_F(FallenBackTest, DroppedPacketsAreNamedByBothNodes) {
  SlowDownRdma(60000);
  StartBoth();
  EXPECT_THAT(Alarms(), ElementsAre(1, 2));
  for (const NodeId id : {1, 2}) EXPECT_THAT(At(id).rdma_text, HasSubstr("UDP port 4791"));
}

TEST_F(FallenBackTest, MissingDeviceIsNamedByBothNodes) {
  for (const NodeId id : {1, 2}) {
    Start(id, kMissingCard);
    Start(3 - id);
    cluster_.RunFor(kSettledMs);
    EXPECT_THAT(Alarms(), ElementsAre(id));
    EXPECT_EQ(At(id).rdma_text, "the node has no RDMA port");
    EXPECT_THAT(At(3 - id).rdma_text, testing::EndsWith(" reports: " + At(id).rdma_text));
  }
}

TEST_F(FallenBackTest, PeerThatReturnsWithoutRdmaAlarmsOnlyIfItMissesItsDevice) {
  StartBoth();
  for (const Machine& machine : {kWithoutRdma, Machine{true, true, LinkPolicy::kGrpc}}) {
    Start(2, machine);
    EXPECT_FALSE(AlarmsWithin(kSettledMs));
  }
  Start(2, kMissingCard);
  cluster_.RunFor(kSettledMs);
  EXPECT_THAT(Alarms(), ElementsAre(1, 2));
}

TEST_F(FallenBackTest, PinAtEitherNodeEndsTheAlarm) {
  Cut();
  StartBoth();
  for (const NodeId id : {1, 2}) {
    EXPECT_THAT(Alarms(), ElementsAre(1, 2));
    ASSERT_TRUE(nodes_[id]->PinLink(3 - id, LinkKind::kGrpc).ok());
    cluster_.RunFor(500);
    EXPECT_FALSE(AlarmsWithin(kSettledMs));
    ASSERT_TRUE(nodes_[id]->PinLink(3 - id, LinkKind::kNone).ok());
    cluster_.RunFor(kSettledMs);
  }
}

TEST_F(FallenBackTest, WorkingLinkAlarmsOnlyIfItWasFasterBefore) {
  SlowDownRdma(20);
  StartBoth();
  EXPECT_TRUE(BothUse(LinkKind::kGrpc));
  EXPECT_FALSE(AlarmsWithin(kSettledMs));
  SlowDownRdma(0);
  ASSERT_TRUE(cluster_.RunUntil([this] { return BothUse(LinkKind::kRdma); }, 60000));
  cluster_.RunFor(500);
  SlowDownRdma(50);
  ASSERT_TRUE(AlarmsWithin(20000));
  EXPECT_THAT(At(Alarms()[0]).rdma_text, HasSubstr("has become slower than gRPC"));
}

TEST_F(FallenBackTest, QuarantineIsNamedByBothNodes) {
  StartBoth();
  for (uint32_t i = 0; i < Tuning().rdma_flaps_max; ++i) {
    ASSERT_TRUE(cluster_.RunUntil([this] { return BothUse(LinkKind::kRdma); }));
    cluster_.RunFor(10);
    cluster_.network.Cut(Rdma(1), Rdma(2));
    cluster_.RunFor(20);
  }
  cluster_.RunFor(500);
  EXPECT_THAT(Alarms(), ElementsAre(1, 2));
  for (const NodeId id : {1, 2}) EXPECT_THAT(At(id).rdma_text, HasSubstr("failed too often"));
}

// The parameter is true if RDMA links can be carried over.
class NoFallbackTest : public FallenBackTest, public testing::WithParamInterface<bool> {
 protected:
  NoFallbackTest() { cluster_.network.set_has_cards(GetParam()); }
  void ExpectQuietReturn() {
    EXPECT_FALSE(AlarmsWithin(kSettledMs));
    EXPECT_TRUE(BothUse(LinkKind::kRdma));
    EXPECT_EQ(At(1).fallbacks + At(2).fallbacks, 0u);
    EXPECT_THAT(logs_, IsEmpty());
  }
};

TEST_P(NoFallbackTest, RestartsRaiseNoAlarm) {
  StartBoth();
  for (const bool orderly : {true, false}) {
    for (const NodeId id : {1, 2}) {
      if (orderly) nodes_[id]->Stop();
      Start(id);
      ExpectQuietReturn();
    }
  }
}

TEST_P(NoFallbackTest, EndOfAStreamThatArrivesOverRdmaFirstRaisesNoAlarm) {
  StartBoth();
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2), 0, 50 * kMs);
  cluster_.network.Cut(Rdma(1), Rdma(2));
  ExpectQuietReturn();
}

TEST_P(NoFallbackTest, ResetOfTcpWhileMessagesUseItIsNoFallback) {
  StartBoth();
  ASSERT_TRUE(nodes_[2]->PinLink(1, LinkKind::kGrpc).ok());
  cluster_.RunFor(500);
  for (const int64_t ms : {0, 40}) {
    cluster_.network.Cut(FakeAddress(1), FakeAddress(2), ms * kMs, (40 - ms) * kMs);
    cluster_.RunFor(1000);
  }
  ASSERT_TRUE(nodes_[2]->PinLink(1, LinkKind::kNone).ok());
  ExpectQuietReturn();
}

INSTANTIATE_TEST_SUITE_P(Cards, NoFallbackTest, testing::Bool());

}  // namespace
}  // namespace hawser
