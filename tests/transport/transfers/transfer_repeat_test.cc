// Tests snapshots that are sent again, and snapshots that follow each other.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/transport/transfers/transfer_nodes.h"
#include "transport/stream/turn.h"
#include "transport/transfers/content_checksum.h"

namespace hawser {
namespace {

// Much more than the 4 MiB that can be under way.
constexpr size_t kBytes = 12 * 1000 * 1000;

class TransferRepeatTest : public TransferTest {
 protected:
  TransferRepeatTest() : content_(TestContent(kBytes)) {}

  // Limits the bandwidth, so that the tests can act while a snapshot is sent.
  void OpenSlowly() {
    Open();
    third_ = Join(3);
    b_->AddPeer(3);
    for (const NodeId from : {1, 3}) {
      cluster_.network.SetBandwidth(FakeAddress(from), FakeAddress(2), 10 * 1000 * 1000);
    }
  }
  // Starts a node that sends to node 2.
  FakeNode* Join(NodeId id) {
    FakeNode* const node = cluster_.Add(id);
    node->AddPeer(2);
    node->Start();
    return node;
  }
  TransferOutcome* Send(FakeNode* from, uint64_t index, uint64_t term,
                        std::unique_ptr<ContentReader> content) {
    SnapshotView snapshot;
    snapshot.metadata = "metadata";
    MessageView message;
    message.type = MessageType::kSnap;
    message.from = from->id();
    message.to = 2;
    message.index = index;
    message.term = term;
    message.snapshot = &snapshot;
    TransferOutcome* const outcome = NewOutcome();
    from->node()->SendSnapshot(2, 7, message, std::move(content), kNever, Record(outcome));
    return outcome;
  }
  // Waits until node 2 has received half of a snapshot.
  void AwaitHalf() {
    ASSERT_TRUE(cluster_.RunUntil([&] {
      for (const TransferStatus& transfer : b_->Describe().transfers) {
        if (transfer.bytes_received > kBytes / 2) return true;
      }
      return false;
    }));
  }
  static uint64_t BytesSent(const FakeNode* node) { return node->Describe(2).frame_bytes_sent; }
  void ExpectStored(const std::string& content) {
    ASSERT_EQ(snapshots_.size(), 1u);
    EXPECT_TRUE(snapshots_[0] == content);
    ExpectNothingLeft();
  }

