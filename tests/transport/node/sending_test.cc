// Tests what a node passes to its link: frames, writes and compressed payloads.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/transport/node/probed_node.h"
#include "transport/stream/send_policy.h"

namespace hawser {
namespace {

// Returns text that can be compressed, and whose blocks differ.
std::string Text(size_t bytes) {
  std::string text;
  while (text.size() < bytes) absl::StrAppend(&text, "field ", text.size(), "; ");
  text.resize(bytes);
  return text;
}

class SendingTest : public ProbedNodeTest {
 protected:
  void OpenWith(Compression compression) {
    options_.compression = peer_options_.compression = compression;
    Open();
  }
  // Returns the credit that an append with a Hold uses.
  uint32_t UnitsOfAppend(uint64_t index, size_t bytes) {
    const uint32_t before = Status().credit_units_left;
    const TestAppend append(index, Text(bytes));
    EXPECT_EQ(a_->Send(2, 0, append.view(), holds_.Next()), SendResult::kAccepted);
    cluster_.Settle();
    const uint32_t units = before - Status().credit_units_left;
    cluster_.RunFor(10);
    EXPECT_EQ(b_->raft.messages.at(index).data.at(0), Text(bytes));
    return units;
  }
  // Sends an append, to which the peer responds after 20 ms.
  void AppendAndRespond(uint64_t index, size_t bytes) {
    Append(index, Text(bytes));
    Compress();
    cluster_.RunFor(20);
    b_->Send(1, 0, TestMessage(MessageType::kAppResp, index + 1));
    cluster_.RunFor(1);
  }
};

TEST_F(SendingTest, FrameUsesCreditForItsBytesOnly) {
  Open();
  EXPECT_EQ(UnitsOfAppend(0, 10), 1u);
  EXPECT_EQ(UnitsOfAppend(1, 2 * kGrpcCreditUnitBytes + 100), 3u);
  links_.probe.gather_max = kGatherSegmentsMax;
  EXPECT_EQ(UnitsOfAppend(2, 2 * kGrpcCreditUnitBytes + 100), 3u);
  EXPECT_EQ(links_.probe.gathered_bytes, 2 * kGrpcCreditUnitBytes + 100);
}

TEST_F(SendingTest, BatchIsGatheredUnlessItsEntriesAreSmallOrTooMany) {
  Open();
  links_.probe.gather_max = kGatherSegmentsMax;
  const std::string text = Text(5000);
  const auto gathered_of = [&](size_t count, size_t bytes) {
    std::vector<EntryView> entries(count);
    std::vector<std::string> expected;
    for (size_t i = 0; i < count; ++i) {
      entries[i].data = absl::string_view(text).substr(i, bytes);
      expected.emplace_back(entries[i].data);
    }
    MessageView append = TestMessage(MessageType::kApp);
    append.entries = entries;
    EXPECT_EQ(a_->Send(2, 0, append, holds_.Next()), SendResult::kAccepted);
    cluster_.RunFor(10);
    EXPECT_EQ(std::exchange(b_->raft.messages, {}).at(0).data, expected);
    return std::exchange(links_.probe.gathered_bytes, 0);
  };
  EXPECT_EQ(gathered_of(16, 4096), 16 * 4096u);
  EXPECT_EQ(gathered_of(kGatherSegmentsMax, 1024), kGatherSegmentsMax * 1024);
  EXPECT_EQ(gathered_of(kGatherSegmentsMax + 1, 1024), 0u);
  EXPECT_EQ(gathered_of(16, 1023), 0u);
  EXPECT_EQ(holds_.released(), 4);
}

TEST_F(SendingTest, EntriesOfAFewKibShareFramesOnlyOnAFastPath) {
  Open();
  links_.probe.gather_max = kGatherSegmentsMax;
  const TestAppend append(1, Text(4096));
  const auto frames_of_burst = [&] {
    const uint64_t before = Status().frames_sent;
    for (int i = 0; i < 28; ++i) {
      EXPECT_EQ(a_->Send(2, 0, append.view(), holds_.Next()), SendResult::kAccepted);
    }
    cluster_.RunFor(100);
    EXPECT_EQ(std::exchange(b_->raft.messages, {}).at(27).data.at(0), Text(4096));
    return Status().frames_sent - before;
  };
  EXPECT_EQ(frames_of_burst(), 28u);
  links_.probe.path.congestion_window_bytes = 1000000;
  links_.probe.path.round_trip_us = 100;
  EXPECT_EQ(frames_of_burst(), 3u) << "from the queue: a small frame, and two large ones";
  EXPECT_EQ(frames_of_burst(), 3u) << "without the queue, because the path is known";
}

TEST_F(SendingTest, MessageThatCannotBePredictedIsNotQueuedIfNothingWaits) {
  Open();
  Append(1, Text(5000));
  EXPECT_EQ(Status().ledger.in_flight, (Tally{1, 5000}));
}

TEST_F(SendingTest, FrameThatIsNotSentIsReturnedToItsLink) {
  Open();
  Append(1);
  ASSERT_TRUE(a_->RemovePeer(2).ok());
  cluster_.RunFor(1);
  EXPECT_EQ(links_.probe.open_frames, 0);
}

TEST_F(SendingTest, WaitCountsFromAStallUntilItsEndOrThatOfTheLink) {
  const auto waited_ms = [this] {
    return Status().waited_us[static_cast<int>(WaitReason::kNetwork)] / 1000;
  };
  Open();
  Stall(true);
  cluster_.RunFor(1000);
  EXPECT_EQ(waited_ms(), 0);
  Append(1);
  cluster_.RunFor(300);
  Stall(false);
  cluster_.RunFor(1000);
  EXPECT_EQ(waited_ms(), 300);

  Stall(true);
  Append(2);
  cluster_.RunFor(200);
  for (const NodeId node : {1, 2}) cluster_.network.RefuseDials(FakeAddress(node), true);
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_.RunFor(2000);
  EXPECT_EQ(waited_ms(), 500);
}

TEST_F(SendingTest, UnsentBytesOfTheSystemAreLimitedOnceIfThePathStays) {
  Open();
  for (int i = 0; i < 3; ++i) {
    Append(i, std::string(200000, 'x'));
    cluster_.RunFor(100);
  }
  EXPECT_EQ(links_.probe.unsent_limits, std::vector<size_t>{SendLimits().unsent_bytes});
}

// Otherwise, two followers behind one uplink both complete a large entry late.
TEST_F(SendingTest, FirstWriteToAnIdleLinkFillsTheWindowOfTcp) {
  links_.probe.path.congestion_window_bytes = 100000;
  links_.probe.path.round_trip_us = 40000;
  Open();
  Append(1, std::string(200000, 'x'));
  ASSERT_TRUE(Arrive(1));
  EXPECT_GT(links_.probe.writes.at(0), 90000u);
  EXPECT_LE(links_.probe.writes.at(0), 100000u);
  EXPECT_LT(links_.probe.writes.at(1), 90000u);
}

TEST_F(SendingTest, WindowGrowsOnALongPathWithoutQueues) {
  cluster_.network.SetDelay(FakeAddress(2), FakeAddress(1), 20 * kMs);
  Open();
  const std::string payload(30000, 'x');
  for (int i = 0; i < 100; ++i) Append(i, payload);
  EXPECT_TRUE(cluster_.RunUntil(
      [&] { return Status().ledger.in_flight.bytes > SendLimits().window_bytes * 3 / 2; }, 300));
}

TEST_F(SendingTest, QueuedMessagesCountForTheBusiestGroups) {
  Open();
  for (int i = 0; i < 640; ++i) AppendFromOtherThread(i);
  cluster_.RunFor(100);
  const std::vector<GroupStatus> groups = a_->Describe().busiest_groups;
  ASSERT_EQ(groups.size(), 1u);
  EXPECT_EQ(groups[0].messages, 640u);
}

TEST_F(SendingTest, OnlyTheNewestUrgentMessageOfAGroupAndTypeFollowsAnOutage) {
  Open();
  cluster_.network.RefuseDials(FakeAddress(2), true);
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_.RunFor(1);
  for (int i = 1; i <= 3; ++i) a_->Send(2, 0, TestMessage(MessageType::kVote, i), {});
  a_->Send(2, 1, TestMessage(MessageType::kVote, 4), {});
  cluster_.network.RefuseDials(FakeAddress(2), false);
  ASSERT_TRUE(Arrive(2));
  EXPECT_EQ(b_->raft.messages[0].index, 3u);
  EXPECT_EQ(b_->raft.messages[1].index, 4u);
}

TEST_F(SendingTest, CallThatEndsDuringAnOutageIsNotSentAfterIt) {
  Open();
  cluster_.network.RefuseDials(FakeAddress(2), true);
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_.RunFor(1);
  a_->Send(2, 0, TestMessage(MessageType::kVote, 1), {});
  a_->Call(
      2, "echo", "", /*deadline_ns=*/5, [](const CallResult&) {}, Lane::kUrgent);
  cluster_.RunFor(10);
  cluster_.network.RefuseDials(FakeAddress(2), false);
  ASSERT_TRUE(Arrive(1));
  cluster_.RunFor(10);
  EXPECT_EQ(b_->Describe(1).calls_received, 0u);
}

TEST_F(SendingTest, FirstMessageOverTheOwnLimitIsLogged) {
  options_.message_bytes_max = 64 * 1024;
  Open();
  const TestAppend append(1, std::string(70000, 'x'));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(a_->Send(2, 0, append.view(), {}), SendResult::kTooLarge);
  ASSERT_EQ(log_.size(), 1u);
  EXPECT_TRUE(absl::StrContains(log_[0], "because this node allows 65536 bytes")) << log_[0];
}

TEST_F(SendingTest, FirstMessageOverTheLimitOfThePeerIsLogged) {
  peer_options_.message_bytes_max = 64 * 1024;
  Open();
  const TestAppend append(1, std::string(70000, 'x'));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(a_->Send(2, 0, append.view(), {}), SendResult::kTooLarge);
  ASSERT_EQ(log_.size(), 1u);
  EXPECT_TRUE(absl::StrContains(log_[0], "because the peer allows 65536 bytes")) << log_[0];
}

TEST_F(SendingTest, ResponseToAnAppendInFragmentsIsTimed) {
  Open();
  AppendAndRespond(1, 200000);
  EXPECT_EQ(Status().response_times.count(), 1u);
  EXPECT_EQ(Status().links[0].append_times.count(), 1u);
}

TEST_F(SendingTest, ResponsesToCompressedAppendsAreTimed) {
  OpenWith(Compression::kOn);
  AppendAndRespond(1, 5000);
  EXPECT_EQ(Status().response_times.count(), 1u);
  AppendAndRespond(2, 200000);
  EXPECT_EQ(Status().response_times.count(), 2u);
  EXPECT_EQ(a_->Describe().compression_cpu_us, compressor_.counts().cpu_ns / 1000);
}

TEST_F(SendingTest, PayloadThatIsTooSmallToCompressCountsAsPlain) {
  OpenWith(Compression::kOn);
  Append(1, "small");
  ASSERT_TRUE(Arrive(1));
  const CompressionCounts counts = Status().compression;
  EXPECT_EQ(counts.messages_plain, 1u);
  EXPECT_EQ(counts.payload_bytes, 5u);
  EXPECT_EQ(counts.sent_bytes, 5u);
}

TEST_F(SendingTest, CompressedPayloadLeavesBeforeTheNextWait) {
  OpenWith(Compression::kOn);
  Append(1, Text(5000));
  cluster_.RunFor(1);
  EXPECT_TRUE(links_.probe.writes.empty());
  Compress();
  size_t writes = 0;
  links_.on_poll = [&](int64_t) { writes = links_.probe.writes.size(); };
  Turn();
  links_.on_poll = nullptr;
  ASSERT_EQ(writes, 1u);
  EXPECT_LT(links_.probe.writes[0], 2500u);
}

TEST_F(SendingTest, PayloadIsSentAsItIsIfCompressingTakesTwoMilliseconds) {
  OpenWith(Compression::kOn);
  const int64_t sent_ms = cluster_.now_ms();
  Append(1, Text(5000));
  ASSERT_TRUE(Arrive(1));
  EXPECT_EQ(cluster_.now_ms() - sent_ms, 2);
  EXPECT_EQ(b_->raft.messages[0].data.at(0), Text(5000));
  EXPECT_EQ(Status().compression.sent_bytes, 5000u);
}

TEST_F(SendingTest, AutoCompressesOnlyWhileBytesWaitInTheNetwork) {
  OpenWith(Compression::kAuto);
  const std::string payload = Text(20000);
  for (const int64_t queued_us : {0, 5000}) {
    links_.probe.path.queued_us = queued_us;
    for (int i = 0; i < 50; ++i) {
      Append(i, payload);
      cluster_.RunFor(1);
    }
    EXPECT_EQ(Status().compression.messages > 0, queued_us > 0);
  }
}

TEST_F(SendingTest, CompressedPayloadIsSentAsItIsToAPeerThatRestartedWithoutCompression) {
  OpenWith(Compression::kOn);
  Stall(true);
  Append(1, Text(5000));
  Compress();
  b_->Kill();
  cluster_.RunFor(1);
  Stall(false);
  peer_options_.compression = Compression::kOff;
  StartPeer();
  ASSERT_TRUE(Arrive(1));
  EXPECT_EQ(b_->raft.messages[0].data.at(0), Text(5000));
}

TEST_F(SendingTest, CompressedMessageInFragmentsStartsAgainOnTheNextLink) {
  OpenWith(Compression::kOn);
  const std::string payload = Text(600000);
  Append(1, payload);
  Compress();
  cluster_.RunFor(1);
  ASSERT_GT(Status().compression.payload_bytes, 0u);
  ASSERT_EQ(Status().ledger.queued.messages, 1u);
  cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
  ASSERT_TRUE(Arrive(1));
  EXPECT_TRUE(b_->raft.messages[0].data.at(0) == payload);
}

}  // namespace
}  // namespace hawser
