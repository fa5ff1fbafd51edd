#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/resource.h>

#include <cstring>
#include <random>
#include <utility>
#include <vector>

#include "base/large_blocks.h"

namespace hawser {
namespace {

constexpr size_t kBytes = size_t{64} << 10;
// The list of idle blocks, and the headers of malloc.
constexpr size_t kOverheadBytes = size_t{32} << 10;

size_t BytesOfMalloc() { return mallinfo2().uordblks + mallinfo2().hblkhd; }

int64_t PageFaults() {
  rusage usage = {};
  getrusage(RUSAGE_THREAD, &usage);
  return usage.ru_minflt;
}

// Allocates and fills a block of each size, and then frees them all, as a Raft does with a batch.
void UseTogether(const std::vector<size_t>& sizes) {
  std::vector<std::pair<void*, size_t>> blocks;
  blocks.reserve(sizes.size());
  for (const size_t bytes : sizes) {
    blocks.emplace_back(std::memset(AllocateBlock(bytes), 'x', bytes), bytes);
  }
  for (const auto& [block, bytes] : blocks) FreeBlock(block, bytes);
}

class MediumBlocksTest : public testing::Test {
 protected:
  void SetUp() override {
    if (kIdleMediumBytesMax == 0) GTEST_SKIP() << "AddressSanitizer must see each free";
  }
  ~MediumBlocksTest() override { ReleaseIdleBlocks(0); }
};

TEST(BlockBytesTest, RoundingAddsLessThanAnEighthAndOnlyToMediumBlocks) {
  for (size_t bytes = kMediumBlockBytesMin; bytes < kLargeBlockBytesMin; ++bytes) {
    const size_t rounded = BlockBytes(bytes);
    ASSERT_TRUE(rounded >= bytes && rounded - bytes < bytes / 8) << bytes;
    ASSERT_EQ(BlockBytes(rounded), rounded);
  }
  EXPECT_EQ(BlockBytes(kMediumBlockBytesMin - 1), kMediumBlockBytesMin - 1);
  EXPECT_EQ(BlockBytes(kLargeBlockBytesMin + 1), kLargeBlockBytesMin + 1);
}

TEST_F(MediumBlocksTest, BatchesOfMixedSizesCauseFewPageFaults) {
  constexpr size_t kBatches = 100;
  std::mt19937 random(1);
  size_t total_bytes = 0;
  const int64_t faults_before = PageFaults();
  for (size_t batch = 0; batch < kBatches; ++batch) {
    std::vector<size_t> sizes(16);
    for (size_t& bytes : sizes) total_bytes += bytes = kBytes / 2 + random() % (4 * kBytes);
    UseTogether(sizes);
  }
  EXPECT_LT(static_cast<size_t>(PageFaults() - faults_before), total_bytes / 4096 / 10);
}

TEST_F(MediumBlocksTest, KeptBlocksAreLimitedAndReleasedAfterTheirIdleTime) {
  const size_t before = BytesOfMalloc();
  UseTogether(std::vector<size_t>(2 * kIdleMediumBytesMax / kBytes, kBytes));
  ReleaseIdleBlocks(int64_t{3600} * 1000000000);
  EXPECT_GE(BytesOfMalloc() + kOverheadBytes, before + kIdleMediumBytesMax);
  EXPECT_LE(BytesOfMalloc(), before + kIdleMediumBytesMax + kOverheadBytes);
  ReleaseIdleBlocks(0);
  EXPECT_LE(BytesOfMalloc(), before + kOverheadBytes);
}

TEST_F(MediumBlocksTest, GrownBlockHasRoomForEachSizeThatReusesIt) {
  void* const grown = GrowBlock(AllocateBlock(100), 100, kBytes + 1);
  FreeBlock(grown, kBytes + 1);
  const size_t largest = BlockBytes(kBytes + 1);
  void* const block = AllocateBlock(largest);
  EXPECT_EQ(block, grown);
  EXPECT_GE(malloc_usable_size(block), largest);
  FreeBlock(block, largest);
}

}  // namespace
}  // namespace hawser
