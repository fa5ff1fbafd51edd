// Tests on which thread RaftGroups runs the application's code for calls.

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "adapters/raft_network/raft_groups.h"
#include "tests/integration/groups_recorder.h"
#include "transport/content_io.h"
#include "transport/internal/adapter_api.h"

namespace hawser::raft_recorder {
namespace {

using Events = std::vector<std::string>;

// Node 1 calls node 2. Only the thread of the test calls Deliver.
class RaftCallsTest : public ::testing::Test {
 protected:
  void Begin(const Groups::Settings& settings = {}, const EndpointOptions& options = {}) {
    client_ = std::make_unique<Groups>(settings);
    server_ = std::make_unique<Groups>(settings);
    ASSERT_TRUE(server_->Create(OptionsOf(2)).ok());
    const auto read = [this](const Caller&, absl::string_view, Lease, CallResponder responder) {
      Note("handler");
      std::move(responder).Reply("value");
    };
    const auto copy = [this](const Caller&, absl::string_view) {
      Note("handler");
      return CallContent{ReadMemory("down", {}), Writer()};
    };
    ASSERT_TRUE(server_->transport()->RegisterEndpoint("read", read, options).ok());
    ASSERT_TRUE(server_->transport()->RegisterContentEndpoint("copy", copy, options).ok());
    ASSERT_TRUE(server_->Start({}).ok());
    ASSERT_TRUE(client_->Start(OptionsOf(1), {}).ok());
    Connect(client_.get(), 1, server_.get(), 2);
  }

  void Note(const std::string& event) {
    const std::lock_guard<std::mutex> lock(mutex_);
    events_.push_back(std::this_thread::get_id() == thread_ ? event : event + " elsewhere");
  }
  Events events() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return events_;
  }

  CallDone Done() {
    return [this](const CallResult& result) {
      Note(result.status == CallStatus::kOk ? absl::StrCat("ok ", result.response) : "failed");
    };
  }
  std::unique_ptr<ContentWriter> Writer() {
    return WriteMemory(100, [this](const std::string& content, ContentWriter::Done done) {
      Note(content);
      std::move(done)(absl::OkStatus());
    });
  }

  void Read() { client_->transport()->Call(2, "read", "", absl::InfiniteFuture(), Done()); }
  CallId Copy() {
    return client_->transport()->CallWithContent(2, "copy", "", {ReadMemory("up", {}), Writer()},
                                                 absl::InfiniteFuture(), Done());
  }

  // Returns when the event loops of both nodes have handled what they have sent each other so far.
  void Settle() {
    for (int round = 0; round < 2; ++round) {
      const auto answered = std::make_shared<std::atomic<bool>>(false);
      AdapterApi(client_->transport())
          .AskForStatus(2, absl::InfiniteFuture(), [answered](CallResult) { *answered = true; });
      ASSERT_TRUE(WaitUntil([&] { return answered->load() && IsAcknowledged(); }));
    }
  }
  bool IsAcknowledged() {
    const Ledger calls = PeerOf(client_->transport(), 2).ledger;
    const Ledger responses = PeerOf(server_->transport(), 1).ledger;
    return calls.accepted.messages == calls.acknowledged.messages &&
           responses.accepted.messages == responses.acknowledged.messages;
  }

  // Lets the transports' own threads handle each step before Deliver is called.
  void DeliverUntilEvents(size_t count) {
    ASSERT_TRUE(WaitUntil([&] {
      Settle();
      for (Groups* const each : {server_.get(), client_.get()}) each->Deliver(0);
      return events().size() >= count;
    }));
  }

