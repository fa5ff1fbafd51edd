// Tests that bodies are compressed against earlier ones, and that no other bytes come out.

#include "codec/history_body.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "codec/compressed_body.h"

namespace hawser {
namespace {

class HistoryBodyTest : public testing::Test {
 protected:
  std::string Noise(size_t bytes) {
    std::string noise(bytes, '\0');
    for (char& byte : noise) byte = static_cast<char>(random_());
    return noise;
  }
  std::string Compress(absl::string_view plain) {
    return std::string(compressor_.Compress(plain, plain.size() + kHistoryHeadBytes));
  }
  // Returns the expanded body, or an empty string if it is refused.
  static std::string Expand(HistoryExpander* expander, absl::string_view body) {
    std::string plain(HistoryExpander::ExpandedBytes(body), '\0');
    return expander->Expand(body, &plain[0]) == HistoryExpander::Result::kExpanded ? plain : "";
  }
  // Returns the size of the body that carries `plain`.
  size_t Carry(const std::string& plain) {
    const std::string body = Compress(plain);
    EXPECT_TRUE(Expand(&expander_, body) == plain) << plain.size();
    return body.size();
  }

  std::mt19937 random_;  // NOLINT(cert-msc51-cpp): always the same bytes.
  HistoryCompressor compressor_;
  HistoryExpander expander_;
};

TEST_F(HistoryBodyTest, BodiesOfAllKindsAndSizesContinueOneHistory) {
  const std::string first = Noise(1000);
  Carry(first);
  std::vector<size_t> sizes = {
      255, 256, 8191, 8192, kHistoryPlainBytesMax - 1, kHistoryPlainBytesMax};
  for (size_t bytes = 1; bytes <= 80; ++bytes) sizes.push_back(bytes);
  for (const size_t bytes : sizes) {
    EXPECT_LE(Carry(Noise(bytes)), bytes + kHistoryHeadBytes);
    Carry(std::string(bytes, 'a'));
    Carry(Noise(bytes / 2) + std::string(bytes - bytes / 2, '\0'));
  }
  EXPECT_LT(Carry(first), 30u);
}

TEST_F(HistoryBodyTest, RewrittenValuesShrinkWhileTheWindowMoves) {
  std::vector<std::string> values(150);
  for (std::string& value : values) Carry(value = Noise(10000));
  for (int round = 0; round < 4; ++round) {
    for (std::string& value : values) {
      value.replace(random_() % 9000, 8, Noise(8));
      ASSERT_LT(Carry(value), 200u) << round;
    }
  }
}

TEST_F(HistoryBodyTest, MemoryStaysWithinTheStatedBounds) {
  const std::string first = Noise(kHistoryPlainBytesMax);
  Carry(first);
  for (int i = 0; i < 40; ++i) Carry(Noise(kHistoryPlainBytesMax));
  EXPECT_GT(Carry(first), first.size()) << "it has left the window";
  EXPECT_LE(compressor_.memory_bytes(), HistoryCompressor::kMemoryBytesMax);
  EXPECT_LE(expander_.memory_bytes(), HistoryExpander::kMemoryBytesMax);
}

TEST_F(HistoryBodyTest, BodyWithoutRoomEndsTheHistory) {
  const std::string first = Noise(500);
  const std::string unsent = Noise(500);
  Carry(first);
  EXPECT_EQ(compressor_.Compress(unsent, unsent.size() + kHistoryHeadBytes - 1), "");
  EXPECT_GT(Carry(unsent + first), 1000u);
  EXPECT_LT(Carry(unsent + first), 30u);
}

TEST_F(HistoryBodyTest, OtherHistoryIsDetected) {
  std::string value = Noise(500);
  Compress(value);
  const std::string repeated = Compress(value);
  EXPECT_EQ(Expand(&expander_, repeated), "") << "there is no history";

  value[250] ^= 1;
  HistoryCompressor other;
  ASSERT_EQ(Expand(&expander_, other.Compress(value, 1000)), value);
  EXPECT_EQ(Expand(&expander_, repeated), "");
  EXPECT_EQ(Expand(&expander_, other.Compress("new", 1000)), "") << "the history has ended";
}

TEST_F(HistoryBodyTest, DamagedBodyIsRefusedOrRight) {
  const std::string value = Noise(100);
  const std::string first = Compress(value);
  const std::string plain = absl::StrCat("put ", value, " and ", value.substr(20), Noise(10));
  const std::string body = Compress(plain);
  const auto expand_second = [&](const std::string& second) {
    EXPECT_EQ(Expand(&expander_, first), value);
    return Expand(&expander_, second);
  };
  for (size_t size = 0; size < body.size(); ++size) {
    EXPECT_EQ(expand_second(body.substr(0, size)), "") << size;
  }
  for (size_t bit = 0; bit < body.size() * 8; ++bit) {
    std::string damaged = body;
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    const std::string expanded = expand_second(damaged);
    EXPECT_TRUE(expanded.empty() || expanded == plain) << bit;
  }
  EXPECT_EQ(expand_second(body + "x"), "");
  EXPECT_EQ(expand_second(body), plain);
}

TEST_F(HistoryBodyTest, BlockThatExpandsToMoreThanAnnouncedIsRefused) {
  const std::string plain = Noise(20) + std::string(200, 'a');
  HistoryCompressor other;
  const std::string head = Compress(plain.substr(0, 200)).substr(0, kHistoryHeadBytes);
  const absl::string_view block = other.Compress(plain, 1000).substr(kHistoryHeadBytes);
  EXPECT_EQ(Expand(&expander_, absl::StrCat(head, block)), "");
}

TEST_F(HistoryBodyTest, SizesAboveTheLimitAndOtherFormatsAreRefused) {
  EXPECT_EQ(HistoryExpander::ExpandedBytes(std::string("\x00\x00\xc1....a", 8)), 65536u);
  EXPECT_EQ(HistoryExpander::ExpandedBytes(std::string("\x01\x00\xc1....a", 8)), 0u);
  EXPECT_EQ(HistoryExpander::ExpandedBytes(std::string("\x03\0\0\0\x06"
                                                       "abc",
                                                       8)),
            0u);
  EXPECT_EQ(BodyExpander::ExpandedBytes(Compress("123456789")), 0u);
}

// Other versions must be able to expand these bytes.
TEST_F(HistoryBodyTest, FormatIsStable) {
  // The size, the flags, the checksum, and a raw block.
  EXPECT_EQ(Expand(&expander_, std::string("\x09\x00\xc0\x83\x92\x06\xe3"
                                           "123456789",
                                           16)),
            "123456789");
  // A repeated byte.
  EXPECT_EQ(Expand(&expander_, std::string("\x20\x00\x80\xaa\x36\x91\x8a\x00", 8)),
            std::string(32, '\0'));
  // No literals, and one sequence that copies 9 bytes from 41 bytes before.
  EXPECT_EQ(Expand(&expander_,
                   std::string("\x09\x00\x80\x83\x92\x06\xe3\x00\x01\x54\x00\x05\x06\x2c", 14)),
            "123456789");
}

}  // namespace
}  // namespace hawser
