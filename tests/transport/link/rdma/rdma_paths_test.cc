// Tests that two nodes on simulated NICs use whatever wire works, while wires are cut and devices
// are removed and added under load.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <random>
#include <string>

#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

constexpr int kWires = 2;

class RdmaPathsTest : public ::testing::Test {
 protected:
  void Start() {
    nodes_ = std::make_unique<RdmaNodes>(kWires);
    nodes_->b.raft.on_message = [this](const MessageView& message) {
      EXPECT_GT(message.index, last_index_) << "a message is repeated or out of order";
      last_index_ = message.index;
    };
  }

  // Advances the time by `ms` with an append each millisecond.
  void Load(int64_t ms) {
    for (int64_t i = 0; i < ms; ++i) {
      MessageView message;
      message.type = MessageType::kApp;
      message.term = 1;
      message.index = ++next_index_;
      nodes_->a.TrySend(message);
      nodes_->Turns(1000);
    }
    nodes_->a.CheckInvariants();
    nodes_->b.CheckInvariants();
  }

  bool RunUntil(const std::function<bool()>& done, int64_t ms = 60000) {
    for (int64_t i = 0; i < ms; ++i) {
      if (done()) return true;
      Load(1);
    }
    for (const RdmaPathStatus& path : nodes_->a.Status().rdma_paths) {
      std::printf("%s - %s: %s %s\n", path.local_address.c_str(), path.remote_address.c_str(),
                  path.in_use ? "in use" : "", path.failure.c_str());
    }
    std::printf("%s\n", nodes_->a.Status().rdma_text.c_str());
    return false;
  }

  // Returns the wire that the RDMA link of node 1 uses, or -1.
  int WireInUse() const {
    for (const RdmaPathStatus& path : nodes_->a.Status().rdma_paths) {
      if (path.in_use) return path.local_address == RdmaNodes::AddressOn(0, 1) ? 0 : 1;
    }
    return -1;
  }

  void ExpectAllMessagesAccountedFor() {
    const auto quiet = [this] {
      const Ledger ledger = nodes_->a.Status().ledger;
      return ledger.queued.messages + ledger.in_flight.messages == 0;
    };
    for (int i = 0; i < 60000 && !quiet(); ++i) nodes_->Turns(1000);
    const Ledger ledger = nodes_->a.Status().ledger;
    EXPECT_TRUE(ledger.Balanced());
    EXPECT_EQ(ledger.acknowledged.messages, nodes_->b.raft.messages);
    EXPECT_EQ(ledger.accepted.messages,
              ledger.acknowledged.messages + ledger.lost_total().messages);
  }

  std::unique_ptr<RdmaNodes> nodes_;
  uint64_t next_index_ = 0;
  uint64_t last_index_ = 0;
};

TEST_F(RdmaPathsTest, OtherWireIsUsedWhenOneIsCut) {
  Start();
  for (int i = 0; i < 10; ++i) {
    const int wire = WireInUse();
    ASSERT_GE(wire, 0);
    nodes_->Cut(wire, true);
    ASSERT_TRUE(RunUntil([&] { return WireInUse() == 1 - wire && nodes_->OnRdma(); }, 5000)) << i;
    nodes_->Cut(wire, false);
    Load(200);
    EXPECT_EQ(WireInUse(), 1 - wire) << "a link that works was left";
  }
  ExpectAllMessagesAccountedFor();
}

TEST_F(RdmaPathsTest, StatusShowsWhyOtherPathsAreNotUsed) {
  Start();
  const int wire = WireInUse();
  nodes_->Cut(wire, true);
  ASSERT_TRUE(RunUntil([&] { return WireInUse() == 1 - wire; }, 3000));
  bool found = false;
  for (const RdmaPathStatus& path : nodes_->a.Status().rdma_paths) {
    if (path.local_address != RdmaNodes::AddressOn(wire, 1) ||
        path.remote_address.find(RdmaNodes::AddressOn(wire, 2)) != 0) {
      continue;
    }
    found = true;
    EXPECT_NE(path.failure, "");
    EXPECT_FALSE(path.in_use);
  }
  EXPECT_TRUE(found);
}

TEST_F(RdmaPathsTest, RemovedDevicesAreLeftAndUsedAgain) {
  Start();
  for (const NodeId node : {1, 2}) {
    FakeNic* const nic = node == 1 ? nodes_->a.nic : nodes_->b.nic;
    for (int i = 0; i < 5; ++i) {
      const int wire = WireInUse();
      nic->Unplug(RdmaNodes::AddressOn(wire, node));
      ASSERT_TRUE(RunUntil([&] { return WireInUse() == 1 - wire && nodes_->OnRdma(); }));
      nic->Plug(RdmaNodes::AddressOn(wire, node));
      Load(2000);
    }
    // Without any device, messages travel over gRPC.
    for (int wire = 0; wire < kWires; ++wire) nic->Unplug(RdmaNodes::AddressOn(wire, node));
    ASSERT_TRUE(RunUntil([&] { return nodes_->a.Status().link == LinkKind::kGrpc; }));
    EXPECT_TRUE(RunUntil([&] {
      const PeerStatus status = (node == 1 ? nodes_->a : nodes_->b).Status();
      return status.rdma_text.find("this host has no RDMA device") == 0;
    }));
    Load(3000);
    const PeerStatus other = (node == 1 ? nodes_->b : nodes_->a).Status();
    EXPECT_NE(other.rdma_text.find(" reports: this host has no RDMA device"), std::string::npos);
    EXPECT_TRUE(nodes_->a.Status().fallen_back && nodes_->b.Status().fallen_back);
    nic->Plug(RdmaNodes::AddressOn(1, node));
    ASSERT_TRUE(RunUntil([&] { return WireInUse() == 1 && nodes_->OnRdma(); }));
    nic->Plug(RdmaNodes::AddressOn(0, node));
    Load(2000);
  }
  ExpectAllMessagesAccountedFor();
}

TEST_F(RdmaPathsTest, RandomFaultsLoseNoMessageSilently) {
  for (uint32_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    next_index_ = last_index_ = 0;
    Start();
    std::minstd_rand random(seed);
    bool cut[kWires] = {};
    bool unplugged[kWires][3] = {};
    for (int step = 0; step < 40; ++step) {
      const int wire = static_cast<int>(random() % kWires);
      const NodeId node = 1 + random() % 2;
      FakeNic* const nic = node == 1 ? nodes_->a.nic : nodes_->b.nic;
      if (random() % 2 == 0) {
        nodes_->Cut(wire, cut[wire] = !cut[wire]);
      } else if (std::exchange(unplugged[wire][node], !unplugged[wire][node])) {
        nic->Plug(RdmaNodes::AddressOn(wire, node));
      } else {
        nic->Unplug(RdmaNodes::AddressOn(wire, node));
      }
      Load(1 + random() % 1500);
    }
    for (int wire = 0; wire < kWires; ++wire) {
      nodes_->Cut(wire, false);
      if (unplugged[wire][1]) nodes_->a.nic->Plug(RdmaNodes::AddressOn(wire, 1));
      if (unplugged[wire][2]) nodes_->b.nic->Plug(RdmaNodes::AddressOn(wire, 2));
    }
    EXPECT_TRUE(RunUntil([this] { return nodes_->OnRdma(); }));
    ExpectAllMessagesAccountedFor();
  }
}

}  // namespace
}  // namespace hawser
