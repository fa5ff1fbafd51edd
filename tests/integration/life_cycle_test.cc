// Tests adding, removing and stopping nodes, polling from several threads, and calls that wait for
// a connection.

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/time/clock.h"
#include "tests/integration/tested_link.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

Options OptionsOf(NodeId node) {
  Options options = OnlyTestedLink();
  options.node_id = node;
  options.cluster_id = "test";
  return options;
}

class LifeCycleTest : public ::testing::Test {
 protected:
  void Make(const Options& a, const Options& b) {
    a_ = *Transport::Create(a, &raft_a_);
    b_ = *Transport::Create(b, &raft_b_);
  }
  void Connect() {
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(b_->Start().ok());
    const auto is_up = [](const Recorded& seen) { return !seen.up.empty(); };
    if (a_->Poll(absl::InfinitePast()) < 0) {
      ASSERT_TRUE(raft_a_.WaitFor(is_up));
    } else {
      while (raft_a_.Seen().up.empty()) a_->Poll(absl::Now() + absl::Milliseconds(10));
    }
    ASSERT_TRUE(raft_b_.WaitFor(is_up));
  }

  TestedLinkRaft raft_a_;
  TestedLinkRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

TEST_F(LifeCycleTest, StopEndsDeliveryOfBacklogAfterPatience) {
  Make(OptionsOf(1), OptionsOf(2));
  std::atomic<int> delivered{0};
  raft_b_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    ++delivered;
    // Makes the handler slower than the messages arrive.
    absl::SleepFor(absl::Milliseconds(1));
  };
  Connect();
  for (int i = 0; i < 10000; ++i) {
    ASSERT_EQ(a_->Send(2, 0, TestMessage(MessageType::kApp, i)), SendResult::kAccepted);
  }
  ASSERT_TRUE(WaitUntil([&] { return delivered.load() > 20; }));
  const int before = delivered.load();
  b_->Stop(absl::ZeroDuration());
  EXPECT_LE(delivered.load() - before, 20);
}

// Some Rafts remove and add all peers after they have restored a snapshot.
TEST_F(LifeCycleTest, PeerThatIsRemovedAndAddedAgainIsNotRefused) {
  Make(OptionsOf(1), OptionsOf(2));
  Connect();
  for (size_t round = 2; round <= 4; ++round) {
    ASSERT_TRUE(a_->RemovePeer(2).ok());
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.up.size() == round; }));
  }
  EXPECT_TRUE(raft_b_.Seen().refusals.empty());
  for (CloseReason reason : raft_b_.Seen().downs) EXPECT_NE(reason, CloseReason::kPeerRemoved);
}

TEST_F(LifeCycleTest, RemovedNodeDeliversNoVotes) {
  Make(OptionsOf(1), OptionsOf(2));
  // The default of RaftHandler::OnUnknownPeer.
  raft_a_.unknown_peer = raft_b_.unknown_peer = UnknownPeerVerdict::kUnlessRemoved;
  Connect();
  ASSERT_TRUE(a_->RemovePeer(2).ok());
  ASSERT_TRUE(raft_b_.WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }));
  raft_a_.Forget();
  // Connects three times. Each connection must be refused.
  for (size_t round = 1; round <= 3; ++round) {
    ASSERT_TRUE(b_->UpdatePeer(1, {a_->listen_address()}).ok());
    b_->Send(1, 0, TestMessage(MessageType::kVote));
    ASSERT_TRUE(
        raft_b_.WaitFor([&](const Recorded& seen) { return seen.refusals.size() >= round; }));
  }
  EXPECT_EQ(raft_b_.Seen().refusals[0], CloseReason::kUnknownPeer);
  EXPECT_EQ(raft_a_.MessageCount(), 0u);
  EXPECT_EQ(raft_b_.Seen().up.size(), 1u);
}

