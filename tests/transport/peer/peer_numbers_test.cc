// Tests streams whose epochs, fences, frames and credit have numbers near the end of their range.

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class PeerNumbersTest : public testing::Test {
 protected:
  // Expects that a message arrives after the link was lost.
  void CutAndSend(FakeNode* from, FakeNode* to) {
    cluster_.network.Cut(from->address(), to->address());
    cluster_.RunFor(500);
    const size_t before = to->raft.messages.size();
    ASSERT_EQ(from->Send(to->id(), 0, TestAppend(before).view()), SendResult::kAccepted);
    ASSERT_TRUE(cluster_.RunUntil([&] { return to->raft.messages.size() > before; }));
  }

  FakeCluster cluster_;
};

TEST_F(PeerNumbersTest, StreamReconnectsWhileItsNumbersWrapAround) {
  NodeId id = 0;
  for (const uint32_t start : {0x7ffffffcu, 0xfffffffcu}) {
    FakeNodeParts parts;
    parts.counters_start = start;
    FakeNode* const a = cluster_.Add(FakeOptions(++id), parts);
    FakeNode* const b = cluster_.Add(FakeOptions(++id), parts);
    ASSERT_TRUE(cluster_.Connect(a, b)) << start;
    for (int i = 0; i < 8; ++i) {
      ASSERT_NO_FATAL_FAILURE(CutAndSend(a, b)) << start << " + " << i;
      EXPECT_NE(a->Describe(b->id()).send_epoch, 0u);
    }
    EXPECT_LT(a->Describe(b->id()).send_epoch - start, 20u);
  }
}

// Otherwise peers that reconnect often could advance the numbers by 2^31 between two epochs of a
// stable peer.
TEST_F(PeerNumbersTest, OtherPeersDoNotAdvanceTheEpochsOfAPeer) {
  FakeNode* const node = cluster_.Add(1);
  FakeNode* const stable = cluster_.Add(2);
  FakeNode* const flapping = cluster_.Add(3);
  ASSERT_TRUE(cluster_.Connect(node, stable));
  node->AddPeer(3);
  flapping->AddPeer(1);
  flapping->Start();
  const uint32_t before = node->Describe(2).send_epoch;
  for (int i = 0; i < 5; ++i) ASSERT_NO_FATAL_FAILURE(CutAndSend(node, flapping));
  ASSERT_NO_FATAL_FAILURE(CutAndSend(node, stable));
  EXPECT_EQ(node->Describe(2).send_epoch, before + 1);
}

}  // namespace
}  // namespace hawser
