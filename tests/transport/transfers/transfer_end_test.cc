// Tests that each transfer ends once at both nodes, and that nothing is left.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/test_messages.h"
#include "tests/transport/transfers/transfer_nodes.h"

namespace hawser {
namespace {

// Fails after some segments.
class BadReader : public ContentReader {
 public:
  void Read(Done done) override {
    if (++reads_ > 3) return std::move(done)(absl::DataLossError("bad disk"));
    std::move(done)(ContentSegment{"some bytes", {}});
  }

 private:
  int reads_ = 0;
};

// Never calls its callbacks.
class ForgetfulReader : public ContentReader {
 public:
  void Read(Done done) override {}
};

// Counts its instances.
class CountedWriter : public SlowWriter {
 public:
  CountedWriter(std::vector<Done>* waiting, int* count) : SlowWriter(waiting), count_(count) {
    ++*count_;
  }
  ~CountedWriter() override { --*count_; }

 private:
  int* const count_;
};

class TransferEndTest : public TransferTest {
 protected:
  // Makes node 2 accept snapshots with writers that wait for the test.
  void StoreSlowly() {
    b_->raft.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return std::make_unique<CountedWriter>(&waiting_, &writers_);
    };
  }

  // Starts a call with content, and returns when node 2 has a part of it.
  const TransferOutcome* StartCopy() {
    Open();
    const TransferOutcome* const outcome = Copy(Large(), &stored_);
    AwaitContent();
    return outcome;
  }
  void AwaitContent() {
    const auto arrives = [this] {
      const std::vector<TransferStatus> transfers = b_->Describe().transfers;
      return !transfers.empty() && transfers[0].bytes_received > 0;
    };
    EXPECT_TRUE(cluster_.RunUntil(arrives, 1000));
  }
  static const std::string& Large() {
    static const std::string content = TestContent(30 * 1000 * 1000);
    return content;
  }

  int writers_ = 0;
};

TEST_F(TransferEndTest, ErrorOfReaderEndsTransfer) {
  Open();
  const TransferOutcome* const outcome = SendSnapshot(std::make_unique<BadReader>());
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kCancelled);
  EXPECT_EQ(outcome->text, "cannot read the content: bad disk");
  const TransferOutcome* const forgotten = SendSnapshot(std::make_unique<ForgetfulReader>());
  ASSERT_TRUE(Ends(forgotten));
  EXPECT_EQ(forgotten->status, CallStatus::kCancelled);
  EXPECT_EQ(a_->Describe().peers[0].snapshots.failed, 2u);
  EXPECT_TRUE(snapshots_.empty());
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, ErrorOfWriterEndsTransfer) {
  Open();
  b_->raft.on_snapshot = [](NodeId, GroupId, const MessageView&) {
    return WriteMemory(1000000, [](const std::string&, ContentWriter::Done) {});
  };
  const std::string content = TestContent(2000000);
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kServerError);
  EXPECT_EQ(outcome->text, "the content has more than 1000000 bytes");
  // This writer drops the callback of Finish.
  const TransferOutcome* const dropped = SendSnapshot(ReadMemory("short", {}));
  ASSERT_TRUE(Ends(dropped));
  EXPECT_EQ(dropped->status, CallStatus::kServerError);
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, RefusedTransferEnds) {
  Open();
  b_->raft.on_snapshot = nullptr;
  const TransferOutcome* const snapshot = SendSnapshot(ReadMemory("content", {}));
  ASSERT_TRUE(Ends(snapshot));
  EXPECT_EQ(snapshot->status, CallStatus::kServerError);
  TransferOutcome* const unknown = NewOutcome();
  a_->node()->CallWithContent(2, "unknown", "", {}, kNever, Record(unknown));
  ASSERT_TRUE(Ends(unknown));
  EXPECT_EQ(unknown->status, CallStatus::kUnknownEndpoint);
  TransferOutcome* const other = NewOutcome();
  a_->node()->CallWithContent(2, "copy", "request", {}, kNever, Record(other));
  ASSERT_TRUE(Ends(other));
  EXPECT_EQ(other->status, CallStatus::kRequestError);
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, CancelledTransferEndsAtBothNodes) {
  Open();
  StoreSlowly();
  const std::string content = TestContent(10 * 1000 * 1000);
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  cluster_.RunFor(100);
  EXPECT_EQ(writers_, 1);
  a_->Cancel(call_);
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kCancelled);
  EXPECT_EQ(a_->Describe().peers[0].snapshots.failed, 0u);
  cluster_.RunFor(100);
  waiting_.clear();
  ExpectNothingLeft();
  EXPECT_EQ(writers_, 0);
}

