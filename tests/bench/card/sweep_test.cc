// Checks that no kind of event loop loses a wake-up at the speed of a card. See sweep.h.

#include "tests/bench/card/sweep.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstring>
#include <string>
#include <thread>

#include "absl/strings/str_join.h"
#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tools/card/card.h"

namespace hawser::card {
namespace {

// Sweeps a leader and a follower that both have this kind of loop.
void SweepTransports(LoopKind kind) {
  ASSERT_TRUE(PlugIn());
  for (const Polling& polling : PollingsToSweep()) {
    Follower follower;
    follower.Start(FollowerOptions(polling), kind);
    Transport& transport = follower.node().transport();
    std::atomic<bool> ended{false};
    std::thread loop([&] {
      while (!ended) follower.node().Turn();
    });
    const absl::Status status = Sweep(kind, polling, transport.listen_address());
    ended = true;
    transport.Wake();
    loop.join();
    ASSERT_EQ(status, absl::OkStatus());
  }
}

TEST(Sweep, NoMessageWaitsForATimerWithOwnThread) { SweepTransports(LoopKind::kThread); }

TEST(Sweep, NoMessageWaitsForATimerWithPoll) { SweepTransports(LoopKind::kPoll); }

TEST(Sweep, NoMessageWaitsForATimerWithLevelTriggeredPoll) { SweepTransports(LoopKind::kLevel); }

TEST(Sweep, NoMessageWaitsForATimerWithEdgeTriggeredPollOnce) { SweepTransports(LoopKind::kEdge); }

// Takes the records of a node, and sets `more` if the program must do so again before it waits.
using Take = int64_t (*)(hawser_node* node, const void** records, int* more);

int64_t BorrowUntilZero(hawser_node* node, const void** records, int* more) {
  const int64_t bytes = hawser_borrow(node, records, /*timeout_ms=*/0);
  *more = bytes > 0 ? 1 : 0;
  return bytes;
}

void RespondToMessages(hawser_node* node, const void* records, int64_t bytes) {
  hawser_record record;
  for (int64_t at = 0; at < bytes; at += record.bytes) {
    std::memcpy(&record, static_cast<const char*>(records) + at, sizeof(record));
    if (record.kind != HAWSER_MESSAGE) continue;
    hawser_message response = {};
    response.record = {sizeof(response), HAWSER_MESSAGE, 0, record.node, record.group};
    response.type = static_cast<uint32_t>(MessageType::kAppResp);
    EXPECT_EQ(hawser_send(node, &response, sizeof(response)), 0);
  }
}

// Waits for the descriptor as hawser.h describes it, until the node has stopped.
void RunCLoop(hawser_node* node, uint32_t events, Take take) {
  const int epoll = epoll_create1(EPOLL_CLOEXEC);
  epoll_event event = {events, {}};
  EXPECT_EQ(epoll_ctl(epoll, EPOLL_CTL_ADD, hawser_descriptor(node), &event), 0);
  int more = 0;
  for (int64_t bytes = 0; bytes != HAWSER_END;) {
    if (more == 0) epoll_wait(epoll, &event, 1, -1);
    const void* records = nullptr;
    bytes = take(node, &records, &more);
    RespondToMessages(node, records, bytes);
  }
  close(epoll);
}

// Sweeps a follower that uses the C interface.
void SweepCInterface(uint32_t events, Take take) {
  ASSERT_TRUE(PlugIn());
  for (const Polling& polling : PollingsToSweep()) {
    const std::string options = "node_id=2\ncluster_id=card\nlog_records=true\n" +
                                absl::StrJoin(FollowerOptionLines(polling), "\n");
    char error[256] = "";
    hawser_node* const node = hawser_create(options.c_str(), error, sizeof(error));
    ASSERT_EQ(hawser_set_peer(node, 1, "", nullptr, 0), 0) << error;
    std::thread loop(RunCLoop, node, events, take);
    const absl::Status status = Sweep(LoopKind::kPoll, polling, hawser_listen_address(node));
    hawser_stop(node, 0);
    loop.join();
    hawser_destroy(node);
    ASSERT_EQ(status, absl::OkStatus());
  }
}

TEST(Sweep, NoMessageWaitsForATimerWithLevelTriggeredBorrow) {
  SweepCInterface(EPOLLIN, BorrowUntilZero);
}

TEST(Sweep, NoMessageWaitsForATimerWithEdgeTriggeredBorrow) {
  SweepCInterface(EPOLLIN | EPOLLET, BorrowUntilZero);
}

TEST(Sweep, NoMessageWaitsForATimerWithEdgeTriggeredTurn) {
  SweepCInterface(EPOLLIN | EPOLLET, hawser_turn);
}

}  // namespace
}  // namespace hawser::card
