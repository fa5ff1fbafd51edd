// Tests that the queues and leases of all peers together obey Options::memory_bytes_max.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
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
      if (id == 1) {
        const auto read = [this](const Caller&, absl::string_view, Lease, CallResponder responder) {
          std::move(responder).Reply(std::string(500000, 'x'));
          queued_max_ = std::max(queued_max_, QueuedBytes(2));
        };
        ASSERT_TRUE(nodes_[1]->RegisterEndpoint("read", read).ok());
        continue;
      }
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
  uint64_t queued_max_ = 0;  // To node 2, after a response.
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
  ASSERT_EQ(nodes_[1]->Send(3, 0, TestAppend(1, std::string(kLimit, 'x')).view()),
            SendResult::kAccepted);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Send(1, 4), SendResult::kAccepted);
}

TEST_P(PeerBudgetTest, LargeMessageEntersQueueThatIsInUse) {
  Open(kLimit);
  while (QueuedBytes(2) < kLimit / 16) ASSERT_EQ(Send(1, 2), SendResult::kAccepted);
  const std::string large(kLimit / 2, 'x');
  EXPECT_EQ(nodes_[1]->Send(2, 0, TestAppend(1, large).view()), SendResult::kAccepted);
  EXPECT_EQ(nodes_[1]->Send(2, 0, TestAppend(2, large).view()), SendResult::kQueueBytes);
}

TEST_P(PeerBudgetTest, ArraysOfSmallEntriesCountUntilTheyAreSent) {
  Open(kLimit);
  std::vector<EntryView> entries(64);
  MessageView append;
  append.type = MessageType::kApp;
  append.entries = entries;
  for (int round = 1; round <= 2; ++round) {
    while (nodes_[1]->Send(2, 0, append) == SendResult::kAccepted) continue;
    const uint64_t queued = nodes_[1]->Describe(2).ledger.queued.messages;
    EXPECT_NEAR(2 * queued * entries.size() * sizeof(EntryView), kLimit / 2.0, kLimit / 16.0);
    ReleaseAll();
    EXPECT_EQ(nodes_[1]->raft.writable, round);
  }
}

TEST_P(PeerBudgetTest, LargeResponsesBeyondTheShareFail) {
  Open(kLimit);
  std::vector<CallStatus> results;
  const auto done = [&](CallResult result) { results.push_back(result.status); };
  for (int i = 0; i < 100; ++i) nodes_[2]->Call(1, "read", "", 0, done);
  ASSERT_TRUE(cluster_.RunUntil([&] { return results.size() == 100; }));
  EXPECT_LT(queued_max_, kLimit / 3);
  EXPECT_EQ(results.front(), CallStatus::kOk);
  EXPECT_EQ(results.back(), CallStatus::kServerError);
  nodes_[2]->Call(1, "read", "", 0, done);
  ASSERT_TRUE(cluster_.RunUntil([&] { return results.size() == 101; }));
  EXPECT_EQ(results.back(), CallStatus::kOk);
}

TEST_P(PeerBudgetTest, FullQueueOfAppendsDoesNotFailAResponse) {
  Open(kLimit);
  for (int round = 0; round < 5; ++round) {
    while (Send(1, 2) == SendResult::kAccepted) continue;
    cluster_.RunFor(10);
  }
  std::vector<CallStatus> results;
  nodes_[2]->Call(1, "read", "", 0, [&](CallResult result) { results.push_back(result.status); });
  ASSERT_TRUE(cluster_.RunUntil([&] { return queued_max_ != 0; }));
  ReleaseAll();
  EXPECT_EQ(results, std::vector<CallStatus>{CallStatus::kOk});
}

TEST_P(PeerBudgetTest, ChargesAndQueuesShareTheLimit) {
  Open(kLimit);
  std::vector<std::shared_ptr<void>> charges;
  const auto charge_all = [&] {
    while (auto charge = nodes_[1]->node()->Charge(3, 7, 4096)) charges.push_back(charge);
    return static_cast<double>(4096 * charges.size());
  };
  EXPECT_NEAR(charge_all(), kLimit / 3.0, kLimit / 32.0);
  while (Send(1, 2) == SendResult::kAccepted) continue;
  EXPECT_NEAR(2 * QueuedBytes(2), kLimit / 3.0, kLimit / 16.0);
  charges.clear();
  EXPECT_NEAR(charge_all(), 2 * kLimit / 9.0, kLimit / 16.0);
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
