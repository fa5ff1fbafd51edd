// Tests what the event loop does before it waits, when it is woken, and how it stops.

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/support/wait_until.h"
#include "tests/transport/node/probed_node.h"

namespace hawser {
namespace {

class LoopTest : public ProbedNodeTest {
 protected:
  // Runs `callback` with the next commands, as the end of a call that cannot be sent.
  void InNextCommand(std::function<void()> callback) {
    a_->Call(
        2, "", "", kNever, [callback = std::move(callback)](CallResult) { callback(); },
        Lane::kAppend);
  }
  // Runs `callback` when a call ends that the peer does not receive.
  void AtEndOfCall(int64_t deadline_ns, std::function<void()> callback) {
    Stall(true);
    a_->Call(
        2, "any", "", deadline_ns, [callback = std::move(callback)](CallResult) { callback(); },
        Lane::kAppend);
    cluster_.Settle();
  }
  // Returns how often a message of another thread wakes the event loop.
  int WakesOfOtherThread() {
    const int before = links_.wakes;
    AppendFromOtherThread(1);
    return links_.wakes - before;
  }
  // Runs a turn that may wait for 1 ms, and in which each poll of the links takes 10 us. Returns
  // the deadlines of the polls.
  std::vector<int64_t> PollsOfTurn(const std::function<void(size_t poll)>& in_poll) {
    std::vector<int64_t> deadlines;
    links_.on_poll = [&](int64_t deadline_ns) {
      Advance(10000);
      deadlines.push_back(deadline_ns);
      in_poll(deadlines.size());
    };
    a_->Turn(now_ns() + kMs);
    links_.on_poll = nullptr;
    return deadlines;
  }
};

TEST_F(LoopTest, MessageBetweenTurnsWakesTheDescriptorAndLeavesBeforeTheWait) {
  Open();
  Append(1);
  EXPECT_EQ(links_.wakes, 1);
  EXPECT_EQ(PollsOfTurn([&](size_t) { EXPECT_EQ(links_.probe.writes.size(), 1u); }).size(), 1u);
}

TEST_F(LoopTest, TimerThatIsDueRunsBeforeTheWait) {
  Open();
  bool ended = false;
  AtEndOfCall(now_ns() + kMs, [&] { ended = true; });
  Advance(2 * kMs);
  PollsOfTurn([&](size_t) { EXPECT_TRUE(ended); });
}

TEST_F(LoopTest, MessageOfOtherThreadEndsTheWaitAndLeavesInThatTurn) {
  Open();
  PollsOfTurn([&](size_t) { EXPECT_EQ(WakesOfOtherThread(), 1); });
  EXPECT_EQ(links_.probe.writes.size(), 1u);
}

TEST_F(LoopTest, OtherThreadsDoNotWakeALoopThatIsAtWork) {
  Open();
  int wakes_before_wait = -1;
  int wakes_after_wait = -1;
  a_->Call(
      2, "any", "", now_ns() + 1, [&](CallResult) { wakes_before_wait = WakesOfOtherThread(); },
      Lane::kAppend);
  Advance(1);
  Turn();
  EXPECT_EQ(wakes_before_wait, 0);
  cluster_.RunFor(10);
  PollsOfTurn([&](size_t) { InNextCommand([&] { wakes_after_wait = WakesOfOtherThread(); }); });
  EXPECT_EQ(wakes_after_wait, 0);
}

TEST_F(LoopTest, MessageOfACallbackDoesNotOvertakeThoseOfOtherThreads) {
  Open();
  AppendFromOtherThread(1);
  InNextCommand([&] { Append(2); });
  ASSERT_TRUE(Arrive(2));
  EXPECT_EQ(b_->raft.messages[0].index, 1u);
}

TEST_F(LoopTest, SendTogetherSendsWaitingAndNewMessagesInOneWriteWithoutAWake) {
  Open();
  AppendFromOtherThread(1);
  links_.wakes = 0;
  EXPECT_TRUE(a_->SendTogether([&] { Append(2); }));
  EXPECT_EQ(Status().ledger.in_flight.messages, 2u);
  EXPECT_EQ(links_.probe.writes.size(), 1u);
  EXPECT_EQ(links_.wakes, 0);
}

TEST_F(LoopTest, MessageOfOtherThreadDuringSendTogetherIsTakenWithoutAWake) {
  Open();
  EXPECT_TRUE(a_->SendTogether([&] {
    Append(1);
    EXPECT_EQ(WakesOfOtherThread(), 0);
  }));
  EXPECT_EQ(Status().ledger.accepted.messages, 2u);
  EXPECT_EQ(links_.wakes, 0);
  EXPECT_TRUE(Arrive(2));
}

TEST_F(LoopTest, SendTogetherReturnsAndWakesTheDescriptorIfNewWorkKeepsComing) {
  Open();
  int commands = 0;
  std::function<void()> repeat = [&] {
    if (++commands < 10) InNextCommand(repeat);
  };
  EXPECT_TRUE(a_->SendTogether([&] { InNextCommand(repeat); }));
  EXPECT_EQ(commands, 4);
  EXPECT_EQ(links_.wakes, 1);
  EXPECT_TRUE(cluster_.RunUntil([&] { return commands == 10; }));
}

TEST_F(LoopTest, StopInsideSendTogetherIsCompleteWhenSendTogetherReturns) {
  Open();
  EXPECT_TRUE(a_->SendTogether([&] {
    Append(1);
    a_->Stop(0);
  }));
  EXPECT_TRUE(a_->loop().ended());
  EXPECT_TRUE(Arrive(1));
}

TEST_F(LoopTest, IdleLoopPollsForSpinUsAndThenWaits) {
  options_.spin_us = 30;
  Open();
  const int64_t deadline_ns = now_ns() + kMs;
  EXPECT_EQ(PollsOfTurn([](size_t) {}), (std::vector<int64_t>{0, 0, 0, deadline_ns}));
}

TEST_F(LoopTest, MessageOfOtherThreadEndsSpinningWithoutAWake) {
  options_.spin_us = 500;
  Open();
  const auto send_in_third = [&](size_t poll) {
    if (poll != 3) return;
    EXPECT_EQ(WakesOfOtherThread(), 0);
  };
  EXPECT_EQ(PollsOfTurn(send_in_third).size(), 3u);
  EXPECT_EQ(links_.probe.writes.size(), 1u);
}

TEST_F(LoopTest, MessageOfOtherThreadEndsSpinningThatTheLinksWant) {
  Open();
  links_.spin_until_ns = now_ns() + 500000;
  const auto send_in_third = [&](size_t poll) {
    if (poll != 3) return;
    EXPECT_EQ(WakesOfOtherThread(), 0);
  };
  EXPECT_EQ(PollsOfTurn(send_in_third).size(), 3u);
  EXPECT_EQ(links_.probe.writes.size(), 1u);
}

TEST_F(LoopTest, WakeEndsSpinningAndNoWaitFollows) {
  options_.spin_us = 500;
  Open();
  const auto wake_in_second = [&](size_t poll) {
    if (poll == 2) a_->Wake();
  };
  EXPECT_EQ(PollsOfTurn(wake_in_second), (std::vector<int64_t>{0, 0, 0}));
}

TEST_F(LoopTest, TurnOnceAsksForMoreTurnsUntilSpinUsAfterTheLastMessage) {
  options_.spin_us = 30;
  Open();
  Stall(true);
  EXPECT_FALSE(a_->TurnOnce());
  for (int message = 1; message <= 2; ++message) {
    Append(message);
    EXPECT_EQ(links_.wakes, 1) << "only the first message finds the loop asleep";
    EXPECT_TRUE(a_->TurnOnce());
    Advance(29000);
    EXPECT_TRUE(a_->TurnOnce());
  }
  Advance(1000);
  EXPECT_FALSE(a_->TurnOnce());
  EXPECT_EQ(WakesOfOtherThread(), 1);
}

TEST_F(LoopTest, ReceivedMessageEndsSpinning) {
  options_.spin_us = 500;
  Open();
  ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  cluster_.Settle();
  // The network takes 50 us.
  EXPECT_EQ(PollsOfTurn([](size_t) {}).size(), 5u);
  EXPECT_EQ(raft_.messages.size(), 1u);
}

TEST_F(LoopTest, WakeReachesTheLinksOnlyUntilStop) {
  Open();
  a_->Wake();
  EXPECT_EQ(links_.wakes, 1);
  a_->Stop(0);
  links_.wakes = 0;
  a_->Wake();
  EXPECT_EQ(links_.wakes, 0);
}

TEST_F(LoopTest, StopWakesTheThreadThatWaitsInATurn) {
  Open();
  std::atomic<bool> waits{false};
  links_.on_poll = [&](int64_t) {
    waits = true;
    EXPECT_TRUE(WaitUntil([&] { return links_.wakes > 0; }));
  };
  std::thread poller([&] { a_->Turn(kNever); });
  EXPECT_TRUE(WaitUntil([&] { return waits.load(); }));
  a_->Stop(0);
  poller.join();
}

TEST_F(LoopTest, TurnReturnsAtOnceWhileAnotherThreadStopsTheNode) {
  Open();
  std::vector<int> results;
  AtEndOfCall(kNever, [&] {
    std::thread([&] { results = {a_->Turn(kNever), a_->Turn(kNever)}; }).join();
  });
  a_->Stop(0);
  EXPECT_EQ(results, (std::vector<int>{0, 0}));
}

TEST_F(LoopTest, CallbackThatStopCausesCanCallStop) {
  Open();
  bool returned = false;
  AtEndOfCall(kNever, [&] {
    a_->Stop(0);
    returned = true;
  });
  a_->Stop(0);
  EXPECT_TRUE(returned);
}

TEST_F(LoopTest, StatusOfStoppedNodeIsThatAtTheTimeOfStop) {
  Open();
  ASSERT_TRUE(a_->AddPeer(3, {}).ok());
  cluster_.Settle();
  Advance(40 * kMs);
  a_->Stop(0);
  EXPECT_EQ(a_->Describe().peers.at(1).down_ms, 40);
}

TEST_F(LoopTest, StopReleasesTheHoldOfAMessageThatWasJustAccepted) {
  Open();
  const TestAppend append(1);
  ASSERT_EQ(a_->Send(2, 0, append.view(), holds_.Next()), SendResult::kAccepted);
  a_->Stop(0);
  EXPECT_EQ(holds_.released(), 1);
}

TEST_F(LoopTest, MessageThatItsRemovedPeerNeverGotDoesNotCountForTheNextOne) {
  Open();
  AppendFromOtherThread(1);
  ASSERT_TRUE(a_->RemovePeer(2).ok());
  cluster_.Settle();
  ASSERT_TRUE(a_->AddPeer(2, {}).ok());
  cluster_.Settle();
  EXPECT_EQ(Status().handed_over, (Tally{0, 0}));
}

TEST_F(LoopTest, LeasesOverTheLimitOutliveTheirPeerAndWakeNobody) {
  options_.leased_bytes_max = options_.message_bytes_max = 64 * 1024;
  Open();
  std::vector<Lease> leases;
  raft_.on_message = [&](NodeId, GroupId, const MessageView&, Lease* lease) {
    leases.push_back(std::move(*lease));
  };
  for (int i = 0; i < 10; ++i) b_->Send(1, 0, TestAppend(i, std::string(10000, 'x')).view());
  cluster_.RunFor(10);
  ASSERT_GE(Status().leased_bytes, options_.leased_bytes_max);
  ASSERT_TRUE(a_->RemovePeer(2).ok());
  cluster_.RunFor(10);
  leases.clear();
  EXPECT_EQ(links_.wakes, 0);
  Turn();
}

}  // namespace
}  // namespace hawser
