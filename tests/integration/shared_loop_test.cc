// Tests who runs the event loop in LoopMode::kShared, and when Poll returns.

#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <fstream>
#include <functional>
#include <list>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tests/integration/threads_fixture.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"
#include "transport/internal/adapter_api.h"

namespace hawser {
namespace {

int64_t ThreadId() { return syscall(SYS_gettid); }
absl::Time Patience() { return absl::Now() + absl::Seconds(30); }

// Returns how often a thread of this process has gone to sleep.
int64_t SleepsOf(int64_t thread) {
  std::ifstream status(absl::StrCat("/proc/self/task/", thread, "/status"));
  for (std::string word; status >> word;) {
    if (word == "voluntary_ctxt_switches:" && status >> word) return std::stoll(word);
  }
  ADD_FAILURE() << "the kernel does not count context switches";
  return 0;
}

// Node 1 has the mode. Node 2 responds to appends, and node 1 to heartbeats.
class SharedLoopTest : public ThreadsTest {
 protected:
  void SetUp() override {
    raft_a_.on_message = [this](NodeId from, GroupId, const MessageView& message, Lease*) {
      callback_thread_ = ThreadId();
      if (message.type == MessageType::kHeartbeat) {
        a_->Send(from, 0, TestMessage(MessageType::kHeartbeatResp));
      }
      if (message.type == MessageType::kTimeoutNow) a_->Stop(absl::ZeroDuration());
    };
    raft_b_.on_message = [this](NodeId from, GroupId, const MessageView& message, Lease*) {
      if (message.type == MessageType::kApp) b_->Send(from, 0, TestMessage(MessageType::kAppResp));
    };
    raft_b_.on_call_append = [this](NodeId, GroupId, const MessageView&, CallResponder responder) {
      unanswered_.push_back(std::move(responder));
    };
    raft_a_.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return WriteMemory(SIZE_MAX, [this](const std::string& data, ContentWriter::Done done) {
        snapshot_bytes_ = data.size();
        std::move(done)(absl::OkStatus());
      });
    };
    Open(LoopMode::kShared);
    ASSERT_TRUE(PollUntil([&] { return !raft_a_.Seen().up.empty(); }));
    ASSERT_TRUE(raft_b_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  }
  void TearDown() override {
    if (a_ != nullptr) a_->Stop(absl::ZeroDuration());
    b_->Stop(absl::ZeroDuration());
  }

  // Waits as a Raft does. Returns false if Poll misses the callback that makes `done` true.
  bool PollUntil(const std::function<bool()>& done) {
    const absl::Time deadline = Patience();
    while (!done()) {
      if (a_->Poll(deadline) == 0) return false;
    }
    return true;
  }

  // Sends `appends` appends, stays away for `sync`, and waits for their responses. Returns true if
  // the last callback has run on this thread.
  bool Commit(int appends = 1, absl::Duration sync = absl::ZeroDuration()) {
    const size_t expected = raft_a_.MessageCount() + appends;
    for (int i = 0; i < appends; ++i) {
      EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kApp)), SendResult::kAccepted);
    }
    absl::SleepFor(sync);
    EXPECT_TRUE(PollUntil([&] { return raft_a_.MessageCount() >= expected; }));
    return callback_thread_ == ThreadId();
  }

  // Makes the calling thread the last one that has run the loop.
  void TakeLoop() {
    const absl::Time deadline = Patience();
    while (!Commit()) ASSERT_LT(absl::Now(), deadline);
  }

  // Expects that node 1 responds to a heartbeat, although no thread calls Poll.
  void ExpectResponse() {
    const size_t before = raft_b_.MessageCount();
    ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kHeartbeat)), SendResult::kAccepted);
    EXPECT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) {
      return seen.messages.size() > before &&
             seen.messages.back().type == MessageType::kHeartbeatResp;
    }));
  }

  // Polls until nothing has happened for a while.
  void Settle() {
    while (a_->Poll(absl::Now() + absl::Milliseconds(30)) != 0) {
    }
  }

  std::atomic<int64_t> callback_thread_{0};
  std::atomic<size_t> snapshot_bytes_{0};
  std::list<CallResponder> unanswered_;
};

