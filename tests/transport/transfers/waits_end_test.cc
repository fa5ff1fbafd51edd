// Tests that calls and transfers without a deadline end when their peer has gone.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "tests/support/test_messages.h"
#include "tests/transport/transfers/transfer_nodes.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

// Provides nothing, and counts the calls of OnTransferEnded.
class StalledReader : public ContentReader {
 public:
  explicit StalledReader(int* ended) : ended_(ended) {}
  void Read(Done done) override { done_ = std::move(done); }
  void OnTransferEnded() override {
    ++*ended_;
    done_ = nullptr;
  }

 private:
  int* const ended_;
  Done done_;
};

class WaitsEndTest : public TransferTest {
 protected:
  // Expects that the operation ends between `from_s` and `to_s` seconds from now.
  void ExpectEnd(const TransferOutcome* outcome, int64_t from_s, int64_t to_s, CallStatus status) {
    EXPECT_FALSE(Ends(outcome, from_s * 1000));
    ASSERT_TRUE(Ends(outcome, (to_s - from_s) * 1000));
    EXPECT_EQ(outcome->status, status);
    EXPECT_THAT(outcome->text, HasSubstr("there was no connection to node 2 for 60 s"));
  }
  // Starts a snapshot that the receiver does not take.
  const TransferOutcome* StartSnapshot() {
    Open();
    b_->raft.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return std::make_unique<SlowWriter>(&waiting_);
    };
    const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content_, holds_.Next()));
    cluster_.RunFor(100);
    return outcome;
  }
  const TransferOutcome* Call(int64_t deadline_ms) {
    TransferOutcome* const outcome = NewOutcome();
    a_->Call(2, "unknown", "", deadline_ms, Record(outcome));
    return outcome;
  }

  const std::string content_ = TestContent(5'000'000);
  HoldCounter holds_;
  int ended_ = 0;
};

TEST_F(WaitsEndTest, SnapshotToPeerThatHasDiedEndsAndReleasesItsMemory) {
  const TransferOutcome* const outcome = StartSnapshot();
  b_->Kill();
  ExpectEnd(outcome, 59, 61, CallStatus::kUnavailable);
  cluster_.RunFor(10);
  EXPECT_EQ(holds_.released(), 1);
  waiting_.clear();
  ExpectNothingLeft();
}

TEST_F(WaitsEndTest, SnapshotToFrozenPeerEnds) {
  const TransferOutcome* const outcome = StartSnapshot();
  cluster_.Forget(b_);
  ExpectEnd(outcome, 59, 67, CallStatus::kUnavailable);
  waiting_.clear();
}

TEST_F(WaitsEndTest, SnapshotWithStalledSourceEndsWhenItsPeerHasDied) {
  Open();
  const TransferOutcome* const outcome = SendSnapshot(std::make_unique<StalledReader>(&ended_));
  cluster_.RunFor(100);
  b_->Kill();
  ExpectEnd(outcome, 59, 71, CallStatus::kUnavailable);
  EXPECT_EQ(ended_, 1);
}

TEST_F(WaitsEndTest, StalledSourceIsToldOfCancellationAndStop) {
  Open();
  const TransferOutcome* const cancelled = SendSnapshot(std::make_unique<StalledReader>(&ended_));
  cluster_.RunFor(100);
  a_->Cancel(call_);
  ASSERT_TRUE(Ends(cancelled, 1));
  EXPECT_EQ(ended_, 1);
  const TransferOutcome* const stopped = SendSnapshot(std::make_unique<StalledReader>(&ended_));
  cluster_.RunFor(100);
  a_->Stop();
  EXPECT_EQ(stopped->times, 1);
  EXPECT_EQ(ended_, 2);
}

