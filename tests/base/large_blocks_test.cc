#include "base/large_blocks.h"

#include <gtest/gtest.h>

#include <cstring>
#include <thread>
#include <vector>

namespace hawser {
namespace {

constexpr size_t kBytes = 2 * kLargeBlockBytesMin;

// A block that is used again has its old content, and a fresh one has zeros.
class LargeBlocksTest : public testing::Test {
 protected:
  ~LargeBlocksTest() override { ReleaseIdleBlocks(0); }

  static char* Allocate(size_t bytes) { return static_cast<char*>(AllocateBlock(bytes)); }
  static void FreeMarked(char* block, size_t bytes, char mark) {
    block[0] = mark;
    FreeBlock(block, bytes);
  }
  // Returns the mark of the next block of this size, and frees the block.
  static char NextMark(size_t bytes) {
    char* const block = Allocate(bytes);
    block[bytes - 1] = 'e';
    const char mark = block[0];
    FreeBlock(block, bytes);
    return mark;
  }
};

TEST_F(LargeBlocksTest, FreedBlockIsUsedAgainForAnyLargeSize) {
  FreeMarked(Allocate(kBytes), kBytes, 'a');
  EXPECT_EQ(NextMark(kBytes), 'a');
  EXPECT_EQ(NextMark(3 * kBytes + 1), 'a');
  EXPECT_EQ(NextMark(kLargeBlockBytesMin), 'a');
}

TEST_F(LargeBlocksTest, BlockOfClosestSizeIsUsed) {
  char* const small = Allocate(kBytes);
  char* const large = Allocate(8 * kBytes);
  FreeMarked(small, kBytes, 's');
  FreeMarked(large, 8 * kBytes, 'l');
  EXPECT_EQ(NextMark(2 * kBytes), 's');
  EXPECT_EQ(NextMark(7 * kBytes), 'l');
}

TEST_F(LargeBlocksTest, BlockIsReleasedOnlyAfterItsIdleTime) {
  FreeMarked(Allocate(kBytes), kBytes, 'a');
  ReleaseIdleBlocks(int64_t{3600} * 1000000000);
  EXPECT_EQ(NextMark(kBytes), 'a');
  ReleaseIdleBlocks(0);
  EXPECT_EQ(NextMark(kBytes), 0);
}

TEST_F(LargeBlocksTest, BlockBeyondLimitIsNotKept) {
  char* const first = Allocate(kIdleBlockBytesMax);
  char* const second = Allocate(kBytes);
  FreeMarked(first, kIdleBlockBytesMax, '1');
  FreeMarked(second, kBytes, '2');
  EXPECT_EQ(NextMark(kBytes), '1');
}

TEST_F(LargeBlocksTest, ImpossibleSizeReturnsNull) {
  FreeBlock(Allocate(kBytes), kBytes);
  EXPECT_EQ(Allocate(size_t{1} << 60), nullptr);
}

TEST_F(LargeBlocksTest, ThreadsNeverShareBlock) {
  std::vector<std::thread> threads;
  for (const char mark : {'a', 'b', 'c'}) {
    threads.emplace_back([mark] {
      for (int i = 0; i < 200; ++i) {
        char* const block = Allocate(kBytes);
        std::memset(block, mark, 4096);
        std::this_thread::yield();
        EXPECT_EQ(block[4095], mark);
        FreeBlock(block, kBytes);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
}

}  // namespace
}  // namespace hawser