TEST_F(SharedLoopTest, OwnThreadServesPeersWhileThePollerIsAway) {
  TakeLoop();
  ExpectResponse();
  EXPECT_NE(callback_thread_, ThreadId());

  TakeLoop();
  const std::string data(3 << 20, 's');
  std::atomic<bool> sent = false;
  b_->SendSnapshot(1, 0, TestMessage(MessageType::kSnap), ReadMemory(data, {}), Patience(),
                   [&](const CallResult& result) { sent = result.status == CallStatus::kOk; });
  EXPECT_TRUE(WaitUntil([&] { return sent.load(); }));
  EXPECT_EQ(snapshot_bytes_, data.size());

  TakeLoop();
  std::atomic<bool> ended = false;
  a_->Call(2, "missing", "", Patience(), [&](const CallResult& result) {
    ended = result.status == CallStatus::kUnknownEndpoint;
  });
  EXPECT_TRUE(WaitUntil([&] { return ended.load(); }));
  EXPECT_EQ(raft_a_.Seen().downs.size() + raft_b_.Seen().downs.size(), 0u);
  TearDown();  // The callbacks use the variables above.
}

TEST_F(SharedLoopTest, LoopGoesOnAfterThePollerHasEnded) {
  for (int round = 0; round < 3; ++round) {
    RunThreads(1, [&](int) { TakeLoop(); });
    ExpectResponse();
  }
}

TEST_F(SharedLoopTest, FirstMessageIsWrittenInsideSendAndFurtherOnesShareAFrame) {
  const auto frames = [&] { return a_->Describe().peers[0].frames_sent; };
  // The own thread takes over if this one is paused, and sends the messages by itself.
  EXPECT_TRUE(WaitUntil([&] {
    TakeLoop();
    const uint64_t before = frames();
    a_->Send(2, 0, TestMessage(MessageType::kVote));
    const uint64_t after_first = frames();
    for (int i = 0; i < 10; ++i) a_->Send(2, 0, TestMessage(MessageType::kVote));
    const uint64_t after_all = frames();
    a_->Poll(absl::InfinitePast());
    return after_first == before + 1 && after_all == after_first && frames() == before + 2;
  }));
}

TEST_F(SharedLoopTest, RaftThatSyncsWithUnwrittenMessagesLeavesTheLoopToTheOwnThread) {
  TakeLoop();
  int on_this_thread = 0;
  for (int round = 0; round < 100; ++round) {
    on_this_thread += Commit(/*appends=*/2, /*sync=*/absl::Microseconds(700));
  }
  EXPECT_LT(on_this_thread, 30);
  TakeLoop();
}

TEST_F(SharedLoopTest, DelayCountsEvenIfTheRaftPeeksAndSendsAgainBeforeItWaits) {
  TakeLoop();
  int on_this_thread = 0;
  for (int round = 0; round < 400; ++round) {
    for (int peek = 0; peek < 20; ++peek) a_->Poll(absl::InfinitePast());
    for (int i = 0; i < 2; ++i) a_->Send(2, 0, TestMessage(MessageType::kVote));
    for (const absl::Time end = absl::Now() + absl::Microseconds(130); absl::Now() < end;) {
    }
    on_this_thread += Commit();
  }
  EXPECT_LT(on_this_thread, 200);
}

TEST_F(SharedLoopTest, ResponsesOfCallbacksDoNotKeepWaitingForSyncs) {
  TakeLoop();
  int on_this_thread = 0;
  for (int round = 0; round < 100; ++round) {
    const size_t before = raft_a_.MessageCount();
    b_->Send(1, 0, TestMessage(MessageType::kHeartbeat));
    absl::SleepFor(absl::Microseconds(700));
    const absl::Time deadline = Patience();
    do {
      ASSERT_LT(absl::Now(), deadline);
      a_->Poll(absl::Now() + absl::Microseconds(100));
    } while (raft_a_.MessageCount() == before);
    on_this_thread += callback_thread_ == ThreadId();
  }
  EXPECT_LT(on_this_thread, 30);
}

