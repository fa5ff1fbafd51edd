// Tests that LoopThread keeps the order of each thread and loses no wake-up.

#include "transport/stream/loop_thread.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <deque>
#include <thread>
#include <utility>
#include <vector>

namespace hawser {
namespace {

// Records calls of Wake.
class Waiter final : public LinkWaiter {
 public:
  void Start(LinkAcceptor* /*acceptor*/) override {}
  int Poll(int64_t /*deadline_ns*/) override { return 0; }
  void Wake() override { woken_.store(true); }
  int WaitFd() override { return -1; }
  void Shutdown() override {}

  // Returns true if Wake was called since the last call.
  bool TakeWoken() { return woken_.exchange(false); }

 private:
  std::atomic<bool> woken_{false};
};

// The functions that Loop uses.
class Thread : public LoopThread {
 public:
  using LoopThread::Awake;
  using LoopThread::LoopThread;
  using LoopThread::Sleep;
};

class LoopThreadTest : public ::testing::Test {
 protected:
  std::vector<GroupId> TakeGroups() {
    std::vector<GroupId> groups;
    loop_.TakeMessages(&lanes_);
    while (const QueuedMessage* const message = lanes_[0].Pop()) groups.push_back(message->group);
    return groups;
  }
  void RunCommands() {
    for (LoopThread::Command& command : loop_.TakeCommands()) std::move(command)();
  }

  Waiter links_;
  Thread loop_{&links_};
  std::array<MessageList, kLaneCount> lanes_;
};

TEST_F(LoopThreadTest, MessagesAreTakenInOrder) {
  EXPECT_TRUE(TakeGroups().empty());
  std::vector<QueuedMessage> messages(3);
  for (size_t i = 0; i < messages.size(); ++i) {
    messages[i].group = i;
    loop_.Submit(&messages[i]);
  }
  EXPECT_FALSE(links_.TakeWoken());
  EXPECT_EQ(TakeGroups(), (std::vector<GroupId>{0, 1, 2}));
  EXPECT_TRUE(TakeGroups().empty());
}

TEST_F(LoopThreadTest, CommandsRunInOrderAndNotAfterTheEnd) {
  std::vector<int> ran;
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(loop_.Post([&ran, i] { ran.push_back(i); }));
  loop_.StopCommands();
  EXPECT_FALSE(loop_.Post([&ran] { ran.push_back(3); }));
  RunCommands();
  EXPECT_EQ(ran, (std::vector<int>{0, 1, 2}));
  EXPECT_TRUE(loop_.TakeCommands().empty());
}

TEST_F(LoopThreadTest, SleepFailsIfThereIsWorkAndNewWorkWakesTheLoop) {
  QueuedMessage message;
  ASSERT_TRUE(loop_.Sleep());
  loop_.Submit(&message);
  EXPECT_TRUE(links_.TakeWoken());
  loop_.Awake();
  EXPECT_FALSE(loop_.Sleep());
  TakeGroups();
  ASSERT_TRUE(loop_.Sleep());
  EXPECT_TRUE(loop_.Post([] {}));
  EXPECT_TRUE(links_.TakeWoken());
  loop_.Awake();
  EXPECT_FALSE(loop_.Sleep());
}

// This test hangs if the loop can sleep while there is work and no thread will wake it.
TEST_F(LoopThreadTest, NoWakeUpIsLost) {
  constexpr int kThreads = 3;
  constexpr uint64_t kMessages = 20000;  // For each thread.
  std::deque<QueuedMessage> messages(kThreads * kMessages);
  std::vector<std::thread> senders;
  for (uint64_t t = 0; t < kThreads; ++t) {
    senders.emplace_back([&, t] {
      for (uint64_t i = 0; i < kMessages; ++i) {
        QueuedMessage* message = &messages[t * kMessages + i];
        message->group = t;
        message->payload_bytes = i;
        loop_.Submit(message);
      }
    });
  }
  std::vector<uint64_t> next(kThreads);
  uint64_t taken = 0;
  while (taken < kThreads * kMessages) {
    if (loop_.Sleep()) {
      while (!links_.TakeWoken()) std::this_thread::yield();
    }
    loop_.Awake();
    loop_.TakeMessages(&lanes_);
    while (const QueuedMessage* const message = lanes_[0].Pop()) {
      ASSERT_EQ(message->payload_bytes, next[message->group]++);
      ++taken;
    }
  }
  for (std::thread& sender : senders) sender.join();
}

}  // namespace
}  // namespace hawser
