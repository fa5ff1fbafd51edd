// Tests which memory counts as anonymous.

#include "base/anonymous_memory.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

constexpr char kMaps[] =
    "1000-2000 rw-p 00000000 00:00 0                          [heap]\n"
    "2000-3000 rw-p 00000000 00:00 0 \n"
    "3000-4000 rw-s 00000000 00:01 7                          /dev/zero (deleted)\n"
    "4000-5000 rw-p 00000000 00:0f 8                          /anon_hugepage (deleted)\n"
    "5000-6000 rw-s 00000000 fe:00 9                          /data/raft log\n"
    "6000-7000 rw-p 00000000 fe:00 9                          /data/raft log (deleted)\n"
    "7000-8000 rw-s 00000000 00:01 10                         /memfd:log (deleted)\n"
    "8000-9000 rw-p 00000000 00:00 0\n"
    "a000-b000 rw-p 00000000 00:00 0\n";

TEST(AnonymousMemoryTest, HeapSharedMemoryAndHugePagesAreAnonymous) {
  EXPECT_TRUE(IsAnonymousMemory(kMaps, 0x1000, 0x4000));
  EXPECT_TRUE(IsAnonymousMemory(kMaps, 0x8000, 0x1000));
}

TEST(AnonymousMemoryTest, RangeWithOneByteOfAFileIsNotAnonymous) {
  EXPECT_FALSE(IsAnonymousMemory(kMaps, 0x1000, 0x4001));
  EXPECT_FALSE(IsAnonymousMemory(kMaps, 0x6000, 1));
  EXPECT_FALSE(IsAnonymousMemory(kMaps, 0x7fff, 0x100));
}

TEST(AnonymousMemoryTest, FirstSystemVSegmentIsNotAnonymous) {
  EXPECT_FALSE(
      IsAnonymousMemory("1000-2000 rw-s 00000000 00:01 0    /SYSV00000000 (deleted)\n", 0x1000, 1));
}

TEST(AnonymousMemoryTest, UnlistedMemoryIsNotAnonymous) {
  EXPECT_FALSE(IsAnonymousMemory(kMaps, 0x8000, 0x3000));
  EXPECT_FALSE(IsAnonymousMemory(kMaps, 0xa000, 0x1001));
  EXPECT_FALSE(IsAnonymousMemory("", 0x1000, 1));
}

}  // namespace
}  // namespace hawser
