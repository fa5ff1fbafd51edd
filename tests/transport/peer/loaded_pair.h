#ifndef HAWSER_TESTS_TRANSPORT_PEER_LOADED_PAIR_H_
#define HAWSER_TESTS_TRANSPORT_PEER_LOADED_PAIR_H_

// A leader and a follower with both links, on a simulated network.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {

// The leader keeps `window` appends outstanding, and the follower responds to each. The follower
// expects that their bytes are right, and that their order is.
class LoadedPair {
 public:
  static constexpr int64_t kForGoodMs = 1000000;

  static std::string Rdma(NodeId id) { return FakeAddress(id) + "/rdma"; }

  // Connects the nodes, and waits until both send on RDMA.
  void Open() {
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    leader = cluster.Add(leader_options, parts);
    follower = cluster.Add(follower_options, parts);
    leader->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease*) {
      responded = message.index;
      longest_pause_ns = std::max(longest_pause_ns, cluster.network.now_ns() - responded_ns_);
      responded_ns_ = cluster.network.now_ns();
    };
    follower->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease*) {
      EXPECT_GT(message.index, received);
      EXPECT_TRUE(message.entries[0].data == DataOf(message.index)) << message.index;
      received = message.index;
      ++arrivals;
      follower->Spend(handler_ns);
      follower->Send(1, 0, TestMessage(MessageType::kAppResp, message.index));
    };
    ASSERT_TRUE(cluster.Connect(leader, follower));
    ASSERT_TRUE(RunUntil([this] { return BothUse(LinkKind::kRdma); }));
    RunFor(300);
    longest_pause_ns = 0;
    responded_ns_ = cluster.network.now_ns();
  }

  // Keeps the load up until `done` is true. Returns false after `within_ms`.
  bool RunUntil(const std::function<bool()>& done, int64_t within_ms = 10000) {
    for (int64_t ms = 0; ms < within_ms && !done(); ++ms) {
      while (sent < responded + window && SendNext()) ++sent;
      cluster.RunFor(1);
      leader->raft.messages.clear();
      follower->raft.messages.clear();
    }
    return done();
  }
  void RunFor(int64_t ms) {
    RunUntil([] { return false; }, ms);
  }

  // Makes one direction of the current RDMA link deliver nothing for `ms`, without a notice.
  void Silence(NodeId from, int64_t ms = kForGoodMs) {
    cluster.network.HoldUp(Rdma(from), Rdma(3 - from), cluster.network.now_ns() + ms * kMs);
  }
  void SilenceBoth(int64_t ms = kForGoodMs) {
    for (const NodeId from : {1, 2}) Silence(from, ms);
  }

  bool BothUse(LinkKind link) const {
    return leader->Describe(2).link == link && follower->Describe(1).link == link;
  }

  // Ends the load, and expects that each append has had its response.
  void ExpectNoLoss() {
    window = 0;
    EXPECT_TRUE(RunUntil([this] { return responded == sent; }));
    EXPECT_EQ(arrivals, sent);
    for (const FakeNode* const node : {leader, follower}) {
      EXPECT_EQ(node->Describe(3 - node->id()).ledger.lost_total().messages, 0u);
      EXPECT_EQ(node->raft.unreachable, 0u);
    }
  }

  Options leader_options = FakeOptions(1);
  Options follower_options = FakeOptions(2);
  uint64_t window = 1;
  size_t entry_bytes = 100;
  int64_t handler_ns = 0;

  FakeCluster cluster;
  FakeNode* leader = nullptr;
  FakeNode* follower = nullptr;
  uint64_t sent = 0;  // These three are indexes of appends.
  uint64_t received = 0;
  uint64_t responded = 0;
  uint64_t arrivals = 0;
  int64_t longest_pause_ns = 0;  // Between two responses.

 private:
  std::string DataOf(uint64_t index) const {
    return std::string(entry_bytes, static_cast<char>(index));
  }
  bool SendNext() {
    return leader->Send(2, 0, TestAppend(sent + 1, DataOf(sent + 1)).view()) ==
           SendResult::kAccepted;
  }

  int64_t responded_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_PEER_LOADED_PAIR_H_
