// Tests nodes whose options for RDMA differ.

#include <gtest/gtest.h>

#include <cstddef>
#include <string>

#include "tests/integration/relayed_pair.h"

namespace hawser {
namespace {

std::string PayloadOf(size_t index) {
  constexpr size_t kSizes[] = {64, 5000, 20000, 60000, 100000};
  std::string payload(kSizes[index % 5], static_cast<char>('a' + index % 26));
  return payload;
}

class RdmaOptionsTest : public RelayedPairTest {
 protected:
  // Sends small and large appends in both directions at once, and expects all their bytes.
  void ExpectAppendsArrive() {
    constexpr size_t kAppends = 200;
    for (size_t i = 0; i < kAppends; ++i) {
      for (PinnedNode* const node : {&a_, &b_}) {
        ASSERT_EQ(node->transport->Send(node->other, 0, TestAppend(i, PayloadOf(i)).view()),
                  SendResult::kAccepted);
      }
    }
    for (PinnedNode* const node : {&a_, &b_}) {
      ASSERT_TRUE(WaitUntil([&] { return node->MessageCount() == kAppends; }));
      const Recorded seen = node->Seen();
      for (size_t i = 0; i < kAppends; ++i) {
        ASSERT_TRUE(seen.messages[i].data[0] == PayloadOf(i)) << i;
      }
    }
    ExpectUndisturbed();
  }
};

TEST_P(RdmaOptionsTest, MessagesArriveIfOnlyOneNodeAsksForMacs) {
  a_.options.rdma_security = RdmaSecurity::kMac;
  b_.options.rdma_security = RdmaSecurity::kTrustFabric;
  Connect();
  ExpectAppendsArrive();
}

TEST_P(RdmaOptionsTest, NodesWithDifferentSlotSizesCommunicate) {
  a_.options.rdma_security = b_.options.rdma_security = RdmaSecurity::kTrustFabric;
  a_.options.rdma_slot_bytes = 64 * 1024;
  a_.options.rdma_receive_slots = 64;
  b_.options.rdma_slot_bytes = 16 * 1024;
  Connect();
  ExpectAppendsArrive();
}

TEST_P(RdmaOptionsTest, RdmaOnlyPolicyOfOneNodeKeepsBothOffGrpc) {
  a_.options.link_policy = LinkPolicy::kRdma;
  Connect();
  EXPECT_FALSE(a_.transport->PinLink(2, LinkKind::kGrpc).ok());
  ExpectAppendsArrive();
  for (PinnedNode* const node : {&a_, &b_}) {
    EXPECT_EQ(node->Peer().switches, 0u);
    EXPECT_EQ(node->Peer().link_reason, LinkReason::kRdmaOnly);
  }
}

INSTANTIATE_TEST_SUITE_P(Tcp, RdmaOptionsTest, ::testing::Values(Tcp::kUp), TcpStateName);

}  // namespace
}  // namespace hawser