  const std::string content_;
  FakeNode* third_ = nullptr;
};

TEST_F(TransferRepeatTest, SnapshotThatIsSentAgainContinues) {
  OpenSlowly();
  const TransferOutcome* const first = Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  EXPECT_EQ(a_->Describe().transfers[0].bytes_total, kBytes);
  const TransferOutcome* const again = Send(a_, 5, 2, ReadMemory(content_, {}));
  ASSERT_TRUE(Ends(again));
  EXPECT_EQ(again->status, CallStatus::kOk) << again->text;
  EXPECT_EQ(first->status, CallStatus::kSuperseded);
  // What was under way when the snapshot was sent again arrives twice.
  EXPECT_LE(BytesSent(a_), kBytes * 3 / 2);
  ExpectStored(content_);
}

TEST_F(TransferRepeatTest, SnapshotContinuesAfterSenderHasRestarted) {
  OpenSlowly();
  Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  a_->Kill();
  a_ = Join(1);
  const TransferOutcome* const again = Send(a_, 5, 2, ReadMemory(content_, {}));
  ASSERT_TRUE(Ends(again));
  EXPECT_EQ(again->status, CallStatus::kOk) << again->text;
  EXPECT_LE(BytesSent(a_), kBytes * 6 / 10);
  ExpectStored(content_);
}

TEST_F(TransferRepeatTest, NextLeaderContinuesEqualSnapshot) {
  OpenSlowly();
  const TransferOutcome* const first = Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  const TransferOutcome* const next = Send(third_, 5, 3, ReadMemory(content_, {}));
  ASSERT_TRUE(Ends(next));
  EXPECT_EQ(next->status, CallStatus::kOk) << next->text;
  EXPECT_EQ(first->text, "node 3 has sent this snapshot again");
  EXPECT_LE(BytesSent(third_), kBytes * 6 / 10);
  ExpectStored(content_);
  const std::vector<ReceivedMessage> resumed = b_->raft.Seen().resumed;
  ASSERT_EQ(resumed.size(), 1u);
  EXPECT_EQ(resumed[0].from, 3u);
  EXPECT_EQ(resumed[0].group, 7u);
  EXPECT_EQ(resumed[0].term, 3u);
}

TEST_F(TransferRepeatTest, LongerContentFailsOnceIfShorterOneIsBeingInstalled) {
  Open();
  b_->raft.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
    return WriteMemory(kBytes, [this](std::string content, ContentWriter::Done done) {
      snapshots_.push_back(std::move(content));
      waiting_.push_back(std::move(done));
    });
  };
  const auto install = [this] {
    ASSERT_TRUE(cluster_.RunUntil([this] { return !waiting_.empty(); }));
    for (auto& done : std::exchange(waiting_, {})) std::move(done)(absl::OkStatus());
  };
  uint64_t index = 0;
  for (const auto& [shorter, longer] : {std::pair(0, 1), {100000, 150000}, {1 << 20, 6 << 20}}) {
    const absl::string_view content = absl::string_view(content_).substr(0, longer);
    Send(a_, ++index, 2, ReadMemory(content.substr(0, shorter), {}));
    ASSERT_TRUE(cluster_.RunUntil([this] { return !waiting_.empty(); }));
    const TransferOutcome* const second = Send(a_, index, 2, ReadMemory(content, {}));
    cluster_.RunFor(100);
    install();
    ASSERT_TRUE(Ends(second));
    EXPECT_EQ(second->status, CallStatus::kUnavailable) << second->text;
    const TransferOutcome* const third = Send(a_, index, 2, ReadMemory(content, {}));
    install();
    ASSERT_TRUE(Ends(third));
    EXPECT_EQ(third->status, CallStatus::kOk) << third->text;
    EXPECT_TRUE(snapshots_.back() == content);
  }
}

TEST_F(TransferRepeatTest, PartOfOtherContentIsDropped) {
  OpenSlowly();
  Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  // The two leaders have stored the same state in different ways.
  const std::string other(kBytes, 'x');
  const TransferOutcome* const different = Send(third_, 5, 3, ReadMemory(other, {}));
  ASSERT_TRUE(Ends(different));
  EXPECT_EQ(different->status, CallStatus::kUnavailable);
  EXPECT_EQ(snapshots_.size(), 0u);
  const TransferOutcome* const shorter = Send(third_, 5, 3, ReadMemory("short", {}));
  ASSERT_TRUE(Ends(shorter));
  EXPECT_EQ(shorter->status, CallStatus::kOk) << shorter->text;
  ExpectStored("short");
}

// XXH3 adds each word, and the product of the halves of the word XOR a public key. If these
// products are 0, the upper halves of two words can be exchanged.
TEST_F(TransferRepeatTest, PartOfOtherContentWithEqualChecksumIsDropped) {
  std::string first = content_;
  std::memcpy(&first[0], &XXH3_kSecret[0], 4);
  std::memcpy(&first[64], &XXH3_kSecret[8], 4);
  std::string second = first;
  std::swap_ranges(&second[4], &second[8], &second[68]);
  ContentChecksum checksums[2];
  checksums[0].Add(first);
  checksums[1].Add(second);
  ASSERT_TRUE(first != second && checksums[0].value() == checksums[1].value());

  OpenSlowly();
  Send(a_, 5, 2, ReadMemory(first, {}));
  AwaitHalf();
  const TransferOutcome* const other = Send(third_, 5, 3, ReadMemory(second, {}));
  ASSERT_TRUE(Ends(other));
  EXPECT_EQ(other->status, CallStatus::kUnavailable);
  ASSERT_TRUE(Ends(Send(third_, 5, 3, ReadMemory(second, {}))));
  ExpectStored(second);
}

TEST_F(TransferRepeatTest, ShorterContentDoesNotContinueLongerOne) {
  OpenSlowly();
  Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  const TransferOutcome* const shorter = Send(third_, 5, 3, ReadMemory("short", {}));
  ASSERT_TRUE(Ends(shorter));
  EXPECT_EQ(shorter->status, CallStatus::kUnavailable);
  EXPECT_EQ(snapshots_.size(), 0u);
  ExpectNothingLeft();
}

TEST_F(TransferRepeatTest, OtherSnapshotReplacesEarlierOne) {
  OpenSlowly();
  const TransferOutcome* const first = Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  const TransferOutcome* const newer = Send(a_, 6, 2, ReadMemory("newer", {}));
  ASSERT_TRUE(Ends(newer));
  EXPECT_EQ(newer->status, CallStatus::kOk) << newer->text;
  ASSERT_TRUE(Ends(first));
  EXPECT_EQ(first->status, CallStatus::kSuperseded);
  ExpectStored("newer");
}

TEST_F(TransferRepeatTest, SnapshotOfEarlierTermIsRefused) {
  OpenSlowly();
  const TransferOutcome* const first = Send(third_, 5, 3, ReadMemory(content_, {}));
  AwaitHalf();
  const TransferOutcome* const late = Send(a_, 9, 2, ReadMemory("late", {}));
  ASSERT_TRUE(Ends(late));
  EXPECT_EQ(late->status, CallStatus::kServerError);
  EXPECT_EQ(late->text, "a snapshot of a later term is being received");
  ASSERT_TRUE(Ends(first));
  EXPECT_EQ(first->status, CallStatus::kOk) << first->text;
  ExpectStored(content_);
}

TEST_F(TransferRepeatTest, SnapshotThatIsBeingInstalledIsNotSentAgain) {
  OpenSlowly();
  int installed = 0;
  b_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return WriteMemory(kBytes, [&](const std::string& content, ContentWriter::Done done) {
      EXPECT_TRUE(content == content_);
      ++installed;
      waiting_.push_back(std::move(done));
    });
  };
  const TransferOutcome* const first = Send(a_, 5, 2, ReadMemory(content_, {}));
  ASSERT_TRUE(cluster_.RunUntil([&] { return installed == 1; }));
  const uint64_t bytes_before = BytesSent(a_);
  const TransferOutcome* const again = Send(a_, 5, 2, ReadMemory(content_, {}));
  cluster_.RunFor(1000);
  EXPECT_EQ(again->times, 0);
  std::move(waiting_[0])(absl::OkStatus());
  ASSERT_TRUE(Ends(again));
  EXPECT_EQ(again->status, CallStatus::kOk) << again->text;
  EXPECT_EQ(first->status, CallStatus::kSuperseded);
  EXPECT_EQ(installed, 1);
  EXPECT_LE(BytesSent(a_) - bytes_before, 10000u);
  waiting_.clear();
  ExpectNothingLeft();
}

