// Tests a transport that is used by many threads: sending, Describe, Stop, changes of peers, and
// applications that drive the event loop.

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "tests/integration/threads_fixture.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_messages.h"
#include "transport/internal/adapter_api.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr int kMessages = 3000;  // Per thread.

TEST(StartTest, DescribeMayRunWhileTransportStarts) {
  for (int i = 0; i < 20; ++i) {
    RecordingRaft raft;
    const std::unique_ptr<Transport> transport =
        *Transport::Create(OptionsOf(1, LoopMode::kThread), &raft);
    ASSERT_TRUE(transport->AddPeer(2, {"127.0.0.1:1"}).ok());
    RunThreads(2, [&](int thread) {
      if (thread == 0) {
        EXPECT_TRUE(transport->Start().ok());
        return;
      }
      for (int j = 0; j < 50; ++j) EXPECT_EQ(transport->Describe().node, 1u);
    });
  }
}

// Sends `count` appends of `group` with Holds, and retries while the queue is full. Returns how
// many were accepted before the transport stopped.
int SendAll(Transport* transport, GroupId group, int count, HoldCounter* holds) {
  for (int i = 0; i < count;) {
    static const std::string payload(200, 'p');
    EntryView entry;
    entry.data = payload;  // `payload` is static, so the Hold does not own it.
    MessageView message = TestMessage(MessageType::kApp, i);
    message.entries = absl::MakeConstSpan(&entry, 1);
    const SendResult result = transport->Send(2, group, message, holds->Next());
    if (result == SendResult::kStopped) return i;
    if (result == SendResult::kAccepted) {
      ++i;
    } else {
      std::this_thread::yield();
    }
  }
  return count;
}

TEST_F(ThreadsTest, BatchesOfEachThreadArriveInOrderBeforeStopReturns) {
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  RunThreads(kThreads, [&](int thread) {
    std::vector<BatchMessage> batch;
    for (int i = 0; i < kMessages; ++i) {
      const auto group = static_cast<GroupId>(thread);
      batch.push_back({2, group, TestMessage(MessageType::kApp, i), holds_.Next()});
      if (i % 1500 != 1499) continue;
      EXPECT_EQ(a_->SendBatch(absl::MakeSpan(batch)), 0u);
      batch.clear();
    }
  });
  a_->Stop(absl::Seconds(60));
  EXPECT_EQ(raft_b_.MessageCount(), size_t{kThreads} * kMessages);
  EXPECT_EQ(holds_.released(), kThreads * kMessages);
  ExpectInOrder();
}

TEST_F(ThreadsTest, MessagesOfEachThreadArriveInOrder) {
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  std::atomic<bool> done{false};
  std::thread describer([&] {
    while (!done.load()) {
      const TransportStatus status = a_->Describe();
      ASSERT_EQ(status.peers.size(), 1u);
      ASSERT_TRUE(status.peers[0].ledger.Balanced());
    }
  });
  RunThreads(kThreads, [&](int thread) { SendAll(a_.get(), thread, kMessages, &holds_); });
  EXPECT_TRUE(raft_b_.WaitFor(
      [&](const Recorded& seen) { return seen.messages.size() == size_t{kThreads * kMessages}; }));
  done.store(true);
  describer.join();
  a_->Stop(absl::Seconds(10));
  b_->Stop(absl::ZeroDuration());
  ExpectInOrder();
  EXPECT_EQ(holds_.released(), kThreads * kMessages);
  EXPECT_EQ(LedgerOfA().acknowledged.messages, uint64_t{kThreads * kMessages});
}

// Each accepted message must be acknowledged or lost(stopped), and each Hold released.
TEST_F(ThreadsTest, StopWhileOthersSendAccountsForAllMessages) {
  for (const absl::Duration patience : {absl::ZeroDuration(), absl::Milliseconds(20)}) {
    Open(LoopMode::kThread);
    ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return !seen.up.empty(); }));
    HoldCounter holds;
    std::atomic<int> accepted{0};
    std::atomic<int> sending{0};
    std::thread stopper([&] {
      while (sending.load() < kThreads) std::this_thread::yield();
      raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() > 100; });
      a_->Stop(patience);
    });
    RunThreads(kThreads, [&](int thread) {
      ++sending;
      accepted += SendAll(a_.get(), thread, 1000 * 1000, &holds);
    });
    stopper.join();
    const Ledger ledger = LedgerOfA();
    EXPECT_EQ(ledger.accepted.messages, static_cast<uint64_t>(accepted.load()));
    EXPECT_EQ(
        ledger.acknowledged.messages + ledger.lost[static_cast<int>(LossReason::kStopped)].messages,
        ledger.accepted.messages);
    EXPECT_EQ(holds.released(), accepted.load());
    b_->Stop(absl::ZeroDuration());
    EXPECT_LE(ledger.acknowledged.messages, raft_b_.MessageCount());
    raft_a_.Forget();
    raft_b_.Forget();
  }
}

