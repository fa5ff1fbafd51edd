// Tests the queued messages of a peer.

#include "transport/stream/send_queue.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <random>
#include <vector>

namespace hawser {
namespace {

class SendQueueTest : public ::testing::Test {
 protected:
  QueuedMessage* Message(GroupId group, Lane lane = Lane::kAppend, uint64_t bytes = 10) {
    messages_.emplace_back();
    messages_.back().group = group;
    messages_.back().lane = lane;
    messages_.back().payload_bytes = bytes;
    return &messages_.back();
  }
  std::vector<GroupId> PopAll(Lane lane) {
    std::vector<GroupId> groups;
    while (queue_.front(lane) != nullptr) groups.push_back(queue_.Pop(lane)->group);
    return groups;
  }

  std::deque<QueuedMessage> messages_;
  SendQueue queue_;
};

TEST_F(SendQueueTest, EachLaneIsFirstInFirstOut) {
  EXPECT_TRUE(queue_.empty());
  queue_.Push(Message(1));
  queue_.Push(Message(9, Lane::kUrgent));
  queue_.Push(Message(2));
  EXPECT_FALSE(queue_.empty());
  EXPECT_EQ(PopAll(Lane::kAppend), (std::vector<GroupId>{1, 2}));
  EXPECT_EQ(PopAll(Lane::kUrgent), (std::vector<GroupId>{9}));
  EXPECT_TRUE(queue_.empty());
  queue_.Push(Message(3));
  EXPECT_EQ(PopAll(Lane::kAppend), (std::vector<GroupId>{3}));
}

TEST_F(SendQueueTest, TallyCountsQueuedMessages) {
  queue_.Push(Message(1, Lane::kBulk, 100));
  queue_.Push(Message(1, Lane::kBulk, 11));
  EXPECT_EQ(queue_.tally(Lane::kBulk), (Tally{2, 111}));
  EXPECT_EQ(queue_.tally(Lane::kAppend), (Tally{0, 0}));
  queue_.Pop(Lane::kBulk);
  EXPECT_EQ(queue_.tally(Lane::kBulk), (Tally{1, 11}));
}

TEST_F(SendQueueTest, RemoveIfKeepsOrderOfRemainingMessages) {
  for (GroupId group : {1, 2, 1, 3, 1}) queue_.Push(Message(group));
  int taken = 0;
  queue_.RemoveIf(
      Lane::kAppend, [](const QueuedMessage& message) { return message.group == 1; },
      [&](QueuedMessage*) { ++taken; });
  EXPECT_EQ(taken, 3);
  EXPECT_EQ(queue_.tally(Lane::kAppend), (Tally{2, 20}));
  queue_.Push(Message(4));
  EXPECT_EQ(PopAll(Lane::kAppend), (std::vector<GroupId>{2, 3, 4}));
}

TEST_F(SendQueueTest, RemoveIfDoesNotLookAtYoungerMessages) {
  for (int i = 1; i <= 1000; ++i) {
    QueuedMessage* const message = Message(i);
    message->accepted_ns = i;
    queue_.Push(message);
  }
  int looks = 0;
  queue_.RemoveIf(
      Lane::kAppend, [&](const QueuedMessage&) { return ++looks != 2; }, [](QueuedMessage*) {},
      /*until_ns=*/3);
  EXPECT_EQ(looks, 3);
  EXPECT_EQ(queue_.Pop(Lane::kAppend)->group, 2u);
  EXPECT_EQ(queue_.Pop(Lane::kAppend)->group, 4u);
}

TEST_F(SendQueueTest, NewerHeartbeatReplacesOlderOne) {
  const auto heartbeat = [&](GroupId group, uint64_t term, absl::string_view context) {
    QueuedMessage* message = Message(group, Lane::kUrgent, 0);
    message->view.type = MessageType::kHeartbeat;
    message->view.term = term;
    message->view.context = context;
    return message;
  };
  QueuedMessage* first = heartbeat(1, 5, "");
  queue_.Push(first);
  queue_.Push(heartbeat(2, 5, ""));
  EXPECT_EQ(queue_.TakeSuperseded(*heartbeat(1, 6, "")), nullptr);
  EXPECT_EQ(queue_.TakeSuperseded(*heartbeat(1, 5, "read 7")), nullptr);
  EXPECT_EQ(queue_.TakeSuperseded(*heartbeat(3, 5, "")), nullptr);
  QueuedMessage* newer = heartbeat(1, 5, "");
  EXPECT_EQ(queue_.TakeSuperseded(*newer), first);
  queue_.Push(newer);
  EXPECT_EQ(PopAll(Lane::kUrgent), (std::vector<GroupId>{2, 1}));
  EXPECT_EQ(queue_.TakeSuperseded(*newer), nullptr);
}

TEST_F(SendQueueTest, HeartbeatWithContextIsNotReplaced) {
  QueuedMessage* read = Message(1, Lane::kUrgent, 0);
  read->view.type = MessageType::kHeartbeat;
  read->view.context = "read 7";
  queue_.Push(read);
  QueuedMessage* plain = Message(1, Lane::kUrgent, 0);
  plain->view.type = MessageType::kHeartbeat;
  EXPECT_EQ(queue_.TakeSuperseded(*plain), nullptr);
}

TEST_F(SendQueueTest, RemoveIfCanRemoveAllMessages) {
  queue_.Push(Message(1));
  queue_.Push(Message(2));
  queue_.RemoveIf(
      Lane::kAppend, [](const QueuedMessage&) { return true; }, [](QueuedMessage*) {});
  EXPECT_TRUE(queue_.empty());
  EXPECT_EQ(queue_.tally(Lane::kAppend), (Tally{0, 0}));
}

TEST_F(SendQueueTest, SmallAppendPassesBacklogOfOtherGroupOnlyIfGroupsTakeTurns) {
  for (const bool takes_turns : {true, false}) {
    SendQueue queue(takes_turns);
    for (int i = 0; i < 100; ++i) queue.Push(Message(1, Lane::kAppend, 64 << 10));
    queue.Push(Message(2, Lane::kAppend, 50));
    EXPECT_EQ(queue.tally(Lane::kAppend), (Tally{101, (100 << 16) + 50}));
    int before = 0;
    while (queue.Pop(Lane::kAppend)->group != 2) ++before;
    // The order of the first 256 KiB is fixed.
    EXPECT_EQ(before, takes_turns ? 4 : 100);
  }
}

TEST_F(SendQueueTest, TurnsKeepOrderOfEachGroup) {
  SendQueue queue(/*takes_turns=*/true);
  std::mt19937 random;  // NOLINT(cert-msc51-cpp): always the same messages.
  std::array<std::deque<QueuedMessage*>, 5> waiting;  // By group.
  const auto pop = [&] {
    QueuedMessage* const message = queue.Pop(Lane::kAppend);
    ASSERT_EQ(message, waiting[message->group].front());
    waiting[message->group].pop_front();
  };
  for (int i = 1; i <= 2000; ++i) {
    const GroupId group = random() % waiting.size();
    waiting[group].push_back(Message(group, Lane::kAppend, random() % (1 << random() % 19)));
    queue.Push(waiting[group].back());
    if (random() % 3 != 0) pop();
    if (i % 700 == 0) queue.EndTurns();
  }
  EXPECT_FALSE(queue.turns().empty());
  while (!queue.empty()) pop();
  for (const auto& messages : waiting) EXPECT_TRUE(messages.empty());
}

TEST_F(SendQueueTest, GroupsWithBacklogsGetEqualBytes) {
  GroupTurns turns;
  for (int i = 0; i < 100; ++i) turns.Push(Message(1, Lane::kAppend, 100000));
  for (int i = 0; i < 1000; ++i) turns.Push(Message(2, Lane::kAppend, 10000));
  std::array<int, 3> sent{};  // By group.
  while (sent[1] < 50) ++sent[turns.Pop()->group];
  EXPECT_NEAR(sent[2], 500, 10);
  // A group that was idle has saved up no turns.
  for (int i = 0; i < 10; ++i) turns.Push(Message(0, Lane::kAppend, 100000));
  while (sent[0] < 5) ++sent[turns.Pop()->group];
  EXPECT_NEAR(sent[1], 55, 1);
}

TEST_F(SendQueueTest, SmallAppendPassesLargeOnesAtAnyTimeOfTheirRound) {
  GroupTurns turns;
  for (GroupId group = 1; group <= 400; ++group) {
    turns.Push(Message(1 + group % 200, Lane::kAppend, 1 << 20));
  }
  for (int sent = 0; sent < 390; ++sent) {
    EXPECT_NE(turns.Pop()->group, 1000);
    turns.Push(Message(1000, Lane::kAppend, 50));
    int passed = 0;
    while (turns.Pop()->group != 1000) ++passed;
    ASSERT_EQ(passed, 0) << sent;
  }
}

TEST_F(SendQueueTest, SmallAppendsThatNeverEndLeaveALargeOneItsShare) {
  GroupTurns turns;
  turns.Push(Message(0, Lane::kAppend, 100000 - 64));
  for (GroupId group = 1; group <= 10; ++group) turns.Push(Message(group, Lane::kAppend, 936));
  int before = 0;
  for (GroupId group = turns.Pop()->group; group != 0; group = turns.Pop()->group) {
    ASSERT_LT(++before, 2000);
    turns.Push(Message(group, Lane::kAppend, 936));
  }
  EXPECT_NEAR(before, 1000, 10);
}

TEST_F(SendQueueTest, AppendsOfEverNewGroupsDoNotStarveALargeOne) {
  GroupTurns turns;
  turns.Push(Message(0, Lane::kAppend, 1 << 20));
  GroupId group = 1;
  for (; group <= 10; ++group) turns.Push(Message(group, Lane::kAppend, 16 << 10));
  for (; turns.Pop()->group != 0; ++group) {
    ASSERT_LT(group, 8000);
    turns.Push(Message(group, Lane::kAppend, 16 << 10));
  }
}

TEST_F(SendQueueTest, RemoveIfSeesMessagesThatWaitForTheirTurn) {
  SendQueue queue(/*takes_turns=*/true);
  for (GroupId group : {1, 1, 2, 1, 2}) queue.Push(Message(group, Lane::kAppend, 1 << 20));
  ASSERT_TRUE(queue.turns().Has(2));
  queue.RemoveIf(
      Lane::kAppend, [](const QueuedMessage& message) { return message.group == 2; },
      [](QueuedMessage*) {});
  EXPECT_EQ(queue.tally(Lane::kAppend), (Tally{3, 3 << 20}));
  EXPECT_FALSE(queue.turns().Has(2));
}

}  // namespace
}  // namespace hawser
