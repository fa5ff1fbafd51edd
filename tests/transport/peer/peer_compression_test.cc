// Tests streams whose payloads are compressed.

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/peer/frame_channel.h"

namespace hawser {
namespace {

Options OptionsOf(NodeId id, Compression compression) {
  Options options = FakeOptions(id);
  options.compression = compression;
  // A new connection waits behind the bytes that a cut one has left on a slow path.
  options.tuning.no_link_append_ms = 1000;
  return options;
}

std::string Payload(uint64_t index, size_t bytes) {
  std::string payload;
  while (payload.size() < bytes) absl::StrAppend(&payload, "field ", index * payload.size(), "; ");
  payload.resize(bytes);
  return payload;
}

// Returns a record that resembles the others, but repeats little of itself.
std::string Record(uint64_t index) {
  return absl::StrCat("{account: ", index * 7919 % 100003, ", currency: EUR, amount: ", index % 500,
                      ", purpose: monthly rent with heating, booked by: standing order, "
                      "branch: harbour district}");
}

// Returns random digits, which need half of their size when they are compressed.
std::string Digits(size_t bytes) {
  std::mt19937 random;  // NOLINT(cert-msc51-cpp): always the same digits.
  std::string payload(bytes, '\0');
  for (char& digit : payload) digit = static_cast<char>('0' + random() % 10);
  return payload;
}

// Changes the last byte of the first compressed frame.
class Damage : public FakeFaults {
 public:
  FrameFate OnFrame(const FrameWay& /*way*/, std::string* frame) override {
    if (!done && ((*frame)[1] & kFlagCompressed) != 0) {
      done = true;
      frame->back() = static_cast<char>(~frame->back());
      frame->resize(frame->size() - 1);
    }
    return {};
  }

  bool done = false;
};

// Records the offsets of the parts of dictionaries.
struct DictionaryParts : FakeFaults {
  FrameFate OnFrame(const FrameWay& /*way*/, std::string* frame) override {
    FrameHeader header;
    absl::string_view body;
    Control control;
    if (DecodeFrame(*frame, &header, &body) == CloseReason::kNone &&
        header.type == FrameType::kControl && DecodeControl(body, &control) &&
        control.kind == Control::Kind::kDictionary) {
      offsets.push_back(control.dictionary.offset);
    }
    return {};
  }

  std::vector<uint32_t> offsets;
};

class PeerCompressionTest : public testing::Test {
 protected:
  void Connect(Compression first, Compression second) {
    cluster_ = std::make_unique<FakeCluster>();
    a_ = cluster_->Add(OptionsOf(1, first));
    b_ = cluster_->Add(OptionsOf(2, second));
    ASSERT_TRUE(cluster_->Connect(a_, b_));
  }

  void Append(uint64_t index, size_t bytes) {
    ASSERT_EQ(a_->Send(2, 0, TestAppend(index, Payload(index, bytes)).view()),
              SendResult::kAccepted);
  }

  bool Arrive(size_t messages) {
    return cluster_->RunUntil([&] { return b_->raft.messages.size() >= messages; });
  }

  CompressionCounts counts() const { return a_->Describe(2).compression; }

