// Tests the limits of AdmissionControl, and when it accepts no messages at all.

#include "transport/stream/admission_control.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <memory>
#include <thread>
#include <vector>

namespace hawser {
namespace {

Options SmallQueues() {
  Options options;
  options.tuning.append_queue_messages_max = 4;
  options.append_queue_bytes_max = 100;
  return options;
}

class AdmissionControlTest : public ::testing::Test {
 protected:
  AdmissionControlTest() { admission_.Open(); }
  SendResult Enter(uint64_t bytes, Lane lane = Lane::kAppend) {
    return admission_.TryEnter(lane, bytes);
  }
  bool Leave(uint64_t bytes) { return admission_.Leave(Lane::kAppend, {1, bytes}); }

  AdmissionControl admission_{7, SmallQueues(), std::make_shared<MemoryBudget>(0)};
};

TEST_F(AdmissionControlTest, MessageOverCountLimitIsRejected) {
  for (int i = 0; i < 4; ++i) EXPECT_EQ(Enter(1), SendResult::kAccepted);
  EXPECT_EQ(Enter(1), SendResult::kQueueMessages);
  EXPECT_EQ(admission_.entered(Lane::kAppend), (Tally{4, 4}));
  EXPECT_EQ(admission_.refused(), (std::array<uint64_t, 4>{0, 1, 0, 0}));
  EXPECT_FALSE(Leave(1));
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
}

TEST_F(AdmissionControlTest, MessageOverByteLimitIsRejected) {
  EXPECT_EQ(Enter(60), SendResult::kAccepted);
  EXPECT_EQ(Enter(41), SendResult::kQueueBytes);
  EXPECT_EQ(admission_.entered(Lane::kAppend), (Tally{1, 60}));
  EXPECT_EQ(Enter(40), SendResult::kAccepted);
}

TEST_F(AdmissionControlTest, EmptyQueueAcceptsMessageOverByteLimit) {
  EXPECT_EQ(Enter(1000), SendResult::kAccepted);
  EXPECT_EQ(Enter(1), SendResult::kQueueBytes);
  Leave(1000);
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
}

TEST_F(AdmissionControlTest, HalfEmptyQueueAcceptsMessageOfAnySize) {
  EXPECT_EQ(Enter(50), SendResult::kAccepted);
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
  EXPECT_EQ(Enter(1000), SendResult::kQueueBytes);
  EXPECT_TRUE(Leave(1));
  EXPECT_EQ(Enter(1000), SendResult::kAccepted);
}

TEST_F(AdmissionControlTest, ReadsLeaveHalfOfTheirQueueToResponsesAndVotes) {
  MessageView read;
  read.type = MessageType::kReadIndex;
  uint64_t reads = 0;
  for (; admission_.HasShare(/*group=*/0, read); ++reads) {
    ASSERT_EQ(Enter(0, Lane::kUrgent), SendResult::kAccepted);
  }
  uint64_t others = 0;
  while (Enter(0, Lane::kUrgent) == SendResult::kAccepted) ++others;
  EXPECT_EQ(others + 2, reads);
}

TEST_F(AdmissionControlTest, RejectedMessagesAreCountedByReason) {
  admission_.set_connected(false);
  EXPECT_EQ(Enter(1), SendResult::kNotConnected);
  EXPECT_EQ(Enter(1, Lane::kUrgent), SendResult::kAccepted);
  admission_.set_connected(true);
  EXPECT_EQ(Enter(1000), SendResult::kAccepted);
  EXPECT_EQ(Enter(1), SendResult::kQueueBytes);
  EXPECT_EQ(Enter(1), SendResult::kQueueBytes);
  EXPECT_EQ(admission_.refused(), (std::array<uint64_t, 4>{1, 0, 2, 0}));
}

TEST_F(AdmissionControlTest, DrainingAtEitherNodeRejectsAllMessages) {
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
  admission_.Drain();
  EXPECT_EQ(Enter(1), SendResult::kDraining);
  EXPECT_EQ(Enter(1, Lane::kUrgent), SendResult::kDraining);
  EXPECT_FALSE(admission_.empty());
  Leave(1);
  EXPECT_TRUE(admission_.empty());
  admission_.set_draining_there(true);
  admission_.Resume();
  EXPECT_EQ(Enter(1), SendResult::kDraining);
  admission_.set_draining_there(false);
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
  EXPECT_EQ(admission_.refused(), (std::array<uint64_t, 4>{0, 0, 0, 3}));
}

TEST_F(AdmissionControlTest, PeerThatWasAddedAgainIsNotDraining) {
  admission_.Drain();
  admission_.Remove();
  EXPECT_EQ(Enter(1), SendResult::kUnknownPeer);
  admission_.Open();
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
}

// After Drain, no message is accepted once the queue is empty, even if a thread is inside TryEnter.
TEST_F(AdmissionControlTest, NoMessageIsAcceptedAfterQueueHasDrained) {
  for (int round = 0; round < 200; ++round) {
    std::atomic<bool> go{false};
    std::atomic<int> accepted{0};
    std::thread sender([&] {
      go = true;
      for (int i = 0; i < 200; ++i) {
        if (Enter(10) != SendResult::kAccepted) continue;
        ++accepted;
        Leave(10);
      }
    });
    while (!go) std::this_thread::yield();
    admission_.Drain();
    while (!admission_.empty()) std::this_thread::yield();
    const int before = accepted;
    sender.join();
    EXPECT_EQ(accepted, before);
    admission_.Resume();
  }
}

TEST_F(AdmissionControlTest, LanesHaveSeparateLimits) {
  for (int i = 0; i < 4; ++i) EXPECT_EQ(Enter(1), SendResult::kAccepted);
  EXPECT_EQ(Enter(1, Lane::kUrgent), SendResult::kAccepted);
  EXPECT_EQ(Enter(1, Lane::kBulk), SendResult::kAccepted);
}

TEST_F(AdmissionControlTest, WritableIsReportedOnceWhenQueueIsHalfEmpty) {
  for (int i = 0; i < 4; ++i) EXPECT_EQ(Enter(10), SendResult::kAccepted);
  EXPECT_EQ(Enter(10), SendResult::kQueueMessages);
  EXPECT_EQ(Enter(10), SendResult::kQueueMessages);
  EXPECT_FALSE(Leave(10));
  EXPECT_TRUE(Leave(10));
  EXPECT_FALSE(Leave(10));
  EXPECT_FALSE(Leave(10));
}

TEST_F(AdmissionControlTest, WritableIsNotReportedIfNoMessageWasRejected) {
  for (int i = 0; i < 4; ++i) EXPECT_EQ(Enter(10), SendResult::kAccepted);
  for (int i = 0; i < 4; ++i) EXPECT_FALSE(Leave(10));
}

TEST_F(AdmissionControlTest, OnlyUrgentMessagesAreAcceptedWithoutALink) {
  admission_.set_connected(false);
  EXPECT_EQ(Enter(1), SendResult::kNotConnected);
  EXPECT_EQ(Enter(1, Lane::kBulk), SendResult::kNotConnected);
  EXPECT_EQ(Enter(1, Lane::kUrgent), SendResult::kAccepted);
  admission_.set_connected(true);
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
}

// The loop thread may report link changes of a peer that another thread has just removed.
TEST_F(AdmissionControlTest, LinkChangesDoNotReopenARemovedPeer) {
  admission_.Remove();
  admission_.set_connected(true);
  EXPECT_EQ(Enter(1), SendResult::kUnknownPeer);
  admission_.set_connected(false);
  EXPECT_EQ(Enter(1, Lane::kUrgent), SendResult::kUnknownPeer);
  admission_.Open();
  EXPECT_EQ(Enter(1), SendResult::kAccepted);
}

TEST_F(AdmissionControlTest, LimitHoldsWithConcurrentSenders) {
  std::atomic<int> inside{0};
  std::atomic<int> most{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&] {
      for (int i = 0; i < 20000; ++i) {
        if (Enter(10) != SendResult::kAccepted) continue;
        const int now = ++inside;
        int seen = most.load();
        while (now > seen && !most.compare_exchange_weak(seen, now)) {
        }
        --inside;
        Leave(10);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_LE(most.load(), 4);
  EXPECT_EQ(admission_.entered(Lane::kAppend), (Tally{0, 0}));
}

}  // namespace
}  // namespace hawser
