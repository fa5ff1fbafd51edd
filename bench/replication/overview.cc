#include "bench/replication/overview.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "bench/support/command_line.h"

namespace hawser::bench {
namespace {

// Many short rounds tell a difference from noise better than a few long ones.
constexpr int kOverviewRounds = 9;
constexpr double kOverviewSeconds = 0.15;
constexpr double kOverviewWarmUpSeconds = 0.05;

struct RowPlan {
  const char* name;
  const char* placement;
  int depth;  // 0 in an open loop.
  int rate;   // 0 in a closed loop.
  int entries_per_message;
  bool loop_appends;
};

constexpr RowPlan kRowPlans[] = {
    {"one entry in flight", "one", 1, 0, 1, false},
    {"256 entries in flight", "one", 256, 0, 1, false},
    {"256 in appends of 16", "one", 256, 0, 16, false},
    {"Send in the event loop", "split", 0, 10'000, 1, true},
    {"Send from another thread", "split", 0, 10'000, 1, false},
};

absl::StatusOr<ReplicateOptions> PlanRow(const RowPlan& row, ReplicateFlags flags,
                                         const Machine& machine) {
  flags.contestants = {"hawser", "tcp", "etcd"};
  if (row.loop_appends) flags.contestants = {"hawser_poll", "tcp_poll", "etcd"};
  flags.placement = row.placement;
  if (row.depth > 0) flags.depth = {absl::StrCat(row.depth)};
  if (row.rate > 0) flags.rate = {absl::StrCat(row.rate)};
  flags.entries_per_message = row.entries_per_message;
  absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, machine);
  if (!options.ok()) return options;
  options->warm_up.set_seconds(std::max(kOverviewWarmUpSeconds, flags.seconds / 5));
  for (Workload& workload : options->workloads) {
    workload.mutable_overview()->set_name(row.name);
    workload.mutable_overview()->set_placement(row.placement);
    workload.mutable_overview()->set_loop_appends(row.loop_appends);
  }
  return options;
}

}  // namespace

absl::StatusOr<std::vector<ReplicateOptions>> PlanOverview(const std::vector<std::string>& command,
                                                           ReplicateFlags flags,
                                                           const Machine& machine) {
  std::set<std::string> given = FlagNames(command);
  if (given.erase("rounds") == 0) flags.rounds = kOverviewRounds;
  if (given.erase("seconds") == 0) flags.seconds = kOverviewSeconds;
  for (const char* harmless :
       {"overview", "json", "progress", "noprogress", "allow_debug_build", "timeout_seconds"}) {
    given.erase(harmless);
  }
  if (!given.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--overview has fixed workloads, so it cannot be combined with --",
                     *given.begin(), "; use --contestants=hawser,tcp,etcd instead of --overview"));
  }
  std::vector<ReplicateOptions> rows;
  for (const RowPlan& row : kRowPlans) {
    if (machine.cores.size() < 2 && absl::string_view(row.placement) == "split") continue;
    absl::StatusOr<ReplicateOptions> options = PlanRow(row, flags, machine);
    if (!options.ok()) return options.status();
    rows.push_back(*std::move(options));
  }
  return rows;
}

}  // namespace hawser::bench
