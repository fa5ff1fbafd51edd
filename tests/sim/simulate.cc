// Runs the simulation with many seeds, or shows what happens with one seed.
//
//   simulate --seeds=1..20000 --jobs=2
//   simulate --elections --seeds=1..20000
//   simulate --groups --seeds=1..2000
//   simulate --seed=17 --trace
//   simulate --bug=CreditLeaked
//   simulate --bug=all --seeds=1..300

#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/log.h"
#include "tests/sim/seed_runner.h"
#include "tests/sim/simulation.h"

ABSL_FLAG(std::string, seeds, "1..1000", "the seeds to run, as FIRST..LAST");
ABSL_FLAG(uint64_t, seed, 0, "runs only this seed, without other processes");
ABSL_FLAG(bool, elections, false, "simulates fast elections instead of streams under load");
ABSL_FLAG(bool, groups, false, "simulates RaftGroups instead of streams under load");
ABSL_FLAG(bool, trace, false, "prints all events; only with --seed");
ABSL_FLAG(std::string, bug, "None",
          "runs with this bug (see transport/stream/turn.h), and prints how many of the seeds "
          "detect it; \"all\" tries each bug");
ABSL_FLAG(int32_t, jobs, 2, "number of processes");

namespace {

int Fail(const std::string& text) {
  std::fprintf(stderr, "simulate: %s\n", text.c_str());
  return 2;
}

int RunOne(hawser::SeedKind kind, uint64_t seed, hawser::PlantedBug bug, bool trace) {
  const hawser::SimResult result = hawser::RunSeed(kind, seed, bug, trace);
  std::printf("seed %" PRIu64 ": %s\n", seed, result.ok ? "ok" : result.failure.c_str());
  return result.ok ? 0 : 1;
}

int RunMany(const hawser::SeedRun& run) {
  const hawser::SeedRunResult result = hawser::RunSeeds(run);
  std::printf("%s", hawser::DescribeRun(run.kind, result).c_str());
  if (result.failures == 0) return 0;
  std::printf("seed %" PRIu64 " failed: %s\n  %s\n", result.failed_seed, result.failure.c_str(),
              hawser::ReplayCommand(run.kind, result.failed_seed, run.planted_bug).c_str());
  return 1;
}

// Returns 0 if the simulation detects all bugs.
int RunBugs(const std::vector<hawser::PlantedBug>& bugs, hawser::SeedRun run) {
  bool found = true;
  std::printf("%s", hawser::BugTableHead().c_str());
  for (const hawser::PlantedBug bug : bugs) {
    run.planted_bug = bug;
    run.kind = hawser::KindFor(bug);
    const hawser::SeedRunResult result = hawser::RunSeeds(run);
    std::printf("%s", hawser::BugTableLine(bug, result).c_str());
    found = found && result.failures > 0;
    std::fflush(stdout);
  }
  return found ? 0 : 1;
}

// Returns the bug with this name, all bugs for "all", or nothing if there is no such bug.
std::vector<hawser::PlantedBug> BugsNamed(const std::string& name) {
  if (name == "None") return {hawser::PlantedBug::kNone};
  std::vector<hawser::PlantedBug> bugs;
  for (const hawser::PlantedBug bug : hawser::SimulatedBugs()) {
    if (name == "all" || name == hawser::PlantedBugName(bug)) bugs.push_back(bug);
  }
  return bugs;
}

}  // namespace

int main(int argc, char** argv) {
  absl::SetProgramUsageMessage(
      "Simulates clusters with random faults and checks the guarantees of the transport.");
  absl::ParseCommandLine(argc, argv);
  const bool trace = absl::GetFlag(FLAGS_trace);
  if (!trace) hawser::SetLogSink([](const hawser::LogLine&) {});

  const std::vector<hawser::PlantedBug> bugs = BugsNamed(absl::GetFlag(FLAGS_bug));
  if (bugs.empty()) {
    return Fail(absl::StrCat("there is no planted bug with the name ", absl::GetFlag(FLAGS_bug)));
  }
  if (bugs.front() != hawser::PlantedBug::kNone && !hawser::kHasPlantedBugs) {
    return Fail("this build contains no planted bugs; build with --config=planted-bugs");
  }
  hawser::SeedRun run;
  run.kind =
      absl::GetFlag(FLAGS_elections) ? hawser::SeedKind::kElections : hawser::KindFor(bugs.front());
  if (absl::GetFlag(FLAGS_groups)) run.kind = hawser::SeedKind::kGroups;
  if (const uint64_t seed = absl::GetFlag(FLAGS_seed)) {
    return RunOne(run.kind, seed, bugs.front(), trace);
  }

  const std::pair<std::string, std::string> ends =
      absl::StrSplit(absl::GetFlag(FLAGS_seeds), absl::MaxSplits("..", 1));
  if (!absl::SimpleAtoi(ends.first, &run.first_seed) ||
      !absl::SimpleAtoi(ends.second, &run.last_seed) || run.first_seed > run.last_seed) {
    return Fail("--seeds must have the form FIRST..LAST");
  }
  run.jobs = absl::GetFlag(FLAGS_jobs);
  if (bugs.front() != hawser::PlantedBug::kNone) return RunBugs(bugs, run);
  return RunMany(run);
}
