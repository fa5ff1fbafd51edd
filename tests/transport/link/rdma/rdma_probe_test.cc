// Tests that an RDMA path which drops large packets is found before it carries messages.

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/match.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

constexpr absl::string_view kExplanation =
    "small frames have arrived, but there was no response to a frame of 4096 bytes";

TEST(RdmaProbeTest, PathThatDropsLargePacketsCarriesMessagesOnlyAfterRepair) {
  FakeFabricOptions options;
  options.frame_bytes_max = 1024;
  RdmaNodes nodes(/*wires=*/1, options);
  const auto found = [](const RdmaNode& node) {
    const PeerStatus status = node.Status();
    return status.disconnects >= 2 && absl::StrContains(status.rdma_text, kExplanation);
  };
  uint64_t sent = 0;
  for (int ms = 0; ms < 10000 && !(found(nodes.a) && found(nodes.b)); ++ms) {
    if (nodes.a.Status().state == PeerState::kUp) {
      nodes.a.Send(TestAppend(++sent, "small").view());
    }
    nodes.Turns(1000);
  }
  for (int ms = 0; ms < 1000 && nodes.b.raft.messages < sent; ++ms) nodes.Turns(1000);
  EXPECT_TRUE(found(nodes.a)) << nodes.a.Status().rdma_text;
  EXPECT_TRUE(found(nodes.b)) << nodes.b.Status().rdma_text;
  EXPECT_GT(sent, 0u);
  EXPECT_EQ(nodes.b.raft.messages, sent);
  EXPECT_EQ(nodes.a.raft.outages, 0u);
  for (const RdmaNode* node : {&nodes.a, &nodes.b}) {
    const std::string text = node->Status().rdma_text;
    EXPECT_EQ(text.find("small frames"), text.rfind("small frames")) << text;
    EXPECT_EQ(node->Status().switches, 0u);
    EXPECT_EQ(node->Status().link, LinkKind::kGrpc);
  }

  nodes.fabric.options.frame_bytes_max = 0;
  for (int ms = 0; ms < 60000 && !nodes.OnRdma(); ++ms) nodes.Turns(1000);
  EXPECT_TRUE(nodes.OnRdma()) << nodes.a.Status().rdma_text;
}

}  // namespace
}  // namespace hawser
