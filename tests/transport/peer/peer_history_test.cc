// Tests streams whose appends are compressed against earlier ones.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "codec/history_body.h"
#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/stream/send_policy.h"
#include "transport/wire/frame.h"

namespace hawser {
namespace {

constexpr size_t kMiB = 1 << 20;

// Counts the frames with a history, and lets a test change them.
struct HistoryFrames : FakeFaults {
  FrameFate OnFrame(const FrameWay& /*way*/, std::string* frame) override {
    const size_t bytes = HistoryExpander::ExpandedBytes(frame->substr(kFrameHeaderBytes));
    if (((*frame)[1] & kFlagCompressed) == 0 || bytes == 0) return {};
    ++frames;
    plain_bytes += bytes;
    if (change) std::exchange(change, nullptr)(frame);
    return {};
  }

  uint64_t frames = 0;
  uint64_t plain_bytes = 0;
  std::function<void(std::string*)> change;  // Called for the next such frame.
};

class PeerHistoryTest : public testing::Test {
 protected:
  static Options Streaming(NodeId id) {
    Options options = FakeOptions(id);
    options.compression = Compression::kStream;
    return options;
  }

  void Open(const FakeNodeParts& parts = {}) {
    cluster_ = std::make_unique<FakeCluster>();
    cluster_->network.set_faults(&wire_);
    a_ = cluster_->Add(a_options_, parts);
    b_ = cluster_->Add(b_options_, parts);
    sent_.clear();
    ASSERT_TRUE(cluster_->Connect(a_, b_));
  }

  std::string Noise(size_t bytes) {
    std::string noise(bytes + sizeof(uint64_t), '\0');
    for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
      const uint64_t word = random_();
      std::memcpy(&noise[at], &word, sizeof(word));
    }
    noise.resize(bytes);
    return noise;
  }
  // Returns `bytes` bytes that repeat `value_`, which only a history can shrink.
  std::string Repeated(size_t bytes) const {
    std::string data;
    while (data.size() < bytes) absl::StrAppend(&data, sent_.size() + data.size(), value_);
    data.resize(bytes);
    return data;
  }

  void Append(const std::string& data) {
    sent_.push_back(data);
    ASSERT_EQ(a_->Send(2, 0, TestAppend(sent_.size(), data).view()), SendResult::kAccepted);
  }
  // Waits for the last append, and checks the bytes of all that have arrived.
  void Arrive() {
    const auto& messages = b_->raft.messages;
    ASSERT_TRUE(cluster_->RunUntil(
        [&] { return !messages.empty() && messages.back().index == sent_.size(); }));
    for (const ReceivedMessage& message : messages) {
      if (message.type != MessageType::kApp) continue;
      ASSERT_TRUE(message.data.at(0) == sent_.at(message.index - 1)) << message.index;
    }
    arrived_ += messages.size();
    b_->raft.messages.clear();
  }
  // Returns the size of the frames that carry `data`.
  uint64_t Carry(const std::string& data) {
    const uint64_t before = a_->Describe(2).frame_bytes_sent;
    Append(data);
    Arrive();
    return a_->Describe(2).frame_bytes_sent - before;
  }
  void ExpectNewHistory() {
    EXPECT_GT(Carry(value_), value_.size());
    EXPECT_LT(Carry(value_), 60u);
  }
  void ExpectClosedFor(CloseReason reason) {
    ASSERT_TRUE(cluster_->RunUntil([&] { return b_->Describe(1).disconnects == 1; }));
    EXPECT_EQ(b_->Describe(1).down_reason, reason);
    EXPECT_TRUE(b_->raft.messages.empty());
    cluster_->RunFor(2000);
  }
  static uint64_t HistoryBytes(const FakeNode* node, NodeId peer) {
    return node->Describe(peer).compression.history_bytes;
  }

