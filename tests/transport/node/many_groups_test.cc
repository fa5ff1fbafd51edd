// Tests that no turn grows with a burst of messages, that the defaults hold a message of every
// group, and what SendBatch does.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/stream/backlog.h"

namespace hawser {
namespace {

// Counts messages, because recording them would take longer than sending them.
struct CountingRaft : RaftHandler {
  void OnMessage(NodeId, GroupId group, const MessageView& message, Lease) override {
    ++messages;
    if (message.type == MessageType::kVote) appends_before_vote = appends;
    if (message.type == MessageType::kApp && group == appends) ++appends;
  }
  void OnUnreachable(NodeId, const LossReport&) override {}

  uint64_t messages = 0;
  uint64_t appends = 0;  // Only counts while the groups arrive in ascending order.
  std::optional<uint64_t> appends_before_vote;
};

class ManyGroupsTest : public ::testing::Test {
 protected:
  // A turn takes from the inbox before and after it waits for the links.
  static constexpr uint64_t kTurnMessages = 2 * Backlog::kStepMessages;

  void StartPeer() {
    FakeNodeParts parts;
    parts.handler = &receiver_;
    b_ = cluster_.Add(peer_options_, parts);
    b_->AddPeer(1);
    b_->Start();
  }
  void Open() {
    a_ = cluster_.Add(options_);
    a_->AddPeer(2);
    a_->Start();
    StartPeer();
    ASSERT_TRUE(cluster_.RunUntil([&] { return !a_->raft.up.empty(); }));
    cluster_.RunFor(20);
  }
  // Sends a message of each group through the inbox, and returns how many were refused.
  uint64_t SendToAll(MessageType type, GroupId groups, NodeId node = 2) {
    const MessageView message = TestMessage(type);
    uint64_t refused = 0;
    for (GroupId group = 0; group < groups; ++group) {
      if (a_->SendFromOtherThread(node, group, message) != SendResult::kAccepted) ++refused;
    }
    return refused;
  }
  // Runs until `count` is `total`, and returns its largest increase in a turn.
  uint64_t LargestStep(const std::function<uint64_t(const Ledger&)>& count, uint64_t total) {
    uint64_t last = count(ledger());
    uint64_t largest = 0;
    EXPECT_TRUE(cluster_.RunUntil([&] {
      const uint64_t now = count(ledger());
      largest = std::max(largest, now - last);
      last = now;
      return now == total;
    }));
    return largest;
  }
  Ledger ledger() const { return a_->core().FindPeer(2)->Accounts().ledger; }
  bool Arrive(uint64_t messages) {
    return cluster_.RunUntil([&] { return receiver_.messages == messages; });
  }
  void KillPeer() {
    b_->Kill();
    cluster_.RunFor(1);
  }
  // Calls SendBatch on another thread while the event loop is in use.
  size_t SendBatchDuringTurn(std::vector<BatchMessage>* batch) {
    size_t refused = 0;
    EXPECT_TRUE(a_->node()->SendTogether([&] {
      std::thread([&] { refused = a_->node()->SendBatch(absl::MakeSpan(*batch)); }).join();
    }));
    return refused;
  }

