// Tests that no call of the RDMA libraries blocks the event loop of a node.

#include <gtest/gtest.h>

#include <functional>

#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

// Advances the time until `done` returns true, but at most by 12 s.
bool RunUntil(RdmaNodes* nodes, const std::function<bool()>& done) {
  for (int i = 0; i < 3000; ++i) {
    nodes->Turns(4000);
    if (done()) return true;
  }
  return false;
}

// Connects two nodes, cuts the wire, and connects them again.
void ConnectTwice(RdmaNodes* nodes) {
  ASSERT_TRUE(RunUntil(nodes, [&] { return nodes->OnRdma(); }));
  nodes->Cut(0, true);
  ASSERT_TRUE(RunUntil(nodes, [&] { return !nodes->OnRdma(); }));
  nodes->Cut(0, false);
  ASSERT_TRUE(RunUntil(nodes, [&] { return nodes->OnRdma(); }));
}

// Makes each call take 5 s once, on either node. No event loop may be blocked, so that PINGs are
// answered and messages travel over gRPC in the meantime.
TEST(RdmaSlowCallsTest, CallThatTakesSecondsDoesNotBlockEventLoop) {
  for (const bool at_dialer : {true, false}) {
    uint64_t call = 1;
    for (bool slowed = true; slowed; ++call) {
      SCOPED_TRACE(call);
      RdmaNodes nodes(/*wires=*/1, FakeFabricOptions());
      FakeNic* const nic = at_dialer ? nodes.a.nic : nodes.b.nic;
      nic->SlowCall(call);
      ConnectTwice(&nodes);
      EXPECT_LE(nodes.longest_turn_ns, 10 * kMs);
      EXPECT_LE(nodes.a.raft.outages, 1u) << "only the cut may lose messages";
      slowed = nic->slowed();
      nic->SlowCall(0);
      if (HasFatalFailure()) return;
    }
    EXPECT_GT(call, 30u) << "a connection takes more calls than that";
  }
}

// Makes each call take 5 s once, and stops the node during the call.
TEST(RdmaSlowCallsTest, NodeStopsInTimeDuringCallThatTakesSeconds) {
  bool slowed = true;
  for (uint64_t call = 1; slowed; ++call) {
    SCOPED_TRACE(call);
    RdmaNodes nodes(/*wires=*/1, FakeFabricOptions());
    nodes.a.nic->SlowCall(call);
    RunUntil(&nodes, [&] { return nodes.a.nic->slowed() || nodes.OnRdma(); });
    const int64_t began_ns = nodes.fabric.now_ns();
    nodes.a.Stop();
    EXPECT_LE(nodes.fabric.now_ns() - began_ns, 1250 * kMs);
    slowed = nodes.a.nic->slowed();
    // The calls are made when the device responds again.
    nodes.fabric.RunFor(10000 * kMs);
    EXPECT_TRUE(nodes.a.nic->counters().NothingLeft());
  }
}

}  // namespace
}  // namespace hawser
