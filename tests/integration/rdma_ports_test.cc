// Tests two nodes with two RDMA ports each, under a steady load, while wires are cut and devices
// are removed and added. Each accepted message must be delivered or reported as lost. The tests
// need the virtual machine of tools/rdma_vm with four ports, and are skipped elsewhere.
//
// The environment variable HAWSER_FAILOVER_CYCLES sets the number of cuts and removals.

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/integration/rdma_failover_pair.h"
#include "tests/support/recording_raft.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

int Cycles() {
  const char* const text = std::getenv("HAWSER_FAILOVER_CYCLES");
  int cycles;
  return text != nullptr && absl::SimpleAtoi(text, &cycles) ? cycles : 2;
}

void Execute(const std::string& command) { ASSERT_EQ(std::system(command.c_str()), 0) << command; }

// Returns the port with the address "10.77.0.N" or "10.77.0.N:PORT", which is N - 1.
int PortOf(const std::string& address) { return address[8] - '1'; }

bool HasFourPorts() { return access("/sys/class/net/wire3", F_OK) == 0; }
constexpr char kNoPorts[] =
    "there are no four ports; run the test with tools/rdma_vm test --ports=4";

// Must be the first test of the process. librdmacm keeps the devices open that it has used, and
// soft-RoCE removes such a device only when a node of the process notices the removal.
TEST(RdmaLateDeviceTest, NodesThatRequireRdmaStartWithoutDeviceAndUseItLater) {
  if (!HasFourPorts()) GTEST_SKIP() << kNoPorts;
  for (int port = 0; port < 4; ++port) Execute(absl::StrCat("rdma link delete rxe", port));
  RecordingRaft raft[2];
  std::unique_ptr<Transport> nodes[2];
  for (NodeId id : {1, 2}) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.listen_address = "127.0.0.1:0";
    options.rdma_listen_address = absl::StrCat("10.77.0.", id, ":0");
    options.allow_insecure_network = true;
    options.link_policy = LinkPolicy::kRdma;
    auto created = Transport::Create(options, &raft[id - 1]);
    ASSERT_TRUE(created.ok()) << created.status();
    nodes[id - 1] = *std::move(created);
  }
  ASSERT_TRUE(nodes[0]->AddPeer(2, {nodes[1]->listen_address()}).ok());
  ASSERT_TRUE(nodes[1]->AddPeer(1, {nodes[0]->listen_address()}).ok());
  for (const auto& node : nodes) ASSERT_TRUE(node->Start().ok());
  const auto status = [&nodes](int node) {
    const TransportStatus all = nodes[node]->Describe();
    return all.peers.empty() ? PeerStatus() : all.peers[0];
  };
  ASSERT_TRUE(WaitUntil([&] { return status(0).link_reason == LinkReason::kNoRdmaHere; }));
  EXPECT_NE(status(0).state, PeerState::kUp);
  for (int port = 0; port < 4; ++port) {
    Execute(absl::StrCat("rdma link add rxe", port, " type rxe netdev rdma", port));
  }
  const auto up = [&](int node) {
    return status(node).state == PeerState::kUp && status(node).link == LinkKind::kRdma;
  };
  EXPECT_TRUE(WaitUntil([&] { return up(0) && up(1); }))
      << status(0).rdma_text << "; " << status(1).rdma_text;
  for (const auto& node : nodes) node->Stop(absl::ZeroDuration());
}

class RdmaPortsTest : public ::testing::Test {
 protected:
  using Ports = RdmaFailoverPair::Ports;

  explicit RdmaPortsTest(Ports ports = Ports::kTwo) : ports_(ports) {}
  void SetUp() override {
    if (!HasFourPorts()) GTEST_SKIP() << kNoPorts;
    pair_ = std::make_unique<RdmaFailoverPair>(/*peer_silent_ms=*/2000, ports_);
    ASSERT_TRUE(pair_->UntilOn(LinkKind::kRdma)) << pair_->status().rdma_text;
    ASSERT_TRUE(pair_->Delivers(100));
  }

  // Returns the ports of the path that the sender uses, first its own; {-1, -1} without RDMA.
  static std::vector<int> PortsInUse(const PeerStatus& status) {
    for (const RdmaPathStatus& path : status.rdma_paths) {
      if (!path.in_use || status.link != LinkKind::kRdma) continue;
      return {PortOf(path.local_address), PortOf(path.remote_address)};
    }
    return {-1, -1};
  }
  // Waits until messages are sent on RDMA without using `port`.
  bool LeavesPort(int port) {
    return pair_->Until([port](const PeerStatus& status) {
      const std::vector<int> ports = PortsInUse(status);
      return ports[0] >= 0 && ports[0] != port && ports[1] != port;
    });
  }

