// Tests that the simulation detects each planted bug within a limited number of seeds.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <string>

#include "base/log.h"
#include "tests/sim/scenario.h"
#include "tests/sim/seed_runner.h"
#include "tests/sim/simulation.h"
#include "transport/stream/turn.h"

namespace hawser {
namespace {

// The number of seeds after which the search for a bug ends.
constexpr uint64_t kSeedsMax = 1000;

// Returns where the search for `bug` begins: at a seed that detects it, because with sanitizers a
// seed takes more than a second. If other changes have moved the bug to another seed, the search
// goes on until it finds that one.
uint64_t FirstSeed(PlantedBug bug) {
  switch (bug) {
    case PlantedBug::kNoEpochFence:
      return 381;
    case PlantedBug::kAckBeforeHandler:
      return 9;
    case PlantedBug::kCreditLeaked:
      return 22;
    case PlantedBug::kLostWakeup:
      return 5;
    case PlantedBug::kTieWrong:
      return 18;
    case PlantedBug::kSlowIsDead:
      return 9;
    default:
      return 1;
  }
}

TEST(PlantedBugsTest, EveryPlantedBugIsDetected) {
  if (!kHasPlantedBugs) GTEST_SKIP() << "this build contains no planted bugs";
  SetLogSink([](const LogLine&) {});
  std::string table = BugTableHead();
  for (int i = 1; i < kPlantedBugCount; ++i) {
    const auto bug = static_cast<PlantedBug>(i);
    const SeedRunResult result = SearchBug(bug, FirstSeed(bug), FirstSeed(bug) + kSeedsMax - 1);
    table += BugTableLine(bug, result);
    if (result.failures == 0) {
      ADD_FAILURE() << PlantedBugName(bug) << " is not detected in " << result.seeds << " seeds";
      continue;
    }
    table += "    " + ReplayCommand(result.failed_seed, bug) + "\n";
    // The seed must pass without the bug.
    const SimResult without = Simulation(DrawScenario(result.failed_seed), /*trace=*/false).Run();
    EXPECT_TRUE(without.ok) << "seed " << result.failed_seed << ": " << without.failure;
  }
  std::printf("%s", table.c_str());
}

}  // namespace
}  // namespace hawser