  std::mt19937_64 random_;  // NOLINT(cert-msc51-cpp): always the same bytes.
  const std::string value_ = Noise(1000);
  Options a_options_ = Streaming(1);
  Options b_options_ = Streaming(2);
  HistoryFrames wire_;
  std::vector<std::string> sent_;
  size_t arrived_ = 0;
  std::unique_ptr<FakeCluster> cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
};

TEST_F(PeerHistoryTest, RepeatedEntryNeedsFewBytesAndTheStatusShowsIt) {
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_EQ(HistoryBytes(a_, 2), 0u);
  ExpectNewHistory();
  const CompressionCounts counts = a_->Describe(2).compression;
  EXPECT_EQ(counts.messages, 2u);
  EXPECT_EQ(counts.messages_plain, 1u);
  EXPECT_NEAR(counts.payload_bytes, 2000, 50);
  EXPECT_EQ(counts.sent_bytes + 2 * kFrameHeaderBytes, a_->Describe(2).frame_bytes_sent);
  EXPECT_EQ(b_->Describe(1).frame_bytes_received, a_->Describe(2).frame_bytes_sent);
  EXPECT_EQ(counts.history_bytes, HistoryCompressor::kMemoryBytesMax);
  EXPECT_EQ(HistoryBytes(b_, 1), HistoryExpander::kMemoryBytesMax);
}

TEST_F(PeerHistoryTest, AppendsOfCallsAreCompressed) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (int i = 0; i < 20; ++i) {
    sent_.push_back(value_);
    a_->CallAppend(2, 0, TestAppend(sent_.size(), value_).view(), {}, 0, [](auto&&...) {});
    Arrive();
  }
  EXPECT_LT(a_->Describe(2).frame_bytes_sent, 2 * value_.size());
}

TEST_F(PeerHistoryTest, EntriesNearEachLimitOfFramesArrive) {
  for (const uint32_t frame_bytes : {8 * 1024, 128 * 1024, 1024 * 1024}) {
    b_options_.tuning.grpc_frame_bytes_max = a_options_.tuning.grpc_frame_bytes_max = frame_bytes;
    a_options_.checksums = b_options_.checksums = frame_bytes == 8 * 1024;
    ASSERT_NO_FATAL_FAILURE(Open());
    for (const size_t limit : {300, 4096, 8192, 16384, 32768, 65536}) {
      for (size_t bytes = limit - 300; bytes < limit + 10; bytes += bytes < limit - 40 ? 29 : 3) {
        Append(Noise(bytes));
        Append(Repeated(bytes));
        if (bytes % 2 == 0) Arrive();
      }
    }
    EXPECT_LT(Carry(Repeated(3 * kMiB)), 3 * kMiB) << "with the rest of the others";
    EXPECT_EQ(a_->Describe(2).disconnects, 0u);
    EXPECT_EQ(std::exchange(arrived_, 0), sent_.size());
  }
}

TEST_F(PeerHistoryTest, LargeEntryWithAHoldShrinksWhenItIsRepeated) {
  ASSERT_NO_FATAL_FAILURE(Open());
  const std::string data = Noise(kMiB);
  Carry(data);
  const uint64_t before = a_->Describe(2).frame_bytes_sent;
  sent_.push_back(data);
  const TestAppend append(sent_.size(), data);
  HoldCounter holds;
  ASSERT_EQ(a_->Send(2, 0, append.view(), holds.Next()), SendResult::kAccepted);
  Arrive();
  EXPECT_LT(a_->Describe(2).frame_bytes_sent - before, kMiB / 100);
  EXPECT_TRUE(cluster_->RunUntil([&] { return holds.released() == 1; }));
}

// Earlier versions offer the same features as a node with `on`.
TEST_F(PeerHistoryTest, NoHistoryIsUsedUnlessBothNodesAskForIt) {
  for (const Compression other : {Compression::kOff, Compression::kAuto, Compression::kOn}) {
    for (Options* const options : {&a_options_, &b_options_}) {
      options->compression = other;
      ASSERT_NO_FATAL_FAILURE(Open());
      Carry(value_);
      EXPECT_GT(Carry(value_), value_.size());
      const bool is_on =
          other == Compression::kOn || (other == Compression::kAuto && options == &b_options_);
      EXPECT_EQ(Carry(std::string(5000, 'a')) < 1000, is_on);
      EXPECT_EQ(wire_.frames, 0u);
      EXPECT_EQ(HistoryBytes(a_, 2) + HistoryBytes(b_, 1), 0u);
      options->compression = Compression::kStream;
    }
  }
}