TEST_F(ThreadsTest, StopFromSeveralThreadsReturns) {
  Open(LoopMode::kThread);
  // On gRPC, the calls also race with the first connection.
  ASSERT_TRUE(!OnCard() || raft_a_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  RunThreads(kThreads, [&](int thread) {
    if (thread == 0) SendAll(a_.get(), 0, 1000, &holds_);
    a_->Stop(absl::Milliseconds(10));
  });
  const Ledger ledger = LedgerOfA();
  EXPECT_EQ(ledger.queued.messages + ledger.in_flight.messages, 0u);
}

TEST_F(ThreadsTest, PeersChangeWhileOthersSend) {
  Open(LoopMode::kThread);
  // Waits for the first link, because messages that wait too long for it are lost.
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  std::atomic<bool> done{false};
  std::thread changer([&] {
    for (int i = 0; i < 100; ++i) {
      EXPECT_TRUE(a_->AddPeer(100 + i, {"127.0.0.1:1"}).ok());
      EXPECT_TRUE(a_->UpdatePeer(2, {b_->listen_address()}).ok());
      a_->Send(100 + i, 0, TestMessage(MessageType::kVote), holds_.Next());
      EXPECT_TRUE(a_->RemovePeer(100 + i).ok());
    }
    done.store(true);
  });
  RunThreads(2, [&](int thread) { SendAll(a_.get(), thread, 500, &holds_); });
  changer.join();
  EXPECT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == 1000; }));
}

TEST_F(ThreadsTest, LeasesAreReleasedOnOtherThreadsAfterTransport) {
  std::mutex mu;
  std::vector<Lease> leases;
  std::vector<absl::string_view> views;
  raft_b_.on_message = [&](NodeId, GroupId, const MessageView& message, Lease* lease) {
    std::lock_guard<std::mutex> lock(mu);
    views.push_back(message.entries[0].data);
    leases.push_back(std::move(*lease));
  };
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  SendAll(a_.get(), 0, 200, &holds_);
  ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == 200; }));
  std::thread releaser([&] {
    std::lock_guard<std::mutex> lock(mu);
    leases.resize(100);
    views.resize(100);
  });
  releaser.join();
  b_.reset();
  a_.reset();
  for (const absl::string_view view : views) EXPECT_EQ(view, std::string(200, 'p'));
  std::thread([&] { leases.clear(); }).join();
}

TEST_F(ThreadsTest, BufferThatTheLinkUsesAgainDoesNotCountAsLeased) {
  constexpr uint64_t kCount = 5000;
  Options small = OptionsOf(2, LoopMode::kThread);
  small.leased_bytes_max = 64 * 1024;  // Less than one buffer of a gRPC link.
  small.receive_window_bytes = 512 * 1024;
  Lease first;
  raft_b_.on_message = [&](NodeId, GroupId, const MessageView& message, Lease* lease) {
    first = message.index == 0 ? std::move(*lease) : Lease();
  };
  Open(LoopMode::kThread, small);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  const std::string bytes(200, 'p');
  EntryView entry;
  entry.data = bytes;
  for (uint64_t index = 0; index < kCount; ++index) {
    MessageView message = TestMessage(MessageType::kApp, index);
    message.entries = absl::MakeConstSpan(&entry, 1);
    ASSERT_EQ(a_->Send(2, 0, message), SendResult::kAccepted);
    // The first lease outlasts its frame, and is released while the link has the buffer.
    const auto has_arrived = [&](const Recorded& seen) { return seen.messages.size() > index; };
    if (index < 2) {
      ASSERT_TRUE(raft_b_.WaitFor(has_arrived));
    }
  }
  EXPECT_TRUE(
      raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == kCount; }));
  EXPECT_EQ(b_->Describe().peers[0].leased_bytes, 0u);
  b_.reset();
}

