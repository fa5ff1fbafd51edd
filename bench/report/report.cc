#include "bench/report/report.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "bench/report/summary.h"
#include "bench/report/table.h"
#include "bench/support/placement.h"
#include "bench/support/workload.h"

namespace hawser::bench {
namespace {

// If other programs use more cores than this, the report warns that the times are unreliable.
constexpr double kNoisyForeignCores = 0.2;

std::string WorkloadName(const Workload& workload) {
  std::string name = ByteSize(workload.entry_bytes());
  if (workload.max_entry_bytes() != workload.entry_bytes()) {
    absl::StrAppend(&name, " to ", ByteSize(workload.max_entry_bytes()));
  }
  if (workload.rate() > 0) return absl::StrCat(name, " ", workload.rate(), "/s");
  return absl::StrCat(name, " depth ", workload.depth());
}

std::string ContestantName(const Workload& workload) {
  return absl::StrCat(workload.contestant(), workload.emulated() ? " (emulated)" : "");
}

std::string GoalText(const PhaseGoal& goal) {
  if (goal.entries() > 0) return absl::StrCat(goal.entries(), " entries");
  return absl::StrFormat("%g s", goal.seconds());
}

bool HasRatios(const Results& run) {
  return std::any_of(run.summary().begin(), run.summary().end(),
                     [](const Summary& each) { return !each.p50_verdict().empty(); });
}

// True if the bytes of a contestant were counted. Those on the emulated card are not.
bool HasBytes(const Results& run) {
  return std::any_of(run.summary().begin(), run.summary().end(),
                     [](const Summary& each) { return !each.workload().emulated(); });
}

bool HasSystemCalls(const Results& run) {
  return run.summary(0).median().has_system_calls_per_entry();
}

std::vector<std::string> Columns(const Results& run) {
  std::vector<std::string> columns = {"contestant", "p50 us", "min-max",   "p90",    "p99",
                                      "p99.9",      "max",    "entries/s", "CPU s/M"};
  if (HasBytes(run)) columns.push_back("B/entry");
  if (HasSystemCalls(run)) columns.push_back("calls");
  columns.push_back("drops");
  if (HasRatios(run)) columns.push_back("p50 rel");
  return columns;
}

std::vector<std::string> Row(const Summary& summary, const Results& run) {
  const Metrics& median = summary.median();
  std::vector<std::string> row = {
      absl::StrCat(
          ContestantName(summary.workload()), summary.workload().spin() ? " (spin)" : "",
          summary.left_out() > 0 ? absl::StrCat(" (", summary.left_out(), " left out)") : ""),
      Short(median.p50_us()),
      absl::StrCat(Short(summary.min().p50_us()), "-", Short(summary.max().p50_us())),
      Short(median.p90_us()),
      Short(median.p99_us()),
      Short(median.p999_us()),
      Short(summary.max().max_us()),
      absl::StrFormat("%.0f", median.entries_per_second()),
      Short(median.cpu_seconds_per_million_entries())};
  if (HasBytes(run)) {
    row.push_back(
        summary.workload().emulated() ? "-" : absl::StrFormat("%.0f", median.bytes_per_entry()));
  }
  if (HasSystemCalls(run)) row.push_back(Short(median.system_calls_per_entry()));
  row.push_back(absl::StrFormat("%.0f", summary.max().drops()));
  if (HasRatios(run)) row.push_back(summary.p50_verdict().empty() ? "-" : summary.p50_verdict());
  return row;
}

// Returns the line that states why the messages of a contestant have waited.
std::string LimitsLine(const Summary& summary) {
  const std::string& name = summary.workload().contestant();
  if (summary.limited_by() == kLimitedByNothing) {
    return absl::StrCat(name, ": messages almost never waited in Hawser's queues.\n");
  }
  return absl::StrCat(name, " was limited by: ", summary.limited_by(), "\n");
}

std::string Legend(const Results& run) {
  const Workload& workload = run.summary(0).workload();
  std::string legend = absl::StrFormat(
      "\nMedians of %d rounds; max is the largest value of all rounds.\n"
      "Latency: time from %s until a majority has the entry.\n"
      "min-max: the lowest and highest p50 of all turns. drops: refused or lost messages.\n"
      "CPU s/M: CPU seconds of leader and followers per million entries.\n",
      run.rounds(), workload.rate() > 0 ? "when the entry was due" : "the append at the leader");
  if (HasBytes(run)) {
    absl::StrAppendFormat(
        &legend,
        "B/entry: bytes per entry in both directions with headers, for %s, counted by %s.\n",
        workload.followers() == 1 ? "1 follower"
                                  : absl::StrCat("all ", workload.followers(), " followers"),
        run.counted_traffic());
  }
  if (HasRatios(run)) {
    absl::StrAppendFormat(
        &legend,
        "p50 rel: p50 divided by that of %s in the same round, and its range. It is not resolved\n"
        "if the range includes 1, or with fewer than %d rounds.\n",
        run.reference(), kRatioRoundsMin);
  }
  if (HasSystemCalls(run)) {
    legend += "calls: system calls per entry. Counting them makes each of them slower.\n";
  }
  if (std::any_of(run.summary().begin(), run.summary().end(),
                  [](const Summary& each) { return each.workload().emulated(); })) {
    legend += "emulated: a card in shared memory. The times are Hawser's own, not those of RDMA.\n";
  }
  std::vector<std::string> blocking;
  for (const Summary& summary : run.summary()) {
    const std::string& name = summary.workload().contestant();
    if (summary.workload().spin() || run.placement() != PlacementName(Placement::kSpin) ||
        std::find(blocking.begin(), blocking.end(), name) != blocking.end()) {
      continue;
    }
    blocking.push_back(name);
  }
  if (!blocking.empty()) {
    absl::StrAppend(&legend, "These contestants cannot poll and block instead: ",
                    absl::StrJoin(blocking, ", "), ".\n");
  }
  return legend;
}

// Returns the lines that say what the tables lack, and why.
std::string Omissions(const Results& run) {
  std::map<std::string, int> counts;
  for (const Measurement& each : run.left_out()) {
    ++counts[absl::StrCat(each.workload().contestant(), ", ", WorkloadName(each.workload()), ": ",
                          each.left_out_because())];
  }
  std::string text;
  for (const auto& [what, count] : counts) {
    absl::StrAppend(&text, "Left out: ", count, count == 1 ? " measurement" : " measurements",
                    " of ", what, "\n");
  }
  for (const std::string& why : run.not_run()) absl::StrAppend(&text, "Not run: ", why, "\n");
  if (!run.error().empty()) absl::StrAppend(&text, "THE RUN HAS FAILED: ", run.error(), "\n");
  return text;
}

}  // namespace

std::string FormatHeader(const Results& run, const Workload& workload) {
  std::string header = absl::StrCat(
      "hawser-bench ", run.version(), ": a leader and ", workload.followers(), " follower",
      workload.followers() == 1 ? "" : "s", ", each in its own process\n");
  for (const Host& host : run.hosts()) {
    absl::StrAppend(&header, "  machine    ", host.cpu_model(), ", ", host.cores(), " cores, ",
                    host.memory(), "; ", host.os(), ", kernel ", host.kernel(), "\n  build      ",
                    host.build(), ", ", host.compiler(), "\n");
  }
  absl::StrAppend(&header, "  libraries  ", run.libraries(), "\n  date       ", run.date(),
                  run.commit() == "unknown" ? "" : absl::StrCat(", commit ", run.commit()), "\n");
  if (!workload.has_overview()) {
    absl::StrAppend(
        &header, "  placement  ", run.placement(), ": ", PlacementDescription(run.placement()),
        run.tls() ? "\n  security   TLS 1.3" : "", "\n  messages   ",
        workload.entries_per_message(), workload.entries_per_message() == 1 ? " entry" : " entries",
        " each, one response per ",
        workload.ack_every() == 1 ? std::string("message")
                                  : absl::StrCat(workload.ack_every(), " messages"),
        "\n");
  }
  if (workload.groups() > 1) {
    absl::StrAppend(&header, "  groups     ", workload.groups(), ", on ", ThreadsOf(workload),
                    ThreadsOf(workload) == 1 ? " thread\n" : " threads\n");
  }
  absl::StrAppend(&header, "  measured   ", GoalText(run.goal()), " after a warm-up, ",
                  run.rounds(), " rounds\n");
  if (!run.optimized()) {
    absl::StrAppend(&header,
                    "  WARNING    not an optimized build: the times are not valid results\n");
  }
  return header;
}

std::string FormatProgress(const Measurement& measurement, const Results& run, size_t total) {
  const std::string result =
      measurement.left_out_because().empty()
          ? absl::StrFormat("p50 %s us, %.0f entries/s", Short(measurement.metrics().p50_us()),
                            measurement.metrics().entries_per_second())
          : absl::StrCat("left out: ", measurement.left_out_because());
  return absl::StrFormat("[%3d/%d] round %d/%d  %-16s %-16s %s\n",
                         run.measurements_size() + run.left_out_size(), total, measurement.round(),
                         run.rounds(), WorkloadName(measurement.workload()),
                         ContestantName(measurement.workload()), result);
}

std::string FormatTables(const Results& run) {
  if (run.summary().empty()) return FormatWarnings(run);
  std::string text;
  for (int i = 0; i < run.summary_size();) {
    const std::string name = WorkloadName(run.summary(i).workload());
    Table table(Columns(run));
    std::string limits;
    for (; i < run.summary_size() && WorkloadName(run.summary(i).workload()) == name; ++i) {
      table.Add(Row(run.summary(i), run));
      if (run.summary(i).limited_by().empty()) continue;
      absl::StrAppend(&limits, limits.empty() ? "\n" : "", LimitsLine(run.summary(i)));
    }
    absl::StrAppend(&text, "\n", name, "\n\n", table.Format(), limits);
  }
  return absl::StrCat(text, Legend(run), FormatWarnings(run));
}

std::string FormatWarnings(const Results& run) {
  std::string text = Omissions(run);
  double foreign_cores = 0;
  for (const Summary& summary : run.summary()) {
    // The kernel's count of busy time is too inexact for short rounds on mostly idle cores.
    if (summary.workload().has_overview() && summary.workload().rate() > 0) continue;
    foreign_cores = std::max(foreign_cores, summary.median().foreign_cores());
  }
  if (foreign_cores > kNoisyForeignCores) {
    absl::StrAppendFormat(&text,
                          "Other programs used up to %.1f cores during the run: the times are not "
                          "reliable.\n",
                          foreign_cores);
  }
  if (!run.optimized()) text += "NOT AN OPTIMIZED BUILD: the times are not valid results.\n";
  return text;
}

}  // namespace hawser::bench
