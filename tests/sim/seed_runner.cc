#include "tests/sim/seed_runner.h"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <iterator>
#include <new>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "tests/sim/election_simulation.h"
#include "tests/sim/group_simulation.h"

namespace hawser {
namespace {

constexpr size_t kTextBytes = 600;
constexpr uint64_t kFailedSeedsMax = 20;

struct SimulatedBug {
  PlantedBug bug;
  const char* name;
  SeedKind kind = SeedKind::kStreams;
};

constexpr SimulatedBug kSimulatedBugs[] = {
    {PlantedBug::kNone, "None"},
    {PlantedBug::kNoEpochFence, "NoEpochFence"},
    {PlantedBug::kPredictorNotReset, "PredictorNotReset"},
    {PlantedBug::kAckBeforeHandler, "AckBeforeHandler"},
    {PlantedBug::kCreditLeaked, "CreditLeaked"},
    {PlantedBug::kSwitchIgnored, "SwitchIgnored"},
    {PlantedBug::kHeartbeatUncounted, "HeartbeatUncounted"},
    {PlantedBug::kLostWakeup, "LostWakeup"},
    {PlantedBug::kTieWrong, "TieWrong"},
    {PlantedBug::kSlowIsDead, "SlowIsDead"},
    {PlantedBug::kResetCounts, "ResetCounts", SeedKind::kElections},
    {PlantedBug::kOneVoterSuffices, "OneVoterSuffices", SeedKind::kElections},
    {PlantedBug::kBundleOvertakes, "BundleOvertakes", SeedKind::kGroups},
    {PlantedBug::kBundleLossMisreported, "BundleLossMisreported", SeedKind::kGroups},
    {PlantedBug::kBundleStaysOpen, "BundleStaysOpen", SeedKind::kGroups},
    {PlantedBug::kMoveLeavesRecords, "MoveLeavesRecords", SeedKind::kGroups},
};

const SimulatedBug& SimulatedBugOf(PlantedBug bug) {
  const auto* const found =
      absl::c_find_if(kSimulatedBugs, [bug](const SimulatedBug& each) { return each.bug == bug; });
  HAWSER_CHECK(found != std::end(kSimulatedBugs));
  return *found;
}

// The results of a child process. Both processes access this memory.
struct JobReport {
  std::atomic<uint64_t> current_seed{0};  // 0 if no seed is running.
  uint64_t seeds = 0;
  uint64_t failures = 0;
  uint64_t failed_seeds[kFailedSeedsMax] = {};
  uint64_t failed_seed = 0;
  char failure[kTextBytes] = {};
  SimCounts counts;
  std::array<uint64_t, kSimActionCount> actions{};
  TransitionTable transitions;
  uint64_t turns = 0;
  uint64_t virtual_ms = 0;
};

// The state that all processes share.
struct SharedState {
  std::atomic<uint64_t> next_seed{0};
  std::atomic<bool> stop{false};
};

template <typename T>
T* MakeShared(size_t count) {
  void* memory =
      mmap(nullptr, sizeof(T) * count, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  HAWSER_CHECK(memory != MAP_FAILED);
  T* first = static_cast<T*>(memory);
  for (size_t i = 0; i < count; ++i) new (first + i) T();
  return first;
}

void NoteFailure(JobReport* report, uint64_t seed, const std::string& failure) {
  if (report->failures < kFailedSeedsMax) report->failed_seeds[report->failures] = seed;
  ++report->failures;
  if (report->failed_seed != 0 && report->failed_seed < seed) return;
  report->failed_seed = seed;
  std::strncpy(report->failure, failure.c_str(), kTextBytes - 1);
}

template <typename Array>
void AddUp(Array* to, const Array& from) {
  for (size_t i = 0; i < to->size(); ++i) (*to)[i] += from[i];
}

void AddUp(SimCounts* to, const SimCounts& from) {
  to->accepted += from.accepted;
  to->refused += from.refused;
  to->delivered += from.delivered;
  to->delivered_bytes += from.delivered_bytes;
  to->merged_appends += from.merged_appends;
  to->merged_responses += from.merged_responses;
  AddUp(&to->delivered_in, from.delivered_in);
  to->acknowledged += from.acknowledged;
  to->acknowledged_bytes += from.acknowledged_bytes;
  to->superseded += from.superseded;
  to->reports += from.reports;
  AddUp(&to->lost, from.lost);
  to->switches += from.switches;
  to->fallbacks += from.fallbacks;
  AddUp(&to->elections, from.elections);
  AddUp(&to->group_events, from.group_events);
}

void Work(const SeedRun& run, SharedState* shared, JobReport* report) {
  while (!shared->stop.load()) {
    const uint64_t seed = shared->next_seed.fetch_add(1);
    if (seed > run.last_seed) return;
    report->current_seed.store(seed);
    const SimResult result = RunSeed(run.kind, seed, run.planted_bug, /*trace=*/false);
    report->current_seed.store(0);
    ++report->seeds;
    AddUp(&report->counts, result.counts);
    AddUp(&report->actions, result.actions);
    report->transitions.Add(result.transitions);
    report->turns += result.turns;
    report->virtual_ms += static_cast<uint64_t>(result.virtual_ms);
    if (result.ok) continue;
    NoteFailure(report, seed, result.failure);
    if (run.until_failure) shared->stop.store(true);
  }
}

pid_t StartJob(const SeedRun& run, SharedState* shared, JobReport* report) {
  const pid_t pid = fork();
  HAWSER_CHECK(pid >= 0);
  if (pid != 0) return pid;
  Work(run, shared, report);
  _exit(0);
}

std::string DescribeStreams(const SeedRunResult& result) {
  const SimCounts& counts = result.counts;
  std::string text = absl::StrFormat(
      "accepted %d, delivered %d (%d bytes), refused %d, superseded %d, %d loss reports, "
      "%d switches, %d fallbacks\nmerged %d appends and %d responses\nlost:",
      counts.accepted, counts.delivered, counts.delivered_bytes, counts.refused, counts.superseded,
      counts.reports, counts.switches, counts.fallbacks, counts.merged_appends,
      counts.merged_responses);
  for (int i = 0; i < kLossReasonCount; ++i) {
    absl::StrAppend(&text, " ", LossReasonName(static_cast<LossReason>(i)), "=", counts.lost[i]);
  }
  absl::StrAppend(&text, "\nactions:");
  for (int i = 0; i < kSimActionCount; ++i) {
    absl::StrAppend(&text, " ", SimActionName(static_cast<SimAction>(i)), "=", result.actions[i]);
  }
  absl::StrAppend(&text, "\n", result.transitions.Text());
  return text;
}

std::string DescribeElections(const SimCounts& counts) {
  std::string text = "voters in fast elections:";
  for (int i = static_cast<int>(Evidence::kSilent); i < kEvidenceCount; ++i) {
    absl::StrAppend(&text, " ", EvidenceName(static_cast<Evidence>(i)), "=", counts.elections[i]);
  }
  return text + "\n";
}

std::string DescribeGroups(const SimCounts& counts) {
  std::string text = "events:";
  for (int i = 0; i < kGroupEventCount; ++i) {
    absl::StrAppend(&text, " ", kGroupEventNames[i], "=", counts.group_events[i]);
  }
  return text + "\n";
}

}  // namespace

SeedKind KindFor(PlantedBug bug) { return SimulatedBugOf(bug).kind; }

SimResult RunSeed(SeedKind kind, uint64_t seed, PlantedBug planted_bug, bool trace) {
  if (kind == SeedKind::kElections) return SimulateElections(seed, planted_bug, trace);
  if (kind == SeedKind::kGroups) return SimulateGroups(seed, planted_bug, trace);
  Scenario scenario = DrawScenario(seed);
  scenario.planted_bug = planted_bug;
  if (trace) std::printf("%s\n", DescribeScenario(scenario).c_str());
  return Simulation(scenario, trace).Run();
}

SeedRunResult RunSeeds(const SeedRun& run) {
  const auto begin = std::chrono::steady_clock::now();
  SharedState* shared = MakeShared<SharedState>(1);
  JobReport* reports = MakeShared<JobReport>(static_cast<size_t>(run.jobs));
  shared->next_seed.store(run.first_seed);
  std::vector<pid_t> jobs;
  for (int i = 0; i < run.jobs; ++i) jobs.push_back(StartJob(run, shared, &reports[i]));
  for (int i = 0; i < run.jobs; ++i) {
    int status = 0;
    HAWSER_CHECK(waitpid(jobs[i], &status, 0) == jobs[i]);
    const uint64_t seed = reports[i].current_seed.exchange(0);
    if (seed == 0) continue;
    // The process has died while it ran a seed, for example because a HAWSER_CHECK has failed.
    ++reports[i].seeds;
    NoteFailure(&reports[i], seed, absl::StrCat("the process died with signal ", WTERMSIG(status)));
    if (run.until_failure) shared->stop.store(true);
    jobs[i] = StartJob(run, shared, &reports[i]);
    --i;
  }
  SeedRunResult result;
  for (int i = 0; i < run.jobs; ++i) {
    const JobReport& report = reports[i];
    result.seeds += report.seeds;
    result.failures += report.failures;
    result.turns += report.turns;
    result.virtual_ms += report.virtual_ms;
    AddUp(&result.counts, report.counts);
    AddUp(&result.actions, report.actions);
    result.transitions.Add(report.transitions);
    if (report.failed_seed == 0) continue;
    const uint64_t kept = std::min(report.failures, kFailedSeedsMax);
    result.failed_seeds.insert(result.failed_seeds.end(), report.failed_seeds,
                               report.failed_seeds + kept);
    if (result.failed_seed != 0 && result.failed_seed < report.failed_seed) continue;
    result.failed_seed = report.failed_seed;
    result.failure = report.failure;
  }
  std::sort(result.failed_seeds.begin(), result.failed_seeds.end());
  munmap(shared, sizeof(SharedState));
  munmap(reports, sizeof(JobReport) * static_cast<size_t>(run.jobs));
  const std::chrono::duration<double> seconds = std::chrono::steady_clock::now() - begin;
  result.seconds = seconds.count();
  return result;
}

std::string BugTableHead() {
  return absl::StrFormat("%-21s  %5s  %6s  %s\n", "planted bug", "seeds", "failed",
                         "first failure");
}

std::string BugTableLine(PlantedBug bug, const SeedRunResult& result) {
  const std::string failure =
      result.failures == 0
          ? "none"
          : absl::StrCat("seed ", result.failed_seed, ": ", result.failure, "\n    ",
                         ReplayCommand(KindFor(bug), result.failed_seed, bug));
  return absl::StrFormat("%-21s  %5d  %6d  %s\n", PlantedBugName(bug), result.seeds,
                         result.failures, failure);
}

std::string ReplayCommand(SeedKind kind, uint64_t seed, PlantedBug planted_bug) {
  if (planted_bug == PlantedBug::kNone) {
    return absl::StrCat("bazel run //tests/sim:simulate -- --seed=", seed,
                        kind == SeedKind::kElections ? " --elections" : "",
                        kind == SeedKind::kGroups ? " --groups" : "", " --trace");
  }
  return absl::StrCat("bazel run --config=planted-bugs //tests/sim:simulate -- --seed=", seed,
                      " --bug=", PlantedBugName(planted_bug), " --trace");
}

const char* PlantedBugName(PlantedBug bug) { return SimulatedBugOf(bug).name; }

std::vector<PlantedBug> SimulatedBugs() {
  std::vector<PlantedBug> bugs;
  for (const SimulatedBug& each : kSimulatedBugs) {
    if (each.bug != PlantedBug::kNone) bugs.push_back(each.bug);
  }
  return bugs;
}

std::string DescribeRun(SeedKind kind, const SeedRunResult& result) {
  std::string text = absl::StrFormat(
      "%d seeds in %.1f s (%.0f per second), %d failed; %.0f s of virtual time, %d turns\n",
      result.seeds, result.seconds, static_cast<double>(result.seeds) / result.seconds,
      result.failures, static_cast<double>(result.virtual_ms) / 1000, result.turns);
  if (kind == SeedKind::kStreams) text += DescribeStreams(result);
  if (kind == SeedKind::kElections) text += DescribeElections(result.counts);
  if (kind == SeedKind::kGroups) text += DescribeGroups(result.counts);
  if (result.failures > 0) {
    absl::StrAppend(&text, "failed: ", absl::StrJoin(result.failed_seeds, " "), "\n");
  }
  return text;
}

}  // namespace hawser
