// Tests the guarantees of RaftGroups on simulated clusters with many faults.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <string>

#include "tests/sim/group_events.h"
#include "tests/sim/seed_runner.h"
#include "tests/support/program_seed.h"

namespace hawser {
namespace {

SeedRunResult ExpectSeedsPass(uint64_t first_seed, uint64_t seeds) {
  SeedRun run;
  run.kind = SeedKind::kGroups;
  run.first_seed = first_seed;
  run.last_seed = first_seed + seeds - 1;
  run.jobs = 2;
  SeedRunResult result = RunSeeds(run);
  std::printf("%s", DescribeRun(run.kind, result).c_str());
  EXPECT_EQ(result.failures, 0u) << "seed " << result.failed_seed << ": " << result.failure
                                 << "\n  "
                                 << ReplayCommand(run.kind, result.failed_seed, run.planted_bug);
  EXPECT_EQ(result.seeds, seeds);
  return result;
}

TEST(GroupSimulationTest, FixedSeedsPassAndCauseRareEvents) {
  const SeedRunResult result = ExpectSeedsPass(1, kLastFixedSeed);
  for (int i = 0; i < kGroupEventCount; ++i) {
    // Senders hold entries back so that this does not happen.
    if (static_cast<GroupEvent>(i) == GroupEvent::kNoMemory) continue;
    EXPECT_GE(result.counts.group_events[i], 5u) << kGroupEventNames[i];
  }
}

TEST(GroupSimulationTest, SeedsOfProgramPass) {
  RecordProperty("first_seed", std::to_string(ProgramSeed()));
  ExpectSeedsPass(ProgramSeed(), 40);
}

}  // namespace
}  // namespace hawser
