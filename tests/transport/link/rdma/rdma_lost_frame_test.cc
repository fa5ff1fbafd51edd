// Tests that the loss of a single frame does not end a link.

#include <gtest/gtest.h>

#include "tests/transport/link/rdma/rdma_nodes.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

class RdmaLostFrameTest : public RdmaCardTest {};
HAWSER_TEST_WITH_ALL_CARDS(RdmaLostFrameTest);

// Only PINGs, their responses and signs of life are sent. Some cards repeat a lost frame only after
// half a second, unless the peer notices the loss because a later frame arrives.
TEST_P(RdmaLostFrameTest, IdleLinkContinuesAfterLossOfAnyFrame) {
  RdmaNodes nodes;
  const auto run = [&nodes](int ms) {
    for (int i = 0; i < ms; ++i) nodes.Turns(1000);
  };
  for (int i = 0; i < 60; ++i) {
    SCOPED_TRACE(i);
    nodes.fabric.LoseNextFrame(RdmaNodes::AddressOn(0, 1 + i % 2));
    run(700 + 7 * i);
    ASSERT_TRUE(nodes.fabric.has_lost_frame());
    ASSERT_TRUE(nodes.OnRdma());
    ASSERT_EQ(nodes.a.Status().disconnects + nodes.b.Status().disconnects, 0u);
  }
}

}  // namespace
}  // namespace hawser