TEST_F(TransferEndTest, CallThatItsCallerHasDrainedEndsAtReceiverAfterTheDrain) {
  const TransferOutcome* const outcome = StartCopy();
  a_->DrainPeer(2);
  cluster_.RunFor(3000);
  EXPECT_EQ(outcome->status, CallStatus::kUnavailable);
  a_->UpdatePeer(2, {FakeAddress(2)});
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, CallThatItsReceiverHasDrainedEndsThereAfterTheDrain) {
  const TransferOutcome* const outcome = StartCopy();
  b_->DrainPeer(1);
  cluster_.RunFor(3000);
  EXPECT_EQ(outcome->status, CallStatus::kUnavailable);
  b_->UpdatePeer(1, {FakeAddress(1)});
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, CallToRemovedPeerEndsThereWhenItIsAddedAgain) {
  const TransferOutcome* const outcome = StartCopy();
  a_->RemovePeer(2);
  cluster_.RunFor(3000);
  EXPECT_EQ(outcome->status, CallStatus::kUnavailable);
  a_->AddPeer(2);
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, CallWhoseHeaderHadNoResponseEndsAtPeerThatIsAddedAgain) {
  Open();
  const TransferOutcome* const outcome = Copy(Large(), &stored_);
  ASSERT_TRUE(cluster_.RunUntil([this] { return !b_->Describe().transfers.empty(); }, 1000));
  a_->RemovePeer(2);
  cluster_.RunFor(3000);
  EXPECT_EQ(outcome->status, CallStatus::kUnavailable);
  a_->AddPeer(2);
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, RefusedResetIsNotRepeatedAfterReceiverHasForgottenTheCall) {
  StartCopy();
  a_->DrainPeer(2);
  cluster_.RunFor(61000);
  const auto refused = a_->Describe(2).refused;
  ExpectNothingLeft();
  EXPECT_EQ(a_->Describe(2).refused, refused);
}

TEST_F(TransferEndTest, CallThatWasNeverSentCausesNoRepeatedReset) {
  Open();
  a_->DrainPeer(2);
  ASSERT_TRUE(Ends(Copy("content", &stored_)));
  const auto refused = a_->Describe(2).refused;
  ExpectNothingLeft();
  EXPECT_EQ(a_->Describe(2).refused, refused);
}

// An application can give up thousands of such calls, whose resets would fill calls_max.
TEST_F(TransferEndTest, CancelledCallToAbsentPeerCausesNoRepeatedReset) {
  Open();
  a_->AddPeer(3);
  TransferOutcome* const outcome = NewOutcome();
  const CallId call =
      a_->node()->CallWithContent(3, "copy", "request", {}, kNever, Record(outcome));
  cluster_.RunFor(20);
  a_->DrainPeer(3);
  a_->Cancel(call);
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kCancelled);
  const auto refused = a_->Describe(3).refused;
  cluster_.RunFor(3000);
  EXPECT_EQ(a_->Describe(3).refused, refused);
}

TEST_F(TransferEndTest, DrainedSnapshotContinuesWhenItIsSentAgain) {
  Open();
  const TransferOutcome* const first = SendSnapshot(ReadMemory(Large(), {}));
  AwaitContent();
  a_->DrainPeer(2);
  cluster_.RunFor(3000);
  EXPECT_EQ(first->status, CallStatus::kUnavailable);
  a_->UpdatePeer(2, {FakeAddress(2)});
  cluster_.RunFor(3000);
  b_->raft.on_snapshot = nullptr;  // Refuses a new start.
  ASSERT_TRUE(Ends(SendSnapshot(ReadMemory(Large(), {}))));
  ASSERT_EQ(snapshots_.size(), 1u);
  EXPECT_TRUE(snapshots_[0] == Large());
}