TEST_F(WaitsEndTest, EachOperationWaitsItsOwnMinuteForAbsentPeer) {
  Open();
  b_->Kill();
  cluster_.RunFor(100'000);
  const TransferOutcome* const call = Call(/*deadline_ms=*/0);
  cluster_.RunFor(30'000);
  const TransferOutcome* const snapshot = SendSnapshot(ReadMemory("content", {}));
  ExpectEnd(call, 29, 31, CallStatus::kNotSent);
  ExpectEnd(snapshot, 28, 32, CallStatus::kNotSent);
}

TEST_F(WaitsEndTest, CallToPeerWithoutAddressEnds) {
  a_ = cluster_.Add(1);
  a_->AddPeer(2, {});
  a_->Start();
  cluster_.RunFor(5000);
  ExpectEnd(Call(/*deadline_ms=*/0), 59, 61, CallStatus::kNotSent);
}

TEST_F(WaitsEndTest, CallWithLongDeadlineWaitsForPeerThatReturns) {
  Open();
  b_->Kill();
  cluster_.RunFor(1000);
  const TransferOutcome* const call = Call(/*deadline_ms=*/300'000);
  EXPECT_FALSE(Ends(call, 200'000));
  b_ = cluster_.Add(2);
  b_->AddPeer(1);
  b_->Start();
  ASSERT_TRUE(Ends(call));
  EXPECT_EQ(call->status, CallStatus::kUnknownEndpoint);
}

// Node 1 sends content to node 2, whose writer takes a segment only when the test lets it.
class ContentTimeoutsTest : public WaitsEndTest {
 protected:
  const TransferOutcome* Start(std::unique_ptr<ContentReader> reader) {
    a_ = cluster_.Add(1);
    b_ = cluster_.Add(2);
    const ContentHandler handler = [this](const Caller&, absl::string_view) {
      return CallContent{nullptr, std::make_unique<SlowWriter>(&waiting_)};
    };
    EXPECT_TRUE(b_->node()->RegisterEndpoint("slow", handler, {}).ok());
    EXPECT_TRUE(cluster_.Connect(a_, b_));
    TransferOutcome* const outcome = NewOutcome();
    a_->node()->CallWithContent(2, "slow", "", {std::move(reader), nullptr}, kNever,
                                Record(outcome), {absl::Seconds(10), absl::Seconds(100)});
    cluster_.RunFor(100);
    return outcome;
  }
  void TakeSegment() {
    for (ContentWriter::Done& done : std::exchange(waiting_, {})) std::move(done)(absl::OkStatus());
  }
  void ExpectTimeout(const TransferOutcome* outcome, int64_t seconds, const std::string& text) {
    EXPECT_FALSE(Ends(outcome, seconds * 1000 - 200));
    ASSERT_TRUE(Ends(outcome, 400));
    EXPECT_EQ(outcome->status, CallStatus::kDeadlineExceeded);
    EXPECT_THAT(outcome->text, HasSubstr(text));
    waiting_.clear();
    ExpectNothingLeft();
  }
};

TEST_F(ContentTimeoutsTest, SourceThatStallsEndsTheCall) {
  ExpectTimeout(Start(std::make_unique<StalledReader>(&ended_)), 10, "the source provides none");
}

TEST_F(ContentTimeoutsTest, SlowWriterEndsTheCallOnlyWhenItStops) {
  const TransferOutcome* const outcome = Start(ReadMemory(content_, {}));
  for (int i = 0; i < 5; ++i) {
    ASSERT_FALSE(Ends(outcome, 9000));
    TakeSegment();
  }
  ExpectTimeout(outcome, 10, "the receiver is away or takes none");
}

TEST_F(ContentTimeoutsTest, InstallationHasItsOwnLimit) {
  const TransferOutcome* const outcome = Start(ReadMemory("content", {}));
  TakeSegment();
  ExpectTimeout(outcome, 100, "has all content, but has not finished");
}

TEST_F(ContentTimeoutsTest, ReceiverForgetsACallerThatHasStoppedAtOnce) {
  Start(ReadMemory(content_, {}));
  a_->Stop();
  cluster_.RunFor(100);
  EXPECT_TRUE(b_->Describe().transfers.empty());
  waiting_.clear();
}

TEST_F(ContentTimeoutsTest, ReceiverForgetsACallerWhenItsSuccessorConnects) {
  Start(ReadMemory(content_, {}));
  a_->Kill();
  a_ = cluster_.Add(1);
  a_->AddPeer(2);
  a_->Start();
  cluster_.RunFor(2000);
  EXPECT_TRUE(b_->Describe().transfers.empty());
  waiting_.clear();
}

TEST_F(ContentTimeoutsTest, ReceiverForgetsACallerThatHasDied) {
  Start(ReadMemory(content_, {}));
  a_->Kill();
  cluster_.RunFor(9000);
  EXPECT_EQ(b_->Describe().transfers.size(), 1u);
  cluster_.RunFor(1100);
  EXPECT_TRUE(b_->Describe().transfers.empty());
  waiting_.clear();
}

}  // namespace
}  // namespace hawser
