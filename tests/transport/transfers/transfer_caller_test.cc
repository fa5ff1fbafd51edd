// Tests that the caller of a transfer makes the calls of "Transfers" in
// docs/reference/wire_format.md.

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/transport/transfers/one_table.h"

namespace hawser {
namespace {

using transport::v1::TransferHeader;
using transport::v1::TransferProgress;

class TransferCallerTest : public OneTableTest {
 protected:
  CallId Start(TransferHeader header, CallContent content, int64_t deadline_ns = kNever) {
    const CallId call = ++last_call_;
    table_->Start({call, kPeer, std::move(header), std::move(content), deadline_ns,
                   [this, call](CallResult result) { ended_[call] = result.status; }});
    return call;
  }
  CallId StartSnapshot(int64_t deadline_ns = kNever) {
    TransferHeader header;
    header.set_group(7);
    header.set_snapshot("\x08\x07");
    return Start(header, Content(/*sent=*/true, /*received=*/false), deadline_ns);
  }
  CallId StartDownload() { return Start({}, Content(/*sent=*/false, /*received=*/true)); }

  // Returns the names of the calls without a result.
  std::string OpenCalls() const {
    std::string names;
    for (const MadeCall& call : calls_) {
      absl::StrAppend(&names, names.empty() ? "" : " ", call.name);
    }
    return names;
  }
  // Ends the oldest call.
  void Respond(absl::string_view response = "", CallStatus status = CallStatus::kOk) {
    ASSERT_FALSE(calls_.empty());
    CallDone done = std::move(calls_.front().done);
    calls_.pop_front();
    CallResult result;
    result.status = status;
    (status == CallStatus::kOk ? result.response : result.text) = response;
    std::move(done)(std::move(result));
  }
  // Responds to "header" as a receiver that has `received` and accepts 4 bytes in a call.
  void RespondToHeader(absl::string_view received = "", bool finished = false) {
    TransferProgress progress;
    progress.set_received(received.size());
    progress.set_mac_key("0123456789abcdef");
    progress.set_mac(MacOf(progress.mac_key(), received));
    progress.set_finished(finished);
    progress.set_data_bytes_max(4);
    Respond(progress.SerializeAsString());
  }
  void LoseLink() {
    for (size_t left = calls_.size(); left > 0; --left) Respond("", CallStatus::kUnavailable);
  }
  // Ends the turn, and returns the status of the call if it has ended.
  std::string Outcome(CallId call) {
    turn_.RunWorkAtEnd();
    return ended_.count(call) == 0 ? "" : CallStatusName(ended_[call]);
  }
  void ExpectEnded(CallId call, CallStatus status) {
    EXPECT_EQ(Outcome(call), CallStatusName(status));
  }

