// Tests the descriptor of the C interface with an edge-triggered event loop, like those of Go,
// tokio and libuv.

#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cstdint>
#include <cstring>
#include <filesystem>
#include <functional>
#include <iterator>
#include <string>
#include <thread>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/support/wait_until.h"

namespace {

using ::hawser::AppendRecord;
using ::hawser::CreateNode;
using ::hawser::kTimeoutMs;

// Waits for events of a node.
class EdgeTriggered {
 public:
  explicit EdgeTriggered(hawser_node* node) : epoll_(epoll_create1(EPOLL_CLOEXEC)) {
    epoll_event event = {};
    event.events = EPOLLIN | EPOLLET;
    EXPECT_EQ(epoll_ctl(epoll_, EPOLL_CTL_ADD, hawser_descriptor(node), &event), 0);
  }
  ~EdgeTriggered() { close(epoll_); }
  EdgeTriggered(const EdgeTriggered&) = delete;
  EdgeTriggered& operator=(const EdgeTriggered&) = delete;

  // Returns false if there is no event in time.
  bool Wait(int timeout_ms = kTimeoutMs) {
    epoll_event event;
    return epoll_wait(epoll_, &event, 1, timeout_ms) == 1;
  }

 private:
  const int epoll_;
};

class CDescriptorTest : public ::testing::Test {
 protected:
  CDescriptorTest() {
    hawser_set_peer(b_, 1, hawser_listen_address(a_), nullptr, 0);
    hawser_set_peer(a_, 2, "", nullptr, 0);
    thread_ = std::thread([this] {
      const void* records;
      while (hawser_borrow(a_, &records, -1) != HAWSER_END) {
      }
    });
  }
  ~CDescriptorTest() override {
    hawser_stop(a_, 0);
    thread_.join();
    hawser_destroy(a_);
    hawser_destroy(b_);
  }

  // Runs node 2 until `count` records of this kind have arrived, or the node has stopped. Returns
  // false if the node still needs the event loop, but there is no event.
  bool RunB(EdgeTriggered* events, int kind, int count) {
    for (int64_t bytes = 0; count > 0 && bytes != HAWSER_END;) {
      if (!events->Wait()) return false;
      const void* records = nullptr;
      while ((bytes = hawser_borrow(b_, &records, 0)) > 0) {
        hawser::ForEachRecord(records, bytes, [&](const char*, const hawser_record& record) {
          if (record.kind == kind) --count;
        });
      }
    }
    return true;
  }

  hawser_node* const a_ = CreateNode(1);
  hawser_node* b_ = CreateNode(2);
  std::thread thread_;  // Runs node 1.
};

TEST_F(CDescriptorTest, NewWorkCausesNewEventAfterZeroWasReturned) {
  EdgeTriggered events(b_);
  ASSERT_TRUE(RunB(&events, HAWSER_CONNECTED, 1));
  constexpr int kMessages = 20;
  std::string append = AppendRecord(2, 1 << 20);
  for (int i = 0; i < kMessages; ++i) ASSERT_EQ(hawser_send(a_, &append[0], append.size()), 0);
  EXPECT_TRUE(RunB(&events, HAWSER_MESSAGE, kMessages));
}

// The event loop can use up an event while the node is being stopped.
TEST_F(CDescriptorTest, StopCausesEvent) {
  for (int round = 0; round < 50; ++round) {
    EdgeTriggered events(b_);
    ASSERT_TRUE(RunB(&events, HAWSER_CONNECTED, 1));
    std::thread stops([this] { hawser_stop(b_, 100); });
    EXPECT_TRUE(RunB(&events, HAWSER_END, 1));
    stops.join();
    const void* records;
    EXPECT_EQ(hawser_borrow(b_, &records, 0), HAWSER_END);
    hawser_destroy(b_);
    b_ = CreateNode(2);
    hawser_set_peer(b_, 1, hawser_listen_address(a_), nullptr, 0);
  }
}

// Another thread stops a node and reads the events that would have woken the event loop.
TEST_F(CDescriptorTest, StopIsNoticedWithoutCallsDuringStop) {
  EdgeTriggered events(b_);
  ASSERT_TRUE(RunB(&events, HAWSER_CONNECTED, 1));
  hawser_stop(b_, 0);
  EXPECT_TRUE(RunB(&events, HAWSER_END, 1));
}

// A node without peers.
class CIdleNodeTest : public ::testing::Test {
 protected:
  ~CIdleNodeTest() override { hawser_destroy(node_); }

