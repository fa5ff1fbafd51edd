// Tests that the simulation detects each planted bug with the fixed seeds of its tests.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <set>
#include <string>
#include <utility>

#include "base/log.h"
#include "tests/sim/seed_runner.h"
#include "tests/sim/simulation.h"
#include "transport/stream/turn.h"

namespace hawser {
namespace {

TEST(PlantedBugsTest, EveryPlantedBugIsDetected) {
  if (!kHasPlantedBugs) GTEST_SKIP() << "this build contains no planted bugs";
  SetLogSink([](const LogLine&) {});
  std::string table = BugTableHead();
  std::set<std::pair<SeedKind, uint64_t>> detecting_seeds;
  for (const PlantedBug bug : SimulatedBugs()) {
    SeedRun run;
    run.last_seed = kLastFixedSeed;
    run.planted_bug = bug;
    run.kind = KindFor(run.planted_bug);
    run.until_failure = true;
    const SeedRunResult result = RunSeeds(run);
    table += BugTableLine(run.planted_bug, result);
    EXPECT_GT(result.failures, 0u) << PlantedBugName(run.planted_bug) << " is not detected; make "
                                   << "its situation more frequent";
    if (result.failures > 0) detecting_seeds.insert({run.kind, result.failed_seed});
  }
  std::printf("%s", table.c_str());
  // The seeds must pass without the bugs.
  for (const auto& [kind, seed] : detecting_seeds) {
    const SimResult result = RunSeed(kind, seed, PlantedBug::kNone, /*trace=*/false);
    EXPECT_TRUE(result.ok) << result.failure << "\n  "
                           << ReplayCommand(kind, seed, PlantedBug::kNone);
  }
}

}  // namespace
}  // namespace hawser
