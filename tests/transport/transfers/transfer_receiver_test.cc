// Tests that the receiver of a transfer responds as "Transfers" in docs/reference/wire_format.md
// says.

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "codec/raftpb_wire.h"
#include "tests/transport/transfers/one_table.h"

namespace hawser {
namespace {

using transport::v1::TransferHeader;
using transport::v1::TransferProgress;

// One call and its response.
struct Exchange : CallResponder::Sink {
  void Answer(uint64_t, CallStatus status, absl::string_view bytes, const MessageView*,
              Hold hold) override {
    response = status == CallStatus::kOk ? std::string(bytes) : Error(status, bytes);
    if (!hold.empty()) hold.release(hold.argument);
  }
  static std::string Error(CallStatus status, absl::string_view text) {
    return absl::StrCat(CallStatusName(status), ": ", text);
  }

  std::string request;
  std::string response = "none";
};

std::string ServerError(absl::string_view text) {
  return Exchange::Error(CallStatus::kServerError, text);
}

// The fields of a snapshot that decide whether it continues or replaces another one.
struct Snap {
  uint64_t index = 5;
  uint64_t term = 1;
  uint64_t from = 2;
  uint64_t to = 1;
  GroupId group = 7;
};

// The endpoint "get" responds with content.
class TransferReceiverTest : public OneTableTest {
 protected:
  TransferReceiverTest() {
    raft_.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return Content(/*sent=*/false, /*received=*/true).received;
    };
    const ContentHandler get = [this](const Caller&, absl::string_view) {
      return Content(/*sent=*/true, /*received=*/false);
    };
    EXPECT_TRUE(endpoints_.Add("get", get, {}).ok());
  }

  // Makes the call "hawser/<name>". The result changes when the response arrives.
  const std::string& Call(absl::string_view name, std::string request = "") {
    const auto& exchange = exchanges_.emplace_back(std::make_shared<Exchange>());
    exchange->request = std::move(request);
    table_->Serve({kPeer, false}, absl::StrCat("hawser/", name), exchange->request, Lease(),
                  CallResponder(exchange, 1));
    return exchange->response;
  }
  TransferProgress Progress(absl::string_view name, const TransferHeader& header) {
    return Parsed<TransferProgress>(Call(name, header.SerializeAsString()));
  }
  static TransferHeader HeaderOf(const Snap& snap) {
    MessageView message;
    message.type = MessageType::kSnap;
    message.index = snap.index;
    message.term = snap.term;
    message.from = snap.from;
    message.to = snap.to;
    TransferHeader header;
    header.mutable_snapshot()->resize(RaftpbSize(message));
    WriteRaftpb(message, header.mutable_snapshot()->data());
    header.set_group(snap.group);
    header.set_sends(true);
    header.set_skips(true);
    return header;
  }
  // Starts the transfer "a" of a snapshot, and sends "abc".
  void BeginSnapshot() {
    Progress("a/1/header/0", HeaderOf({}));
    EXPECT_EQ(Call("a/1/data/0", "abc"), "");
  }
  void BeginDownload(absl::string_view name, uint32_t data_bytes_max) {
    TransferHeader header;
    header.set_endpoint("get");
    header.set_accepts(true);
    header.set_data_bytes_max(data_bytes_max);
    Progress(name, header);
  }

