// Tests that the queues and leases of all peers together obey Options::memory_bytes_max.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// The parameter is the number of groups.
class PeerBudgetTest : public ::testing::TestWithParam<GroupId> {
 protected:
  static constexpr uint64_t kLimit = 16 << 20;
  static constexpr uint64_t kWindow = 512 << 10;
  static constexpr NodeId kLast = 5;

  // Only node 1 has the limit. All nodes keep their leases.
  void Open(uint64_t limit) {
    for (NodeId id = 1; id <= kLast; ++id) {
      Options options = FakeOptions(id);
      options.receive_window_bytes = kWindow;
      if (id == 1) options.memory_bytes_max = limit;
      if (id != 1) options.leased_bytes_max = 64 << 10;
      nodes_[id] = cluster_.Add(options);
      nodes_[id]->raft.on_message = [this, id](NodeId, GroupId, const MessageView&, Lease* lease) {
        ++received_[id];
        if (keeps_[id]) kept_.push_back(std::move(*lease));
      };
      if (id == 1) continue;
      ASSERT_TRUE(cluster_.Connect(nodes_[1], nodes_[id]));
    }
  }
  ~PeerBudgetTest() override { kept_.clear(); }

  SendResult Send(NodeId from, NodeId to) {
    ++sent_;
    return nodes_[from]->Send(to, sent_ % GetParam(), TestAppend(sent_, payload_).view());
  }
  uint64_t QueuedBytes(NodeId to) { return nodes_[1]->Describe(to).ledger.queued.bytes; }
  void ReleaseAll() {
    for (bool& keeps : keeps_) keeps = false;
    kept_.clear();
    cluster_.RunFor(5000);
  }

  const std::string payload_ = std::string(10000, 'x');
  std::vector<Lease> kept_;
  FakeCluster cluster_;
  FakeNode* nodes_[kLast + 1] = {};
  bool keeps_[kLast + 1] = {true, true, true, true, true, true};
  uint64_t received_[kLast + 1] = {};
  uint64_t sent_ = 0;
};

TEST_P(PeerBudgetTest, StalledPeersShareTheLimitAndLeaveRoomForAnotherOne) {
  Open(kLimit);
  keeps_[kLast] = false;
  for (int round = 0; round < 1000; ++round) {
    for (NodeId to = 2; to < kLast; ++to) Send(1, to);
    ASSERT_EQ(Send(1, kLast), SendResult::kAccepted);
    cluster_.RunFor(1);
  }
  cluster_.RunFor(100);
  EXPECT_EQ(received_[kLast], 1000u);
  EXPECT_EQ(Send(1, 2), SendResult::kQueueBytes);
  // A payload counts twice, and three queues get three quarters.
  const uint64_t queued = QueuedBytes(2) + QueuedBytes(3) + QueuedBytes(4);
  EXPECT_GT(2 * queued, kLimit / 2);
  EXPECT_LT(2 * queued, kLimit);

  EXPECT_EQ(nodes_[1]->raft.writable, 0);
  ReleaseAll();
  EXPECT_EQ(nodes_[1]->raft.writable, 3);
  EXPECT_EQ(nodes_[1]->raft.lost, 0u);
  // The whole limit is free again, of which one queue gets half.
  keeps_[2] = true;
  while (Send(1, 2) == SendResult::kAccepted) continue;
  EXPECT_NEAR(2 * QueuedBytes(2), kLimit / 2.0, kLimit / 16.0);
}

TEST_P(PeerBudgetTest, LargeMessageForOnePeerLeavesRoomForAnotherOne) {
  Open(kLimit);
  // Only a short queue takes a message of any size.
  ASSERT_EQ(nodes_[1]->Send(3, 0, TestAppend(1, std::string(kLimit, 'x')).view()),
            SendResult::kAccepted);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Send(1, 4), SendResult::kAccepted);
}

TEST_P(PeerBudgetTest, LeasesOfAllPeersStopCreditWithinTheLimit) {
  constexpr uint64_t kLargeLimit = 110 << 20;
  Open(kLargeLimit);
  for (int round = 0; round < 3000; ++round) {
    for (NodeId from = 2; from <= kLast; ++from) ASSERT_EQ(Send(from, 1), SendResult::kAccepted);
    cluster_.RunFor(1);
  }
  cluster_.RunFor(2000);
  uint64_t leased = 0;
  for (NodeId from = 2; from <= kLast; ++from) leased += nodes_[1]->Describe(from).leased_bytes;
  EXPECT_GT(leased, kLargeLimit * 3 / 4);
  EXPECT_LT(leased, kLargeLimit * 9 / 10);
  ReleaseAll();
  EXPECT_EQ(received_[1], sent_);
}

INSTANTIATE_TEST_SUITE_P(Groups, PeerBudgetTest, ::testing::Values(300, 3000));

}  // namespace
}  // namespace hawser