TEST_F(ThreadsTest, PollModeIsDrivenByApplication) {
  Open(LoopMode::kPoll);
  const auto poll_until = [&](const std::function<bool()>& done) {
    const absl::Time deadline = absl::Now() + absl::Seconds(20);
    while (!done() && absl::Now() < deadline) {
      a_->Poll(std::min(deadline, absl::Now() + absl::Milliseconds(100)));
    }
    return done();
  };
  ASSERT_TRUE(poll_until([&] { return raft_a_.Seen().up.size() == 1; }));
  EXPECT_EQ(SendAll(a_.get(), 0, 100, &holds_), 100);
  ASSERT_TRUE(poll_until([&] { return LedgerOfA().acknowledged.messages == 100; }));
  std::thread other([&] { SendAll(a_.get(), 1, 100, &holds_); });
  ASSERT_TRUE(poll_until([&] { return LedgerOfA().acknowledged.messages == 200; }));
  other.join();
  a_->Stop(absl::Seconds(1));
  EXPECT_EQ(a_->Poll(absl::InfinitePast()), 0);
  EXPECT_EQ(holds_.released(), 200);
}

TEST_F(ThreadsTest, MessagesSentTogetherNeedNoPoll) {
  Open(LoopMode::kPoll);
  PollUntilUp();
  EXPECT_TRUE(AdapterApi(a_.get()).SendTogether([&] { SendAll(a_.get(), 0, 20, &holds_); }));
  EXPECT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == 20; }));
  EXPECT_FALSE(AdapterApi(b_.get()).SendTogether([] { FAIL() << "in LoopMode::kThread"; }));
  a_->Stop(absl::ZeroDuration());
  EXPECT_FALSE(AdapterApi(a_.get()).SendTogether([] { FAIL() << "after Stop"; }));
}

TEST_F(ThreadsTest, MessagesSentTogetherByManyThreadsArriveInOrder) {
  constexpr int kBatches = 100;
  Open(LoopMode::kPoll);
  PollUntilUp();
  std::vector<std::thread> senders;
  for (int group = 0; group < kThreads; ++group) {
    senders.emplace_back([this, group] {
      for (int i = 0; i < kBatches; ++i) {
        const auto send = [&] {
          for (int j = 0; j < 3; ++j) {
            EXPECT_EQ(a_->Send(2, group, TestMessage(MessageType::kVote, 3 * i + j)),
                      SendResult::kAccepted);
          }
        };
        if (!AdapterApi(a_.get()).SendTogether(send)) send();
      }
    });
  }
  const absl::Time deadline = absl::Now() + absl::Seconds(20);
  while (LedgerOfA().acknowledged.messages < 3 * kBatches * kThreads && absl::Now() < deadline) {
    a_->Poll(absl::Now() + absl::Milliseconds(1));
  }
  for (std::thread& sender : senders) sender.join();
  a_->Stop(absl::Seconds(1));
  EXPECT_EQ(raft_b_.Seen().messages.size(), 3u * kBatches * kThreads);
  ExpectInOrder();
}

TEST_F(ThreadsTest, PollOnceDoesNotWaitForASenderButGetsItsTurn) {
  Open(LoopMode::kPoll);
  const int epoll = epoll_create1(EPOLL_CLOEXEC);
  epoll_event event = {EPOLLIN | EPOLLET, {}};
  ASSERT_EQ(epoll_ctl(epoll, EPOLL_CTL_ADD, a_->WaitFd(), &event), 0);
  const auto miss_turn = [&] {
    // No turn has taken the event of WaitFd, so Wake alone would cause no new one.
    epoll_wait(epoll, &event, 1, 0);
    std::thread([&] { EXPECT_FALSE(a_->PollOnce()); }).join();
  };
  for (int missed = 0; missed < 2; ++missed) {
    EXPECT_TRUE(AdapterApi(a_.get()).SendTogether(miss_turn));
    EXPECT_EQ(epoll_wait(epoll, &event, 1, 0), 1);
  }
  EXPECT_FALSE(AdapterApi(a_.get()).SendTogether([] {}))
      << "senders stay out after two missed turns";
  a_->PollOnce();
  EXPECT_TRUE(AdapterApi(a_.get()).SendTogether([] {}));
  close(epoll);
}

TEST_F(ThreadsTest, PollOnceNeverWaitsForAPausedSenderAndPollSleeps) {
  Open(LoopMode::kPoll);
  ASSERT_GE(a_->WaitFd(), 0);
  std::thread poller;
  int64_t poll_cpu_ms = -1;
  EXPECT_TRUE(AdapterApi(a_.get()).SendTogether([&] {
    std::thread([&] {
      for (int i = 0; i < 10; ++i) {
        EXPECT_FALSE(a_->PollOnce());
      }
    }).join();
    poller = std::thread([&] {
      a_->Poll(absl::InfinitePast());
      timespec used = {};
      clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
      poll_cpu_ms = absl::ToInt64Milliseconds(absl::DurationFromTimespec(used));
    });
    absl::SleepFor(absl::Milliseconds(500));  // The pause of the sender.
  }));
  poller.join();
  EXPECT_LT(poll_cpu_ms, 100);
}

