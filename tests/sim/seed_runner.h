#ifndef HAWSER_TESTS_SIM_SEED_RUNNER_H_
#define HAWSER_TESTS_SIM_SEED_RUNNER_H_

// Runs many seeds in several processes, so that a failed check ends only one of them.

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/simulation.h"
#include "tests/sim/transition_table.h"
#include "transport/stream/turn.h"

namespace hawser {

// The seeds from 1 to this one run in every test of a commit.
inline constexpr uint64_t kLastFixedSeed = 300;

// What a seed simulates.
enum class SeedKind : uint8_t { kStreams, kElections, kGroups };

struct SeedRun {
  SeedKind kind = SeedKind::kStreams;
  uint64_t first_seed = 1;
  uint64_t last_seed = 1;
  int jobs = 1;
  PlantedBug planted_bug = PlantedBug::kNone;
  // Stops after the first failure.
  bool until_failure = false;
};

struct SeedRunResult {
  uint64_t seeds = 0;
  uint64_t failures = 0;
  // The first failed seeds of each process.
  std::vector<uint64_t> failed_seeds;
  // The lowest seed that has failed, and its failure. 0 if none has failed.
  uint64_t failed_seed = 0;
  std::string failure;
  double seconds = 0;
  // Totals of all seeds.
  SimCounts counts;
  std::array<uint64_t, kSimActionCount> actions{};
  TransitionTable transitions;
  uint64_t turns = 0;
  uint64_t virtual_ms = 0;
};

// Returns the simulation that detects `bug`.
SeedKind KindFor(PlantedBug bug);

// Runs one seed in this process.
SimResult RunSeed(SeedKind kind, uint64_t seed, PlantedBug planted_bug, bool trace);

// Runs the seeds. Must be called before the program starts threads, because it forks.
SeedRunResult RunSeeds(const SeedRun& run);

// Return the head and a line of a table with the results of runs with planted bugs.
std::string BugTableHead();
std::string BugTableLine(PlantedBug bug, const SeedRunResult& result);

// Returns the command that shows what happens in `seed`.
std::string ReplayCommand(SeedKind kind, uint64_t seed, PlantedBug planted_bug);

// Returns the name of a bug for command lines: the name in PlantedBug without the k.
const char* PlantedBugName(PlantedBug bug);
// Returns the bugs that the simulations of this directory must detect.
std::vector<PlantedBug> SimulatedBugs();

// Returns a summary for humans.
std::string DescribeRun(SeedKind kind, const SeedRunResult& result);

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SEED_RUNNER_H_
