// Tests that a node goes on while one of the threads that send does not run.

#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <memory>
#include <thread>
#include <utility>

#include "base/clock.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/node/loan.h"
#include "transport/transport.h"

namespace hawser {
namespace {

std::atomic<bool> paused{false};
std::atomic<bool> stays_paused{false};

void Pause(int /*signal*/) {
  paused = true;
  while (stays_paused) usleep(200);
  paused = false;
}

// Responds to appends, and counts responses and votes.
class Member : public RaftHandler {
 public:
  explicit Member(NodeId id) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    transport = Transport::Create(options, this).value();
  }
  ~Member() override { transport->Stop(absl::ZeroDuration()); }
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease) override {
    if (message.type == MessageType::kApp) {
      transport->Send(from, group, TestMessage(MessageType::kAppResp));
    }
    ++(message.type == MessageType::kVote ? votes : responses);
  }
  void OnUnreachable(NodeId, const LossReport&) override {}
  void OnPeerChange(NodeId, bool is_up, LinkKind, CloseReason) override { up = is_up; }

  std::atomic<bool> up{false};
  std::atomic<uint64_t> votes{0};
  std::atomic<uint64_t> responses{0};
  std::unique_ptr<Transport> transport;
};

TEST(PausedSenderTest, VotesArriveWhileASignalHandlerPausesASender) {
  if (kFreedIsKept) GTEST_SKIP() << "a paused thread can hold locks of a sanitizer";
  Member one(1);
  Member two(2);
  ASSERT_TRUE(one.transport->AddPeer(2, {two.transport->listen_address()}).ok());
  ASSERT_TRUE(two.transport->AddPeer(1, {}).ok());
  ASSERT_TRUE(two.transport->Start().ok() && one.transport->Start().ok());
  ASSERT_TRUE(WaitUntil([&] { return one.up && two.up; }));
  std::signal(SIGUSR1, &Pause);
  std::atomic<bool> ends{false};
  std::thread sender([&] {
    for (uint64_t sent = 1; !ends; ++sent) {
      one.transport->Send(2, 0, TestAppend(sent).view());
      while (one.responses < sent && !ends) std::this_thread::yield();
    }
  });
  for (uint64_t round = 1; round <= 100 && !HasFailure(); ++round) {
    EXPECT_TRUE(WaitUntil([&] { return one.responses > 5 * round; }));
    stays_paused = true;
    pthread_kill(sender.native_handle(), SIGUSR1);
    EXPECT_TRUE(WaitUntil([] { return paused.load(); }));
    two.transport->Send(1, 0, TestMessage(MessageType::kVote));
    EXPECT_TRUE(WaitUntil([&] { return one.votes == round; }));
    stays_paused = false;
    EXPECT_TRUE(WaitUntil([] { return !paused; }));
  }
  ends = true;
  sender.join();
}

// Returns true if a new thread whose nice value is higher by `nicer` can borrow.
bool Borrows(Loan* loan, int nicer) {
  bool borrowed = false;
  std::thread([&] {
    setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + nicer);
    borrowed = loan->TryBorrow();
    if (borrowed) loan->Return();
  }).join();
  return borrowed;
}

TEST(PausedSenderTest, ThreadWithALowerPriorityDoesNotBorrowTheLoop) {
  if (getpriority(PRIO_PROCESS, 0) == 19) GTEST_SKIP() << "there is no higher nice value";
  Loan loan(SystemClock());
  loan.SetLender();
  loan.Offer(SystemClock()->NowNs());
  EXPECT_TRUE(Borrows(&loan, 0));
  EXPECT_FALSE(Borrows(&loan, 1));
}

TEST(PausedSenderTest, NoThreadBorrowsTheLoopForAWhileAfterASlowOne) {
  // Each reading is kSlowNs later than the last one.
  struct SlowClock final : Clock {
    int64_t NowNs() const override { return ++readings * Loan::kSlowNs; }
    mutable std::atomic<int64_t> readings{0};
  } clock;
  Loan loan(&clock);
  loan.SetLender();
  loan.Offer(0);
  ASSERT_TRUE(loan.TryBorrow());
  std::thread loop([&] { loan.TakeBack(); });
  EXPECT_TRUE(WaitUntil([&] { return clock.readings == 1; }));
  loan.Return();
  loop.join();
  loan.Offer(clock.NowNs());
  EXPECT_FALSE(Borrows(&loan, 0));
  loan.TakeBack();
  loan.Offer(clock.NowNs() + Loan::kDistrustNs);
  EXPECT_TRUE(Borrows(&loan, 0));
}

}  // namespace
}  // namespace hawser