TEST_F(PeerHistoryTest, FrameWithAHistoryIsRefusedByANodeThatHasNotAskedForIt) {
  struct Forger : FakeFaults {
    FrameFate OnFrame(const FrameWay& /*way*/, std::string* frame) override {
      if (FrameTypeOf(frame->data()) != FrameType::kData) return {};
      const std::string body = frame->substr(kFrameHeaderBytes);
      frame->resize(kFrameHeaderBytes);
      absl::StrAppend(frame, HistoryCompressor().Compress(body, kMiB));
      (*frame)[1] |= kFlagCompressed;
      return {};
    }
  } forger;
  b_options_.compression = Compression::kOn;
  ASSERT_NO_FATAL_FAILURE(Open());
  cluster_->network.set_faults(&forger);
  Append("too small to be compressed");
  ExpectClosedFor(CloseReason::kBadMessage);
  cluster_->network.set_faults(nullptr);
}

TEST_F(PeerHistoryTest, HistorySurvivesAResumedLink) {
  ASSERT_NO_FATAL_FAILURE(Open());
  ExpectNewHistory();
  const uint64_t connections = cluster_->network.connections();
  const std::string early = Noise(1000);
  Carry(early);
  cluster_->network.DropPackets(FakeAddress(1), FakeAddress(2),
                                cluster_->network.now_ns() + 1600 * kMs);
  for (int i = 0; i < 200; ++i) {
    Append(Repeated(i % 10 == 0 ? 50000 : 1000));
    cluster_->RunFor(10);
  }
  Arrive();
  EXPECT_EQ(arrived_, sent_.size());
  EXPECT_GT(cluster_->network.connections(), connections);
  EXPECT_LT(Carry(early), 60u);
}

TEST_F(PeerHistoryTest, HistoryStartsAgainAfterALoss) {
  ASSERT_NO_FATAL_FAILURE(Open());
  ExpectNewHistory();
  cluster_->network.CutAfterFrames(FakeAddress(1), FakeAddress(2), 3);
  for (int i = 0; i < 10; ++i) Append(Repeated(20000));
  cluster_->RunFor(2000);
  ASSERT_GT(a_->raft.lost, 0u);
  Carry("the end of what was queued");
  cluster_->network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_->RunFor(2000);
  EXPECT_EQ(HistoryBytes(a_, 2) + HistoryBytes(b_, 1), 0u);
  ExpectNewHistory();
}

TEST_F(PeerHistoryTest, RenewedLinksHaveNewHistoriesAndLoseNothing) {
  ASSERT_NO_FATAL_FAILURE(Open());
  a_->ChangeCertificates();
  while (a_->Describe(2).switches == 0) {
    ASSERT_LT(sent_.size(), 20000u);
    Append(Repeated(sent_.size() % 7 == 0 ? 40000 : 500));
    cluster_->RunFor(1);
  }
  Carry(value_);
  EXPECT_LT(Carry(value_), 60u);
  EXPECT_EQ(arrived_, sent_.size());
  EXPECT_EQ(a_->raft.unreachable, 0u);
}

TEST_F(PeerHistoryTest, HistoryEndsWithASwitchToRdma) {
  FakeNodeParts parts;
  parts.rdma_ports = 1;
  ASSERT_NO_FATAL_FAILURE(Open(parts));
  cluster_->RunFor(1000);
  for (const LinkKind kind : {LinkKind::kGrpc, LinkKind::kRdma, LinkKind::kGrpc}) {
    ASSERT_TRUE(a_->PinLink(2, kind).ok());
    cluster_->RunFor(1000);
    ASSERT_EQ(a_->Describe(2).link, kind);
    EXPECT_EQ(HistoryBytes(a_, 2) + HistoryBytes(b_, 1), 0u);
    EXPECT_GT(Carry(value_), value_.size());
    EXPECT_EQ(Carry(value_) < 60, kind == LinkKind::kGrpc);
  }
  EXPECT_EQ(a_->raft.unreachable, 0u);
}

TEST_F(PeerHistoryTest, DamagedFrameClosesTheLinkWithAReason) {
  ASSERT_NO_FATAL_FAILURE(Open());
  wire_.change = [](std::string* frame) { (*frame)[500] ^= 1; };
  Append(value_);
  ExpectClosedFor(CloseReason::kBadMessage);
  ExpectNewHistory();
}