  const std::thread::id thread_ = std::this_thread::get_id();
  std::mutex mutex_;
  Events events_;
  std::unique_ptr<Groups> client_;
  std::unique_ptr<Groups> server_;
};

TEST_F(RaftCallsTest, HandlerAndCallbackWaitForDeliver) {
  Begin();
  Read();
  Settle();
  EXPECT_EQ(events(), Events{});
  server_->Deliver(0);
  Settle();
  EXPECT_EQ(events(), Events{"handler"});
  client_->Deliver(0);
  EXPECT_EQ(events(), (Events{"handler", "ok value"}));
}

TEST_F(RaftCallsTest, ThreadWithAnEventLoopIsWokenForAHandler) {
  std::atomic<int> wakes{0};
  Begin({1, nullptr, nullptr, [&](int) { ++wakes; }});
  Read();
  ASSERT_TRUE(WaitUntil([&] { return wakes > 0; }));
  DeliverUntilEvents(2);
  EXPECT_EQ(events(), (Events{"handler", "ok value"}));
  client_.reset();
  server_.reset();
}

TEST_F(RaftCallsTest, HandlerWithContentAndBothWritersFinishInDeliver) {
  Begin();
  Copy();
  DeliverUntilEvents(4);
  Events sorted = events();
  absl::c_sort(sorted);
  EXPECT_EQ(sorted, (Events{"down", "handler", "ok ", "up"}));
}

TEST_F(RaftCallsTest, CallWithContentThatIsCancelledBeforeItsHandlerLeavesNoTransfer) {
  Begin();
  const CallId call = Copy();
  ASSERT_TRUE(WaitUntil([&] { return !client_->transport()->Describe().transfers.empty(); }));
  client_->transport()->Cancel(call);
  ASSERT_TRUE(WaitUntil([&] { return client_->transport()->Describe().transfers.empty(); }));
  DeliverUntilEvents(2);
  Settle();
  EXPECT_TRUE(server_->transport()->Describe().transfers.empty());
}

TEST_F(RaftCallsTest, WriterOutlivesItsFinishAlthoughAnotherThreadEndsTheCall) {
  Begin();
  auto capture = std::make_shared<int>();
  bool has_finished = false;
  auto writer = WriteMemory(100, [this, &has_finished, capture = std::move(capture)](
                                     const std::string&, ContentWriter::Done done) {
    const std::weak_ptr<int> own(capture);  // The captures can be gone before the end.
    Transport* const client = client_->transport();
    has_finished = true;
    std::thread([&done] { std::exchange(done, nullptr)(absl::AbortedError("refused")); }).join();
    EXPECT_TRUE(WaitUntil([client] { return client->Describe().transfers.empty(); }));
    client->Describe();  // The turn that has ended the transfer is over.
    EXPECT_FALSE(own.expired());
  });
  client_->transport()->CallWithContent(2, "copy", "", {ReadMemory("up", {}), std::move(writer)},
                                        absl::InfiniteFuture(), Done());
  EXPECT_TRUE(WaitUntil([&] {
    for (Groups* const each : {server_.get(), client_.get()}) each->Deliver(0);
    return has_finished;
  }));
}

TEST_F(RaftCallsTest, HandlerWithAnExecutorNeedsNoDeliver) {
  EndpointOptions options;
  options.executor = [](absl::AnyInvocable<void() &&> work) { std::move(work)(); };
  Begin({}, options);
  Read();
  EXPECT_TRUE(WaitUntil([&] { return events() == Events{"handler elsewhere"}; }));
}

TEST_F(RaftCallsTest, SeveralThreadsLeaveHandlerAndCallbackToTheEventLoop) {
  Begin({/*threads=*/2});
  Read();
  EXPECT_TRUE(WaitUntil([&] {
    return events() == Events{"handler elsewhere", "ok value elsewhere"};
  }));
}

TEST_F(RaftCallsTest, StopCompletesTheCallsAndDropsTheHandlersThatWait) {
  Begin();
  Read();
  Settle();
  server_->Deliver(0);
  Read();
  Settle();
  client_->transport()->Stop(absl::ZeroDuration());
  EXPECT_EQ(events(), (Events{"handler", "ok value", "failed"}));
  server_->transport()->Stop(absl::ZeroDuration());
  for (Groups* const each : {server_.get(), client_.get()}) each->Deliver(0);
  Read();
  EXPECT_EQ(events(), (Events{"handler", "ok value", "failed", "failed"}));
}

TEST_F(RaftCallsTest, CallbackThatStopsTheTransportEndsBeforeTheNextOneRuns) {
  Begin();
  client_->transport()->Call(2, "missing", "", absl::InfiniteFuture(), [this](CallResult) {
    client_->transport()->Stop(absl::ZeroDuration());
    Note("stopped");
  });
  Read();
  Settle();
  client_->Deliver(0);
  EXPECT_EQ(events(), (Events{"stopped", "failed"}));
}

TEST_F(RaftCallsTest, CallbackThatWaitsInDeliverGetsItsResultAfterStop) {
  Begin();
  client_->transport()->Call(2, "missing", "", absl::InfiniteFuture(), [this](const CallResult&) {
    Read();
    client_->transport()->Stop(absl::ZeroDuration());
    client_->Deliver(0);
    Note("waited");
  });
  Settle();
  server_->Deliver(0);
  Settle();
  client_->Deliver(0);
  EXPECT_EQ(events(), (Events{"failed", "waited"}));
}

}  // namespace
}  // namespace hawser::raft_recorder
