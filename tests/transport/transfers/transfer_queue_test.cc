// Tests more transfers to one node than can run at the same time.

#include <gtest/gtest.h>

#include <ctime>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/test_messages.h"
#include "tests/transport/transfers/transfer_nodes.h"
#include "transport/transfers/waiting_transfers.h"

namespace hawser {
namespace {

// Provides nothing until its transfer ends.
class SilentReader : public ContentReader {
 public:
  void Read(Done done) override { done_ = std::move(done); }
  void OnTransferEnded() override { std::exchange(done_, nullptr); }

 private:
  Done done_;
};

class TransferQueueTest : public TransferTest {
 protected:
  // With this many places, only the sender's limit makes snapshots wait.
  void Open(const Options& first = FakeOptions(1), Options second = FakeOptions(2)) {
    second.incoming_snapshots_max = 1024;
    TransferTest::Open(first, second);
  }

  // Sends a snapshot of another group each time, unless `group_` is set.
  TransferOutcome* Send(std::unique_ptr<ContentReader> content, ContentTimeouts timeouts = {},
                        int64_t deadline_ns = kNever) {
    SnapshotView snapshot;
    snapshot.metadata = "metadata";
    MessageView message;
    message.type = MessageType::kSnap;
    message.snapshot = &snapshot;
    message.term = term_;
    TransferOutcome* const outcome = NewOutcome();
    call_ = a_->node()->SendSnapshot(2, group_.value_or(outcomes_.size()), message,
                                     std::move(content), deadline_ns, Record(outcome), timeouts);
    return outcome;
  }
  void FillWithSilentTransfers() {
    for (int i = 0; i < kTransfersMax; ++i) Send(std::make_unique<SilentReader>());
    cluster_.RunFor(100);
  }
  static ContentTimeouts Stall(int64_t ms) {
    ContentTimeouts timeouts;
    timeouts.stall = absl::Milliseconds(ms);
    return timeouts;
  }
  std::unique_ptr<ContentReader> Bytes() const { return ReadMemory(Content(), {}); }
  static const std::string& Content() {
    static const auto* const content = new std::string(TestContent(20000));
    return *content;
  }

