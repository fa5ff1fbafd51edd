// Places events between the turns of two nodes, or shows what happens in one schedule.
//
//   explore
//   explore --combinations=100000 --first_seed=1
//   explore --events=leases,error1 --distance=50
//   explore --run=plain:12/silent,40/pin1 --trace

#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "tests/sim/search.h"
#include "tests/sim/search_schedule.h"
#include "tests/sim/search_world.h"

ABSL_FLAG(uint64_t, combinations, 0, "runs so many random combinations instead of single events");
ABSL_FLAG(uint64_t, first_seed, 1, "the seed of the first combination");
ABSL_FLAG(std::vector<std::string>, events, {}, "places these events, in this order");
ABSL_FLAG(uint32_t, distance, 20, "how many turns may lie between two of --events");
ABSL_FLAG(std::string, run, "", "runs only this schedule, without other processes");
ABSL_FLAG(bool, trace, false, "prints all that happens; only with --run");

namespace {

int RunOne(const std::string& text) {
  const std::optional<hawser::Schedule> schedule = hawser::Schedule::Parse(text);
  if (!schedule.has_value()) {
    std::fprintf(stderr, "explore: --run must have the form SETUP:TURN/EVENT,TURN/EVENT\n");
    return 2;
  }
  const std::string failure =
      hawser::SearchWorld(*schedule, absl::GetFlag(FLAGS_trace)).Run(/*points=*/nullptr);
  std::printf("%s\n", failure.empty() ? "ok" : failure.c_str());
  return failure.empty() ? 0 : 1;
}

// Returns 1 if the search has found a failure.
int Print(const char* name, const hawser::SearchResult& result) {
  std::printf("%s, %" PRIu64 " schedules: %s\n", name, result.schedules,
              result.failure.empty() ? "ok" : result.failure.c_str());
  std::fflush(stdout);
  return result.failure.empty() ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  absl::SetProgramUsageMessage("Searches for a schedule of faults that breaks a guarantee.");
  absl::ParseCommandLine(argc, argv);
  if (!absl::GetFlag(FLAGS_run).empty()) return RunOne(absl::GetFlag(FLAGS_run));
  if (const uint64_t seeds = absl::GetFlag(FLAGS_combinations)) {
    return Print("combinations",
                 hawser::SearchCombinations(absl::GetFlag(FLAGS_first_seed), seeds));
  }
  std::vector<hawser::SearchStep> steps;
  for (const std::string& event : absl::GetFlag(FLAGS_events)) {
    steps.push_back({event, steps.empty() ? SIZE_MAX : absl::GetFlag(FLAGS_distance)});
  }
  if (steps.empty()) steps.emplace_back();
  int status = 0;
  for (const hawser::SearchSetup& setup : hawser::SearchSetups()) {
    status |= Print(setup.name, hawser::SearchSequence(setup, steps));
  }
  return status;
}