TEST_F(PeerHistoryTest, ReceiverWithAnotherHistoryDeliversNothingFromIt) {
  ASSERT_NO_FATAL_FAILURE(Open());
  // The first frame is valid, but has another byte in its entry.
  wire_.change = [](std::string* frame) {
    const std::string body = frame->substr(kFrameHeaderBytes);
    std::string plain(HistoryExpander::ExpandedBytes(body), '\0');
    ASSERT_EQ(HistoryExpander().Expand(body, &plain[0]), HistoryExpander::Result::kExpanded);
    plain[500] ^= 1;
    frame->resize(kFrameHeaderBytes);
    absl::StrAppend(frame, HistoryCompressor().Compress(plain, kMiB));
  };
  Append(value_);
  ASSERT_TRUE(cluster_->RunUntil([&] { return !b_->raft.messages.empty(); }));
  b_->raft.messages.clear();
  Append(value_);
  ExpectClosedFor(CloseReason::kBadMessage);
  ExpectNewHistory();
}

TEST_F(PeerHistoryTest, FirstFragmentThatExpandsToLessThanItsHeadIsRefused) {
  ASSERT_NO_FATAL_FAILURE(Open());
  wire_.change = [](std::string* frame) {
    frame->resize(kFrameHeaderBytes);
    absl::StrAppend(frame, HistoryCompressor().Compress("\x10", kMiB));
  };
  Append(Repeated(kMiB));
  ExpectClosedFor(CloseReason::kBadFrame);
}

TEST_F(PeerHistoryTest, OneTurnCompressesTheWholeWindowAndHeartbeatsOvertakeTheRest) {
  for (const size_t bytes : {size_t{1000}, size_t{100000}, 2 * kMiB}) {
    ASSERT_NO_FATAL_FAILURE(Open());
    cluster_->RunFor(10);
    const auto in_flight = [&] {
      return a_->Describe(2).unacknowledged_frame_bytes[static_cast<int>(Lane::kAppend)];
    };
    for (size_t queued = 0; queued < 2 * kMiB; queued += bytes) Append(Repeated(bytes));
    a_->Turn();
    EXPECT_GT(in_flight(), SendLimits().window_bytes * 9 / 10) << bytes;
    for (int turn = 0; turn < 5; ++turn) a_->Turn();
    EXPECT_LE(in_flight(), SendLimits().window_bytes) << bytes;
    a_->Send(2, 0, TestMessage(MessageType::kHeartbeat));
    const auto& messages = b_->raft.messages;
    ASSERT_TRUE(cluster_->RunUntil([&] { return messages.size() * bytes > kMiB / 2; }));
    EXPECT_TRUE(std::any_of(messages.begin(), messages.end(), [](const ReceivedMessage& each) {
      return each.type == MessageType::kHeartbeat;
    }));
    Arrive();
  }
}

TEST_F(PeerHistoryTest, LittleOfRandomEntriesIsTriedUntilOthersFollow) {
  ASSERT_NO_FATAL_FAILURE(Open());
  // Sends 100 MB/s for `ms`, and returns the size of the frames.
  const auto send_for = [&](int ms, const std::function<std::string()>& data) {
    uint64_t bytes = 0;
    for (int i = 0; i < ms; ++i, cluster_->RunFor(1)) bytes += Carry(data());
    return bytes;
  };
  const auto noise = [&] { return Noise(100000); };
  send_for(30, noise);
  const uint64_t tried = wire_.plain_bytes;
  EXPECT_LT(send_for(100, noise), 100 * 100200u);
  EXPECT_LT(wire_.plain_bytes - tried, 100 * 100000u / 100);
  const auto repeated = [&] { return Repeated(100000); };
  send_for(70, repeated);
  EXPECT_LT(send_for(10, repeated), 10 * 100000u / 50);
}

