// Measures Hawser's own time for a commit, on the card in shared memory. Each round has new
// processes, and the figures are medians. The leader has the first core, and the followers have the
// next ones. The counts of system calls lack those that locks make. case.h describes the cases.

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "bench/card/commit/case.h"
#include "bench/card/commit/measure.h"
#include "bench/report/table.h"
#include "bench/support/command_line.h"
#include "bench/support/placement.h"
#include "tools/card/card.h"

ABSL_FLAG(std::string, cases, "",
          "Cases to measure instead of the usual ones, separated by blanks, such as "
          "'loop=edge,gap_us=20 loop=edge,gap_us=20,grpc' (bench/card/commit/case.h).");
ABSL_FLAG(int, rounds, 7, "How often each case is measured. The cases take turns.");
ABSL_FLAG(double, seconds, 0.2, "The duration of one measurement.");
ABSL_FLAG(uint32_t, delay_ns, 0, "The time that a frame takes on the card, one way.");
ABSL_FLAG(bool, counts, false, "Also print what the leader and a follower do for one commit.");

namespace hawser::card {
namespace {

using bench::Short;

struct Row {
  std::string name;
  std::string settings;
  std::vector<Result> rounds = {};
};

// The places of the usual rows.
enum Usual { kPolling, kEncrypted, kOtherThread, kBusy, kBusyGap, kDefault, kGrpc, kTwo, kIdle };

std::vector<Row> UsualRows() {
  return {
      {"both nodes poll", "spin_us=200"},
      {"both poll, with encryption", "spin_us=200,encrypted"},
      {"Send from another thread", "other_thread,near"},
      {"Poll in a loop", "loop=busy,follower_loop=thread,spin_us=200"},
      {"Poll in a loop, 100 us between commits",
       "loop=busy,follower_loop=thread,spin_us=200,gap_us=100"},
      {"descriptor and PollOnce, 100 us between commits", "loop=edge,gap_us=100"},
      {"the same over gRPC", "loop=edge,gap_us=100,grpc"},
      {"the same with 2 followers on the card", "loop=edge,gap_us=100,followers=2"},
      {"two idle nodes", "idle"},
      {"descriptor and Poll, which sleeps for the response", "loop=level,gap_us=100"},
  };
}

[[noreturn]] void Fail(const std::string& text) {
  absl::FPrintF(stderr, "%s\n", text);
  std::exit(1);
}

Case CaseOf(const Row& row) {
  const absl::StatusOr<Case> parsed = ParseCase(row.settings);
  if (!parsed.ok()) Fail(absl::StrCat(row.settings, ": ", parsed.status().message()));
  return *parsed;
}

void MeasureAll(std::vector<Row>* rows) {
  std::vector<Case> cases;
  for (const Row& row : *rows) cases.push_back(CaseOf(row));
  for (int round = 0; round < absl::GetFlag(FLAGS_rounds); ++round) {
    for (size_t i = 0; i < rows->size(); ++i) {
      const std::optional<Result> result = Measure(cases[i], absl::GetFlag(FLAGS_seconds));
      if (!result.has_value()) Fail((*rows)[i].settings + ": the measurement has failed");
      (*rows)[i].rounds.push_back(*result);
    }
  }
}

std::string MedianOf(const Row& row, double Result::*figure) {
  return Short(bench::MedianOf(row.rounds, figure));
}

std::string PerCommit(const Row& row, Counts Result::*node, uint64_t Counts::*count) {
  std::vector<double> values;
  for (const Result& round : row.rounds) {
    values.push_back(static_cast<double>(round.*node.*count) / static_cast<double>(round.commits));
  }
  return Short(bench::Median(values));
}

// Returns the median of the ratios within each round, with its range.
std::string Ratio(const Row& row, const Row& base, double Result::*figure = &Result::p50_us) {
  std::vector<double> ratios;
  for (size_t i = 0; i < row.rounds.size(); ++i) {
    ratios.push_back(row.rounds[i].*figure / base.rounds[i].p50_us);
  }
  return bench::RatioOf(ratios).Format();
}

void PrintTimes(const std::vector<Row>& rows) {
  bench::Table table({"one commit of 64 bytes", "p50 us", "mean us", "p99 us"});
  for (const Row& row : rows) {
    if (CaseOf(row).idle) continue;
    table.Add({row.name, MedianOf(row, &Result::p50_us), MedianOf(row, &Result::mean_us),
               MedianOf(row, &Result::p99_us)});
  }
  if (!table.empty()) absl::PrintF("%s\n", table.Format());
}

void PrintCounts(const std::vector<Row>& rows) {
  bench::Table table({"leader / follower, for one commit", "work requests", "doorbells", "polls",
                      "arms", "notifications", "system calls", "clock reads"});
  for (const Row& row : rows) {
    const Case what = CaseOf(row);
    if (what.idle) continue;
    std::vector<std::string> cells = {row.name};
    for (const auto count :
         {&Counts::work_requests, &Counts::doorbells, &Counts::polls, &Counts::arms,
          &Counts::notifications, &Counts::system_calls, &Counts::clock_reads}) {
      const std::string follower = " / " + PerCommit(row, &Result::first_follower, count);
      cells.push_back(PerCommit(row, &Result::leader, count) + (what.near ? " in all" : follower));
    }
    table.Add(cells);
  }
  if (!table.empty()) absl::PrintF("%s\n", table.Format());
}

void PrintComparisons(const std::vector<Row>& rows) {
  absl::PrintF("The mean from another thread / the p50 of two nodes that poll: %s\n",
               Ratio(rows[kOtherThread], rows[kPolling], &Result::mean_us));
  absl::PrintF("With spin_us, a commit after 100 us / one without a gap: %s\n",
               Ratio(rows[kBusyGap], rows[kBusy]));
  absl::PrintF("With default options, a commit on the card / one on gRPC: %s\n",
               Ratio(rows[kDefault], rows[kGrpc]));
  absl::PrintF("A commit with encryption / one without: %s\n",
               Ratio(rows[kEncrypted], rows[kPolling]));
  absl::PrintF("A leader on the descriptor with 2 followers makes %s system calls for a commit.\n",
               PerCommit(rows[kTwo], &Result::leader, &Counts::system_calls));
  absl::PrintF("Two idle nodes use %s %% of a core.\n",
               MedianOf(rows[kIdle], &Result::idle_percent));
}

void Run() {
  if (absl::GetFlag(FLAGS_rounds) < 1) Fail("--rounds must be at least 1");
  if (!(absl::GetFlag(FLAGS_seconds) > 0 && absl::GetFlag(FLAGS_seconds) <= 3600)) {
    Fail("--seconds must be more than 0, and at most 3600");
  }
  const uint32_t delay_ns = absl::GetFlag(FLAGS_delay_ns);
  if (delay_ns > kDelayNsMax) Fail(absl::StrCat("--delay_ns must be at most ", kDelayNsMax));
  std::vector<Row> rows;
  const std::string cases = absl::GetFlag(FLAGS_cases);
  for (const absl::string_view settings : absl::StrSplit(cases, ' ', absl::SkipEmpty())) {
    rows.push_back({std::string(settings), std::string(settings)});
  }
  const bool usual = rows.empty();
  if (usual) rows = UsualRows();
  if (!PlugIn()) Fail(absl::ErrnoToStatus(errno, "cannot create the card").ToString());
  SetDelay(delay_ns);
  MeasureAll(&rows);

  absl::PrintF(
      "Hawser's own time, on an emulated card with a delay of %d ns. This is not the "
      "latency of RDMA.\nThe figures are medians of %d rounds.\n\n",
      delay_ns, absl::GetFlag(FLAGS_rounds));
  PrintTimes(rows);
  if (absl::GetFlag(FLAGS_counts)) PrintCounts(rows);
  if (usual) PrintComparisons(rows);
  for (const Row& row : rows) {
    if (usual || !CaseOf(row).idle) continue;
    absl::PrintF("%s: %s %% of a core\n", row.name, MedianOf(row, &Result::idle_percent));
  }
  if (bench::AllowedCores().size() == 1) {
    absl::PrintF("There is only one core, so a node that polls holds up the others.\n");
  }
}

}  // namespace
}  // namespace hawser::card

int main(int argc, char** argv) {
  hawser::bench::ParseFlagsOrExit(
      argc, argv, "Measures Hawser's own time for a commit, on an RDMA card in shared memory.");
  hawser::card::Run();
  return 0;
}
