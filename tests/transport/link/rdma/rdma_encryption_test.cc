// Tests encrypted RDMA links with simulated NICs and with an attacker who reads and changes what
// they transmit.

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

constexpr char kHostA[] = "10.0.0.1";
constexpr size_t kTagBytes = FrameCipher::kTagBytes;

// Host a sends frames to host b. Both have an encrypted link.
class RdmaEncryptionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    pair_.a.options.rdma_security = RdmaSecurity::kAead;
    pair_.Open();
    Connect();
    pair_.fabric.on_transmit = [this](const std::string& from, std::string* frame) {
      if (change_) change_(frame);
      if (from == kHostA) transmitted_ = *frame;
    };
  }
  void Connect() {
    pair_.a.user = RecordingUser();
    pair_.b.user = RecordingUser();
    ASSERT_TRUE(pair_.Connect());
  }
  // Derives new keys after `frames` frames. Must be called before the first frame.
  void SetFramesPerKey(uint64_t frames) {
    const Link* const links[] = {pair_.a.user.link, pair_.b.user.link};
    for (int i = 0; i < 2; ++i) {
      RdmaLink::Terms terms;
      terms.peer = static_cast<NodeId>(2 - i);
      terms.security = RdmaSecurity::kAead;
      terms.key = pair_.ticket.key;
      terms.remote_slot_bytes = pair_.a.options.rdma_slot_bytes;
      terms.own_proof = links[i]->Proof();
      terms.remote_proof = links[1 - i]->Proof();
      terms.frames_per_key = frames;
      static_cast<RdmaLink*>(i == 0 ? pair_.a.user.link : pair_.b.user.link)->Agree(terms);
    }
  }
  // Sends a frame that `change` modifies on the way. Returns true if the receiver refuses it.
  bool IsRefused(const std::function<void(std::string*)>& change, RdmaHost* from, RdmaHost* to) {
    change_ = change;
    const uint64_t seen = to->user.frames_seen;
    to->user.garbage.clear();
    from->Send(frame_);
    const bool handled = pair_.RunUntil(
        [&] { return !to->user.garbage.empty() || to->user.frames_seen != seen; }, 100);
    change_ = nullptr;
    return handled && to->user.frames_seen == seen;
  }
  bool IsRefused(const std::function<void(std::string*)>& change) {
    return IsRefused(change, &pair_.a, &pair_.b);
  }

  RdmaPair pair_;
  const std::string frame_ = TestFrame(FrameType::kData, "a body of some bytes");
  std::function<void(std::string*)> change_;
  std::string transmitted_;  // The last frame that host a has transmitted.
};

TEST_F(RdmaEncryptionTest, EachChangedByteIsDetected) {
  for (size_t i = 0; i < frame_.size() + kTagBytes; ++i) {
    EXPECT_TRUE(IsRefused([i](std::string* frame) { (*frame)[i] ^= 0x10; })) << i;
  }
  EXPECT_EQ(pair_.b.user.garbage.find("a frame cannot be decrypted"), 0u);
  EXPECT_FALSE(IsRefused(nullptr));
}

TEST_F(RdmaEncryptionTest, TruncatedAndExtendedFramesAreRefused) {
  for (size_t bytes = 0; bytes < 100; ++bytes) {
    const bool complete = bytes == frame_.size() + kTagBytes;
    EXPECT_EQ(IsRefused([bytes](std::string* frame) { frame->resize(bytes); }), !complete) << bytes;
  }
}

TEST_F(RdmaEncryptionTest, RepeatedFrameIsRefused) {
  ASSERT_FALSE(IsRefused(nullptr));
  const std::string first = transmitted_;
  EXPECT_TRUE(IsRefused([&](std::string* frame) { *frame = first; }));
}

TEST_F(RdmaEncryptionTest, FrameIsRefusedByItsSender) {
  ASSERT_FALSE(IsRefused(nullptr));
  const std::string first = transmitted_;
  EXPECT_TRUE(IsRefused([&](std::string* frame) { *frame = first; }, &pair_.b, &pair_.a));
}

TEST_F(RdmaEncryptionTest, FrameOfEarlierConnectionIsRefused) {
  ASSERT_FALSE(IsRefused(nullptr));
  const std::string first = transmitted_;
  Connect();
  EXPECT_TRUE(IsRefused([&](std::string* frame) {
    EXPECT_NE(*frame, first);
    *frame = first;
  }));
}

