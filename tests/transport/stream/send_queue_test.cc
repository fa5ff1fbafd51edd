// Tests the queued messages of a peer.

#include "transport/stream/send_queue.h"

#include <gtest/gtest.h>

#include <deque>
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

}  // namespace
}  // namespace hawser