  CallId last_call_ = 0;
  std::map<CallId, CallStatus> ended_;
};

TEST_F(TransferCallerTest, SnapshotIsSentInCallsOfTheSizeThatReceiverAccepts) {
  const CallId call = StartSnapshot();
  ASSERT_EQ(OpenCalls(), "1/header/0");
  EXPECT_TRUE(Parsed<TransferHeader>(calls_[0].request).skips());
  RespondToHeader();
  Provide("0123456789", /*total_bytes=*/10);
  Provide("");
  ASSERT_EQ(OpenCalls(), "1/data/0 1/data/4 1/data/8 1/trailer/10");
  EXPECT_EQ(calls_[1].request, "4567");
  EXPECT_EQ(calls_[3].request, TrailerOf("0123456789"));
  Respond();
  EXPECT_EQ(Describe().transfers.at(0).bytes_sent, 4u);
  EXPECT_EQ(Describe().transfers.at(0).bytes_total, 10u);
  for (int i = 0; i < 3; ++i) Respond();
  ExpectEnded(call, CallStatus::kOk);
  EXPECT_EQ(OpenCalls(), "1/reset/0");
  EXPECT_EQ(holds_.released(), 2);
  EXPECT_TRUE(Describe().transfers.empty());
  EXPECT_EQ(Describe().peers[0].snapshots.handled, 1u);
}

TEST_F(TransferCallerTest, WindowOfTheReceiverLimitsWhatIsUnwritten) {
  StartSnapshot();
  RespondToHeader();
  Provide("0123");
  TransferProgress progress;
  progress.set_window_bytes(3);
  Respond(progress.SerializeAsString());
  Provide("456789");
  ASSERT_EQ(OpenCalls(), "1/data/4");
  EXPECT_EQ(calls_[0].request, "456");
  Respond();
  EXPECT_EQ(OpenCalls(), "1/data/7");
}

TEST_F(TransferCallerTest, NextAttemptSendsWhatReceiverLacks) {
  const CallId call = StartSnapshot();
  RespondToHeader();
  Provide("0123456789");
  Provide("");
  LoseLink();
  ASSERT_EQ(OpenCalls(), "2/header/0");
  EXPECT_TRUE(Parsed<TransferHeader>(calls_[0].request).resumes());
  RespondToHeader("0123");
  ASSERT_EQ(OpenCalls(), "2/data/4 2/data/8 2/trailer/10");
  EXPECT_EQ(calls_[2].request, TrailerOf("0123456789"));
  LoseLink();
  RespondToHeader("0123456789", /*finished=*/true);
  EXPECT_EQ(OpenCalls(), "3/reset/0");
  ExpectEnded(call, CallStatus::kOk);
}

TEST_F(TransferCallerTest, ContentThatReceiverHasIsSkipped) {
  StartSnapshot();
  RespondToHeader("012345");
  Provide("0123");
  EXPECT_EQ(OpenCalls(), "");
  EXPECT_EQ(holds_.released(), 1);
  Provide("456789");
  Provide("");
  ASSERT_EQ(OpenCalls(), "1/data/6 1/trailer/10");
  EXPECT_EQ(calls_[1].request, TrailerOf("0123456789"));
}

TEST_F(TransferCallerTest, OtherContentAtReceiverEndsTransfer) {
  const CallId call = StartSnapshot();
  RespondToHeader("abcd");
  Provide("0123456789");
  ExpectEnded(call, CallStatus::kUnavailable);
  EXPECT_EQ(OpenCalls(), "1/reset/0");
}

TEST_F(TransferCallerTest, ReadsTellWhatHasArrived) {
  options_.calls_max = 8;
  const CallId call = StartDownload();
  EXPECT_EQ(Parsed<TransferHeader>(calls_.at(0).request).data_bytes_max(), kTransferBytesMax);
  RespondToHeader();
  ASSERT_EQ(OpenCalls(), "1/read/0 1/read/0") << "a quarter of the calls";
  Respond("abc");
  ASSERT_EQ(OpenCalls(), "1/read/0 1/read/3");
  LoseLink();
  EXPECT_EQ(Parsed<TransferHeader>(calls_.at(0).request).received(), 3u);
  RespondToHeader();
  Respond("");
  Respond("");
  ASSERT_EQ(OpenCalls(), "2/result/3");
  Respond(TrailerOf("abc"));
  ExpectEnded(call, CallStatus::kOk);
  EXPECT_EQ(application_.written, "abc");
}

TEST_F(TransferCallerTest, ReadsLeaveLeasedMemoryForAppends) {
  options_.leased_bytes_max = 4 * kTransferBytesMax;
  StartDownload();
  RespondToHeader();
  EXPECT_EQ(OpenCalls(), "1/read/0");
}

TEST_F(TransferCallerTest, WrittenContentMakesRoomForMore) {
  options_.calls_max = 1;
  StartDownload();
  RespondToHeader();
  const std::string part(kTransferBytesMax, 'p');
  for (uint64_t bytes = 0; bytes < kContentWindowBytes + part.size(); bytes += part.size()) {
    ASSERT_EQ(OpenCalls(), absl::StrCat("1/read/", bytes));
    Respond(part);
    application_.written.clear();
  }
}

TEST_F(TransferCallerTest, ReaderIsAheadWhileCallsWait) {
  options_.calls_max = 1;
  StartSnapshot();
  RespondToHeader();
  for (int i = 0; i < 3; ++i) Provide("abc");
  EXPECT_EQ(OpenCalls(), "1/data/0");
  EXPECT_EQ(application_.reads, 4);
}

TEST_F(TransferCallerTest, TrailerFollowsLastDataCallThatIsAllowed) {
  options_.calls_max = 1;
  StartSnapshot();
  RespondToHeader();
  Provide("abc");
  Provide("");
  EXPECT_EQ(OpenCalls(), "1/data/0 1/trailer/3");
}

TEST_F(TransferCallerTest, TransfersShare64MiBForReadingAhead) {
  static const auto* const mebibyte = new std::string(1024 * 1024, 'm');
  application_.endless = *mebibyte;
  options_.calls_max = 1;
  for (int i = 0; i < 32; ++i) StartSnapshot();
  for (int i = 0; i < 32; ++i) RespondToHeader();
  EXPECT_EQ(application_.reads, 64);
  for (CallId call = 1; call <= 32; ++call) table_->Cancel(call);
  turn_.RunWorkAtEnd();
  calls_.clear();
  application_.reads = 0;
  StartSnapshot();
  RespondToHeader();
  EXPECT_EQ(application_.reads, 4) << "the limit of one transfer";
}

TEST_F(TransferCallerTest, IdleTransferMakesOneAliveCallAtATime) {
  StartSnapshot();
  RespondToHeader();
  table_->Tick();
  RunFor(9999);
  EXPECT_EQ(OpenCalls(), "");
  RunFor(1);
  EXPECT_EQ(OpenCalls(), "1/alive/0");
  RunFor(30000);
  EXPECT_EQ(OpenCalls(), "1/alive/0");
  Respond();
  RunFor(10000);
  EXPECT_EQ(OpenCalls(), "1/alive/0");
}

TEST_F(TransferCallerTest, SnapshotFailsAtItsDeadlineAndIsLogged) {
  const CallId call = StartSnapshot(turn_.now_ns() + 3000 * kMs);
  RunFor(2999);
  EXPECT_EQ(Outcome(call), "");
  RunFor(1);
  ExpectEnded(call, CallStatus::kDeadlineExceeded);
  EXPECT_EQ(Describe().peers[0].snapshots.failed, 1u);
  ASSERT_EQ(log_.size(), 1u);
  EXPECT_NE(log_[0].find("a snapshot of group 7 for node 2 has failed"), std::string::npos);
}

TEST_F(TransferCallerTest, CancelledSnapshotEndsAtOnceAndIsNoFailure) {
  const CallId call = StartSnapshot();
  EXPECT_TRUE(table_->Cancel(call));
  ExpectEnded(call, CallStatus::kCancelled);
  EXPECT_FALSE(table_->Cancel(call));
  EXPECT_EQ(Describe().peers[0].snapshots.failed, 0u);
  EXPECT_TRUE(log_.empty());
}

TEST_F(TransferCallerTest, TransferAboveLimitMakesNoCall) {
  for (int i = 0; i <= kTransfersMax; ++i) EXPECT_EQ(Outcome(StartDownload()), "");
  EXPECT_EQ(calls_.size(), size_t{kTransfersMax});
}

TEST_F(TransferCallerTest, HeaderIsRepeatedLaterIfTheReceiverHasNoRoom) {
  const CallId call = StartDownload();
  CallResult result;
  result.status = CallStatus::kServerError;
  result.text = "too many transfers";
  CallDone done = std::move(calls_.front().done);
  calls_.pop_front();
  std::move(done)(std::move(result));
  RunFor(100);
  EXPECT_TRUE(calls_.empty());
  RunFor(200);
  EXPECT_EQ(OpenCalls(), "2/header/0");
  EXPECT_EQ(Outcome(call), "");
}

TEST_F(TransferCallerTest, SnapshotWithoutAPlaceIsOfferedAgainWithoutARead) {
  const CallId call = StartSnapshot();
  CallResult result;
  result.status = CallStatus::kServerError;
  result.text = "too many transfers";
  CallDone done = std::move(calls_.front().done);
  calls_.pop_front();
  std::move(done)(std::move(result));
  RunFor(90);
  EXPECT_TRUE(calls_.empty());
  RunFor(20);
  EXPECT_EQ(OpenCalls(), "1/header/0");
  EXPECT_EQ(application_.reads, 0);
  EXPECT_EQ(Outcome(call), "");
}

TEST_F(TransferCallerTest, NoCallIsMadeAfterShutdown) {
  const CallId call = StartSnapshot();
  table_->Shutdown();
  ExpectEnded(call, CallStatus::kUnavailable);
  ExpectEnded(StartSnapshot(), CallStatus::kNotSent);
  EXPECT_EQ(OpenCalls(), "1/header/0");
}

TEST_F(TransferCallerTest, NoCodeOfTheApplicationRunsInsideCancel) {
  const CallId call = StartDownload();
  RespondToHeader();
  ASSERT_TRUE(table_->Cancel(call));
  EXPECT_TRUE(ended_.empty());
  EXPECT_EQ(application_.writers, 1);
  ExpectEnded(call, CallStatus::kCancelled);
  EXPECT_EQ(application_.writers, 0);
}

// Receivers of earlier versions would add the rest to the content that they have finished.
TEST_F(TransferCallerTest, ContentThatIsLongerThanFinishedOneIsNotSent) {
  for (const absl::string_view finished : {"", "0123"}) {
    const CallId call = StartSnapshot();
    RespondToHeader(finished, /*finished=*/true);
    Provide("0123456789");
    ExpectEnded(call, CallStatus::kUnavailable);
    EXPECT_EQ(OpenCalls(), "1/reset/0");
    Respond();
  }
}

}  // namespace
}  // namespace hawser
