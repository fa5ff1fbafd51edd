#include "transport/payload_pool.h"

#include <sys/mman.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <set>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace hawser {
namespace {

TEST(PayloadPoolTest, SizeIsRoundedUpToPowerOfTwo) {
  PayloadPool pool;
  const struct {
    size_t asked;
    size_t got;
  } rows[] = {
      {1, 4096},
      {4095, 4096},
      {4096, 4096},
      {4097, 8192},
      {8193, 16384},
      {100 * 1024, 128 * 1024},
      {512 * 1024 + 1, 1024 * 1024},
      {1024 * 1024, 1024 * 1024},
  };
  for (const auto& row : rows) {
    const absl::Span<char> buffer = pool.Allocate(row.asked);
    EXPECT_EQ(buffer.size(), row.got) << row.asked;
    pool.Free(buffer.data());
  }
}

TEST(PayloadPoolTest, BuffersOfAllSizesDoNotOverlap) {
  PayloadPool pool;
  std::vector<absl::Span<char>> buffers;
  for (size_t bytes = PayloadPool::kBufferBytesMin; bytes <= PayloadPool::kBufferBytesMax;
       bytes *= 2) {
    buffers.push_back(pool.Allocate(bytes));
    std::memset(buffers.back().data(), static_cast<int>(buffers.size()), bytes);
  }
  ASSERT_EQ(buffers.size(), 9u);
  for (size_t i = 0; i < buffers.size(); ++i) {
    EXPECT_EQ(buffers[i].front(), static_cast<char>(i + 1));
    EXPECT_EQ(buffers[i].back(), static_cast<char>(i + 1));
    pool.Free(buffers[i].data());
  }
}

TEST(PayloadPoolTest, EmptyAndTooLargeAllocationsFail) {
  PayloadPool pool;
  EXPECT_TRUE(pool.Allocate(0).empty());
  EXPECT_TRUE(pool.Allocate(PayloadPool::kBufferBytesMax + 1).empty());
  EXPECT_TRUE(pool.Allocate(static_cast<size_t>(-1)).empty());
}

TEST(PayloadPoolTest, FreedBufferIsReusedForTheSameSize) {
  PayloadPool pool;
  char* const first = pool.Allocate(5000).data();
  pool.Free(first);
  char* const again = pool.Allocate(8192).data();
  EXPECT_EQ(again, first);
  // Allocations of another size do not reuse the buffer.
  pool.Free(again);
  char* const smaller = pool.Allocate(1).data();
  EXPECT_NE(smaller, first);
  pool.Free(smaller);
}

TEST(PayloadPoolTest, BuffersComeFromTheArenaUntilItIsFull) {
  PayloadPool pool;
  const absl::Span<char> arena = pool.MakeArena(3 * 4096);
  ASSERT_EQ(arena.size(), 3 * 4096u);
  const auto in_arena = [&](char* buffer) {
    return buffer >= arena.begin() && buffer + 4096 <= arena.end();
  };
  char* const buffers[] = {pool.Allocate(4096).data(), pool.Allocate(4096).data(),
                           pool.Allocate(8192).data()};
  EXPECT_TRUE(in_arena(buffers[0]));
  EXPECT_TRUE(in_arena(buffers[1]));
  EXPECT_GE(std::abs(buffers[1] - buffers[0]), 4096);
  EXPECT_FALSE(in_arena(buffers[2]));
  for (char* const buffer : buffers) pool.Free(buffer);
}

TEST(PayloadPoolTest, ArenaIsUnmappedWithThePool) {
  absl::Span<char> arena;
  {
    PayloadPool pool;
    arena = pool.MakeArena(1 << 20);
    EXPECT_EQ(msync(arena.data(), arena.size(), MS_ASYNC), 0);
  }
  EXPECT_EQ(msync(arena.data(), arena.size(), MS_ASYNC), -1);
}

// One thread allocates buffers, and the loop thread releases their Holds.
TEST(PayloadPoolTest, ThreadsNeverGetTheSameBuffer) {
  constexpr int kThreads = 4;
  PayloadPool pool;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  std::atomic<int> torn{0};
  for (int id = 0; id < kThreads; ++id) {
    threads.emplace_back([&pool, &torn, id] {
      for (int round = 0; round < 2000; ++round) {
        const absl::Span<char> buffer = pool.Allocate(4096);
        std::memset(buffer.data(), id, 64);
        for (int i = 0; i < 64; ++i) torn += buffer[i] != id;
        pool.Free(buffer.data());
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(torn, 0);
}

TEST(PayloadPoolDeathTest, DestroyingPoolBeforeItsBuffersAborts) {
  EXPECT_DEATH(
      {
        PayloadPool pool;
        pool.Allocate(1);
      },
      "outstanding_ == 0");
}

TEST(PayloadPoolDeathTest, SecondFreeOfOneBufferAborts) {
  PayloadPool pool;
  char* const buffer = pool.Allocate(1).data();
  pool.Free(buffer);
  EXPECT_DEATH(pool.Free(buffer), "freed twice");
}

TEST(PayloadPoolDeathTest, BufferOfAnotherPoolAborts) {
  PayloadPool mine;
  PayloadPool other;
  char* const buffer = other.Allocate(1).data();
  EXPECT_DEATH(mine.Free(buffer), "pool == this");
  other.Free(buffer);
}

TEST(PayloadPoolTest, ArenaIsUsedAgainAfterABurstOfAnySize) {
  PayloadPool pool;
  const absl::Span<char> arena = pool.MakeArena(100000);
  for (const size_t burst_bytes : {4096, 16384, 65536, 1 << 20, 4096}) {
    for (const size_t bytes : {4096, 65536}) {
      std::vector<char*> burst(40);
      for (char*& buffer : burst) buffer = pool.Allocate(burst_bytes).data();
      EXPECT_EQ(std::set<char*>(burst.begin(), burst.end()).size(), burst.size());
      for (char* const buffer : burst) pool.Free(buffer);
      char* const next = pool.Allocate(bytes).data();
      EXPECT_TRUE(next > arena.begin() && next < arena.end()) << burst_bytes << " " << bytes;
      pool.Free(next);
    }
  }
}

}  // namespace
}  // namespace hawser