  std::unique_ptr<FakeCluster> cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
};

TEST_F(PeerCompressionTest, PayloadsOfAllSizesArriveInFewerBytes) {
  Connect(Compression::kOn, Compression::kOn);
  const std::vector<size_t> sizes = {0, 10, 200, 1000, 8000, 30000, 100000, 3000000, 50};
  uint64_t payload_bytes = 0;
  for (uint64_t i = 0; i < sizes.size(); ++i) {
    Append(i + 1, sizes[i]);
    payload_bytes += sizes[i];
  }
  ASSERT_TRUE(Arrive(sizes.size()));
  for (uint64_t i = 0; i < sizes.size(); ++i) {
    EXPECT_EQ(b_->raft.messages[i].index, i + 1);
    EXPECT_EQ(b_->raft.messages[i].data[0], Payload(i + 1, sizes[i])) << sizes[i];
  }
  EXPECT_EQ(counts().payload_bytes, payload_bytes);
  EXPECT_LT(counts().sent_bytes, payload_bytes / 2);
  EXPECT_LT(a_->Describe(2).frame_bytes_sent, payload_bytes / 2);
  EXPECT_EQ(counts().messages, sizes.size() - 1) << "one message has no payload";
}

TEST_F(PeerCompressionTest, PayloadsStayAsTheyAreUnlessBothNodesCompress) {
  for (const auto& [first, second] : {std::make_pair(Compression::kOn, Compression::kOff),
                                      std::make_pair(Compression::kOff, Compression::kAuto)}) {
    ASSERT_NO_FATAL_FAILURE(Connect(first, second));
    Append(1, 5000);
    ASSERT_TRUE(Arrive(1));
    EXPECT_EQ(counts().messages, 0u);
    EXPECT_GT(a_->Describe(2).frame_bytes_sent, 5000u);
  }
}

// Payloads of this size become smaller only with a dictionary, which each new link needs again.
TEST_F(PeerCompressionTest, SmallPayloadsArriveWithTheDictionaryOfEachLink) {
  Connect(Compression::kOn, Compression::kOn);
  uint64_t index = 0;
  const auto percent_sent = [&](int messages) {
    const CompressionCounts before = counts();
    for (int i = 1; i <= messages; ++i) {
      ++index;
      EXPECT_EQ(a_->Send(2, 0, TestAppend(index, Record(index)).view()), SendResult::kAccepted);
      if (i % 50 == 0) {
        EXPECT_TRUE(Arrive(index));
      }
    }
    const CompressionCounts after = counts();
    return 100 * (after.sent_bytes - before.sent_bytes) /
           (after.payload_bytes - before.payload_bytes);
  };
  EXPECT_GT(percent_sent(100), 70u);
  percent_sent(2500);
  EXPECT_LT(percent_sent(100), 40u);
  EXPECT_EQ(a_->Describe(2).disconnects, 0u);
  cluster_->RunFor(100);
  cluster_->network.Cut(FakeAddress(1), FakeAddress(2));
  cluster_->RunFor(2000);
  EXPECT_LT(percent_sent(100), 40u);
  EXPECT_EQ(a_->Describe(2).disconnects, 1u);
  ASSERT_EQ(b_->raft.messages.size(), index);
  for (const auto& message : b_->raft.messages) ASSERT_EQ(message.data[0], Record(message.index));
}

TEST_F(PeerCompressionTest, DictionaryThatWaitsForCreditContinuesWithItsNextPart) {
  cluster_ = std::make_unique<FakeCluster>();
  Options narrow = OptionsOf(2, Compression::kOn);
  narrow.receive_window_bytes = 32 * kGrpcCreditUnitBytes;
  narrow.tuning.grpc_frame_bytes_max = 8 * 1024;
  a_ = cluster_->Add(OptionsOf(1, Compression::kOn));
  b_ = cluster_->Add(narrow);
  ASSERT_TRUE(cluster_->Connect(a_, b_));
  DictionaryParts parts;
  cluster_->network.set_faults(&parts);
  cluster_->network.SetDelay(FakeAddress(2), FakeAddress(1), 90 * kMs);
  for (uint64_t i = 1; i <= 2200; ++i) {
    a_->Send(2, 0, TestAppend(i, Record(i)).view());
    if (i % 50 == 0) cluster_->RunFor(1);
  }
  const size_t before_credit = parts.offsets.size();
  EXPECT_GT(before_credit, 0u);
  EXPECT_TRUE(Arrive(2200));
  cluster_->network.set_faults(nullptr);
  EXPECT_GT(parts.offsets.size(), before_credit);
  for (size_t i = 0; i < parts.offsets.size(); ++i) {
    EXPECT_EQ(parts.offsets[i], i * DictionaryPart::kBytesMax);
  }
}

// A gRPC link gets no dictionaries while RDMA carries the messages.
TEST(LinkCompressionTest, DictionariesWithTheSameIdAreNotConfused) {
  ASSERT_EQ(DictionaryId(256), DictionaryId(1));
  LinkCompression link;
  link.newest = 1;
  EXPECT_FALSE(link.Knows(256));
  link.previous = std::exchange(link.newest, 256);
  EXPECT_TRUE(link.Knows(256));
  EXPECT_FALSE(link.Knows(1));
}

TEST_F(PeerCompressionTest, HeartbeatDoesNotWaitForCompression) {
  Connect(Compression::kOn, Compression::kOn);
  Append(1, 5000);
  a_->Send(2, 0, TestMessage(MessageType::kHeartbeat));
  ASSERT_TRUE(Arrive(2));
  EXPECT_EQ(b_->raft.messages[0].type, MessageType::kHeartbeat);
}

TEST_F(PeerCompressionTest, DamagedFrameClosesTheLinkWithAReason) {
  Connect(Compression::kOn, Compression::kOn);
  Damage damage;
  cluster_->network.set_faults(&damage);
  Append(1, 5000);
  ASSERT_TRUE(cluster_->RunUntil(
      [&] { return a_->Describe(2).disconnects == 1 && b_->Describe(1).disconnects == 1; }));
  EXPECT_TRUE(damage.done);
  EXPECT_EQ(b_->Describe(1).down_reason, CloseReason::kBadMessage);
  ASSERT_TRUE(cluster_->RunUntil([&] { return a_->Describe(2).state == PeerState::kUp; }));
  Append(2, 5000);
  ASSERT_TRUE(Arrive(1));
  EXPECT_EQ(b_->raft.messages[0].data[0], Payload(2, 5000));
  cluster_->network.set_faults(nullptr);
}

// A slow link with small frames has sent a part of a message. The next link sends it in one frame.
TEST_F(PeerCompressionTest, MessageOfWhichAPartWasSentIsCompleteOnTheNextLink) {
  // With some of these sizes, the window is full after a part of a message.
  for (size_t bytes = 24000; bytes <= 32000; bytes += 500) {
    ASSERT_NO_FATAL_FAILURE(Connect(Compression::kOn, Compression::kOn));
    cluster_->network.SetBandwidth(FakeAddress(1), FakeAddress(2), 1000 * 1000);
    cluster_->network.SetBuffered(FakeAddress(1), FakeAddress(2), true);
    const std::string payload = Digits(bytes);
    for (uint64_t i = 1; i <= 50; ++i) {
      ASSERT_EQ(a_->Send(2, 0, TestAppend(i, payload).view()), SendResult::kAccepted);
    }
    ASSERT_TRUE(Arrive(50));
    // Each message has a group of its own, so that it does not depend on those that are lost.
    for (GroupId group = 1; group <= 40; ++group) {
      ASSERT_EQ(a_->Send(2, group, TestAppend(1, payload).view()), SendResult::kAccepted);
    }
    cluster_->RunFor(10);
    ASSERT_GT(a_->Describe(2).ledger.queued.messages, 0u);
    cluster_->network.Cut(FakeAddress(1), FakeAddress(2));
    cluster_->network.SetBandwidth(FakeAddress(1), FakeAddress(2), 0);
    ASSERT_TRUE(cluster_->RunUntil([&] { return b_->raft.messages.back().group == 40; })) << bytes;
    EXPECT_EQ(b_->raft.messages.back().data[0], payload);
    EXPECT_EQ(a_->Describe(2).disconnects, 1u);
  }
}

TEST_F(PeerCompressionTest, HeartbeatWaitsForFewAppendsOfASlowFollowerHoweverWellTheyShrink) {
  for (const Compression compression :
       {Compression::kOff, Compression::kOn, Compression::kStream}) {
    Connect(compression, compression);
    uint64_t handled = 0;
    std::vector<uint64_t> waits;
    b_->raft.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
      if (message.type != MessageType::kApp) return waits.push_back(handled - message.commit);
      ++handled;
      b_->Spend(kMs / 2);
    };
    const std::string value(1000, 'v');
    for (uint64_t sent = 0; waits.size() < 20 && sent < 20000; cluster_->RunFor(100)) {
      while (sent < handled + 3000) a_->Send(2, 0, TestAppend(++sent, value).view());
      MessageView heartbeat = TestMessage(MessageType::kHeartbeat);
      heartbeat.commit = handled;
      a_->Send(2, 0, heartbeat);
    }
    EXPECT_GE(waits.size(), 20u);
    for (const uint64_t appends : waits) EXPECT_LT(appends, 600u) << static_cast<int>(compression);
  }
}

TEST_F(PeerCompressionTest, MessageWithMoreBlocksThanFragmentNumbersArrives) {
  // Each entry is a block that does not shrink, and takes more than half of a frame.
  std::mt19937 random;  // NOLINT(cert-msc51-cpp): always the same bytes.
  std::string data(4100, '\0');
  for (char& byte : data) byte = static_cast<char>(random());
  std::vector<EntryView> entries(66000);
  MessageView append = TestMessage(MessageType::kApp);
  for (size_t i = 0; i < entries.size(); ++i) {
    entries[i].term = append.term;
    entries[i].index = append.index + 1 + i;
    entries[i].data = data;
  }
  append.entries = entries;
  FakeCluster cluster;
  const auto add = [&](NodeId id) {
    Options options = OptionsOf(id, Compression::kOn);
    options.message_bytes_max = 500 << 20;
    options.message_entries_max = 66000;
    options.tuning.grpc_frame_bytes_max = 8192;
    return cluster.Add(options);
  };
  FakeNode* const a = add(1);
  FakeNode* const b = add(2);
  ASSERT_TRUE(cluster.Connect(a, b));
  ASSERT_EQ(a->Send(2, 0, append, {[](void*) {}, nullptr}), SendResult::kAccepted);
  ASSERT_TRUE(
      cluster.RunUntil([&] { return !b->raft.messages.empty() || a->raft.unreachable > 0; }));
  ASSERT_EQ(b->raft.messages.size(), 1u);
  const auto& arrived = b->raft.messages[0].data;
  EXPECT_EQ(std::count(arrived.begin(), arrived.end(), data), 66000);
}

// Credit counts compressed bytes, so a window of zeros grows by the largest factor.
TEST_F(PeerCompressionTest, ReceiverThatKeepsLeasesCausesOnlyBackPressure) {
  Options slow = OptionsOf(2, Compression::kOn);
  slow.receive_window_bytes = 512 * 1024;
  slow.leased_bytes_max = 256 * 1024;
  for (const size_t bytes : {2000, 32000, 200000}) {
    SCOPED_TRACE(bytes);
    cluster_ = std::make_unique<FakeCluster>();
    a_ = cluster_->Add(OptionsOf(1, Compression::kOn));
    b_ = cluster_->Add(slow);
    ASSERT_TRUE(cluster_->Connect(a_, b_));
    std::vector<Lease> kept;
    b_->raft.on_message = [&](NodeId, GroupId, const MessageView&, Lease* lease) {
      kept.push_back(std::move(*lease));
    };
    const size_t count = 6000000 / bytes;
    for (size_t i = 1; i <= count; ++i) {
      ASSERT_EQ(a_->Send(2, 0, TestAppend(i, std::string(bytes, '\0')).view()),
                SendResult::kAccepted);
      if (i * bytes / 64000 != (i + 1) * bytes / 64000) cluster_->RunFor(1);
    }
    cluster_->RunFor(1000);
    const uint64_t leased_bytes = b_->Describe(1).leased_bytes;
    EXPECT_GT(leased_bytes, slow.leased_bytes_max + 2 * slow.receive_window_bytes);
    EXPECT_LE(leased_bytes, slow.leased_bytes_max + 8 * slow.receive_window_bytes + bytes);
    b_->raft.on_message = nullptr;
    kept.clear();
    EXPECT_TRUE(Arrive(count));
    EXPECT_EQ(b_->Describe(1).disconnects, 0u);
  }
}

}  // namespace
}  // namespace hawser
