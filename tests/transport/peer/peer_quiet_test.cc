// Tests streams that carry little more than heartbeats.

#include <gtest/gtest.h>

#include <array>
#include <set>
#include <string>
#include <utility>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/wire/frame.h"

namespace hawser {
namespace {

// Node 1 sends a heartbeat to the nodes 2 and 3 every 100 ms, and they respond.
class PeerQuietTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (NodeId id = 1; id <= 3; ++id) {
      FakeNode* const node = nodes_[id - 1] = cluster_.Add(id);
      node->raft.on_message = [node](NodeId from, GroupId, const MessageView& message, Lease*) {
        if (message.type != MessageType::kHeartbeat) return;
        node->Send(from, 0, TestMessage(MessageType::kHeartbeatResp));
      };
      node->links().before_sleep = [this, id] { awake_.emplace(id, cluster_.network.now_ns()); };
      node->Start();
      for (NodeId peer = 1; peer <= 3; ++peer) {
        if (peer != id) node->AddPeer(peer);
      }
    }
    Beat(30);
    ASSERT_EQ(leader()->Describe(2).state, PeerState::kUp);
  }
  void Beat(int times) {
    for (int i = 0; i < times; ++i) {
      for (const NodeId to : {2, 3}) leader()->Send(to, 0, TestMessage(MessageType::kHeartbeat));
      cluster_.RunFor(100);
    }
  }
  void Drop(NodeId a, NodeId b, int64_t ms) {
    cluster_.network.DropPackets(FakeAddress(a), FakeAddress(b),
                                 cluster_.network.now_ns() + ms * kMs);
  }
  FakeNode* leader() const { return nodes_[0]; }

  std::set<std::pair<NodeId, int64_t>> awake_;  // When each node has had a turn.
  FakeCluster cluster_;
  std::array<FakeNode*, 3> nodes_{};
};

TEST_F(PeerQuietTest, NodesHardlyWakeUpExceptForHeartbeats) {
  awake_.clear();
  Beat(100);
  // Each heartbeat wakes both followers, and the leader twice.
  EXPECT_LE(awake_.size(), 400u * 3 / 2);
  for (const FakeNode* node : nodes_) EXPECT_TRUE(node->raft.downs.empty());
}

TEST_F(PeerQuietTest, LastResponseIsAcknowledgedWithoutAFurtherHeartbeat) {
  EXPECT_TRUE(cluster_.RunUntil(
      [&] { return nodes_[1]->Describe(1).ledger.in_flight.messages == 0; }, 151));
}

TEST_F(PeerQuietTest, EntryIsAcknowledgedWithinTheUsualDelay) {
  ASSERT_EQ(leader()->Send(2, 0, TestAppend(1, "x").view()), SendResult::kAccepted);
  cluster_.RunFor(6);
  EXPECT_EQ(leader()->Describe(2).ledger.in_flight.messages, 0u);
}

TEST_F(PeerQuietTest, SilentFollowerIsReportedOnAnUnusedStream) {
  Drop(2, 3, 60000);
  Beat(44);
  EXPECT_TRUE(nodes_[1]->raft.downs.empty());
  Beat(10);
  EXPECT_EQ(nodes_[1]->raft.downs.size(), 1u);
}

TEST_F(PeerQuietTest, HeartbeatsArriveSoonAfterABriefOutage) {
  for (const int beats : {3, 4, 7, 12}) {
    Drop(1, 2, 100 * beats + 10);
    Beat(beats);
    const size_t before = nodes_[1]->raft.messages.size();
    Beat(1);
    EXPECT_GT(nodes_[1]->raft.messages.size(), before) << beats;
    Beat(30);
  }
}

TEST(PeerQuietCasesTest, LongRoundTripIsNoSilence) {
  for (const auto& [silent_ms, round_trip_ms] :
       {std::pair(300, 200), std::pair(1000, 200), std::pair(5000, 240), std::pair(5000, 900)}) {
    SCOPED_TRACE(testing::Message() << silent_ms << " ms, round trip " << round_trip_ms << " ms");
    FakeCluster cluster;
    std::array<FakeNode*, 2> nodes{};
    for (const NodeId id : {1, 2}) {
      cluster.network.SetDelay(FakeAddress(id), FakeAddress(3 - id), round_trip_ms * kMs / 2);
      Options options = FakeOptions(id);
      options.peer_silent_ms = silent_ms;
      nodes[id - 1] = cluster.Add(options);
    }
    ASSERT_TRUE(cluster.Connect(nodes[0], nodes[1]));
    const uint64_t dials = cluster.network.dials();
    for (const int pause_ms : {450, 950, 5000}) {
      for (int i = 0; i < 10; ++i) {
        nodes[0]->Send(2, 0, TestMessage(MessageType::kHeartbeat));
        cluster.RunFor(pause_ms);
      }
    }
    EXPECT_EQ(cluster.network.dials(), dials);
    for (const FakeNode* node : nodes) EXPECT_TRUE(node->raft.downs.empty());
  }
}

}  // namespace
}  // namespace hawser
