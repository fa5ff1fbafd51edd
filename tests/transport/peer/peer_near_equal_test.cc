// Sends payloads that are nearly equal with compression to several followers, and compares every
// byte. The seed in the name of a failed test reproduces the failure.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "codec/payload_compressor.h"
#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

constexpr NodeId kNodes = 4;
constexpr size_t kWordBytes = 8;

// Hashes with more and more collisions.
constexpr PayloadCompressor::Hash kHashes[] = {
    &PayloadCompressor::DefaultHash,
    [](absl::string_view bytes) { return PayloadCompressor::DefaultHash(bytes) % 5; },
    [](absl::string_view bytes) { return uint64_t{bytes.size()}; },
    [](absl::string_view) { return uint64_t{0}; },
};

// Makes payloads, most of which differ little from a recent one.
class NearEqualPayloads {
 public:
  explicit NearEqualPayloads(uint32_t seed) : random_(seed) {}

  std::string Next() {
    if (recent_.empty() || Below(20) == 0) {
      constexpr size_t kSizes[] = {40, 300, 1104, kBlockBytesMax, 2 * kBlockBytesMax + 100, 40000};
      recent_.push_back(Text(kSizes[Below(std::size(kSizes))]));
    }
    std::string& payload = recent_[recent_.size() - 1 - Below(std::min<size_t>(recent_.size(), 3))];
    Change(&payload);
    return payload;
  }

 private:
  size_t Below(size_t limit) { return random_() % limit; }

  std::string Text(size_t bytes) {
    std::string text;
    while (text.size() < bytes) absl::StrAppend(&text, "account ", Below(1000), " is open; ");
    return text.substr(0, bytes);
  }
  // Flips a bit, exchanges two words, adds a zero, or changes nothing.
  void Change(std::string* payload) {
    const size_t kind = Below(4);
    const size_t first = Below(payload->size() / kWordBytes) * kWordBytes;
    const size_t second = Below(payload->size() / kWordBytes) * kWordBytes;
    if (kind == 0) {
      char& byte = (*payload)[Below(payload->size())];
      byte = static_cast<char>(byte ^ 1 << Below(8));
    } else if (kind == 1 && first != second) {
      std::swap_ranges(&(*payload)[first], &(*payload)[first] + kWordBytes, &(*payload)[second]);
    } else if (kind == 2) {
      payload->push_back('\0');
    }
  }

  std::mt19937 random_;
  std::vector<std::string> recent_;
};

class PeerNearEqualTest : public testing::TestWithParam<uint32_t> {
 protected:
  void SetUp() override {
    FakeNodeParts parts;
    parts.payload_hash = kHashes[GetParam() % std::size(kHashes)];
    for (NodeId id = 1; id <= kNodes; ++id) {
      Options options = FakeOptions(id);
      options.compression = Compression::kOn;
      FakeNode* const node = cluster_.Add(options, parts);
      (id == 1 ? leader_ : followers_.emplace_back()) = node;
    }
    leader_->Start();
    for (FakeNode* follower : followers_) {
      leader_->AddPeer(follower->id());
      follower->AddPeer(1);
      follower->Start();
      ASSERT_TRUE(cluster_.RunUntil(
          [&] { return leader_->Describe(follower->id()).state == PeerState::kUp; }));
    }
  }

  FakeCluster cluster_;
  FakeNode* leader_ = nullptr;
  std::vector<FakeNode*> followers_;
};

TEST_P(PeerNearEqualTest, FollowersReceiveEveryByte) {
  NearEqualPayloads payloads(GetParam());
  std::vector<std::string> sent;
  // The last follower is behind, so that it gets blocks that were compressed earlier.
  constexpr size_t kBehind = 7;
  constexpr size_t kAppends = 300;
  for (size_t step = 0; step < kAppends + kBehind; ++step) {
    if (step < kAppends) sent.push_back(payloads.Next());
    for (FakeNode* follower : followers_) {
      const size_t index = step - (follower == followers_.back() ? kBehind : 0);
      if (index >= kAppends) continue;
      ASSERT_EQ(leader_->Send(follower->id(), 0, TestAppend(index, sent[index]).view()),
                SendResult::kAccepted);
    }
    if (step % 3 == 0) cluster_.RunFor(1);
  }
  for (FakeNode* follower : followers_) {
    const std::vector<ReceivedMessage>& received = follower->raft.messages;
    ASSERT_TRUE(cluster_.RunUntil([&] { return received.size() == kAppends; }));
    for (size_t index = 0; index < kAppends; ++index) {
      ASSERT_TRUE(received[index].data[0] == sent[index])
          << "append " << index << " to node " << follower->id();
    }
    const CompressionCounts counts = leader_->Describe(follower->id()).compression;
    EXPECT_LT(counts.sent_bytes, counts.payload_bytes * 3 / 4) << "little was compressed";
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, PeerNearEqualTest, testing::Range(0u, 12u));

}  // namespace
}  // namespace hawser