TEST_F(SharedLoopTest, ResultsOfCallsDoNotKeepWaitingForSyncs) {
  TakeLoop();
  int on_this_thread = 0;
  for (int round = 0; round < 100; ++round) {
    callback_thread_ = 0;
    a_->Call(2, "missing", "", Patience(),
             [this](const CallResult&) { callback_thread_ = ThreadId(); });
    a_->Poll(absl::InfinitePast());  // Sends the call, so that only its response waits.
    absl::SleepFor(absl::Microseconds(700));
    while (callback_thread_ == 0) a_->Poll(absl::Now() + absl::Microseconds(100));
    on_this_thread += callback_thread_ == ThreadId();
  }
  EXPECT_LT(on_this_thread, 30);
}

TEST_F(SharedLoopTest, PollerThatAlwaysHasNewsStillReceives) {
  TakeLoop();
  const size_t before = raft_a_.MessageCount();
  a_->Send(2, 0, TestMessage(MessageType::kApp));
  EXPECT_TRUE(PollUntil([&] {
    a_->Wake();
    return raft_a_.MessageCount() > before;
  }));
}

TEST_F(SharedLoopTest, PollReturnsAfterEachKindOfCallback) {
  Settle();
  a_->Send(2, 0, TestMessage(MessageType::kVote), holds_.Next());
  EXPECT_TRUE(PollUntil([&] { return holds_.released() == 1; }));

  std::atomic<int> ended = 0;
  const auto count = [&](const CallResult&) { ++ended; };
  // The calls end with a response, at the deadline, and without being sent.
  Settle();
  a_->Call(2, "missing", "", Patience(), count);
  EXPECT_TRUE(PollUntil([&] { return ended == 1; }));
  Settle();
  a_->CallAppend(2, 0, TestAppend(1).view(), {}, absl::Now() + absl::Milliseconds(100), count);
  EXPECT_TRUE(PollUntil([&] { return ended == 2; }));
  Settle();
  a_->Call(7, "missing", "", Patience(), count);
  EXPECT_TRUE(PollUntil([&] { return ended == 3; }));

  // Snapshots end in the callbacks of a writer, and of the sender.
  Settle();
  b_->SendSnapshot(1, 0, TestMessage(MessageType::kSnap), ReadMemory("data", {}), Patience(),
                   [](const CallResult&) {});
  EXPECT_TRUE(PollUntil([&] { return snapshot_bytes_ == 4; }));
  Settle();
  a_->SendSnapshot(2, 0, TestMessage(MessageType::kSnap), ReadMemory("data", {}), Patience(),
                   count);
  EXPECT_TRUE(PollUntil([&] { return ended == 4; }));

  Settle();
  raft_b_.removed_node = 1;
  ASSERT_TRUE(b_->RemovePeer(1).ok());
  EXPECT_TRUE(PollUntil([&] { return !raft_a_.Seen().downs.empty(); }));
  EXPECT_TRUE(PollUntil([&] { return raft_a_.Seen().unreachable > 0; }));
  EXPECT_TRUE(PollUntil([&] { return !raft_a_.Seen().refusals.empty(); }));
  TearDown();
}

// Passes each Read to the test, which finishes it on another thread than that of the event loop.
class AskingReader : public ContentReader {
 public:
  explicit AskingReader(std::function<void(Done)> ask) : ask_(std::move(ask)) {}
  void Read(Done done) override { ask_(std::move(done)); }

 private:
  const std::function<void(Done)> ask_;
};