  bool IsReadable() {
    pollfd descriptor = {descriptor_, POLLIN, 0};
    return poll(&descriptor, 1, 0) == 1;
  }
  // Returns true if the descriptor is not readable after `step`. Repeats the step, because timers
  // make the descriptor readable at any time.
  bool IsQuietAfter(const std::function<void()>& step) {
    return hawser::WaitUntil([&] {
      hawser_borrow(node_, &records_, 0);
      step();
      return !IsReadable();
    });
  }
  // Returns a thread that is inside hawser_borrow without a time limit.
  std::thread WaitOnThread(int64_t* result) {
    std::thread thread([this, result] {
      const void* records = nullptr;
      do {
        *result = hawser_borrow(node_, &records, -1);
      } while (*result == HAWSER_BUSY);
    });
    EXPECT_TRUE(
        hawser::WaitUntil([&] { return hawser_borrow(node_, &records_, 0) == HAWSER_BUSY; }));
    return thread;
  }
  // Sends a heartbeat to a node that is not a peer, and returns the result.
  int SendToStranger() {
    hawser_message message = {};
    message.record = {sizeof message, HAWSER_MESSAGE, 99, 9, 0};
    message.type = 8;
    hawser_send(node_, &message, sizeof message);
    return message.record.result;
  }

  hawser_node* const node_ = CreateNode(1);
  const int descriptor_ = hawser_descriptor(node_);
  const void* records_ = nullptr;
};

TEST_F(CIdleNodeTest, CallsWithoutWorkLeaveTheDescriptorQuiet) {
  uint64_t buffer[32];
  EXPECT_TRUE(IsQuietAfter([] {}));
  EXPECT_TRUE(IsQuietAfter([&] { hawser_receive(node_, buffer, sizeof buffer, 0); }));
  EXPECT_TRUE(IsQuietAfter([&] { SendToStranger(); }));
}

TEST_F(CIdleNodeTest, WakeMakesTheDescriptorReadable) {
  ASSERT_TRUE(IsQuietAfter([] {}));
  hawser_wake(node_);
  EXPECT_TRUE(IsReadable());
}

TEST_F(CIdleNodeTest, StopCausesEventAfterEventOfWakeWasTaken) {
  EdgeTriggered events(node_);
  hawser_wake(node_);
  ASSERT_TRUE(events.Wait());
  hawser_stop(node_, 0);
  EXPECT_TRUE(events.Wait(/*timeout_ms=*/0));
  EXPECT_EQ(hawser_borrow(node_, &records_, 0), HAWSER_END);
  EXPECT_TRUE(IsReadable());
}

TEST_F(CIdleNodeTest, ThreadThatWaitsDuringStopGetsTheEnd) {
  int64_t result = 0;
  std::thread thread = WaitOnThread(&result);
  EXPECT_EQ(SendToStranger(), HAWSER_UNKNOWN_PEER);
  hawser_stop(node_, 0);
  thread.join();
  EXPECT_EQ(result, HAWSER_END);
}

TEST(CDestroyTest, DestroyedNodesLeaveNoDescriptors) {
  const auto count = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  hawser_destroy(CreateNode(1));  // Libraries keep descriptors after their first use.
  const auto before = count();
  for (int i = 0; i < 3; ++i) hawser_destroy(CreateNode(1));
  EXPECT_LE(count(), before);
}

// Node 2 stops, and waits for the acknowledgement of a node that does not run its event loop.
TEST_F(CDescriptorTest, LongStopBlocksNoEventLoopAndKeepsLimitedRecords) {
  hawser_destroy(b_);
  b_ = CreateNode(2, "no_link_append_ms=60000\nhello_timeout_ms=60000");
  hawser_node* const late = CreateNode(3);
  hawser_set_peer(b_, 1, hawser_listen_address(a_), nullptr, 0);
  hawser_set_peer(b_, 3, hawser_listen_address(late), nullptr, 0);
  EXPECT_NE(hawser::RecordOfKind(b_, HAWSER_CONNECTED), "");
  std::string append = AppendRecord(3, 8);
  EXPECT_EQ(hawser_send(b_, &append[0], append.size()), 0);
  append = AppendRecord(2, 1 << 20);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(hawser_send(a_, &append[0], append.size()), 0);
  std::thread stops([this] { hawser_stop(b_, 3 * kTimeoutMs); });
  hawser_stop(a_, kTimeoutMs);  // Returns when node 2 has acknowledged the messages.
  const void* records = nullptr;
  EXPECT_EQ(hawser_borrow(b_, &records, 0), 0);
  std::thread acknowledges([late] { hawser::RecordOfKind(late, HAWSER_END); });
  const int64_t bytes = hawser_borrow(b_, &records, -1);
  EXPECT_GT(bytes, 16 << 20);
  EXPECT_LT(bytes, 18 << 20);
  stops.join();
  hawser_destroy(late);
  acknowledges.join();
}

}  // namespace