  std::optional<GroupId> group_;
  uint64_t term_ = 1;
};

TEST_F(TransferQueueTest, AllSnapshotsArriveAlthoughTheyWaitLongerThanTheirStallTimeout) {
  Open();
  cluster_.network.SetBandwidth(FakeAddress(1), FakeAddress(2), 1000000);
  for (int i = 0; i < 300; ++i) Send(Bytes(), Stall(3000));
  ASSERT_TRUE(Ends(outcomes_.back().get(), 20000));
  ExpectNothingLeft();
  for (const auto& outcome : outcomes_) {
    ASSERT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  }
  EXPECT_TRUE(snapshots_ == std::vector<std::string>(300, Content()));
}

TEST_F(TransferQueueTest, WaitEndsWithStallDeadlineCancelAndStop) {
  Open();
  FillWithSilentTransfers();
  const TransferOutcome* const stalled = Send(Bytes(), Stall(1000));
  const TransferOutcome* const late = Send(Bytes(), {}, cluster_.network.now_ns() + 1000 * kMs);
  const TransferOutcome* const stopped = Send(Bytes());
  const TransferOutcome* const cancelled = Send(Bytes());
  cluster_.RunFor(900);
  EXPECT_EQ(a_->Describe().transfers.size(), outcomes_.size());
  a_->Cancel(call_);
  cluster_.RunFor(200);
  EXPECT_EQ(stalled->status, CallStatus::kDeadlineExceeded);
  EXPECT_EQ(late->status, CallStatus::kDeadlineExceeded);
  EXPECT_EQ(cancelled->status, CallStatus::kCancelled);
  a_->Stop();
  EXPECT_EQ(stopped->status, CallStatus::kNotSent);
  for (const auto& outcome : outcomes_) EXPECT_EQ(outcome->times, 1);
}

TEST_F(TransferQueueTest, LaterSnapshotReplacesAWaitingOneUnlessItsTermIsLower) {
  Open();
  FillWithSilentTransfers();
  group_ = 1000;
  term_ = 2;
  const TransferOutcome* const replaced = Send(Bytes());
  const TransferOutcome* const kept = Send(Bytes());
  term_ = 1;
  Send(Bytes());
  cluster_.RunFor(100);
  EXPECT_EQ(replaced->status, CallStatus::kSuperseded);
  EXPECT_EQ(kept->times, 0);
  a_->Stop();
}

TEST_F(TransferQueueTest, NumberOfWaitingCallsIsLimitedAndThatOfSnapshotsIsNot) {
  Open();
  FillWithSilentTransfers();
  std::vector<std::string> received;
  const TransferOutcome* const first = Copy("call", &received);
  for (int i = 0; i < 4096; ++i) Copy("call", &received);
  const TransferOutcome* const last = outcomes_.back().get();
  for (int i = 0; i < 5000; ++i) Send(ReadMemory("snapshot", {}));
  cluster_.RunFor(100);
  EXPECT_EQ(first->times, 0);
  EXPECT_EQ(last->times, 1);
  EXPECT_EQ(last->status, CallStatus::kNotSent);
  EXPECT_EQ(outcomes_.back()->times, 0);
  a_->Stop();
}

// Returns the CPU time of searches for a snapshot that none of `count` waiting ones replaces.
std::clock_t TimeOfSearchesAmong(CallId count) {
  const auto snapshot_of = [](GroupId group) {
    NewTransfer transfer;
    transfer.call = group;
    transfer.header.set_group(group);
    transfer.header.set_snapshot("message");
    return transfer;
  };
  WaitingTransfers waiting;
  for (GroupId group = 1; group <= count; ++group) waiting.AddNew(snapshot_of(group), 0);
  const NewTransfer other = snapshot_of(count + 1);
  const std::clock_t began = std::clock();
  for (int i = 0; i < 100000; ++i) EXPECT_FALSE(waiting.TakeReplacedBy(other).has_value());
  const std::clock_t ended = std::clock();
  EXPECT_TRUE(waiting.TakeReplacedBy(snapshot_of(count)).has_value());
  return ended - began;
}

TEST(WaitingTransfersTest, NewSnapshotIsNotComparedWithAllThatWait) {
  // Comparing each would take 256 times as long.
  EXPECT_LT(TimeOfSearchesAmong(4096), 50 * TimeOfSearchesAmong(16) + CLOCKS_PER_SEC / 20);
}

TEST_F(TransferQueueTest, AllSnapshotsArriveIfFewerCallsThanTransfersAreAllowed) {
  Options options = FakeOptions(1);
  options.calls_max = 32;
  Open(options);
  for (int i = 0; i < 300; ++i) Send(Bytes());
  cluster_.RunFor(20000);
  for (const auto& outcome : outcomes_) {
    ASSERT_EQ(outcome->times, 1);
    ASSERT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  }
  EXPECT_TRUE(snapshots_ == std::vector<std::string>(300, Content()));
}

TEST_F(TransferQueueTest, LargeSnapshotGoesOnAfterSomeOfItsCallsWereRefused) {
  Options options = FakeOptions(2);
  options.calls_max = 16;
  Open(FakeOptions(1), options);
  const std::string content = TestContent(6 << 20);
  const TransferOutcome* const outcome = Send(ReadMemory(content, {}));
  ASSERT_TRUE(Ends(outcome, 20000));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  EXPECT_TRUE(snapshots_ == std::vector<std::string>{content});
  a_->Stop();
}

TEST_F(TransferQueueTest, SnapshotThatWasRefusedDoesNotArriveAfterALaterOne) {
  Options options = FakeOptions(1);
  options.calls_max = 4;
  Open(options);
  for (int i = 0; i < 4; ++i) Send(std::make_unique<SilentReader>());
  group_ = 1000;
  const TransferOutcome* const earlier = Send(ReadMemory("earlier", {}));
  cluster_.RunFor(100);
  Send(Bytes());
  cluster_.RunFor(2000);
  EXPECT_EQ(earlier->status, CallStatus::kSuperseded);
  EXPECT_TRUE(snapshots_ == std::vector<std::string>{Content()});
  a_->Stop();
}

TEST_F(TransferQueueTest, AllTransfersToADeadNodeEndAfterOneMinute) {
  Open();
  b_->Kill();
  for (int i = 0; i < 300; ++i) Send(Bytes());
  cluster_.RunFor(50000);
  EXPECT_EQ(outcomes_.back()->times, 0);
  EXPECT_TRUE(Ends(outcomes_.back().get(), 15000));
  ExpectNothingLeft();
}

TEST_F(TransferQueueTest, TransfersOfEndedProcessesAreLimitedAndLeaveRoomForTheNextOne) {
  Open();
  for (int restart = 0; restart < 3; ++restart) {
    FillWithSilentTransfers();
    a_->Kill();
    a_ = cluster_.Add(1);
    a_->AddPeer(2);
    a_->Start();
    const TransferOutcome* const outcome = Send(Bytes());
    ASSERT_TRUE(Ends(outcome, 2000));
    EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
    cluster_.RunFor(100);
    EXPECT_EQ(b_->Describe().transfers.size(), size_t{kTransfersMax});
  }
}

TEST_F(TransferTest, SnapshotsThatStallOneAfterTheOtherLeaveCreditForAppends) {
  cluster_.network.SetDelay(FakeAddress(1), FakeAddress(2), 100 * kMs);
  Options receiver = FakeOptions(2);
  receiver.incoming_snapshots_max = 1024;
  receiver.memory_bytes_max = uint64_t{16} << 30;
  Open(FakeOptions(1), receiver);
  struct Keeper : ContentWriter {
    void Write(absl::string_view, Lease lease, Done done) override {
      kept->emplace_back(std::move(lease), std::move(done));
    }
    void Finish(Done) override {}
    std::vector<std::pair<Lease, Done>>* kept = nullptr;
  };
  std::vector<std::pair<Lease, ContentWriter::Done>> kept;
  b_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    auto writer = std::make_unique<Keeper>();
    writer->kept = &kept;
    return writer;
  };
  static const auto* const content = new std::string(16 << 20, 'x');
  for (GroupId group = 1; group <= 64; ++group) {
    SendSnapshot(ReadMemory(*content, {[](void*) {}, nullptr}), kNever, group);
    cluster_.RunFor(400);
  }
  EXPECT_EQ(kept.size(), 64u);
  EXPECT_LT(b_->Describe(1).leased_bytes, 40u << 20);
  ASSERT_EQ(a_->Send(2, 0, TestAppend(1, "entry").view()), SendResult::kAccepted);
  EXPECT_TRUE(cluster_.RunUntil([&] { return b_->raft.messages.size() == 1; }, 200));
}

}  // namespace
}  // namespace hawser
