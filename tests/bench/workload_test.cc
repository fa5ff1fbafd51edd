#include "bench/support/workload.h"

#include <algorithm>

#include "gtest/gtest.h"
#include "tests/bench/default_workload.h"

namespace hawser::bench {
namespace {

TEST(WorkloadTest, EffectiveAckEveryIsLimitedByTheDepth) {
  Workload workload = DefaultWorkload();
  workload.set_ack_every(64);
  EXPECT_EQ(EffectiveAckEvery(workload), 1);
  workload.set_depth(16);
  EXPECT_EQ(EffectiveAckEvery(workload), 16);
  workload.set_entries_per_message(8);
  EXPECT_EQ(EffectiveAckEvery(workload), 2);
  workload.set_depth(2048);
  EXPECT_EQ(EffectiveAckEvery(workload), 64);
}

TEST(EntrySizesTest, EqualLimitsGiveEqualSizes) {
  const EntrySizes sizes(DefaultWorkload());
  for (uint64_t index = 1; index < 100; ++index) EXPECT_EQ(sizes.Of(index), 64u);
}

TEST(EntrySizesTest, SizesReachBothLimitsAndSmallOnesAreMoreFrequent) {
  Workload workload = DefaultWorkload();
  workload.set_entry_bytes(64);
  workload.set_max_entry_bytes(1023);
  const EntrySizes sizes(workload);
  size_t least = 9999;
  size_t most = 0;
  int below_128 = 0;
  constexpr int kEntries = 20'000;
  for (uint64_t index = 1; index <= kEntries; ++index) {
    least = std::min(least, sizes.Of(index));
    most = std::max(most, sizes.Of(index));
    below_128 += sizes.Of(index) < 128 ? 1 : 0;
  }
  EXPECT_EQ(least, 64u);
  EXPECT_EQ(most, 1023u);
  EXPECT_NEAR(below_128, kEntries / 4.0, kEntries / 50.0);
}

}  // namespace
}  // namespace hawser::bench