  const std::string other_attempt_ =
      Exchange::Error(CallStatus::kRequestError, "another attempt is expected");
  std::deque<std::shared_ptr<Exchange>> exchanges_;
};

TEST_F(TransferReceiverTest, NextAttemptLearnsWhatHasArrived) {
  BeginSnapshot();
  const TransferProgress progress = Progress("a/2/header/0", HeaderOf({}));
  EXPECT_EQ(progress.received(), 3u);
  EXPECT_EQ(progress.mac(), MacOf(progress.mac_key(), "abc"));
  EXPECT_FALSE(progress.finished());
  EXPECT_EQ(Call("a/2/trailer/3", TrailerOf("abc")), "");
  EXPECT_TRUE(Progress("a/3/header/0", HeaderOf({})).finished());
  EXPECT_EQ(Call("a/3/trailer/3", TrailerOf("abc")), "");
  EXPECT_EQ(application_.finishes, 1);
}

TEST_F(TransferReceiverTest, EachSnapshotHasItsOwnKey) {
  Snap other;
  ++other.group;
  EXPECT_NE(Progress("a/1/header/0", HeaderOf({})).mac_key(),
            Progress("b/1/header/0", HeaderOf(other)).mac_key());
}

// Released builds announce with field 10 that they compare a hash without a key.
TEST_F(TransferReceiverTest, SenderThatChecksNoMacStartsAtTheBeginning) {
  BeginSnapshot();
  TransferHeader header = HeaderOf({});
  header.clear_skips();
  const std::string& response = Call("b/1/header/0", header.SerializeAsString() + "\x50\x01");
  EXPECT_EQ(Parsed<TransferProgress>(response).received(), 0u);
  EXPECT_EQ(Call("b/1/data/0", "abc"), "");
  EXPECT_EQ(Call("b/1/trailer/3", TrailerOf("abc")), "");
  EXPECT_EQ(application_.finishes, 1);
}

// Without bytes, the MAC is the AES of the IV and the counter 1.
TEST(ContentMacTest, ValueIsGmacHoweverTheBytesAreDivided) {
  const std::string key(16, '\0');
  EXPECT_EQ(absl::BytesToHexString(MacOf(key, "")), "58e2fccefa7e3061367f1d57a4e7455a");
  const std::unique_ptr<ContentMac> mac = ContentMac::WithKey(key);
  std::string bytes;
  for (const char* const segment : {"abc", "a segment that is longer than a block", "d"}) {
    mac->Add(segment);
    bytes += segment;
    EXPECT_EQ(mac->value(), MacOf(key, bytes));
  }
  EXPECT_NE(mac->value(), MacOf(key, ""));
}

TEST_F(TransferReceiverTest, OtherAttemptsAndOffsetsAreRefused) {
  BeginSnapshot();
  Progress("a/2/header/0", HeaderOf({}));
  EXPECT_EQ(Call("a/1/data/3", "d"), other_attempt_);
  EXPECT_EQ(Call("a/2/data/4", "e"), other_attempt_);
  EXPECT_EQ(Call("a/1/alive/0"), other_attempt_);
  EXPECT_EQ(Call("a/2/alive/0"), "");
  EXPECT_EQ(application_.written, "abc");
}

TEST_F(TransferReceiverTest, UnknownTransferIsNotResumed) {
  TransferHeader header = HeaderOf({});
  header.set_resumes(true);
  EXPECT_TRUE(Progress("a/2/header/0", header).unknown());
}

TEST_F(TransferReceiverTest, ContentThatDoesNotMatchTrailerIsNotFinished) {
  BeginSnapshot();
  EXPECT_EQ(Call("a/1/trailer/3", TrailerOf("abcd")), ServerError("the content is incomplete"));
  Call("a/1/reset/0");
  BeginSnapshot();
  EXPECT_EQ(Call("a/1/trailer/3", TrailerOf("abd")),
            ServerError("the checksum of the content is wrong"));
  EXPECT_EQ(application_.finishes, 0);
}

TEST_F(TransferReceiverTest, ContentWaitsForSlowWriter) {
  BeginSnapshot();
  application_.writes_wait = true;
  Call("a/1/data/3", "d");
  Call("a/1/data/4", "e");
  const std::string& last = Call("a/1/data/5", "f");
  EXPECT_EQ(application_.written, "abcd");
  EXPECT_EQ(last, "none");
  ResumeWriter();
  EXPECT_EQ(application_.written, "abcdef");
  EXPECT_EQ(last, "");
}

TEST_F(TransferReceiverTest, ReadsGetAsMuchAsCallerAccepts) {
  BeginDownload("a/1/header/0", 4);
  const std::string& first = Call("a/1/read/0");
  Provide("012345");
  Provide("");
  EXPECT_EQ(first, "0123");
  EXPECT_EQ(Call("a/1/read/4"), "45");
  EXPECT_EQ(Call("a/1/read/6"), "");
  EXPECT_EQ(Call("a/1/result/6"), TrailerOf("012345"));
}

TEST_F(TransferReceiverTest, WindowIsAnnouncedWhenItChanges) {
  options_.memory_bytes_max = 16 << 20;
  Open();
  EXPECT_EQ(Progress("a/1/header/0", HeaderOf({})).window_bytes(), 512u << 10);
  EXPECT_EQ(Call("a/1/data/0", "abc"), "");
  Snap other;
  other.group = 8;
  Progress("b/1/header/0", HeaderOf(other));
  EXPECT_EQ(Parsed<TransferProgress>(Call("a/1/data/3", "def")).window_bytes(), 256u << 10);
}

TEST_F(TransferReceiverTest, WindowLeavesLeasedMemoryForAppends) {
  options_.leased_bytes_max = 20 << 20;
  Open();
  EXPECT_EQ(Progress("a/1/header/0", HeaderOf({})).window_bytes(), 5u << 20);
  Snap other;
  other.group = 8;
  EXPECT_EQ(Progress("b/1/header/0", HeaderOf(other)).window_bytes(), 5u << 19);
}

TEST_F(TransferReceiverTest, OpenReadsAreAnsweredBeyondTheWindow) {
  options_.memory_bytes_max = 1 << 20;
  Open();
  static const std::string segment(60000, 's');  // Is lent until the table is destroyed.
  BeginDownload("a/1/header/0", 60000);
  Call("a/1/read/0");
  const std::string& second = Call("a/1/read/0");
  Provide(segment);
  Provide(segment);
  EXPECT_TRUE(second == segment);
}

TEST_F(TransferReceiverTest, ReadOfEarlierAttemptGetsNoContent) {
  BeginDownload("a/1/header/0", 4);
  Call("a/1/read/0");
  BeginDownload("a/2/header/0", 4);
  const std::string& read = Call("a/2/read/0");
  Provide("abc");
  EXPECT_EQ(read, "abc");
}

TEST_F(TransferReceiverTest, CallerGetsErrorOfReader) {
  BeginDownload("a/1/header/0", 4);
  const std::string& read = Call("a/1/read/0");
  ASSERT_TRUE(application_.read != nullptr);
  std::exchange(application_.read, nullptr)(absl::DataLossError("bad disk"));
  EXPECT_EQ(read, ServerError("bad disk"));
}

TEST_F(TransferReceiverTest, RateOfResponsesIsLimited) {
  options_.content_bytes_per_s_max = 4;
  Open();
  BeginDownload("a/1/header/0", 4);
  Call("a/1/read/0");
  const std::string& second = Call("a/1/read/0");
  Provide("01234567");
  RunFor(900);
  EXPECT_EQ(second, "none");
  RunFor(100);
  EXPECT_EQ(second, "4567");
}

TEST_F(TransferReceiverTest, TransferIsForgotten60SecondsAfterItsLastCall) {
  Progress("a/1/header/0", HeaderOf({}));
  table_->Tick();
  RunFor(59000);
  EXPECT_EQ(Call("a/1/alive/0"), "");
  RunFor(59999);
  EXPECT_EQ(application_.writers, 1);
  RunFor(1);
  EXPECT_EQ(application_.writers, 0);
  Progress("b/1/header/0", HeaderOf({}));
  RunFor(60000);
  EXPECT_EQ(application_.writers, 0);
}

TEST_F(TransferReceiverTest, StatusShowsNameAndAgeOfTransfers) {
  BeginSnapshot();
  RunFor(500);
  BeginDownload("b/1/header/0", 4);
  const TransportStatus& status = Describe();
  ASSERT_EQ(status.transfers.size(), 2u);
  EXPECT_EQ(status.transfers[0].name, "snapshot");
  EXPECT_EQ(status.transfers[0].since_ms, 500);
  EXPECT_EQ(status.transfers[1].name, "get");
}

TEST_F(TransferReceiverTest, EqualSnapshotOfNextLeaderTakesOver) {
  BeginSnapshot();
  Snap next;
  next.term = 2;
  next.from = 3;
  EXPECT_EQ(Progress("b/1/header/0", HeaderOf(next)).received(), 3u);
  ASSERT_EQ(Describe().transfers.size(), 1u);
  EXPECT_EQ(Describe().transfers[0].bytes_received, 3u);
}

TEST_F(TransferReceiverTest, OtherSnapshotEndsCallsThatWaitAndIsLogged) {
  BeginSnapshot();
  application_.writes_wait = true;
  const std::string& waiting = Call("a/1/data/3", "d");
  Snap other;
  other.index = 6;
  EXPECT_EQ(Progress("b/1/header/0", HeaderOf(other)).received(), 0u);
  EXPECT_EQ(waiting, ServerError("node 2 has sent another snapshot"));
  ASSERT_EQ(log_.size(), 1u);
  EXPECT_NE(log_[0].find("of group 7 from node 2 ends after 4 bytes"), std::string::npos);
}

TEST_F(TransferReceiverTest, FirstRefusedSnapshotIsLogged) {
  raft_.on_snapshot = nullptr;
  Call("a/1/header/0", HeaderOf({}).SerializeAsString());
  ASSERT_EQ(log_.size(), 1u);
  EXPECT_NE(log_[0].find("refused a snapshot of group 7 from node 2"), std::string::npos);
  Call("b/1/header/0", HeaderOf({}).SerializeAsString());
  EXPECT_EQ(log_.size(), 1u);
}

TEST_F(TransferReceiverTest, ShutdownDestroysWriters) {
  BeginSnapshot();
  table_->Shutdown();
  EXPECT_EQ(application_.writers, 0);
}

TEST_F(TransferReceiverTest, WriterGetsNothingAfterFinish) {
  ContentLimits limits(&turn_);
  const auto sink = std::make_shared<ContentSink>(Content(false, true).received, Relay(), &limits,
                                                  TransferSubject());
  sink->Write("0123", {}, [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  sink->Finish(4, ChecksumOf("0123"), [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  absl::Status late;
  sink->Write("45", {}, [&](const absl::Status& status) { late = status; });
  EXPECT_TRUE(absl::IsDataLoss(late));
  EXPECT_EQ(application_.written, "0123");
  EXPECT_EQ(sink->received(), 4u);
}

}  // namespace
}  // namespace hawser