TEST_F(RdmaEncryptionTest, FrameInPlainTextIsRefused) {
  EXPECT_TRUE(IsRefused([this](std::string* frame) { *frame = frame_; }));
}

// Some frames wait in the backlog, because the receiver does not acknowledge them for a while.
TEST_F(RdmaEncryptionTest, FramesArriveWhileKeysChange) {
  SetFramesPerKey(7);
  pair_.fabric.options.latency_ns = 1000000;
  std::vector<std::string> sent;
  for (size_t i = 0; i < 1000; ++i) {
    const size_t bytes = 1 + i * 7919 % (8192 - kTagBytes - kFrameHeaderBytes);
    sent.push_back(TestFrame(FrameType::kData, std::string(bytes, static_cast<char>(i))));
    pair_.a.Send(sent.back());
    pair_.b.Send(sent.back());
    if (i % 100 == 99) {
      ASSERT_TRUE(pair_.RunUntil(
          [&] { return pair_.a.user.frames_seen + pair_.b.user.frames_seen == 2 * sent.size(); }));
    }
  }
  EXPECT_EQ(pair_.a.user.frames, sent);
  EXPECT_EQ(pair_.b.user.frames, sent);
  EXPECT_GT(pair_.a.provider->counters().backlogged, 0u);
}

TEST_F(RdmaEncryptionTest, LargestFrameFillsSlot) {
  const uint32_t bytes = pair_.a.user.link->frame_bytes_max();
  pair_.a.Send(TestFrame(FrameType::kData, std::string(bytes - kFrameHeaderBytes, 'x')));
  ASSERT_TRUE(pair_.RunUntil([&] { return pair_.b.user.frames_seen == 1; }));
  EXPECT_EQ(transmitted_.size(), pair_.b.options.rdma_slot_bytes);
}

// Returns how many of the transmissions contain `text`.
size_t CountWith(const std::vector<std::string>& transmissions, absl::string_view text) {
  return std::count_if(transmissions.begin(), transmissions.end(),
                       [text](const std::string& bytes) { return absl::StrContains(bytes, text); });
}

// Two complete nodes exchange messages of all sizes. The same search finds everything if the frames
// are not encrypted.
TEST(RdmaEncryptedNodesTest, TransmissionsContainNothingReadable) {
  for (const RdmaSecurity security : {RdmaSecurity::kTrustFabric, RdmaSecurity::kAead}) {
    std::vector<std::string> transmitted;
    RdmaNodes nodes(/*wires=*/1, security,
                    [&transmitted](const std::string& from, std::string* bytes) {
                      transmitted.push_back(*bytes);
                    });
    uint64_t index = 0;
    for (const size_t bytes : {20, 200, 2000, 20000}) {
      std::string data(bytes, 'x');
      data.replace(bytes / 2, 8, "READABLE");
      const TestAppend append(index++, data);
      nodes.a.Send(append.view());
      for (int i = 0; i < 50; ++i) nodes.Turns();
    }
    ASSERT_EQ(nodes.b.raft.messages, index);
    const bool readable = security != RdmaSecurity::kAead;
    EXPECT_EQ(CountWith(transmitted, "READABLE"), readable ? index : 0);
    EXPECT_EQ(CountWith(transmitted, "xxxxxxxx") > 0, readable);
    EXPECT_EQ(CountWith(transmitted, "cluster-of-rdma-nodes"), readable ? 2 : 0);
    // The headers of the first DATA frames, and of PINGs.
    EXPECT_EQ(CountWith(transmitted, absl::string_view("\x11\x01\x01\x00\x01\x00\x00\x00", 8)) > 0,
              readable);
    EXPECT_EQ(CountWith(transmitted, absl::string_view("\x14\x03\x00\x00\x00\x00\x00\x00", 8)) > 0,
              readable);
  }
}

std::string RandomData(size_t bytes, std::mt19937* random) {
  std::string data(bytes, '\0');
  for (char& byte : data) byte = static_cast<char>((*random)());
  return data;
}

