// Tests that frames fill their slots again after the peer was slow.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

TEST(RdmaFrameSizeTest, FramesGrowAgainAfterASlowMoment) {
  RdmaNodes nodes(/*wires=*/1, FakeFabricOptions(), RdmaSecurity::kUnset, nullptr,
                  /*slot_bytes=*/65536);
  for (int i = 0; i < 10000 && !nodes.OnRdma(); ++i) nodes.Turns(100);
  ASSERT_TRUE(nodes.OnRdma());
  const std::string data(20000, 'x');
  uint64_t sent = 0;
  // Sends `count` appends, and returns how many frames they have taken.
  const auto deliver = [&](int count, int64_t turn_us) {
    const uint64_t before = nodes.a.Status().frames_sent;
    for (int i = 0; i < count; ++i) nodes.a.Send(TestAppend(sent++, data).view());
    for (int i = 0; i < 10000 && nodes.a.Status().ledger.acknowledged.messages < sent; ++i) {
      nodes.Turns(turn_us);
    }
    return nodes.a.Status().frames_sent - before;
  };
  EXPECT_EQ(deliver(1, 100), 1u);
  deliver(1000, 30000);
  ASSERT_GT(deliver(1, 100), 1u);
  for (int i = 0; i < 1000; ++i) nodes.Turns(1000);
  deliver(1, 100);
  EXPECT_EQ(deliver(1, 100), 1u);
}

}  // namespace
}  // namespace hawser
