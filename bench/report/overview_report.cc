#include "bench/report/overview_report.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "bench/report/report.h"
#include "bench/report/table.h"

namespace hawser::bench {
namespace {

// The names of the contestants of each row, in the order of PlanOverview().
constexpr std::array<const char*, 3> kTransportNames = {"Hawser", "plain TCP", "etcd's formats"};
constexpr double kResolvedPercentMin = 3;
constexpr size_t kLineColumns = 96;

// The summaries of one row, in the order of kTransportNames.
using RowResults = std::array<const Summary*, kTransportNames.size()>;

enum class Outcome { kWin, kNotResolved, kLoss };

// The result of Hawser against one baseline in one row.
struct Comparison {
  Outcome outcome;
  // Such as "beats plain TCP (4 to 9% lower latency)".
  std::string text;
};

std::vector<RowResults> RowsOf(const Results& run) {
  std::vector<RowResults> rows;
  for (int i = 0; i + 2 < run.summary_size(); i += 3) {
    rows.push_back({&run.summary(i), &run.summary(i + 1), &run.summary(i + 2)});
  }
  return rows;
}

bool IsOpenLoop(const RowResults& row) { return row[0]->workload().rate() > 0; }

// Breaks `text` into lines.
std::string Wrapped(absl::string_view text) {
  std::string lines;
  std::string line;
  for (const absl::string_view word : absl::StrSplit(text, ' ')) {
    if (line.size() + 1 + word.size() > kLineColumns) {
      absl::StrAppend(&lines, line, "\n");
      line = std::string(word);
    } else {
      absl::StrAppend(&line, line.empty() ? "" : " ", word);
    }
  }
  return absl::StrCat(lines, line, "\n");
}

// Returns a number such as "1,250,000".
std::string WithCommas(double number) {
  std::string digits = absl::StrFormat("%.0f", number);
  for (size_t end = digits.size(); end > 3; end -= 3) digits.insert(end - 3, ",");
  return digits;
}

// Returns the metric that decides a row.
double Score(const Workload& workload, const Metrics& metrics) {
  return workload.rate() > 0 ? metrics.p50_us() : metrics.entries_per_second();
}

std::vector<double> ScoresOfRounds(const Results& run, const Workload& wanted) {
  std::vector<double> scores;
  for (const Measurement& measurement : run.measurements()) {
    const Workload& workload = measurement.workload();
    if (workload.contestant() == wanted.contestant() &&
        workload.overview().name() == wanted.overview().name()) {
      scores.push_back(Score(workload, measurement.metrics()));
    }
  }
  return scores;
}

Comparison CompareWithBaseline(const Results& run, const RowResults& row, size_t baseline) {
  std::vector<double> ratios = ScoresOfRounds(run, row[0]->workload());
  const std::vector<double> theirs = ScoresOfRounds(run, row[baseline]->workload());
  for (size_t i = 0; i < ratios.size(); ++i) ratios[i] /= theirs[i];
  const Ratio ratio = RatioOf(ratios);
  const auto percent = [](double factor) { return std::abs(factor - 1) * 100; };
  if (!ratio.IsResolved() || percent(ratio.median) < kResolvedPercentMin) {
    return {Outcome::kNotResolved,
            absl::StrCat("shows no measurable difference from ", kTransportNames[baseline])};
  }
  const bool higher = ratio.median > 1;
  const bool wins = higher != IsOpenLoop(row);
  const char* const difference = IsOpenLoop(row) ? (higher ? "higher latency" : "lower latency")
                                                 : (higher ? "more entries/s" : "fewer entries/s");
  return {wins ? Outcome::kWin : Outcome::kLoss,
          absl::StrFormat("%s %s (%.0f to %.0f%% %s)", wins ? "beats" : "loses to",
                          kTransportNames[baseline], percent(higher ? ratio.low : ratio.high),
                          percent(higher ? ratio.high : ratio.low), difference)};
}

// Returns the table of the open or the closed loops, or an empty string if there are none.
std::string TableOfLoops(const std::vector<RowResults>& rows, bool open) {
  Table table({"workload", "transport", "median us", "p99 us", "entries/s", "CPU us", "bytes"});
  for (const RowResults& row : rows) {
    if (IsOpenLoop(row) != open) continue;
    for (size_t i = 0; i < row.size(); ++i) {
      const Metrics& median = row[i]->median();
      table.Add({i == 0 ? row[i]->workload().overview().name() : "", kTransportNames[i],
                 Short(median.p50_us()), Short(median.p99_us()),
                 WithCommas(median.entries_per_second()),
                 Short(median.cpu_seconds_per_million_entries()),
                 absl::StrFormat("%.0f", median.bytes_per_entry())});
    }
  }
  return table.empty() ? "" : table.Format();
}

std::string OverviewTables(const std::vector<RowResults>& rows) {
  std::string text = absl::StrCat(
      "\nAs fast as possible, with all members on one core, so that CPU time decides:\n\n",
      TableOfLoops(rows, /*open=*/false), "\n");
  if (!IsOpenLoop(rows.back())) {
    return text + "The workloads at a fixed rate were left out, because they need two cores.\n";
  }
  return absl::StrCat(text, "At ", WithCommas(rows.back()[0]->workload().rate()),
                      " entries per second, with the followers on another core, so that latency "
                      "decides:\n\n",
                      TableOfLoops(rows, /*open=*/true));
}

std::string WhatWasMeasured(const Results& run) {
  const Workload& workload = run.summary(0).workload();
  return Wrapped(absl::StrFormat(
      "A leader sent log entries of %d bytes to %d followers on this machine, without RDMA, TLS or "
      "a disk. The median and the 99th percentile are the microseconds until a majority had an "
      "entry. CPU time and network bytes are per entry, for all members together. Both baselines "
      "are minimal C++ programs over TCP; one has the message formats of etcd.",
      workload.entry_bytes(), workload.followers()));
}

std::string WhoWon(const Results& run, const std::vector<RowResults>& rows) {
  if (run.rounds() < kRatioRoundsMin) {
    return "There were too few rounds to tell a difference from noise.\n";
  }
  std::string text;
  std::array<std::vector<Outcome>, kTransportNames.size()> outcomes;
  for (const RowResults& row : rows) {
    absl::StrAppend(&text, "With ", row[0]->workload().overview().name(), ", Hawser");
    for (size_t baseline = 1; baseline < row.size(); ++baseline) {
      const Comparison comparison = CompareWithBaseline(run, row, baseline);
      outcomes[baseline].push_back(comparison.outcome);
      absl::StrAppend(&text, baseline == 1 ? " " : "\n  and ", comparison.text);
    }
    text += ".\n";
  }
  text += "\n";
  for (size_t baseline = 1; baseline < outcomes.size(); ++baseline) {
    const auto count = [&all = outcomes[baseline]](Outcome outcome) {
      return std::count(all.begin(), all.end(), outcome);
    };
    absl::StrAppendFormat(&text, "Against %s, Hawser won %d and lost %d of %d workloads.\n",
                          kTransportNames[baseline], count(Outcome::kWin), count(Outcome::kLoss),
                          rows.size());
  }
  return absl::StrCat(text, "A difference is measurable if it is at least ", kResolvedPercentMin,
                      "% and exceeds the noise of the ", run.rounds(), " rounds.\n");
}

}  // namespace

std::string FormatOverview(const Results& run) {
  const std::vector<RowResults> rows = RowsOf(run);
  return absl::StrCat(
      OverviewTables(rows), "\n", WhatWasMeasured(run), "\n", WhoWon(run, rows),
      FormatWarnings(run),
      "\nIn Hawser's source tree:\n"
      "All transports, including gRPC streams: tools/benchmark --depth=1,256\n"
      "RDMA on an emulated card: tools/benchmark --card; on your cards: --check=OWN,OTHER\n");
}

std::vector<std::string> OverviewVerdict(const Results& run) {
  // An indented line continues a sentence.
  return absl::StrSplit(absl::StrReplaceAll(WhoWon(run, RowsOf(run)), {{"\n  ", " "}}), '\n',
                        absl::SkipEmpty());
}

}  // namespace hawser::bench