  // Runs `breaks`, waits until RDMA continues without `port`, and runs `repairs`. A "%" in the
  // commands is replaced by the port.
  void BreakPort(int port, const std::string& breaks, const std::string& repairs) {
    ASSERT_GE(port, 0);
    const auto with_port = [port](std::string command) {
      for (size_t at; (at = command.find('%')) != std::string::npos;) {
        command.replace(at, 1, absl::StrCat(port));
      }
      return command;
    };
    const int64_t broken_ns = SteadyNs();
    Execute(with_port(breaks));
    ASSERT_TRUE(LeavesPort(port)) << pair_->status().rdma_text;
    outages_ms_.push_back(static_cast<double>(SteadyNs() - broken_ns) / 1e6);
    ASSERT_TRUE(pair_->Delivers(20));
    Execute(with_port(repairs));
  }
  // Breaks ports that are in use, at both nodes in turn.
  void BreakPorts(const std::string& breaks, const std::string& repairs) {
    for (int i = 0; i < Cycles(); ++i) {
      ASSERT_NO_FATAL_FAILURE(BreakPort(PortsInUse(pair_->status())[i % 2], breaks, repairs)) << i;
    }
    PrintOutages();
  }
  void PrintOutages() {
    std::sort(outages_ms_.begin(), outages_ms_.end());
    std::printf("%zu times: on RDMA again after min %.0f, median %.0f, max %.0f ms\n",
                outages_ms_.size(), outages_ms_.front(), outages_ms_[outages_ms_.size() / 2],
                outages_ms_.back());
  }

  void ExpectAllMessagesAccountedFor() {
    ASSERT_TRUE(pair_->Quiesce());
    const PeerStatus status = pair_->status();
    const uint64_t lost = status.ledger.lost_total().messages;
    std::printf("accepted %llu, delivered %llu, lost %llu\n",
                static_cast<unsigned long long>(pair_->accepted()),
                static_cast<unsigned long long>(pair_->delivered()),
                static_cast<unsigned long long>(lost));
    EXPECT_TRUE(status.ledger.Balanced());
    EXPECT_EQ(pair_->accepted(), status.ledger.acknowledged.messages + lost);
    // If all links fail at once, it is unknown whether the messages in flight have arrived.
    const uint64_t unknown = ports_ == Ports::kTwoWithGrpc ? lost : 0;
    EXPECT_GE(pair_->delivered(), status.ledger.acknowledged.messages);
    EXPECT_LE(pair_->delivered(), status.ledger.acknowledged.messages + unknown);
    EXPECT_EQ(pair_->reported_lost(), lost);
    EXPECT_EQ(pair_->out_of_order(), 0u);
  }

  const Ports ports_;
  std::unique_ptr<RdmaFailoverPair> pair_;
  std::vector<double> outages_ms_;
};

TEST_F(RdmaPortsTest, OtherPortsAreUsedWhenWireIsCut) {
  BreakPorts("rdma_wire cut %", "rdma_wire heal %");
  ExpectAllMessagesAccountedFor();
  EXPECT_EQ(pair_->reported_lost(), 0u);
}

class RdmaGrpcPortsTest : public RdmaPortsTest {
 protected:
  RdmaGrpcPortsTest() : RdmaPortsTest(Ports::kTwoWithGrpc) {}

  // Returns the receiver's port that gRPC uses, or -1.
  int GrpcPort() const {
    for (const LinkStatus& link : pair_->status().links) {
      if (link.kind == LinkKind::kGrpc && link.up) return PortOf(link.remote_address);
    }
    return -1;
  }
};

// An RDMA connection needs a ticket, for which gRPC must first connect to the other port.
TEST_F(RdmaGrpcPortsTest, OtherPortsAreUsedIfGrpcUsesFailedPort) {
  const auto cut = [this](int port) {
    ASSERT_NO_FATAL_FAILURE(BreakPort(port, "rdma_wire cut %", "rdma_wire heal %"));
  };
  for (int i = 0; i < Cycles(); ++i) {
    const int rdma_port = PortsInUse(pair_->status())[1];
    // Moves RDMA to the port of gRPC.
    if (rdma_port != GrpcPort()) {
      ASSERT_NO_FATAL_FAILURE(cut(rdma_port));
    }
    const int port = GrpcPort();
    ASSERT_EQ(PortsInUse(pair_->status())[1], port);
    outages_ms_.clear();
    ASSERT_NO_FATAL_FAILURE(cut(port));
    EXPECT_NE(GrpcPort(), port);
    PrintOutages();
  }
  ExpectAllMessagesAccountedFor();
}

TEST_F(RdmaPortsTest, RemovedDevicesAreLeftAndUsedAgain) {
  BreakPorts("rdma link delete ${HAWSER_RDMA_DRIVER}%",
             "rdma link add ${HAWSER_RDMA_DRIVER}% type $HAWSER_RDMA_DRIVER netdev rdma%");
  // Without any device of its own, the sender uses gRPC. It returns to RDMA when one appears.
  Execute("rdma link delete rxe0 && rdma link delete rxe2");
  ASSERT_TRUE(pair_->UntilOn(LinkKind::kGrpc));
  ASSERT_TRUE(pair_->Delivers(20));
  Execute("rdma link add rxe2 type rxe netdev rdma2");
  ASSERT_TRUE(pair_->UntilOn(LinkKind::kRdma)) << pair_->status().rdma_text;
  Execute("rdma link add rxe0 type rxe netdev rdma0");
  ExpectAllMessagesAccountedFor();
}

}  // namespace
}  // namespace hawser