TEST_F(ThreadsTest, WakeEndsWaitingPoll) {
  Open(LoopMode::kPoll);
  while (a_->Poll(absl::Now() + absl::Milliseconds(50)) > 0 || raft_a_.Seen().up.empty()) {
  }
  for (int round = 0; round < 20; ++round) {
    std::atomic<bool> woken{false};
    std::thread waker([&] {
      woken.store(true);
      a_->Wake();
    });
    const absl::Time before = absl::Now();
    // Timers and pings also end Poll, so this loop polls until `woken` is set. Without Wake the
    // last Poll would take until its deadline.
    while (!woken.load()) a_->Poll(absl::Now() + absl::Seconds(20));
    waker.join();
    EXPECT_LT(absl::Now() - before, absl::Seconds(10));
  }
}

// The application has its own event loop and calls Poll only when the descriptor is readable.
TEST_F(ThreadsTest, DescriptorIsReadableForAllEvents) {
  Open(LoopMode::kPoll);
  const int fd = a_->WaitFd();
  ASSERT_GE(fd, 0);
  EXPECT_EQ(a_->WaitFd(), fd);
  const auto drive_until = [&](const std::function<bool()>& done) {
    const absl::Time give_up = absl::Now() + absl::Seconds(20);
    while (!done() && absl::Now() < give_up) {
      pollfd waiting = {fd, POLLIN, 0};
      EXPECT_EQ(poll(&waiting, 1, 20000), 1);
      a_->Poll(absl::InfinitePast());
    }
    return done();
  };
  ASSERT_TRUE(drive_until([&] { return raft_a_.Seen().up.size() == 1; }));
  ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  std::thread sender([&] { SendAll(a_.get(), 0, 500, &holds_); });
  std::thread responder([&] {
    for (int i = 0; i < 50; ++i) {
      EXPECT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote, i)), SendResult::kAccepted);
    }
  });
  EXPECT_TRUE(drive_until(
      [&] { return raft_a_.MessageCount() == 50 && LedgerOfA().acknowledged.messages == 500; }));
  sender.join();
  responder.join();
  // Sends on the polling thread, outside of Poll.
  EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  EXPECT_TRUE(drive_until([&] { return LedgerOfA().acknowledged.messages == 501; }));
  a_->Stop(absl::Seconds(1));
}

TEST_F(ThreadsTest, StopInsideCallbackTakesEffectAtEndOfTurn) {
  raft_a_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    a_->Stop(absl::ZeroDuration());
    EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote)), SendResult::kStopped);
  };
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  EXPECT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return !seen.downs.empty(); }));
  EXPECT_EQ(raft_b_.Seen().downs[0], CloseReason::kPeerStop);
  a_->Stop(absl::ZeroDuration());
}

// A message that another thread sends before the callback sends must arrive first, although the
// callback runs on the loop thread and bypasses the queue between threads.
TEST_F(ThreadsTest, SendInsideCallbackDoesNotOvertakeEarlierSend) {
  constexpr int kRounds = 100;
  raft_a_.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    std::thread([&] {
      EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote, 2 * message.index)),
                SendResult::kAccepted);
    }).join();
    EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote, 2 * message.index + 1)),
              SendResult::kAccepted);
  };
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  for (int i = 0; i < kRounds; ++i) {
    ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote, i)), SendResult::kAccepted);
  }
  ASSERT_TRUE(
      raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == 2 * kRounds; }));
  ExpectInOrder();
  a_->Stop(absl::ZeroDuration());
}

TEST_F(ThreadsTest, PeersChangeInsideCallback) {
  raft_a_.on_message = [&](NodeId from, GroupId, const MessageView&, Lease*) {
    EXPECT_TRUE(a_->AddPeer(50, {"127.0.0.1:1"}).ok());
    EXPECT_EQ(a_->Send(50, 0, TestMessage(MessageType::kVote), holds_.Next()),
              SendResult::kAccepted);
    EXPECT_TRUE(a_->RemovePeer(from).ok());
    EXPECT_EQ(a_->Send(from, 0, TestMessage(MessageType::kVote)), SendResult::kUnknownPeer);
    EXPECT_EQ(a_->Describe().peers.size(), 1u);
  };
  Open(LoopMode::kThread);
  ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  EXPECT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return !seen.downs.empty(); }));
  EXPECT_EQ(raft_b_.Seen().downs[0], CloseReason::kUnknownPeer);
  a_->Stop(absl::ZeroDuration());
  EXPECT_EQ(holds_.released(), 1);
}

}  // namespace
}  // namespace hawser
