#include "bench/card/commit/measure.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <new>
#include <vector>

#include "absl/time/clock.h"
#include "base/check.h"
#include "bench/support/placement.h"
#include "bench/support/process.h"

namespace hawser::card {
namespace {

constexpr unsigned kPatienceSeconds = 120;
// Idle nodes wake up seldom, so they are measured this many times as long as commits.
constexpr double kIdleFactor = 5;

std::vector<int> CoreOf(size_t place) {
  const std::vector<int> cores = bench::AllowedCores();
  return {cores[std::min(place, cores.size() - 1)]};
}

absl::Duration CpuTimeOf(const std::vector<pid_t>& processes) {
  absl::Duration sum;
  for (const pid_t process : processes) {
    clockid_t clock;
    timespec time = {};
    if (clock_getcpuclockid(process, &clock) == 0) clock_gettime(clock, &time);
    sum += absl::DurationFromTimespec(time);
  }
  return sum;
}

// Returns false if the nodes do not connect.
bool MeasureIdle(const std::vector<pid_t>& processes, double seconds, Board* board) {
  const absl::Time deadline = absl::Now() + absl::Seconds(kPatienceSeconds);
  while (!board->connected) {
    if (absl::Now() > deadline) return false;
    absl::SleepFor(absl::Milliseconds(1));
  }
  absl::SleepFor(absl::Seconds(seconds));
  const absl::Time begin = absl::Now();
  const absl::Duration before = CpuTimeOf(processes);
  absl::SleepFor(absl::Seconds(kIdleFactor * seconds));
  const absl::Duration used = CpuTimeOf(processes) - before;
  board->result.idle_percent = 100 * absl::FDivDuration(used, absl::Now() - begin);
  return true;
}

bool RunProcesses(const Case& what, double seconds, Board* board) {
  std::fflush(nullptr);
  std::vector<pid_t> processes;
  for (uint32_t i = 0; i < what.followers && !what.near; ++i) {
    processes.push_back(bench::Fork([&]() -> bool {
      bench::BindToCores(CoreOf(1 + i));
      RunFollower(what, i, board);
    }));
  }
  const pid_t leader = bench::Fork([&] {
    if (!what.idle) alarm(kPatienceSeconds + static_cast<unsigned>(2 * seconds));
    const std::vector<int> sender_cores = CoreOf(1 + processes.size());
    bench::BindToCores(CoreOf(0));
    RunLeader(what, seconds, sender_cores, board);
    return true;
  });
  HAWSER_CHECK(leader > 0 && std::count(processes.begin(), processes.end(), -1) == 0);
  if (what.idle) processes.push_back(leader);
  const bool measured =
      what.idle ? MeasureIdle(processes, seconds, board) : bench::ExitedWell(leader);
  for (const pid_t process : processes) kill(process, SIGKILL);
  for (const pid_t process : processes) bench::ExitedWell(process);
  return measured;
}

}  // namespace

std::optional<Result> Measure(const Case& what, double seconds) {
  void* const memory =
      mmap(nullptr, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  HAWSER_CHECK(memory != MAP_FAILED);
  auto* const board = new (memory) Board;
  std::optional<Result> result;
  if (RunProcesses(what, seconds, board)) result = board->result;
  munmap(memory, sizeof(Board));
  return result;
}

}  // namespace hawser::card
