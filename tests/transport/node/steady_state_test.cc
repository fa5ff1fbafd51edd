// Tests that the loop thread allocates no memory and takes no lock for messages in the steady
// state.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "tests/support/cost_counters.h"
#include "tests/support/plain_link.h"
#include "tests/support/test_messages.h"
#include "transport/node/node.h"

namespace hawser {
namespace {

class CountingRaft : public RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView&, Lease) override { ++messages; }
  void OnUnreachable(NodeId, const LossReport&) override { ++outages; }

  uint64_t messages = 0;
  uint64_t outages = 0;
};

class SetClock final : public Clock {
 public:
  int64_t NowNs() const override { return now_ns; }
  int64_t now_ns = 1000000000;
};

// A node that is driven by calls of Turn, with one link to one peer.
class PlainNode {
 public:
  PlainNode(NodeId id, const Clock* clock, bool merge_runs)
      : node_(OptionsOf(id, merge_runs), PartsOf(id, clock)) {}

  // Only one of the two nodes may connect, because a PlainProvider has one link.
  void Start(NodeId peer, std::vector<std::string> addresses) {
    peer_ = peer;
    ASSERT_TRUE(node_.AddPeer(peer, std::move(addresses)).ok());
    ASSERT_TRUE(node_.Start().ok());
  }
  void Send(const MessageView& message, Hold hold) {
    ASSERT_EQ(node_.Send(peer_, 0, message, hold), SendResult::kAccepted);
  }
  void Turn() { node_.Turn(0); }
  // Must be called before either node is destroyed, because frames that wait at one node use memory
  // of the other.
  void Stop() { node_.Stop(0); }

  CountingRaft raft;
  PlainProvider provider;

 private:
  static Options OptionsOf(NodeId id, bool merge_runs) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.loop_mode = LoopMode::kPoll;
    options.merge_runs = merge_runs;
    return options;
  }
  NodeParts PartsOf(NodeId id, const Clock* clock) {
    NodeParts parts;
    parts.handler = &raft;
    parts.links = &provider;
    parts.grpc = &provider;
    parts.clock = clock;
    parts.incarnation = id;
    return parts;
  }

  Node node_;
  NodeId peer_ = 0;
};

class SteadyStateTest : public ::testing::Test {
 protected:
  explicit SteadyStateTest(bool merge_runs = false)
      : a_(1, &clock_, merge_runs), b_(2, &clock_, merge_runs) {
    a_.provider.other = &b_.provider;
    b_.provider.other = &a_.provider;
    b_.Start(1, {});
    a_.Start(2, {"plain"});
    for (int i = 0; i < 100; ++i) Turns();
  }

  ~SteadyStateTest() override {
    a_.Stop();
    b_.Stop();
  }

  void Turns() {
    clock_.now_ns += 50000;
    a_.Turn();
    b_.Turn();
  }
  // Sends an append with a Hold, an append that is copied, a heartbeat, and their responses.
  void Round(uint64_t index) {
    entry_.index = index + 1;
    append_.index = append_.commit = heartbeat_.commit = response_.index = index;
    a_.Send(append_, holds_.Next());
    append_.index = entry_.index++;
    a_.Send(append_, {});
    a_.Send(heartbeat_, {});
    for (int i = 0; i < 4; ++i) Turns();
    b_.Send(response_, {});
    b_.Send(heartbeat_response_, {});
    for (int i = 0; i < 4; ++i) Turns();
  }

  // Runs rounds until all buffers have their size. Returns the index of the last round.
  uint64_t WarmUp() {
    entry_.term = append_.log_term = 7;
    entry_.data = data_;
    append_.entries = absl::MakeConstSpan(&entry_, 1);
    uint64_t index = 0;
    for (int i = 0; i < 2000; ++i) Round(index += 2);
    return index;
  }

  const std::string data_ = std::string(64, 'x');
  EntryView entry_;
  MessageView append_ = TestMessage(MessageType::kApp);
  MessageView heartbeat_ = TestMessage(MessageType::kHeartbeat);
  MessageView response_ = TestMessage(MessageType::kAppResp);
  MessageView heartbeat_response_ = TestMessage(MessageType::kHeartbeatResp);
  HoldCounter holds_;
  SetClock clock_;
  PlainNode a_;
  PlainNode b_;
};

TEST_F(SteadyStateTest, MessagesCauseNoAllocationsAndNoLocks) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers replace the allocator and the locks";
  uint64_t index = WarmUp();
  const uint64_t before = a_.raft.messages + b_.raft.messages;
  CountCosts(true);
  for (int i = 0; i < 5000; ++i) Round(index += 2);
  const Costs costs = TakeCosts();
  EXPECT_EQ(a_.raft.messages + b_.raft.messages - before, 25000u);
  EXPECT_EQ(costs.allocations, 0u);
  EXPECT_EQ(costs.locks, 0u);
  EXPECT_EQ(a_.raft.outages + b_.raft.outages, 0u);
  EXPECT_EQ(holds_.released(), 7000);
}

class MergingSteadyStateTest : public SteadyStateTest {
 protected:
  MergingSteadyStateTest() : SteadyStateTest(/*merge_runs=*/true) {}
};

TEST_F(MergingSteadyStateTest, RunsCauseNoAllocationsAndNoLocks) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers replace the allocator and the locks";
  uint64_t index = WarmUp();
  const uint64_t before = b_.raft.messages;
  CountCosts(true);
  for (int i = 0; i < 1000; ++i) Round(index += 2);
  const Costs costs = TakeCosts();
  EXPECT_EQ(b_.raft.messages - before, 2000u) << "one append and one heartbeat in each round";
  EXPECT_EQ(costs.allocations, 0u);
  EXPECT_EQ(costs.locks, 0u);
}

// Verifies the counters with one allocation and one lock.
TEST_F(SteadyStateTest, CountersDetectAllocationAndLock) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers replace the allocator and the locks";
  CountCosts(true);
  {
    std::vector<int> block(100);
    Mutex mu;
    MutexLock lock(&mu);
    ASSERT_EQ(block.size(), 100u);
  }
  const Costs costs = TakeCosts();
  EXPECT_EQ(costs.allocations, 1u);
  EXPECT_EQ(costs.locks, 1u);
}

}  // namespace
}  // namespace hawser
