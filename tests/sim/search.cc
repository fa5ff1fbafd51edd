#include "tests/sim/search.h"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tests/sim/search_world.h"
#include "tests/sim/sim_random.h"

namespace hawser {
namespace {

constexpr size_t kCombinedEventsMax = 5;
// Removing an event changes the turns after it, so later events are tried up to this much earlier.
constexpr uint32_t kShiftMax = 200;

// What a child process leaves to its parent, even if it crashes.
struct SearchProgress {
  // Runs `next` and adds its points to `points`, which can be nullptr. Ends the process if it
  // fails.
  void Run(const Schedule& next, std::vector<SearchPoint>* points) {
    ++schedules;
    std::snprintf(schedule, sizeof(schedule), "%s", next.Text().c_str());
    const std::string text = SearchWorld(next, /*traces=*/false).Run(points);
    if (text.empty()) return;
    std::snprintf(failure, sizeof(failure), "%s", text.c_str());
    _exit(1);
  }

  uint64_t schedules = 0;
  char schedule[512] = "";  // The last one that has begun.
  char failure[512] = "the process has crashed, or a check has failed";
};

using SearchWork = std::function<void(SearchProgress*)>;

// Runs `work` in a child process, and sets `*last` to its progress. Returns true if it has passed.
bool PassesInChild(const SearchWork& work, SearchProgress* last) {
  void* const memory = mmap(nullptr, sizeof(SearchProgress), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  HAWSER_CHECK(memory != MAP_FAILED);
  auto* const progress = new (memory) SearchProgress;
  const pid_t child = fork();
  HAWSER_CHECK(child >= 0);
  if (child == 0) {
    work(progress);
    _exit(0);
  }
  int status = 0;
  HAWSER_CHECK(waitpid(child, &status, 0) == child);
  *last = *progress;
  munmap(memory, sizeof(SearchProgress));
  return status == 0;
}

// Returns a schedule with one event less that fails too, and sets `*failure` to its failure.
std::optional<Schedule> WithOneEventLess(const Schedule& failed, std::string* failure) {
  const SearchWork work = [&failed](SearchProgress* progress) {
    for (size_t removed = 0; removed < failed.placements.size(); ++removed) {
      Schedule shorter = failed;
      std::vector<Placement>& rest = shorter.placements;
      rest.erase(rest.begin() + static_cast<ptrdiff_t>(removed));
      const uint32_t earliest = removed == 0 ? 0 : rest[removed - 1].turn;
      for (uint32_t shift = 0; shift <= kShiftMax; ++shift) {
        progress->Run(shorter, nullptr);
        if (removed == rest.size() || rest[removed].turn <= earliest + 1) break;
        for (size_t i = removed; i < rest.size(); ++i) --rest[i].turn;
      }
    }
  };
  SearchProgress last;
  if (PassesInChild(work, &last)) return std::nullopt;
  *failure = last.failure;
  return Schedule::Parse(last.schedule);
}

SearchResult Search(const SearchWork& work) {
  SearchProgress last;
  if (PassesInChild(work, &last)) return {last.schedules, ""};
  std::string failure = last.failure;
  Schedule shortest = Schedule::Parse(last.schedule).value();
  while (std::optional<Schedule> shorter = WithOneEventLess(shortest, &failure)) {
    shortest = *std::move(shorter);
  }
  return {last.schedules,
          absl::StrCat(failure, "\n  bazel run --config=opt //tests/sim:explore -- --trace --run=",
                       shortest.Text())};
}

// Runs `schedule`, and all its continuations with `steps`.
void PlaceInOrder(const Schedule& schedule, absl::Span<const SearchStep> steps,
                  SearchProgress* progress) {
  if (steps.empty()) return progress->Run(schedule, nullptr);
  std::vector<SearchPoint> points;
  progress->Run(schedule, &points);
  for (size_t i = 0; i < std::min(points.size(), steps[0].turns); i += steps[0].stride) {
    const SearchPoint& point = points[i];
    for (const SearchEvent* const event : point.events) {
      if (!steps[0].event.empty() && event->name != steps[0].event) continue;
      Schedule longer = schedule;
      longer.placements.push_back({point.turn, event});
      PlaceInOrder(longer, steps.subspan(1), progress);
    }
  }
}

void RunCombination(uint64_t seed, SearchProgress* progress) {
  SimRandom random(seed);
  Schedule schedule;
  schedule.setup = &SearchSetups()[random.Below(SearchSetups().size())];
  while (schedule.placements.size() < kCombinedEventsMax) {
    std::vector<SearchPoint> points;
    progress->Run(schedule, &points);
    if (points.empty()) return;
    // An event that closely follows another one finds the stream in a rare state.
    const int64_t last = static_cast<int64_t>(points.size()) - 1;
    const SearchPoint& point =
        points[schedule.placements.empty() ? random.Between(0, last) : random.Skewed(0, last)];
    if (point.events.empty()) return;
    schedule.placements.push_back({point.turn, point.events[random.Below(point.events.size())]});
  }
  progress->Run(schedule, nullptr);
}

}  // namespace

SearchResult SearchSingleEvents(const SearchSetup& setup) {
  return SearchSequence(setup, {SearchStep()});
}

SearchResult SearchSequence(const SearchSetup& setup, absl::Span<const SearchStep> steps) {
  return Search([&](SearchProgress* progress) { PlaceInOrder({&setup, {}}, steps, progress); });
}

SearchResult SearchCombinations(uint64_t first_seed, uint64_t seeds) {
  return Search([=](SearchProgress* progress) {
    for (uint64_t i = 0; i < seeds; ++i) RunCombination(first_seed + i, progress);
  });
}

}  // namespace hawser