  Options options_ = FakeOptions(1);
  Options peer_options_ = FakeOptions(2);
  HoldCounter holds_;
  CountingRaft receiver_;
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
};

TEST_F(ManyGroupsTest, DefaultsHoldAVoteAndAnAppendOfEveryGroup) {
  constexpr GroupId kGroups = 100000;
  Open();
  EXPECT_EQ(SendToAll(MessageType::kVote, kGroups), 0u);
  EXPECT_EQ(SendToAll(MessageType::kApp, kGroups), 0u);
  a_->Stop();
  EXPECT_EQ(ledger().accepted.messages, 2 * kGroups);
}

TEST_F(ManyGroupsTest, TurnTakesALimitedPartOfTheInboxAndKeepsTheOrder) {
  Open();
  SendToAll(MessageType::kApp, 3 * kTurnMessages);
  const auto accepted = [](const Ledger& ledger) { return ledger.accepted.messages; };
  EXPECT_LE(LargestStep(accepted, 3 * kTurnMessages), kTurnMessages);
  EXPECT_TRUE(Arrive(3 * kTurnMessages));
  EXPECT_EQ(receiver_.appends, 3 * kTurnMessages);
}

TEST_F(ManyGroupsTest, VoteOvertakesTheAppendsOfOtherThreads) {
  Open();
  SendToAll(MessageType::kApp, 2 * kTurnMessages);
  SendToAll(MessageType::kVote, 1);
  ASSERT_TRUE(Arrive(2 * kTurnMessages + 1));
  EXPECT_EQ(receiver_.appends_before_vote, 0u);
}

TEST_F(ManyGroupsTest, LongQueueLeavesInSeveralTurns) {
  Open();
  const MessageView vote = TestMessage(MessageType::kVote);
  cluster_.network.Stall(FakeAddress(1), FakeAddress(2), true);
  for (GroupId group = 0; group < 5 * kTurnMessages; ++group) a_->Send(2, group, vote);
  cluster_.RunFor(1);
  cluster_.network.Stall(FakeAddress(1), FakeAddress(2), false);
  const auto sent = [](const Ledger& ledger) {
    return ledger.accepted.messages - ledger.queued.messages;
  };
  EXPECT_LE(LargestStep(sent, 5 * kTurnMessages), 2 * kTurnMessages);
}

TEST_F(ManyGroupsTest, TurnRunsALimitedNumberOfCommands) {
  constexpr size_t kCalls = 5 * Backlog::kStepCommands;
  Open();
  size_t ended = 0;
  for (size_t i = 0; i < kCalls; ++i) a_->Call(2, "", "", 0, [&](CallResult) { ++ended; });
  EXPECT_LE(LargestStep([&](const Ledger&) { return ended; }, kCalls), 2 * Backlog::kStepCommands);
}

TEST_F(ManyGroupsTest, MessageWaitsForTheCommandThatAddsItsPeer) {
  Open();
  a_->RemovePeer(2);
  for (size_t i = 0; i < 3 * Backlog::kStepCommands; ++i) a_->node()->ReportLeader(i, 0, 0);
  a_->AddPeer(2);
  SendToAll(MessageType::kVote, 1);
  EXPECT_TRUE(Arrive(1));
}

TEST_F(ManyGroupsTest, CallIsCancelledBehindManyMessagesOfOtherThreads) {
  Open();
  SendToAll(MessageType::kApp, 4 * kTurnMessages);
  std::optional<CallStatus> status;
  a_->Cancel(a_->Call(2, "any", "", 0, [&](CallResult result) { status = result.status; }));
  ASSERT_TRUE(cluster_.RunUntil([&] { return status.has_value(); }));
  EXPECT_EQ(status, CallStatus::kCancelled);
}

TEST_F(ManyGroupsTest, LoopThatIsFarBehindRefusesOnlyThatLaneAndReportsRoom) {
  constexpr GroupId kGroups = 1000;
  constexpr NodeId kLastPeer = 16;
  options_.tuning.append_queue_messages_max = kGroups + 1;
  Open();
  for (NodeId node = 3; node <= kLastPeer; ++node) a_->AddPeer(node, {});
  for (NodeId node = 3; node <= kLastPeer; ++node) {
    EXPECT_EQ(SendToAll(MessageType::kApp, kGroups, node), 0u);
  }
  a_->Turn();
  const MessageView append = TestMessage(MessageType::kApp);
  EXPECT_EQ(a_->SendFromOtherThread(2, 0, append), SendResult::kQueueMessages);
  EXPECT_EQ(SendToAll(MessageType::kVote, 1), 0u);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->raft.writable == 1; }));
  EXPECT_EQ(SendToAll(MessageType::kApp, 1), 0u);
  EXPECT_TRUE(Arrive(2));
}

TEST_F(ManyGroupsTest, MessagesToADeadPeerExpireInSeveralTurnsAndAreReportedTogether) {
  constexpr GroupId kGroups = 3 * kTurnMessages;
  Open();
  KillPeer();
  SendToAll(MessageType::kApp, kGroups);
  SendToAll(MessageType::kHeartbeat, kGroups);
  const auto lost = [](const Ledger& ledger) { return ledger.lost_total().messages; };
  EXPECT_LE(LargestStep(lost, 2 * kGroups), kTurnMessages);
  ASSERT_EQ(a_->raft.reports.size(), 1u);
  EXPECT_EQ(a_->raft.reports[0].groups.size(), kGroups);
}

TEST_F(ManyGroupsTest, NoAppendFollowsTheExpiredOnesIfTheLinkReturnsBetweenTheirTurns) {
  constexpr uint64_t kAppends = 8 * kTurnMessages;
  Open();
  KillPeer();
  // Each turn in which appends expire takes 40 ms.
  const Hold slow = {[](void* node) { static_cast<FakeNode*>(node)->Spend(10000); }, a_};
  std::vector<EntryView> entries(1);
  entries[0].data = "entry";
  MessageView append = TestMessage(MessageType::kApp);
  append.entries = entries;
  for (uint64_t i = 0; i < kAppends; ++i) {
    ASSERT_EQ(a_->SendFromOtherThread(2, 0, append, slow), SendResult::kAccepted);
  }
  ASSERT_TRUE(cluster_.RunUntil([&] { return ledger().lost_total().messages > 0; }));
  StartPeer();
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->raft.up.size() == 2; }));
  cluster_.RunFor(20);
  EXPECT_EQ(receiver_.messages, 0u);
  EXPECT_EQ(ledger().lost_total().messages, kAppends);
  EXPECT_GT(ledger().lost[static_cast<int>(LossReason::kBehindGap)].messages, 0u);
}