// Runs the nodes until the receiver has `messages` messages.
void RunUntilReceived(RdmaNodes* nodes, uint64_t messages) {
  for (int i = 0; i < 2000 && nodes->b.raft.messages < messages; ++i) nodes->Turns();
}

TEST(RdmaEncryptedNodesTest, LargeEntryIsEncryptedAndDecryptedInsteadOfCopied) {
  RdmaNodes nodes(/*wires=*/1, RdmaSecurity::kAead);
  std::mt19937 random(1);
  std::string seen;
  nodes.b.raft.on_message = [&](const MessageView& in) { seen = std::string(in.entries[0].data); };
  const std::string data = RandomData(50000, &random);
  const TestAppend append(0, data);
  HoldCounter holds;
  nodes.a.Send(append.view(), holds.Next());
  RunUntilReceived(&nodes, 1);
  EXPECT_TRUE(seen == data);
  EXPECT_EQ(holds.released(), 1);
  // Of seven fragments, the last one is short, and the first one arrives before there is a message.
  EXPECT_EQ(nodes.a.rdma->counters().gathered, 6u);
  EXPECT_EQ(nodes.b.rdma->counters().placed, 5u);
}

TEST(RdmaEncryptedNodesTest, EntriesOfAllSizesArriveUnchanged) {
  RdmaNodes nodes(/*wires=*/1, RdmaSecurity::kAead);
  std::mt19937 random(2);
  std::vector<std::string> seen;
  nodes.b.raft.on_message = [&](const MessageView& message) {
    for (const EntryView& entry : message.entries) seen.emplace_back(entry.data);
  };
  std::vector<std::string> sent;
  for (uint64_t messages = 1; messages <= 200; ++messages) {
    std::vector<EntryView> entries(1 + random() % 5);
    for (size_t i = 0; i < entries.size(); ++i) {
      // Sizes near multiples of half a slot, and any others.
      const size_t near = (1 + random() % 6) * 4096 - random() % 80;
      sent.push_back(RandomData(random() % 2 == 0 ? near : 1 + random() % 12000, &random));
    }
    for (size_t i = 0; i < entries.size(); ++i) entries[i].data = sent.end()[-1 - i];
    MessageView append = TestMessage(MessageType::kApp);
    append.entries = entries;
    nodes.a.Send(append);
    std::reverse(sent.end() - entries.size(), sent.end());
    if (messages % 4 == 0) RunUntilReceived(&nodes, messages);
  }
  EXPECT_TRUE(seen == sent);
}

// The changed bytes reach the memory of the message before the tag shows them.
TEST(RdmaEncryptedNodesTest, MessageWithAChangedFragmentIsNotDelivered) {
  for (const size_t at : {0, 1, 2, 5, 100, 8191}) {
    int full_frames = 0;
    RdmaNodes nodes(/*wires=*/1, RdmaSecurity::kAead, [&](const std::string&, std::string* bytes) {
      if (bytes->size() == 8192 && ++full_frames == 3) (*bytes)[at] ^= 1;
    });
    const TestAppend append(0, std::string(50000, 'x'));
    nodes.a.Send(append.view());
    for (int i = 0; i < 100; ++i) nodes.Turns();
    EXPECT_EQ(nodes.b.raft.messages, 0u) << at;
    EXPECT_EQ(nodes.b.Status().rdma_text.find("bad_frame: a frame cannot be decrypted"), 0u) << at;
  }
}

// The connection is lost when a frame was changed. The nodes make another one.
TEST(RdmaEncryptedNodesTest, ChangedFrameClosesLinkWithReason) {
  bool change = false;
  RdmaNodes nodes(/*wires=*/1, RdmaSecurity::kAead,
                  [&change](const std::string& from, std::string* bytes) {
                    if (!change || from != kHostA) return;
                    bytes->back() ^= 1;
                    change = false;
                  });
  change = true;
  const TestAppend append(0, "data");
  nodes.a.Send(append.view());
  for (int i = 0; i < 100; ++i) nodes.Turns();
  EXPECT_FALSE(change);
  EXPECT_EQ(nodes.b.raft.messages, 0u);
  const PeerStatus status = nodes.b.Status();
  EXPECT_EQ(status.rdma_text.find("bad_frame: a frame cannot be decrypted"), 0u)
      << status.rdma_text;
}

}  // namespace
}  // namespace hawser
