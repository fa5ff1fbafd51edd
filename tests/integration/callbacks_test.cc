// Tests callbacks that use the transport, Stop while other threads use it, and HAWSER_SELF_CHECK.

#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "tests/integration/threads_fixture.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

// Returns a Hold that calls `*function`.
Hold HoldThatCalls(std::function<void()>* function) {
  return {[](void* argument) { (*static_cast<std::function<void()>*>(argument))(); }, function};
}

MessageView AppendOf(uint64_t index, const EntryView& entry) {
  MessageView message = TestMessage(MessageType::kApp, index);
  message.entries = absl::MakeConstSpan(&entry, 1);
  return message;
}

class CallbacksTest : public ThreadsTest {
 protected:
  void Connect() {
    Open(LoopMode::kThread);
    ASSERT_TRUE(raft_a_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
    ASSERT_TRUE(raft_b_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  }
  // Makes node 1 run its handler.
  void Trigger() {
    ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  }
};

TEST_F(CallbacksTest, AppendsThatTheFunctionsOfHoldsSendArriveInOrder) {
  constexpr uint64_t kCount = 2000;
  const std::string bytes(8192, 'x');
  uint64_t sent = 0;
  std::function<void()> send_next = [&] {
    if (sent == kCount) return;
    EntryView entry;
    entry.data = absl::string_view(bytes).substr(0, sent % 5 == 0 ? bytes.size() : 100);
    a_->Send(2, 0, AppendOf(sent++, entry), HoldThatCalls(&send_next));
  };
  raft_a_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    for (int i = 0; i < 8; ++i) send_next();
  };
  Connect();
  Trigger();
  EXPECT_TRUE(
      raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == kCount; }));
  a_->Stop(absl::ZeroDuration());
  ExpectInOrder();
}

TEST_F(CallbacksTest, CallsOfOtherThreadsEndAfterStopInsideCallback) {
  const std::string request(4 << 20, 'x');
  raft_a_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    a_->Stop(absl::ZeroDuration());
  };
  for (int round = 0; round < 5; ++round) {
    raft_a_.Forget();
    raft_b_.Forget();
    Connect();
    std::atomic<int> made{0};
    std::atomic<int> open{0};
    std::atomic<bool> stopped{false};
    RunThreads(kThreads, [&](int) {
      while (!stopped) {
        if (++made == 2 * kThreads) Trigger();
        ++open;
        a_->Call(2, "any", request, absl::InfiniteFuture(), [&](CallResult result) {
          --open;
          if (result.text == SendResultName(SendResult::kStopped)) stopped = true;
        });
      }
    });
    a_.reset();
    b_.reset();
    ASSERT_EQ(open, 0);
  }
}

TEST_F(CallbacksTest, StopReturnsWhileManyThreadsGoOnSending) {
  constexpr int kSenders = 24;
  Connect();
  const TestAppend append(1);
  const absl::Time deadline = absl::Now() + absl::Seconds(30);
  std::atomic<int> sending{0};
  std::atomic<bool> end{false};
  RunThreads(kSenders + 2, [&](int thread) {
    if (thread == 0) {
      EXPECT_TRUE(WaitUntil([&] { return end.load(); }, deadline - absl::Now()));
      end = true;
    } else if (thread == 1) {
      WaitUntil([&] { return sending == kSenders; });
      a_->Stop(absl::ZeroDuration());
      end = true;
    } else {
      for (++sending; !end;) a_->Send(2, 0, append.view());
    }
  });
}

// Provides one segment.
class OneSegment : public ContentReader {
 public:
  OneSegment(absl::string_view bytes, Hold hold, std::function<void()> afterwards)
      : segment_{bytes, hold}, afterwards_(std::move(afterwards)) {}
  void Read(Done done) override {
    std::move(done)(std::exchange(segment_, {}));
    afterwards_();
  }

 private:
  ContentSegment segment_;
  const std::function<void()> afterwards_;
};

// Each program lends memory on the thread of the event loop, and changes it before the turn ends.
class HoldCheckDeathTest : public CallbacksTest {
 protected:
  static constexpr char kError[] = "has changed memory that it has lent";

  HoldCheckDeathTest() {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    raft_b_.on_snapshot = [](NodeId, GroupId, const MessageView&) {
      return WriteMemory(1000, [](const std::string&, ContentWriter::Done done) {
        std::move(done)(absl::OkStatus());
      });
    };
  }

  // Runs `lend` inside a callback, and waits for the release.
  void RunInCallback(const std::function<void()>& lend, const char* check = "1") {
    setenv("HAWSER_SELF_CHECK", check, 1);
    raft_a_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) { lend(); };
    Connect();
    Trigger();
    WaitUntil([&] { return holds_.released() == 1; });
  }
  void SendAndChange() {
    a_->Send(2, 0, AppendOf(1, entry_), holds_.Next());
    Change();
  }
  void SendSnapshot(std::unique_ptr<ContentReader> content) {
    a_->SendSnapshot(2, 0, TestMessage(MessageType::kSnap), std::move(content),
                     absl::InfiniteFuture(), [](CallResult) {});
  }
  void Change() { bytes_.back() = 'y'; }
  static EntryView EntryOf(absl::string_view bytes) {
    EntryView entry;
    entry.data = bytes;
    return entry;
  }

  std::string bytes_ = std::string(100, 'x');
  const EntryView entry_ = EntryOf(bytes_);
};

TEST_F(HoldCheckDeathTest, ChangedMessageAbortsOnlyWithTheCheck) {
  EXPECT_DEATH(RunInCallback([this] { SendAndChange(); }), kError);
  EXPECT_EXIT((RunInCallback([this] { SendAndChange(); }, "0"), _exit(holds_.released())),
              ::testing::ExitedWithCode(1), "");
}

TEST_F(HoldCheckDeathTest, ChangedMessageOfBatchAborts) {
  const auto lend = [this] {
    BatchMessage message = {2, 0, TestMessage(MessageType::kVote), holds_.Next()};
    message.message.context = bytes_;
    a_->SendBatch(absl::MakeSpan(&message, 1));
    Change();
  };
  EXPECT_DEATH(RunInCallback(lend), kError);
}

TEST_F(HoldCheckDeathTest, ChangedAppendOfCallAborts) {
  const auto lend = [this] {
    a_->CallAppend(2, 0, AppendOf(1, entry_), holds_.Next(), absl::InfiniteFuture(),
                   [](CallResult) {});
    Change();
  };
  EXPECT_DEATH(RunInCallback(lend), kError);
}

TEST_F(HoldCheckDeathTest, ChangedResponseAborts) {
  raft_a_.on_call_append = [this](NodeId, GroupId, const MessageView&, CallResponder responder) {
    std::move(responder).Reply(bytes_, holds_.Next());
    Change();
  };
  const auto call = [this] {
    b_->CallAppend(1, 0, TestMessage(MessageType::kApp), {}, absl::InfiniteFuture(),
                   [](CallResult) {});
  };
  EXPECT_DEATH(RunInCallback(call), kError);
}

TEST_F(HoldCheckDeathTest, ChangedContentAborts) {
  const auto lend_memory = [this] {
    SendSnapshot(ReadMemory(bytes_, holds_.Next()));
    Change();
  };
  EXPECT_DEATH(RunInCallback(lend_memory), kError);
  const auto lend_segment = [this] {
    SendSnapshot(std::make_unique<OneSegment>(bytes_, holds_.Next(), [this] { Change(); }));
  };
  EXPECT_DEATH(RunInCallback(lend_segment), kError);
}

}  // namespace
}  // namespace hawser
