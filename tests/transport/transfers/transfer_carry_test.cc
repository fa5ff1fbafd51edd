// Tests that content arrives unchanged, whatever happens to the links.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/transport/transfers/transfer_nodes.h"

namespace hawser {
namespace {

class TransferCarryTest : public TransferTest {};

TEST_F(TransferCarryTest, SnapshotArrives) {
  Open();
  const std::string content = TestContent(10 * 1000 * 1000);
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  ASSERT_EQ(snapshots_.size(), 1u);
  EXPECT_TRUE(snapshots_[0] == content);
  ExpectNothingLeft();
}

TEST_F(TransferCarryTest, MemoryWithoutAHoldCanChangeAtOnce) {
  Open();
  const std::string content = TestContent(3 * 1000 * 1000);
  std::string buffer = content;
  std::unique_ptr<ContentReader> reader = ReadMemory(buffer, {});
  buffer.assign(buffer.size(), 'x');
  ASSERT_TRUE(Ends(SendSnapshot(std::move(reader))));
  ASSERT_EQ(snapshots_.size(), 1u);
  EXPECT_TRUE(snapshots_[0] == content);
  ExpectNothingLeft();
}

TEST_F(TransferCarryTest, ReaderWithoutHoldsCanReuseItsBuffer) {
  struct Reader : ContentReader {
    void Read(Done done) override {
      buffer.assign(next <= 'c' ? 4 : 0, next);
      ++next;
      std::move(done)(ContentSegment{buffer, {}});
    }
    std::string buffer;
    char next = 'a';
  };
  Open();
  ASSERT_TRUE(Ends(SendSnapshot(std::make_unique<Reader>())));
  ASSERT_EQ(snapshots_.size(), 1u);
  EXPECT_EQ(snapshots_[0], "aaaabbbbcccc");
  ExpectNothingLeft();
}

TEST_F(TransferCarryTest, CallSendsAndReceivesContent) {
  Open();
  const std::string content = TestContent(3 * 1000 * 1000);
  served_ = TestContent(5 * 1000 * 1000 + 1);
  std::vector<std::string> received;
  const TransferOutcome* const outcome = Copy(content, &received);
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  ASSERT_EQ(stored_.size(), 1u);
  EXPECT_TRUE(stored_[0] == content);
  ASSERT_EQ(received.size(), 1u);
  EXPECT_TRUE(received[0] == served_);
  ExpectNothingLeft();
}

TEST_F(TransferCarryTest, EmptyContentArrives) {
  Open();
  std::vector<std::string> received;
  const TransferOutcome* const outcome = Copy("", &received);
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  EXPECT_EQ(stored_, std::vector<std::string>{""});
  EXPECT_EQ(received, std::vector<std::string>{""});
  ExpectNothingLeft();
}

// Provides one byte at a time.
class ByteReader : public ContentReader {
 public:
  explicit ByteReader(absl::string_view content) : left_(content) {}
  void Read(Done done) override {
    const absl::string_view byte = left_.substr(0, 1);
    left_.remove_prefix(byte.size());
    std::move(done)(ContentSegment{byte, {}});
  }

 private:
  absl::string_view left_;
};

TEST_F(TransferCarryTest, SmallSegmentsUseFewCalls) {
  Options options = FakeOptions(1);
  options.calls_max = 8;
  Open(options);
  const std::string content = TestContent(10000);
  const TransferOutcome* const outcome = SendSnapshot(std::make_unique<ByteReader>(content));
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  ASSERT_EQ(snapshots_.size(), 1u);
  EXPECT_TRUE(snapshots_[0] == content);
}

TEST_F(TransferCarryTest, TransferContinuesAfterLinkWasLost) {
  Open();
  const std::string content = TestContent(8 * 1000 * 1000);
  served_ = TestContent(7 * 1000 * 1000);
  for (int i = 0; i < 20; ++i) {
    std::vector<std::string> received;
    stored_.clear();
    cluster_.network.CutAfterFrames(a_->address(), b_->address(), 1 + 7 * i);
    const TransferOutcome* const outcome = Copy(content, &received);
    ASSERT_TRUE(Ends(outcome)) << i;
    EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
    ASSERT_EQ(stored_.size(), 1u);
    EXPECT_TRUE(stored_[0] == content);
    ASSERT_EQ(received.size(), 1u);
    EXPECT_TRUE(received[0] == served_);
  }
  EXPECT_GE(a_->Describe(2).connects, 20u);
  ExpectNothingLeft();
}

TEST_F(TransferCarryTest, TransferContinuesOnOtherKindOfLink) {
  FakeNodeParts parts;
  parts.rdma_ports = 1;
  Open(FakeOptions(1), FakeOptions(2), parts);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).link == LinkKind::kRdma; }));
  const std::string content = TestContent(20 * 1000 * 1000);
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  ASSERT_TRUE(cluster_.RunUntil([&] {
    const TransportStatus status = a_->Describe();
    return !status.transfers.empty() && status.transfers[0].bytes_sent > 5 * 1000 * 1000;
  }));
  cluster_.network.Cut(a_->address() + "/rdma", b_->address() + "/rdma");
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  ASSERT_EQ(snapshots_.size(), 1u);
  EXPECT_TRUE(snapshots_[0] == content);
  EXPECT_EQ(a_->Describe(2).fallbacks, 1u);
  ExpectNothingLeft();
}

TEST_F(TransferCarryTest, RateIsLimited) {
  Options options = FakeOptions(1);
  options.content_bytes_per_s_max = 10 * 1000 * 1000;
  Open(options);
  const std::string content = TestContent(5 * 1000 * 1000);
  const int64_t before_ms = cluster_.now_ms();
  const TransferOutcome* const outcome = SendSnapshot(ReadMemory(content, {}));
  ASSERT_TRUE(Ends(outcome));
  EXPECT_EQ(outcome->status, CallStatus::kOk) << outcome->text;
  EXPECT_GE(cluster_.now_ms() - before_ms, 450);
  EXPECT_LE(cluster_.now_ms() - before_ms, 550);
}

}  // namespace
}  // namespace hawser
