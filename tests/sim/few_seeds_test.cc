// Runs a few seeds in every build, including those with sanitizers. simulation_test runs many seeds
// in an optimized build.

#include <gtest/gtest.h>

#include <cstdint>

#include "base/log.h"
#include "tests/sim/group_simulation.h"
#include "tests/sim/scenario.h"
#include "tests/sim/simulation.h"

namespace hawser {
namespace {

constexpr uint64_t kSeeds = 8;

// A seed can only reproduce a failure if its events are always the same.
TEST(FewSeedsTest, SeedsPassAndAreReproducible) {
  SetLogSink([](const LogLine&) {});
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const SimResult first = Simulation(DrawScenario(seed), /*trace=*/false).Run();
    EXPECT_TRUE(first.ok) << "seed " << seed << ": " << first.failure;
    const SimResult second = Simulation(DrawScenario(seed), /*trace=*/false).Run();
    EXPECT_EQ(first.turns, second.turns) << seed;
    EXPECT_EQ(first.counts.delivered_bytes, second.counts.delivered_bytes) << seed;
    EXPECT_EQ(first.counts.refused, second.counts.refused) << seed;
  }
}

TEST(FewSeedsTest, SeedsOfGroupsPassAndAreReproducible) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const SimResult first = SimulateGroups(seed, PlantedBug::kNone, /*trace=*/false);
    EXPECT_TRUE(first.ok) << "seed " << seed << ": " << first.failure;
    const SimResult second = SimulateGroups(seed, PlantedBug::kNone, /*trace=*/false);
    EXPECT_EQ(first.turns, second.turns) << seed;
    EXPECT_EQ(first.counts.group_events, second.counts.group_events) << seed;
  }
}

}  // namespace
}  // namespace hawser