TEST_F(ManyGroupsTest, AppendsOverThePeersLimitAreLostTogetherWithThoseBehindThem) {
  constexpr GroupId kGroups = 1000;
  peer_options_.message_entries_max = 1;
  Open();
  a_->core().FindPeer(2)->admission()->OnNoLinks();  // As if they were sent before the HELLO.
  const std::vector<EntryView> entries(2);
  MessageView large = TestMessage(MessageType::kApp);
  large.entries = entries;
  for (GroupId group = 0; group < kGroups; ++group) {
    for (const MessageView& message :
         {TestMessage(MessageType::kApp), large, TestMessage(MessageType::kApp)}) {
      ASSERT_EQ(a_->SendFromOtherThread(2, group, message), SendResult::kAccepted);
    }
  }
  ASSERT_TRUE(Arrive(kGroups));
  ASSERT_EQ(a_->raft.reports.size(), 1u);
  EXPECT_EQ(a_->raft.reports[0].messages(LossReason::kOverPeerLimit), kGroups);
  EXPECT_EQ(a_->raft.reports[0].messages(LossReason::kBehindGap), kGroups);
  EXPECT_EQ(receiver_.appends, kGroups);
}

TEST_F(ManyGroupsTest, IdleNodeRunsItsTimersTogetherForAllPeers) {
  options_.fast_election = peer_options_.fast_election = FastElection::kOn;
  Open();
  for (NodeId id = 3; id <= 12; ++id) {
    Options options = FakeOptions(id);
    options.fast_election = FastElection::kOn;
    FakeNode* const peer = cluster_.Add(options);
    a_->AddPeer(id);
    peer->AddPeer(1);
    peer->Start();
    cluster_.RunFor(7);
  }
  cluster_.RunFor(2000);
  std::set<int64_t> deadlines;
  for (int ms = 0; ms < 1000; ++ms) {
    cluster_.RunFor(1);
    deadlines.insert(a_->core().turn()->next_deadline_ns());
  }
  EXPECT_EQ(a_->raft.up.size(), 11u);
  EXPECT_LE(deadlines.size(), 11u);
}

TEST_F(ManyGroupsTest, HeartbeatsToADeadPeerShareTheirTimers) {
  constexpr GroupId kGroups = 500;
  Open();
  KillPeer();
  for (GroupId group = 0; group < kGroups; ++group) {
    a_->Send(2, group, TestMessage(MessageType::kHeartbeat));
    cluster_.RunFor(1);
  }
  uint64_t lost = 0;
  int turns = 0;
  ASSERT_TRUE(cluster_.RunUntil(
      [&] {
        const uint64_t before = std::exchange(lost, ledger().lost_total().messages);
        if (lost != before) ++turns;
        return lost == kGroups;
      },
      1100));
  EXPECT_LE(turns, 20);
}

TEST_F(ManyGroupsTest, BatchHasAResultForEachMessageOnEveryThread) {
  Open();
  std::vector<BatchMessage> batch = {
      {2, 0, TestMessage(MessageType::kApp), holds_.Next()},
      {9, 1, TestMessage(MessageType::kApp), holds_.Next()},
      {2, 2, TestMessage(MessageType::kHup), holds_.Next()},
      {2, 3, TestMessage(MessageType::kVote), holds_.Next()},
  };
  const auto expect_results = [&] {
    EXPECT_EQ(batch[0].result, SendResult::kAccepted);
    EXPECT_EQ(batch[1].result, SendResult::kUnknownPeer);
    EXPECT_EQ(batch[2].result, SendResult::kLocalOnlyType);
    EXPECT_EQ(batch[3].result, SendResult::kAccepted);
    for (BatchMessage& each : batch) each.result = SendResult::kMalformed;
  };
  EXPECT_EQ(a_->node()->SendBatch(absl::MakeSpan(batch)), 2u);
  expect_results();
  EXPECT_EQ(SendBatchDuringTurn(&batch), 2u);
  expect_results();
  ASSERT_TRUE(Arrive(4));
  EXPECT_EQ(holds_.released(), 4);

  a_->Stop();
  EXPECT_EQ(a_->node()->SendBatch(absl::MakeSpan(batch)), batch.size());
  EXPECT_EQ(batch[0].result, SendResult::kStopped);
}

TEST_F(ManyGroupsTest, BatchOfAnotherThreadKeepsItsOrderAndFillsTheFrames) {
  constexpr GroupId kGroups = 20 * FrameWriter::kMessagesMax;
  Open();
  std::vector<BatchMessage> batch;
  for (GroupId group = 0; group < kGroups; ++group) {
    batch.push_back({2, group, TestMessage(MessageType::kApp), {}});
  }
  EXPECT_EQ(SendBatchDuringTurn(&batch), 0u);
  ASSERT_TRUE(Arrive(kGroups));
  EXPECT_EQ(receiver_.appends, kGroups);
  EXPECT_EQ(a_->Describe(2).frames_sent, 20u);
}

}  // namespace
}  // namespace hawser