TEST_F(SharedLoopTest, PollReturnsWhenAReaderIsAskedForMore) {
  std::array<ContentReader::Done, 4> reads;
  std::atomic<size_t> asked = 0;
  raft_b_.on_snapshot = [](NodeId, GroupId, const MessageView&) {
    return WriteMemory(SIZE_MAX, [](const std::string&, ContentWriter::Done) {});
  };
  b_->Describe();  // Node 2 sees the function after this command.
  auto reader = std::make_unique<AskingReader>([&](ContentReader::Done done) {
    reads[asked] = std::move(done);
    ++asked;
  });
  a_->SendSnapshot(2, 0, TestMessage(MessageType::kSnap), std::move(reader), Patience(),
                   [](const CallResult&) {});
  ASSERT_TRUE(PollUntil([&] { return asked == 1; }));
  for (size_t next = 1; next < reads.size(); ++next) {
    Settle();
    std::move(reads[next - 1])(ContentSegment{"bytes", Hold()});
    EXPECT_TRUE(PollUntil([&] { return asked > next; }));
  }
  TearDown();
}

TEST_F(SharedLoopTest, KeepalivesDoNotEndPoll) {
  TakeLoop();
  EXPECT_TRUE(WaitUntil([&] {
    const absl::Time deadline = absl::Now() + absl::Milliseconds(300);
    return a_->Poll(deadline) == 0 && absl::Now() >= deadline - absl::Milliseconds(1);
  }));
}

// A Raft that reports its leader in each round would otherwise wake itself without end.
TEST_F(SharedLoopTest, CommandsDoNotEndPoll) {
  TakeLoop();
  EXPECT_TRUE(WaitUntil([&] {
    a_->ReportLeader(0, /*leader=*/2, /*term=*/7);
    EXPECT_TRUE(a_->SetMembers(0, {{1}, {2}}).ok());
    return a_->Poll(absl::Now() + absl::Milliseconds(20)) == 0;
  }));
}

TEST_F(SharedLoopTest, NewThreadGetsTheNewsThatAnEndedOneHasTaken) {
  Settle();
  for (int round = 0; round < 3; ++round) {
    RunThreads(1, [&](int) { EXPECT_EQ(a_->Poll(absl::InfinitePast()), 1); });
  }
}

TEST_F(SharedLoopTest, SignalHandlerOnThePollerCanCallWake) {
  static Transport* transport = nullptr;
  static std::atomic<int> handled;
  transport = a_.get();
  handled = 0;
  const auto before = std::signal(SIGUSR1, [](int) {
    const int error = errno;
    ++handled;
    transport->Wake();
    errno = error;
  });
  TakeLoop();
  std::atomic<bool> ends = false;
  std::thread sender([&, poller = pthread_self()] {
    for (; !ends; absl::SleepFor(absl::Microseconds(20))) pthread_kill(poller, SIGUSR1);
  });
  // Calls that do not wait let the signals interrupt all parts of Poll.
  const absl::Time start = absl::Now();
  while (handled < 2000 && absl::Now() - start < absl::Seconds(handled == 0 ? 30 : 2)) {
    a_->Poll(absl::InfinitePast());
  }
  ends = true;
  sender.join();
  EXPECT_GT(handled, 0);
  TakeLoop();
  std::signal(SIGUSR1, before);
}

TEST_F(SharedLoopTest, TicksOfAnIdleRaftDoNotWakeTheOwnThread) {
  ExpectResponse();
  const int64_t own_thread = callback_thread_;
  EXPECT_TRUE(WaitUntil([&] {
    TakeLoop();
    const int64_t before = SleepsOf(own_thread);
    for (int tick = 0; tick < 20; ++tick) a_->Poll(absl::Now() + absl::Milliseconds(5));
    return SleepsOf(own_thread) - before <= 2;
  }));
}

TEST_F(SharedLoopTest, WakeEndsTheCurrentOrNextPollOfEachThread) {
  std::atomic<int> round = 0;
  std::atomic<int> seen = 0;
  constexpr int kRounds = 200;
  RunThreads(3, [&](int thread) {
    for (int next = 1; next <= kRounds; ++next) {
      if (thread == 0) {
        // Callbacks move the loop between the threads.
        if (next % 16 == 0) ExpectResponse();
        round = next;
        a_->Wake();
        ASSERT_TRUE(WaitUntil([&] { return seen == 2 * next; }));
      } else {
        ASSERT_TRUE(PollUntil([&] { return round == next; }));
        ++seen;
      }
    }
  });
}

