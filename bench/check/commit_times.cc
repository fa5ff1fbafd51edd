#include "bench/check/commit_times.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/replication/cluster.h"
#include "bench/report/table.h"
#include "bench/support/placement.h"
#include "bench/support/tls_files.h"
#include "bench/support/workload.h"

namespace hawser::bench::check {
namespace {

constexpr int kTurns = 7;
// A turn takes this part of CheckPlan::seconds.
constexpr double kTurnPart = 0.01;
constexpr double kTurnSecondsMin = 0.02;
constexpr int kTurnTimeoutMs = 60'000;
// If other programs use more cores than this, the times are not reliable.
constexpr double kBusyCores = 0.5;

struct CommitRow {
  const char* name;
  // True for two nodes that poll, without TLS, and false for three with a Raft thread each.
  bool polls;
  int rate;  // 0: back to back.
};

constexpr CommitRow kCommitRows[] = {
    {"Two polling nodes, 64 bytes", true, 0},
    {"Three members with TLS, 256 bytes, back to back", false, 0},
    {"The same with 2,000 writes a second", false, 2000},
};

Workload WorkloadOf(const CheckPlan& plan, const CommitRow& row, bool on_rdma) {
  Workload workload = plan.workload;
  workload.set_contestant(
      absl::StrCat("hawser", on_rdma ? "_rdma" : "", row.polls ? "" : "_shared"));
  workload.set_emulated(on_rdma && workload.emulated());
  workload.set_spin(row.polls);
  workload.set_followers(row.polls ? 1 : 2);
  workload.set_entry_bytes(row.polls ? 64 : 256);
  workload.set_max_entry_bytes(workload.entry_bytes());
  workload.set_storage(row.polls ? NOT_STORED : COPIED);
  workload.set_rate(row.rate);
  workload.set_depth(row.rate > 0 ? kMaxDepth : 1);
  workload.set_entries_per_message(1);
  workload.set_ack_every(1);
  workload.set_groups(1);
  return workload;
}

// Returns the turns that follow a warm-up, or Aborted if a member has crashed.
absl::StatusOr<std::vector<Measurement>> TakeTurns(const CheckPlan& plan,
                                                   const Workload& workload) {
  ClusterPlan places;
  places.hosts = plan.hosts;
  places.cores.resize(static_cast<size_t>(workload.followers()) + 1);
  if (!workload.spin()) places.credentials = IssueCredentials(workload.followers());
  absl::StatusOr<std::unique_ptr<Cluster>> cluster = Cluster::Start(places, workload, "");
  if (!cluster.ok()) return cluster.status();
  PhaseGoal goal;
  goal.set_seconds(std::max(kTurnPart * plan.seconds, kTurnSecondsMin));
  std::vector<Measurement> turns;
  for (int turn = 0; turn <= kTurns; ++turn) {
    const absl::StatusOr<Measurement> measurement = (*cluster)->RunPhase(goal, kTurnTimeoutMs);
    if (!measurement.ok()) return measurement.status();
    if (turn > 0) turns.push_back(*measurement);
  }
  if (absl::Status stopped = (*cluster)->Stop(); !stopped.ok()) {
    return absl::IsInternal(stopped) ? absl::AbortedError(stopped.message()) : stopped;
  }
  return turns;
}

// Returns the median times on one link, and how many turns were left out.
absl::StatusOr<std::string> TimesText(const CheckPlan& plan, const Workload& workload,
                                      bool* has_left_rdma) {
  const absl::StatusOr<std::vector<Measurement>> turns = TakeTurns(plan, workload);
  if (!turns.ok()) {
    const std::string what = absl::StrCat(workload.contestant(), ": ", turns.status().message());
    return absl::IsAborted(turns.status()) ? Fault(what) : Symptom(what);
  }
  std::vector<double> p50_us;
  std::vector<double> p99_us;
  std::vector<double> foreign_cores;
  std::string why;
  for (const Measurement& turn : *turns) {
    if (turn.left_out_because().empty()) {
      p50_us.push_back(turn.metrics().p50_us());
      p99_us.push_back(turn.metrics().p99_us());
      foreign_cores.push_back(turn.metrics().foreign_cores());
    } else {
      why = turn.left_out_because();
      *has_left_rdma = true;
    }
  }
  if (p50_us.empty()) return NotReady(absl::StrCat("all measurements were left out: ", why));
  const bool is_busy = Median(foreign_cores) > kBusyCores;
  std::string times = absl::StrCat(Short(Median(p50_us)), " / ", Short(Median(p99_us)),
                                   is_busy ? " (machine 1 was busy)" : "");
  if (why.empty()) return times;
  return absl::StrFormat("%s (%d of %d left out: %s)", times, kTurns - p50_us.size(), kTurns, why);
}

}  // namespace

absl::Status MeasureCommits(const CheckPlan& plan, CheckReport* report, bool* has_left_rdma) {
  report->BeginStep("Commits, in microseconds: median / 99th percentile");
  for (const CommitRow& row : kCommitRows) {
    if (row.polls && AllowedCores().size() < 2) {
      report->Add(absl::StrCat(row.name, ": left out, because machine 1 has no core to spare"));
      continue;
    }
    const absl::StatusOr<std::string> rdma =
        TimesText(plan, WorkloadOf(plan, row, true), has_left_rdma);
    if (!rdma.ok()) return rdma.status();
    const absl::StatusOr<std::string> grpc =
        TimesText(plan, WorkloadOf(plan, row, false), has_left_rdma);
    if (!grpc.ok()) return grpc.status();
    report->Add(absl::StrCat(row.name, ": RDMA ", *rdma, ", gRPC ", *grpc));
  }
  return absl::OkStatus();
}

}  // namespace hawser::bench::check