TEST_F(LifeCycleTest, ThreadsTakeTurnsInPollWhileOthersSend) {
  Options polled = OptionsOf(1);
  polled.loop_mode = LoopMode::kPoll;
  Make(polled, OptionsOf(2));
  Connect();
  std::mutex polling;
  std::atomic<size_t> accepted{0};
  std::vector<std::thread> threads;
  for (int i = 0; i < 3; ++i) {
    threads.emplace_back([&] {
      for (int round = 0; round < 2000; ++round) {
        {
          std::lock_guard<std::mutex> lock(polling);
          EXPECT_GE(a_->Poll(absl::InfinitePast()), 0);
        }
        const SendResult sent = a_->Send(2, 0, TestMessage(MessageType::kApp));
        if (sent == SendResult::kAccepted) ++accepted;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  a_->Stop(absl::Seconds(30));
  EXPECT_TRUE(raft_b_.WaitFor(
      [&](const Recorded& seen) { return seen.messages.size() == accepted.load(); }));
  EXPECT_GT(accepted.load(), 0u);
}

TEST_F(LifeCycleTest, ConcurrentPollIsRefused) {
  Options polled = OptionsOf(1);
  polled.loop_mode = LoopMode::kPoll;
  Make(polled, OptionsOf(2));
  Connect();
  std::atomic<bool> stop{false};
  std::thread poller([&] {
    while (!stop.load()) a_->Poll(absl::Now() + absl::Milliseconds(20));
  });
  EXPECT_TRUE(WaitUntil([&] { return a_->Poll(absl::InfinitePast()) == -1; }));
  stop.store(true);
  poller.join();
}

TEST_F(LifeCycleTest, StopReturnsWhileAnotherThreadWaitsInPoll) {
  Options polled = OptionsOf(1);
  polled.loop_mode = LoopMode::kPoll;
  Make(polled, OptionsOf(2));
  Connect();
  std::atomic<bool> ended{false};
  std::thread poller([&] {
    while (!ended.load()) a_->Poll(absl::InfiniteFuture());
  });
  a_->Stop(absl::ZeroDuration());
  ended.store(true);
  poller.join();
  EXPECT_EQ(a_->Send(2, 0, TestMessage(MessageType::kVote)), SendResult::kStopped);
}

TEST_F(LifeCycleTest, StopWaitsForTheCallbackOnAnotherThread) {
  Options polled = OptionsOf(1);
  polled.loop_mode = LoopMode::kPoll;
  std::atomic<bool> entered{false};
  std::atomic<bool> returned{false};
  raft_a_.on_message = [&](NodeId, GroupId, const MessageView&, Lease*) {
    entered.store(true);
    absl::SleepFor(absl::Milliseconds(100));
    returned.store(true);
  };
  Make(polled, OptionsOf(2));
  Connect();
  ASSERT_EQ(b_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  std::thread poller([&] {
    while (!entered.load()) a_->Poll(absl::Now() + absl::Milliseconds(20));
  });
  EXPECT_TRUE(WaitUntil([&] { return entered.load(); }));
  a_->Stop(absl::ZeroDuration());
  EXPECT_TRUE(returned.load());
  entered.store(true);
  poller.join();
}

TEST_F(LifeCycleTest, NodeWithHigherIdDialsAtOnce) {
  Options caller = OptionsOf(9);
  // With this delay the test would time out if the node waited before its first attempt.
  caller.tuning.redial_delay_ms_max = 600000;
  Make(caller, OptionsOf(2));
  raft_b_.unknown_peer = UnknownPeerVerdict::kProvisional;
  ASSERT_TRUE(b_->Start().ok());
  ASSERT_TRUE(a_->Start().ok());
  ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
  EXPECT_TRUE(raft_a_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
}

TEST_F(LifeCycleTest, CallWaitsForPeerThatStartsLater) {
  Make(OptionsOf(1), OptionsOf(2));
  ASSERT_TRUE(b_->RegisterEndpoint("e", [](const Caller&, absl::string_view, Lease,
                                           CallResponder responder) {
                  std::move(responder).Reply("yes");
                }).ok());
  ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
  ASSERT_TRUE(b_->AddPeer(1, {}).ok());
  ASSERT_TRUE(a_->Start().ok());
  std::atomic<int> ok{0};
  std::atomic<int> ended{0};
  for (const Lane lane : {Lane::kUrgent, Lane::kAppend, Lane::kBulk}) {
    a_->Call(
        2, "e", "?", absl::Now() + absl::Seconds(60),
        [&](const CallResult& result) {
          ok += result.status == CallStatus::kOk ? 1 : 0;
          ++ended;
        },
        lane);
  }
  // Waits until messages are refused. Calls wait longer for a connection than messages.
  ASSERT_TRUE(WaitUntil(
      [&] { return a_->Send(2, 0, TestMessage(MessageType::kApp)) == SendResult::kNotConnected; }));
  EXPECT_EQ(ended.load(), 0);
  ASSERT_TRUE(b_->Start().ok());
  EXPECT_TRUE(WaitUntil([&] { return ended.load() == 3; }));
  EXPECT_EQ(ok.load(), 3);
}

TEST_F(LifeCycleTest, CallToPeerThatRefusesConnectionFailsAtOnce) {
  Options other = OptionsOf(2);
  other.cluster_id = "other";
  Make(OptionsOf(1), other);
  ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
  ASSERT_TRUE(a_->Start().ok());
  ASSERT_TRUE(b_->Start().ok());
  for (int i = 0; i < 2; ++i) {
    std::atomic<bool> ended{false};
    std::string text;
    a_->Call(2, "e", "?", absl::InfiniteFuture(), [&](const CallResult& result) {
      EXPECT_EQ(result.status, CallStatus::kNotSent);
      text = std::string(result.text);
      ended = true;
    });
    ASSERT_TRUE(WaitUntil([&] { return ended.load(); }));
    EXPECT_NE(text.find("wrong_cluster"), std::string::npos) << text;
  }
}

TEST_F(LifeCycleTest, HeartbeatsOfTenThousandGroupsAreAccepted) {
  Make(OptionsOf(1), OptionsOf(2));
  Connect();
  for (int round = 0; round < 3; ++round) {
    for (GroupId group = 0; group < 10000; ++group) {
      ASSERT_EQ(a_->Send(2, group, TestMessage(MessageType::kHeartbeat)), SendResult::kAccepted);
    }
  }
  EXPECT_TRUE(raft_b_.WaitFor([](const Recorded& seen) { return seen.messages.size() >= 10000; }));
}

TEST_F(LifeCycleTest, AppendOfHundredMegabytesArrives) {
  Options options = OptionsOf(1);
  options.tuning.grpc_frame_bytes_max = 1024 * 1024;
  Options other = OptionsOf(2);
  other.tuning.grpc_frame_bytes_max = 1024 * 1024;
  Make(options, other);
  std::atomic<size_t> bytes{0};
  raft_b_.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    for (const EntryView& entry : message.entries) bytes += entry.data.size();
  };
  Connect();
  const std::string data(1024 * 1024, 'x');
  std::vector<EntryView> entries(100);
  for (EntryView& entry : entries) entry.data = data;
  MessageView append = TestMessage(MessageType::kApp);
  append.entries = entries;
  HoldCounter holds;
  ASSERT_EQ(a_->Send(2, 0, append, holds.Next()), SendResult::kAccepted);
  EXPECT_TRUE(WaitUntil([&] { return bytes.load() == entries.size() * data.size(); }));
  EXPECT_TRUE(WaitUntil([&] { return holds.released() == 1; }));
  EXPECT_TRUE(raft_a_.Seen().downs.empty());
}

TEST_F(LifeCycleTest, InvalidAdvertisedAddressesAreRefused) {
  Options options = OptionsOf(1);
  options.allow_insecure_network = true;
  options.advertised_addresses = {"0.0.0.0:7001"};
  EXPECT_EQ(Transport::Create(options, &raft_a_).status().code(),
            absl::StatusCode::kInvalidArgument);
  options.advertised_addresses.assign(9, "127.0.0.1:7001");
  EXPECT_EQ(Transport::Create(options, &raft_a_).status().code(),
            absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace hawser