TEST_F(SharedLoopTest, StopEndsThePollOfOtherThreads) {
  std::atomic<bool> has_loop = false;
  std::atomic<bool> has_ended = false;
  RunThreads(2, [&](int thread) {
    if (thread == 0) {
      EXPECT_TRUE(WaitUntil([&] { return has_loop.load(); }));
      return a_->Stop(absl::Milliseconds(100));
    }
    TakeLoop();
    a_->CallAppend(2, 0, TestAppend(1).view(), {}, absl::InfiniteFuture(),
                   [&](const CallResult&) { has_ended = true; });
    has_loop = true;
    while (a_->Poll(absl::InfiniteFuture()) != 0) {
    }
    EXPECT_TRUE(has_ended) << "Poll has returned 0 before the last callback";
  });
  EXPECT_EQ(a_->Poll(absl::InfiniteFuture()), 1);  // This thread has missed the last callbacks.
  EXPECT_EQ(a_->Poll(absl::InfiniteFuture()), 0);
}

TEST_F(SharedLoopTest, StopInsideACallbackOfThePollerNeedsNoFurtherPoll) {
  TakeLoop();
  const size_t before = raft_a_.MessageCount();
  b_->Send(1, 0, TestMessage(MessageType::kTimeoutNow));
  EXPECT_TRUE(PollUntil([&] { return raft_a_.MessageCount() > before; }));
  EXPECT_TRUE(raft_b_.WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }));
}

TEST_F(SharedLoopTest, StopSendsWhatThePollerHasLeft) {
  TakeLoop();
  for (int i = 0; i < 10; ++i) a_->Send(2, 0, TestMessage(MessageType::kVote), holds_.Next());
  a_->Stop(absl::Seconds(30));
  EXPECT_EQ(holds_.released(), 10);
  EXPECT_EQ(LedgerOfA().acknowledged.messages, LedgerOfA().accepted.messages);
}

TEST_F(SharedLoopTest, CallbackInsideTheDestructorCanCallWake) {
  TakeLoop();
  std::atomic<bool> has_ended = false;
  a_->CallAppend(2, 0, TestAppend(1).view(), {}, absl::InfiniteFuture(),
                 [&has_ended, transport = a_.get()](const CallResult&) {
                   transport->Wake();
                   has_ended = true;
                 });
  EXPECT_FALSE(has_ended);
  a_.reset();
  EXPECT_TRUE(has_ended);
}

TEST_F(SharedLoopTest, MethodsForOtherEventLoopsDoNothing) {
  TakeLoop();
  EXPECT_FALSE(AdapterApi(a_.get()).SendTogether([] { FAIL() << "this could run callbacks"; }));
  EXPECT_FALSE(a_->PollOnce());
  EXPECT_EQ(a_->WaitFd(), -1);
}

class SharedLoopDeathTest : public SharedLoopTest {
 protected:
  SharedLoopDeathTest() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

  // Makes calls until the callback of one runs inside Poll, and throws there.
  void ThrowInsidePoll() {
    const int64_t poller = ThreadId();
    for (const absl::Time deadline = Patience(); absl::Now() < deadline;) {
      std::atomic<bool> has_ended = false;
      a_->Call(2, "missing", "", Patience(), [&](const CallResult&) {
        if (ThreadId() == poller) throw std::runtime_error("thrown by a callback");
        has_ended = true;
      });
      ASSERT_TRUE(PollUntil([&] { return has_ended.load(); }));
    }
  }
};

TEST_F(SharedLoopDeathTest, CallbackThatThrowsInsidePollEndsTheProcess) {
  EXPECT_DEATH(ThrowInsidePoll(), "terminate called.*thrown by a callback");
}

}  // namespace
}  // namespace hawser
