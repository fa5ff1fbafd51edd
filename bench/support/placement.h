#ifndef HAWSER_BENCH_SUPPORT_PLACEMENT_H_
#define HAWSER_BENCH_SUPPORT_PLACEMENT_H_

// Chooses the cores on which the leader and the followers run. The placement affects latency more
// than the transport does.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace hawser::bench {

enum class Placement {
  // All processes on one core; waits block.
  kOne,
  // The leader on the first core, the followers on the second; waits block.
  kSplit,
  // Each process on its own core; waits poll.
  kSpin,
  // The scheduler chooses the cores; waits block.
  kFree,
};

const char* PlacementName(Placement placement);

// Returns a description of the placement with this name for the report.
std::string PlacementDescription(absl::string_view name);

absl::StatusOr<Placement> ParsePlacement(absl::string_view name);

// Returns the cores that this process may use, in ascending order.
std::vector<int> AllowedCores();

// The cores of each process: the leader's first, then each follower's. An empty list means any
// core.
using CorePlan = std::vector<std::vector<int>>;

// Assigns `cores` to the processes. Returns an error if there are too few cores for the placement.
absl::StatusOr<CorePlan> PlanCores(Placement placement, int followers,
                                   const std::vector<int>& cores);

// Binds the calling process to `cores`, or does nothing if `cores` is empty. Returns false and sets
// errno on failure. May be called between fork and exec.
bool BindToCores(const std::vector<int>& cores);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_PLACEMENT_H_