TEST_F(TransferEndTest, WriterThatNeverDrainsBlocksOnlyItsTransfer) {
  Open();
  StoreSlowly();
  const std::string content = TestContent(50 * 1000 * 1000);
  const int64_t deadline_ns = cluster_.network.now_ns() + int64_t{3000} * 1000000;
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}), deadline_ns);
  cluster_.RunFor(1000);
  EXPECT_EQ(waiting_.size(), 1u);
  EXPECT_LE(b_->Describe(1).leased_bytes, 5u * 1024 * 1024);
  ASSERT_EQ(a_->Send(2, 0, TestAppend(1).view()), SendResult::kAccepted);
  std::vector<std::string> received;
  const TransferOutcome* const other = Copy("other", &received);
  ASSERT_TRUE(Ends(other));
  EXPECT_EQ(other->status, CallStatus::kOk);
  EXPECT_EQ(b_->raft.messages.size(), 1u);
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kDeadlineExceeded);
  waiting_.clear();
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, RestartOfReceiverEndsTransfer) {
  Open();
  StoreSlowly();
  const std::string content = TestContent(10 * 1000 * 1000);
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  cluster_.RunFor(100);
  b_->Kill();
  waiting_.clear();
  b_ = cluster_.Add(2);
  Serve(b_);
  b_->AddPeer(1);
  b_->Start();
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kUnavailable);
  EXPECT_EQ(writers_, 0);
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, ReceiverForgetsTransferOfSenderThatHasRestarted) {
  Open();
  StoreSlowly();
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory("content", {}));
  cluster_.RunFor(100);
  a_->Kill();
  EXPECT_EQ(outcome->times, 1);
  EXPECT_EQ(outcome->status, CallStatus::kUnavailable);
  a_ = cluster_.Add(1);
  a_->AddPeer(2);
  a_->Start();
  waiting_.clear();
  cluster_.RunFor(50000);
  EXPECT_EQ(writers_, 1);
  cluster_.RunFor(20000);
  EXPECT_EQ(writers_, 0);
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, TransferWithSlowWriterLastsForLong) {
  Open();
  StoreSlowly();
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory("content", {}));
  cluster_.RunFor(300000);
  EXPECT_EQ(outcome->times, 0);
  ASSERT_EQ(waiting_.size(), 1u);
  std::move(waiting_[0])(absl::OkStatus());
  waiting_.clear();
  cluster_.RunFor(300000);
  ASSERT_EQ(waiting_.size(), 1u);
  std::move(waiting_[0])(absl::OkStatus());
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk);
  waiting_.clear();
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, SlowInstallationSurvivesLostLink) {
  Open();
  b_->raft.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
    return WriteMemory(100, [this](const std::string&, ContentWriter::Done done) {
      waiting_.push_back(std::move(done));
    });
  };
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory("content", {}));
  ASSERT_TRUE(cluster_.RunUntil([&] { return !waiting_.empty(); }));
  cluster_.network.Cut(a_->address(), b_->address());
  EXPECT_FALSE(Ends(outcome, 200000)) << outcome->text;
  std::move(waiting_[0])(absl::OkStatus());
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk);
  waiting_.clear();
  ExpectNothingLeft();
}

TEST_F(TransferEndTest, RemovedPeerEndsTransfer) {
  Open();
  StoreSlowly();
  const std::string content = TestContent(10 * 1000 * 1000);
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  cluster_.RunFor(100);
  a_->RemovePeer(2);
  ASSERT_TRUE(Ends(outcome));
  EXPECT_NE(outcome->status, CallStatus::kOk);
  EXPECT_TRUE(a_->Describe().transfers.empty());
}

TEST_F(TransferEndTest, CancelInsideDoneOfRefusedCallEndsTransferThatHasNotStarted) {
  Open();
  a_->Call(2, /*endpoint=*/"", "", 0, [this](CallResult) { a_->Cancel(call_); });
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory("content", {}));
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kCancelled);
}

}  // namespace
}  // namespace hawser
