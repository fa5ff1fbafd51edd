// Tests how long BulkPace lets snapshots run.

#include "transport/stream/bulk_pace.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace hawser {
namespace {

struct Minute {
  int64_t run_ms = 0;
  uint64_t appends = 0;
};

// Simulates a minute with so many appends per millisecond. A bulk message waits every `every_ms`.
Minute Simulate(int in_runs, int in_pauses, int every_ms = 1, uint64_t bulk_bytes_per_ms = 10000) {
  BulkPace pace;
  Minute minute;
  for (int64_t ms = 0; ms < 60000; ++ms) {
    const Tally sent = {minute.appends, 100 * minute.appends};
    const bool runs = ms % every_ms != 0 ||
                      pace.NextNs(ms * kMs, sent, minute.run_ms * bulk_bytes_per_ms) == ms * kMs;
    minute.run_ms += runs ? 1 : 0;
    minute.appends += runs ? in_runs : in_pauses;
  }
  return minute;
}

TEST(BulkPaceTest, SnapshotWithoutAppendsNeverPauses) { EXPECT_EQ(Simulate(0, 0).run_ms, 60000); }

TEST(BulkPaceTest, SnapshotThatCostsLittleSeldomPauses) {
  EXPECT_GT(Simulate(9, 10).run_ms, 56000);
}

TEST(BulkPaceTest, AppendsKeepMostOfTheirRateAndSnapshotAQuarterOfTheTime) {
  const Minute minute = Simulate(1, 10);
  EXPECT_GT(minute.run_ms, 15000);
  EXPECT_GT(minute.appends, 420000u);
}

TEST(BulkPaceTest, SnapshotThatOnlyTakesItsHalfOfTheLinkSeldomPauses) {
  EXPECT_GT(Simulate(100, 200).run_ms, 56000);
}

TEST(BulkPaceTest, FastAppendsKeepMostOfTheirRateBesideASnapshotThatSlowsTheirDisk) {
  EXPECT_GT(Simulate(60, 500).appends, 60000u * 500 * 6 / 10);
}

TEST(BulkPaceTest, RareBulkMessagesNeverWait) { EXPECT_EQ(Simulate(1, 10, 700).run_ms, 60000); }

TEST(BulkPaceTest, SmallCallsOnAnAlmostIdleLinkNeverWait) {
  for (const int every_ms : {10, 300}) {
    EXPECT_EQ(Simulate(1, 1, every_ms, 2000 / every_ms).run_ms, 60000);
  }
}

}  // namespace
}  // namespace hawser
