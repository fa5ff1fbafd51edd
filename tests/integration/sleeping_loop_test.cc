// Tests threads that write their messages themselves while the event loop sleeps.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>

#include "tests/integration/threads_fixture.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using SleepingLoopTest = ThreadsTest;

// Returns how often the calling thread has called write, which wakes an event loop. Sockets use
// send.
int64_t WritesOfThisThread() {
  std::ifstream counts("/proc/thread-self/io");
  std::string name;
  int64_t count = 0;
  while (counts >> name >> count) {
    if (name == "syscw:") return count;
  }
  ADD_FAILURE() << "the kernel does not count writes";
  return 0;
}

TEST_F(SleepingLoopTest, NodesShareTheirLoopExactlyInTheSharedVariantsOfTheTests) {
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return !seen.up.empty(); }));
  EXPECT_EQ(a_->Poll(absl::InfinitePast()) != -1, std::getenv("HAWSER_TEST_LOOP") != nullptr);
}

TEST_F(SleepingLoopTest, MessageToIdlePeerDoesNotWakeTheLoop) {
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return !seen.up.empty(); }));
  uint64_t sent = 0;
  int in_a_row = 0;
  // A timer can wake the loop just before a message, which then passes the inbox.
  EXPECT_TRUE(WaitUntil([&] {
    if (LedgerOfA().acknowledged.messages != sent) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));  // Describe has woken the loop.
    const int64_t writes = WritesOfThisThread();
    EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote, sent++), holds_.Next()),
              SendResult::kAccepted);
    in_a_row = WritesOfThisThread() == writes ? in_a_row + 1 : 0;
    return in_a_row == 20;
  }));
  EXPECT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == sent; }));
  ExpectInOrder();
  EXPECT_TRUE(WaitUntil([&] { return holds_.released() == static_cast<int>(sent); }));
}

// The pauses let the loop fall asleep, so messages take both ways. Writes fail after Stop.
TEST_F(SleepingLoopTest, SendersThatWriteThemselvesKeepTheOrderAndRunNoCallback) {
  static thread_local bool is_sender = false;
  raft_a_.on_unreachable = [] { EXPECT_FALSE(is_sender); };
  raft_a_.on_message = [](NodeId, GroupId, const MessageView&, Lease*) { EXPECT_FALSE(is_sender); };
  raft_b_.on_message = [&](NodeId from, GroupId group, const MessageView& message, Lease*) {
    b_->Send(from, group, TestMessage(MessageType::kAppResp, message.index));
    if (group == 0 && message.index == 300) b_->Stop(absl::ZeroDuration());
  };
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return !seen.up.empty(); }));
  RunThreads(2, [&](int thread) {
    is_sender = true;
    const Hold hold = {[](void*) { EXPECT_FALSE(is_sender); }, nullptr};
    for (int i = 0;
         a_->Send(2, thread, TestMessage(MessageType::kApp, i), hold) == SendResult::kAccepted;
         ++i) {
      std::this_thread::sleep_for(std::chrono::microseconds(i % 7 * 50));
    }
  });
  a_->Stop(absl::ZeroDuration());
  b_->Stop(absl::ZeroDuration());
  EXPECT_GT(raft_b_.Seen().messages.size(), 300u);
  ExpectInOrder();
  EXPECT_TRUE(LedgerOfA().Balanced());
}

}  // namespace
}  // namespace hawser
