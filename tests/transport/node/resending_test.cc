// Tests that a turn ends although the application's callbacks send again at once.

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// Runs node 1, whose handler is the test, and node 2, which accepts only small messages.
class ResendingTest : public ::testing::Test, public RecordingRaft {
 protected:
  static constexpr int kRepetitions = 1000;

  void SetUp() override {
    Options options = FakeOptions(1);
    options.calls_max = 1;
    options.tuning.urgent_queue_messages_max = 1;
    FakeNodeParts parts;
    parts.handler = this;
    a_ = cluster_.Add(options, parts);
    options = FakeOptions(2);
    options.message_bytes_max = 100000;
    b_ = cluster_.Add(options);
    a_->AddPeer(2);
    b_->AddPeer(1);
    a_->Start();
    b_->Start();
    ASSERT_TRUE(cluster_.RunUntil([&] { return !up.empty(); }));
    cluster_.RunFor(10);
  }
  void OnWritable(NodeId) override { Repeat(); }

  void Repeat() {
    if (++repetitions_ <= kRepetitions) send_();
  }
  // Expects that one turn runs only a part of the repetitions, and that the others follow.
  void ExpectSeveralTurns() {
    Repeat();
    a_->Turn();
    EXPECT_LT(repetitions_, kRepetitions / 2);
    EXPECT_TRUE(cluster_.RunUntil([&] { return repetitions_ > kRepetitions; }, 60000));
  }

  std::function<void()> send_;
  int repetitions_ = 0;
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
};

TEST_F(ResendingTest, MessageOverThePeersLimitIsRefusedWithoutAReport) {
  EXPECT_EQ(a_->Send(2, 0, TestAppend(1, std::string(200000, 'x')).view()), SendResult::kTooLarge);
  cluster_.RunFor(100);
  EXPECT_EQ(unreachable, 0u);
}

TEST_F(ResendingTest, RefusedCallEndsInALaterTurn) {
  a_->Call(2, "uses_up_calls_max", "", /*deadline_ms=*/0, [](CallResult) {});
  send_ = [&] { a_->Call(2, "put", "", /*deadline_ms=*/0, [&](CallResult) { Repeat(); }); };
  ExpectSeveralTurns();
}

TEST_F(ResendingTest, QueueThatIsFilledWithCancelledCallsIsWritableInALaterTurn) {
  send_ = [&] {
    a_->Cancel(a_->Call(
        2, "put", "", /*deadline_ms=*/0, [](CallResult) {}, Lane::kUrgent));
    MessageView vote;
    vote.type = MessageType::kVote;
    EXPECT_EQ(a_->Send(2, /*group=*/0, vote), SendResult::kQueueMessages);
  };
  ExpectSeveralTurns();
}

TEST_F(ResendingTest, HoldThatSendsIsReleasedInALaterTurn) {
  const TestAppend append(1);
  std::function<void()> repeat = [&] { Repeat(); };
  const Hold hold = {[](void* call) { (*static_cast<std::function<void()>*>(call))(); }, &repeat};
  send_ = [&] { a_->Send(2, /*group=*/0, append.view(), hold); };
  ExpectSeveralTurns();
}

}  // namespace
}  // namespace hawser
