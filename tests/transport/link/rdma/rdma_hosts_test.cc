// Tests RDMA links on hosts with bonds, different MTUs, and a limit of locked memory.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

constexpr uint64_t kUsualLockLimit = 8 << 20;

class RdmaHostsTest : public ::testing::Test {
 protected:
  bool RunUntil(const std::function<bool()>& done, int ms) {
    for (int i = 0; i < ms && !done(); ++i) nodes_.Turns(1000);
    return done();
  }
  bool ReachesRdma() {
    return RunUntil([this] { return nodes_.OnRdma(); }, 5000);
  }
  // Sends large messages in both directions, more than a link has slots.
  void ExpectTrafficOnRdma() {
    const uint64_t disconnects = nodes_.a.Status().disconnects;
    const uint64_t until = nodes_.a.raft.messages + 100;
    for (uint64_t i = 1; i <= 100; ++i) {
      for (RdmaNode* node : {&nodes_.a, &nodes_.b}) {
        node->Send(TestAppend(i, std::string(30000, 'x')).view());
      }
    }
    EXPECT_TRUE(RunUntil(
        [&] { return nodes_.a.raft.messages == until && nodes_.b.raft.messages == until; }, 2000));
    EXPECT_TRUE(nodes_.OnRdma());
    EXPECT_EQ(nodes_.a.Status().disconnects, disconnects);
    EXPECT_EQ(nodes_.a.nic->counters().not_ready + nodes_.b.nic->counters().not_ready, 0u);
  }
  // Changes the host of node 2 while the wire is cut, and expects that RDMA returns.
  void ExpectReturnAfter(const std::function<void(FakeNic*)>& change) {
    ASSERT_TRUE(ReachesRdma());
    // The nodes no longer look at their hosts after this time.
    for (int i = 0; i < 100; ++i) nodes_.Turns(50000);
    nodes_.Cut(0, true);
    ASSERT_TRUE(RunUntil([this] { return nodes_.a.Status().link == LinkKind::kGrpc; }, 5000));
    change(nodes_.b.nic);
    nodes_.Cut(0, false);
    ASSERT_TRUE(ReachesRdma()) << nodes_.a.Status().rdma_text;
    ExpectTrafficOnRdma();
  }

  const std::string host_a_ = RdmaNodes::AddressOn(0, 1);
  const std::string host_b_ = RdmaNodes::AddressOn(0, 2);
  RdmaNodes nodes_{/*wires=*/1, FakeFabricOptions()};
};

TEST_F(RdmaHostsTest, ListenerFollowsAddressToOtherDevice) {
  ExpectReturnAfter([this](FakeNic* nic) { nic->Move(host_b_, /*notify=*/false); });
}

TEST_F(RdmaHostsTest, ListenerFollowsAddressAfterEventOfBond) {
  ExpectReturnAfter([this](FakeNic* nic) { nic->Move(host_b_, /*notify=*/true); });
}

TEST_F(RdmaHostsTest, ListenerFollowsAddressToInterfaceThatWasMadeAgain) {
  ExpectReturnAfter([this](FakeNic* nic) { nic->RemakeInterface(host_b_); });
}

TEST_F(RdmaHostsTest, LinkReturnsAfterFailoverOfBondAtDialer) {
  ASSERT_TRUE(ReachesRdma());
  nodes_.a.nic->Move(host_a_, /*notify=*/true);
  ASSERT_TRUE(RunUntil([this] { return !nodes_.a.Status().links[1].up; }, 10));
  ASSERT_TRUE(RunUntil([this] { return nodes_.a.Status().disconnects == 1; }, 50));
  ASSERT_TRUE(ReachesRdma()) << nodes_.a.Status().rdma_text;
  ExpectTrafficOnRdma();
}

TEST_F(RdmaHostsTest, LinkWorksIfDialerHasSmallerMtu) {
  nodes_.a.nic->SetMtu(host_a_, IBV_MTU_1024);
  ASSERT_TRUE(ReachesRdma()) << nodes_.a.Status().rdma_text;
  ExpectTrafficOnRdma();
}

TEST_F(RdmaHostsTest, LinkReturnsAfterMtuOfAcceptorWasLowered) {
  ExpectReturnAfter([this](FakeNic* nic) { nic->SetMtu(host_b_, IBV_MTU_1024); });
}

TEST_F(RdmaHostsTest, SmallerLinkGrantsOnlyItsSlotsAndIsExplained) {
  nodes_.b.nic->lock_limit = 1 << 20;
  ASSERT_TRUE(ReachesRdma()) << nodes_.a.Status().rdma_text;
  ExpectTrafficOnRdma();
  EXPECT_EQ(nodes_.a.Status().rdma_text, "");
  EXPECT_EQ(nodes_.b.Status().rdma_text,
            "the link has 64 receive slots instead of 256, because this process may lock too "
            "little memory; raise the limit of locked memory (ulimit -l)");
}