TEST_F(PeerHistoryTest, ExpandedFramesStayWithinTheCreditOfAReceiverThatKeepsLeases) {
  b_options_.receive_window_bytes = 512 * 1024;
  b_options_.leased_bytes_max = 256 * 1024;
  ASSERT_NO_FATAL_FAILURE(Open());
  std::vector<Lease> kept;
  b_->raft.on_message = [&](NodeId, GroupId, const MessageView&, Lease* lease) {
    kept.push_back(std::move(*lease));
  };
  for (int i = 0; i < 200; ++i) Append(Repeated(30000));
  cluster_->RunFor(1000);
  EXPECT_LT(kept.size() * 30000, b_options_.receive_window_bytes + 2 * b_options_.leased_bytes_max);
  b_->raft.on_message = nullptr;
  kept.clear();
  Arrive();
  EXPECT_EQ(arrived_, sent_.size());
  EXPECT_EQ(b_->Describe(1).disconnects, 0u);
}

TEST_F(PeerHistoryTest, PeersForWhoseHistoryTheMemoryLimitHasNoRoomGetCompressedPayloads) {
  a_options_.memory_bytes_max = 16 * kMiB;
  ASSERT_NO_FATAL_FAILURE(Open());
  FakeNode* last = nullptr;
  for (const NodeId id : {3, 4}) {
    last = cluster_->Add(Streaming(id));
    ASSERT_TRUE(cluster_->Connect(a_, last));
  }
  const std::string data(5000, 'a');
  const auto send_to = [&](NodeId id) {
    a_->Send(id, 0, TestAppend(1, data).view());
    cluster_->RunFor(10);
    EXPECT_LT(a_->Describe(id).frame_bytes_sent, 1000u);
    return HistoryBytes(a_, id);
  };
  EXPECT_GT(send_to(2), 0u);
  EXPECT_GT(send_to(3), 0u);
  EXPECT_EQ(send_to(4), 0u);
  a_->RemovePeer(3);
  cluster_->RunFor(1000);
  EXPECT_GT(send_to(4), 0u);
  ASSERT_EQ(last->raft.messages.size(), 2u);
  for (const ReceivedMessage& message : last->raft.messages) EXPECT_EQ(message.data[0], data);
}

TEST_F(PeerHistoryTest, HistoriesOfBothDirectionsLeaveLessRoomForAQueue) {
  std::vector<double> accepted;
  for (const Compression compression : {Compression::kOff, Compression::kStream}) {
    a_options_.memory_bytes_max = 16 * kMiB;
    a_options_.compression = compression;
    ASSERT_NO_FATAL_FAILURE(Open());
    b_->Send(1, 0, TestAppend(1, value_).view());
    Carry(value_);
    cluster_->RunFor(10);
    const TestAppend append(1, Noise(10000));
    accepted.push_back(0);
    while (a_->Send(2, 0, append.view()) == SendResult::kAccepted) ++accepted.back();
  }
  // A queue gets half of the 10 MiB that are left, instead of half of 16 MiB.
  EXPECT_NEAR(accepted[1] / accepted[0], 10.0 / 16, 0.05);
}

TEST_F(PeerHistoryTest, HistoriesOfManyPeersStayWithinHalfOfTheMemoryLimit) {
  a_options_.memory_bytes_max = 16 * kMiB;
  ASSERT_NO_FATAL_FAILURE(Open());
  Carry(value_);
  const std::string data(5000, 'a');
  const auto receive_from = [&](NodeId id) {
    FakeNode* const peer = cluster_->Add(Streaming(id));
    ASSERT_TRUE(cluster_->Connect(a_, peer));
    peer->Send(1, 0, TestAppend(1, data).view());
    cluster_->RunFor(500);
    ASSERT_EQ(a_->raft.messages.size(), id - 2);
    EXPECT_EQ(a_->raft.messages.back().data[0], data);
    EXPECT_LT(peer->Describe(1).frame_bytes_sent, 1000u);
  };
  for (NodeId id = 3; id < 10; ++id) receive_from(id);
  Carry(value_);
  uint64_t bytes = 0;
  for (const PeerStatus& peer : a_->Describe().peers) bytes += peer.compression.history_bytes;
  EXPECT_LE(bytes, 8 * kMiB);
  a_->RemovePeer(3);
  cluster_->RunFor(1000);
  receive_from(10);
  EXPECT_EQ(HistoryBytes(a_, 10), HistoryExpander::kMemoryBytesMax);
}

}  // namespace
}  // namespace hawser