TEST_F(TransferRepeatTest, OtherSnapshotDoesNotInterruptInstallation) {
  OpenSlowly();
  b_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return WriteMemory(kBytes, [&](std::string content, ContentWriter::Done done) {
      snapshots_.push_back(std::move(content));
      waiting_.push_back(std::move(done));
    });
  };
  const TransferOutcome* const first = Send(a_, 5, 2, ReadMemory("first", {}));
  ASSERT_TRUE(cluster_.RunUntil([&] { return snapshots_.size() == 1; }));
  const TransferOutcome* const next = Send(a_, 6, 2, ReadMemory("next", {}));
  ASSERT_TRUE(cluster_.RunUntil([&] { return snapshots_.size() == 2; }));
  for (ContentWriter::Done& done : waiting_) std::move(done)(absl::OkStatus());
  waiting_.clear();
  ASSERT_TRUE(Ends(first) && Ends(next));
  EXPECT_EQ(first->status, CallStatus::kSuperseded);
  EXPECT_EQ(next->status, CallStatus::kOk) << next->text;
  ExpectNothingLeft();
}

TEST_F(TransferRepeatTest, OtherGroupsAreNotAffected) {
  OpenSlowly();
  const TransferOutcome* const first = Send(a_, 5, 2, ReadMemory(content_, {}));
  AwaitHalf();
  MessageView message;
  message.type = MessageType::kSnap;
  message.to = 2;
  SnapshotView snapshot;
  snapshot.metadata = "metadata";
  message.snapshot = &snapshot;
  TransferOutcome* const other = NewOutcome();
  a_->node()->SendSnapshot(2, 8, message, ReadMemory("other", {}), kNever, Record(other));
  ASSERT_TRUE(Ends(other) && Ends(first));
  EXPECT_EQ(other->status, CallStatus::kOk) << other->text;
  EXPECT_EQ(first->status, CallStatus::kOk) << first->text;
  EXPECT_EQ(snapshots_.size(), 2u);
}

}  // namespace
}  // namespace hawser
