// Tests paths that pass the bytes of the node that dials, but no responses.

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// Drops the responses on the connections that `dialer` makes, and all frames of older connections.
struct FaultyProxy : FakeFaults {
  FrameFate OnFrame(const FrameWay& way, std::string* /*frame*/) override {
    const std::string& opener = openers.emplace(way.connection, way.from).first->second;
    const bool drops =
        way.connection <= last_old_connection || (opener == dialer && way.to == dialer);
    return {drops ? 1000000 * kMs : delay_ns};
  }

  std::string dialer;
  int64_t delay_ns = 0;  // Of the other frames.
  uint64_t last_old_connection = 0;
  std::map<uint64_t, std::string> openers;
};

// Two nodes, of which `deaf` dials through a FaultyProxy.
struct ProxiedNodes {
  explicit ProxiedNodes(NodeId deaf_id)
      : deaf(cluster.Add(deaf_id)), other(cluster.Add(3 - deaf_id)) {
    cluster.network.set_proxied(true);
    cluster.network.set_faults(&proxy);
    deaf->AddPeer(other->id());
    other->AddPeer(deaf_id, {});
    deaf->Start();
    other->Start();
  }
  bool IsUp() const { return other->Describe(deaf->id()).state == PeerState::kUp; }

  FaultyProxy proxy;
  FakeCluster cluster;
  FakeNode* const deaf;
  FakeNode* const other;
};

TEST(PeerOneWayTest, UnansweredHandshakesDoNotBlockTheOtherDirection) {
  for (const NodeId id : {1, 2}) {
    for (const int64_t delay_ms : {1, 50}) {
      for (int64_t start_ms = 100; start_ms < 7000; start_ms += 370) {
        ProxiedNodes nodes(id);
        nodes.cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), delay_ms * kMs);
        nodes.cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), delay_ms * kMs);
        nodes.proxy.dialer = FakeAddress(id);
        nodes.cluster.RunFor(start_ms);
        nodes.other->UpdatePeer(id, {FakeAddress(id)});
        ASSERT_TRUE(nodes.cluster.RunUntil([&] { return nodes.IsUp(); }, 5000))
            << id << " " << delay_ms << " " << start_ms;
        nodes.cluster.RunFor(6000);
        EXPECT_EQ(nodes.other->Describe(id).disconnects, 0u);
      }
    }
  }
}

TEST(PeerOneWayTest, PeerThatOnlyKeepsDialingIsReportedWithItsLosses) {
  for (const NodeId id : {1, 2}) {
    ProxiedNodes nodes(id);
    ASSERT_TRUE(nodes.cluster.RunUntil([&] { return nodes.IsUp(); }));
    nodes.proxy.dialer = FakeAddress(id);
    nodes.proxy.last_old_connection = nodes.cluster.network.connections();
    ASSERT_EQ(nodes.other->Send(id, 0, TestAppend(1, "x").view()), SendResult::kAccepted);
    nodes.cluster.RunFor(nodes.other->options().peer_silent_ms + 500);
    EXPECT_FALSE(nodes.IsUp());
    EXPECT_EQ(nodes.other->raft.lost, 1u);
  }
}

TEST(PeerOneWayTest, SlowResponsesBehindAProxyLeaveOneOfTwoSimultaneousLinks) {
  for (const int64_t delay_ms : {400, 550, 800}) {
    ProxiedNodes nodes(1);
    nodes.proxy.delay_ns = delay_ms * kMs;
    nodes.other->UpdatePeer(1, {FakeAddress(1)});
    EXPECT_TRUE(nodes.cluster.RunUntil([&] { return nodes.IsUp(); }, 5 * delay_ms)) << delay_ms;
  }
}

}  // namespace
}  // namespace hawser