TEST_F(RdmaHostsTest, LinkGetsSmallerUnderUnknownLimit) {
  nodes_.a.nic->lock_limit = 2 << 20;
  nodes_.a.nic->lock_limit_known = false;
  ASSERT_TRUE(ReachesRdma()) << nodes_.a.Status().rdma_text;
  ExpectTrafficOnRdma();
  EXPECT_TRUE(absl::StartsWith(nodes_.a.Status().rdma_text, "the link has 128 receive slots"));
}

TEST_F(RdmaHostsTest, LimitBelowSmallestLinkIsNamed) {
  nodes_.a.nic->lock_limit = 64 << 10;
  EXPECT_TRUE(RunUntil(
      [this] { return absl::StrContains(nodes_.a.Status().rdma_text, "cannot register memory"); },
      1000));
  EXPECT_TRUE(absl::StrContains(nodes_.a.Status().rdma_text, "ulimit -l"));
  EXPECT_EQ(nodes_.a.Status().link, LinkKind::kGrpc);
}

TEST(RdmaMtuTest, DialerUsesSmallerMtuOfTicketAndElseItsOwn) {
  const struct {
    std::vector<uint32_t> announced;
    uint32_t used;
  } rows[] = {{{1024}, 1024}, {{4096}, 2048}, {{}, 2048}, {{0}, 2048}, {{1500}, 1024}, {{1}, 256}};
  for (const auto& row : rows) {
    RdmaPair pair;
    pair.a.nic->SetMtu("10.0.0.1", IBV_MTU_2048);
    pair.Open();
    const TicketRequest request = *pair.a.provider->Ask(pair.path(), /*epoch=*/3);
    std::string text;
    pair.b.provider->Issue(pair.parties, request, &pair.ticket, &text);
    EXPECT_EQ(pair.ticket.mtus, std::vector<uint32_t>{4096});
    pair.ticket.mtus = row.announced;
    pair.a.user.link = pair.a.provider->Redeem(pair.parties, request, pair.ticket, &pair.a.user);
    ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.up && pair.b.user.up; }));
    EXPECT_EQ(pair.a.user.link->path().mtu, row.used);
    EXPECT_EQ(pair.b.user.link->path().mtu, row.used);
    EXPECT_TRUE(pair.NothingLeft());
  }
}

// Host a makes one link to host b for each of its peers.
class RdmaLockLimitTest : public ::testing::Test {
 protected:
  RdmaLockLimitTest() {
    pair_.a.nic->lock_limit = kUsualLockLimit;
    pair_.Open();
  }

  // Returns the receive slots of a new link, or 0 if it cannot be made.
  uint32_t AddLink(size_t peers) {
    pair_.a.provider->set_peers(peers);
    pair_.a.user = pair_.b.user = RecordingUser();
    return pair_.Connect() ? pair_.a.user.link->receive_slots() : 0;
  }
  absl::Status AddPool() {
    return pair_.a.provider->host_memory()->AddIfRoom(absl::MakeSpan(pool_));
  }

  std::string pool_ = std::string(Options().rdma_pool_bytes, 'x');
  RdmaPair pair_;
};

TEST_F(RdmaLockLimitTest, SixKnownPeersGetSimilarLinksBeforePool) {
  ASSERT_TRUE(AddPool().ok());
  for (int i = 0; i < 6; ++i) {
    const uint32_t slots = AddLink(6);
    EXPECT_GE(slots, 112u) << i;
    EXPECT_LE(slots, 136u) << i;
  }
  EXPECT_FALSE(pair_.a.nic->IsRegistered(pool_.data()));
}

TEST_F(RdmaLockLimitTest, SixPeersThatAreAddedOneByOneGetLinks) {
  EXPECT_EQ(AddLink(1), 256u);
  EXPECT_TRUE(absl::StrContains(AddPool().message(), "lower rdma_pool_bytes"));
  for (size_t peers = 2; peers <= 6; ++peers) EXPECT_GE(AddLink(peers), 64u) << peers;
}

TEST_F(RdmaLockLimitTest, ElevenKnownPeersGetLinks) {
  for (int i = 0; i < 11; ++i) EXPECT_GE(AddLink(11), 64u) << i;
}

TEST_F(RdmaLockLimitTest, ClosedLinkLeavesItsShareToNextOne) {
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(AddLink(6), 112u) << i;
    pair_.a.user.link->Close();
    pair_.RunFor(1000);
  }
}

TEST_F(RdmaLockLimitTest, HigherLimitHasRoomForWholeLinksAndPool) {
  pair_.a.nic->lock_limit = 3 * kUsualLockLimit;
  ASSERT_TRUE(AddPool().ok());
  for (int i = 0; i < 6; ++i) EXPECT_EQ(AddLink(6), 256u) << i;
  EXPECT_TRUE(pair_.a.nic->IsRegistered(pool_.data()));
}

}  // namespace
}  // namespace hawser
