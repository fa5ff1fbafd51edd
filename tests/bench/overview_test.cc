#include "bench/replication/overview.h"

#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "bench/report/overview_report.h"
#include "bench/report/summary.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

std::vector<ReplicateOptions> OverviewRows(const std::vector<int>& cores = {4, 6}) {
  return PlanOverview({"replicate", "--overview"}, {}, {cores}).value();
}

// Returns the value of a contestant in a round. 0 is Hawser, 1 plain TCP and 2 etcd's formats.
using ValueFn = std::function<double(int contestant, int round)>;

// Returns the report of a run in which each closed loop has `value` entries per second, and each
// open loop a median latency of `value`.
std::string OverviewOf(const ValueFn& value, int rounds = 9,
                       const std::vector<int>& cores = {0, 1}) {
  Results run;
  run.set_optimized(true);
  run.set_rounds(rounds);
  for (int round = 1; round <= rounds; ++round) {
    for (const ReplicateOptions& row : OverviewRows(cores)) {
      int contestant = 0;
      for (const Workload& workload : row.workloads) {
        Measurement* const measurement = run.add_measurements();
        *measurement->mutable_workload() = workload;
        const double result = value(contestant++, round);
        const bool open = workload.rate() > 0;
        measurement->mutable_metrics()->set_entries_per_second(open ? workload.rate() : result);
        measurement->mutable_metrics()->set_p50_us(open ? result : 1);
      }
    }
  }
  for (const Summary& summary : Summarize({run.measurements().begin(), run.measurements().end()})) {
    *run.add_summary() = summary;
  }
  return FormatOverview(run);
}

ValueFn InEachRound(double hawser, double tcp, double etcd) {
  return [values = std::vector<double>{hawser, tcp, etcd}](int contestant, int round) {
    return values[static_cast<size_t>(contestant)];
  };
}

TEST(OverviewTest, RowsHaveClosedLoopsOnOneCoreAndOpenLoopsOnTwo) {
  std::vector<std::string> rows;
  for (const ReplicateOptions& row : OverviewRows()) {
    const Workload& first = row.workloads.at(0);
    std::string text =
        first.rate() > 0 ? absl::StrCat(first.rate(), "/s") : absl::StrCat("depth ", first.depth());
    absl::StrAppend(&text, ", ", first.entries_per_message(), " per append, follower on core ",
                    row.cluster.cores.at(1).at(0), first.overview().loop_appends() ? ", loop" : "",
                    ":");
    for (const Workload& workload : row.workloads) {
      absl::StrAppend(&text, " ", workload.contestant());
    }
    rows.push_back(text);
  }
  EXPECT_THAT(
      rows,
      ElementsAre("depth 1, 1 per append, follower on core 4: hawser tcp etcd",
                  "depth 256, 1 per append, follower on core 4: hawser tcp etcd",
                  "depth 256, 16 per append, follower on core 4: hawser tcp etcd",
                  "10000/s, 1 per append, follower on core 6, loop: hawser_poll tcp_poll etcd",
                  "10000/s, 1 per append, follower on core 6: hawser tcp etcd"));
}

TEST(OverviewTest, RoundsAndSecondsOfTheCommandLineReplaceTheDefaults) {
  EXPECT_EQ(OverviewRows()[0].rounds, 9);
  ReplicateFlags flags;
  flags.rounds = 3;
  const ReplicateOptions row =
      PlanOverview({"replicate", "--overview", "--rounds", "3", "-seconds=0.5"}, flags, {{0}})
          .value()[0];
  EXPECT_EQ(row.rounds, 3);
  EXPECT_EQ(row.goal.seconds(), 0.5);
}

TEST(OverviewTest, FlagThatChangesAWorkloadIsRefused) {
  EXPECT_THAT(PlanOverview({"replicate", "--overview", "--depth=4"}, {}, {{0}}).status().ToString(),
              HasSubstr("cannot be combined with --depth;"));
}

TEST(OverviewTest, MoreEntriesWinAClosedLoopAndLowerLatencyWinsAnOpenLoop) {
  const std::string text = OverviewOf(InEachRound(1'200'000, 1'500'000, 800'000));
  EXPECT_THAT(text,
              HasSubstr("With 256 entries in flight, Hawser loses to plain TCP (20 to 20% fewer "
                        "entries/s)\n  and beats etcd's formats (50 to 50% more entries/s).\n"));
  EXPECT_THAT(text,
              HasSubstr("With Send from another thread, Hawser beats plain TCP (20 to 20% lower "
                        "latency)\n  and loses to etcd's formats (50 to 50% higher latency).\n"));
  EXPECT_THAT(text, HasSubstr("Against plain TCP, Hawser won 2 and lost 3 of 5 workloads"));
  EXPECT_THAT(text, HasSubstr("Against etcd's formats, Hawser won 3 and lost 2 of 5"));
  EXPECT_THAT(text, HasSubstr(" 1,500,000 |"));
}

TEST(OverviewTest, SmallDifferenceInAllRoundsIsNotResolved) {
  EXPECT_THAT(OverviewOf(InEachRound(102, 100, 98)),
              HasSubstr("With one entry in flight, Hawser shows no measurable "
                        "difference from plain TCP\n"
                        "  and beats etcd's formats (4 to 4% more entries/s).\n"));
}

TEST(OverviewTest, LargeDifferenceIsNotResolvedIfTwoOfNineRoundsContradictIt) {
  const std::string text = OverviewOf([](int contestant, int round) {
    if (contestant == 0) return 200;
    // Plain TCP is ahead in two rounds, and etcd's formats are ahead in one.
    return round <= (contestant == 1 ? 2 : 1) ? 300 : 100;
  });
  EXPECT_THAT(text, HasSubstr("With one entry in flight, Hawser shows no measurable "
                              "difference from plain TCP\n"
                              "  and beats etcd's formats (100 to 100% more entries/s).\n"));
  EXPECT_THAT(text, HasSubstr("Against plain TCP, Hawser won 0 and lost 0 of 5"));
  EXPECT_THAT(text, HasSubstr("is at least 3% and exceeds the noise of the 9 rounds.\n"));
}

TEST(OverviewTest, FewerThanFiveRoundsHaveNoWinner) {
  const std::string text = OverviewOf(InEachRound(200, 100, 100), /*rounds=*/4);
  EXPECT_THAT(text, HasSubstr("too few rounds"));
  EXPECT_THAT(text, Not(HasSubstr("beats")));
  EXPECT_THAT(OverviewOf(InEachRound(200, 100, 100), /*rounds=*/5), HasSubstr("beats"));
}

TEST(OverviewTest, MachineWithOneCoreReportsTheMissingRows) {
  const std::string text = OverviewOf(InEachRound(200, 100, 100), /*rounds=*/9, /*cores=*/{0});
  EXPECT_THAT(text, HasSubstr("left out, because they need two cores"));
  EXPECT_THAT(text, HasSubstr("won 3 and lost 0 of 3 workloads"));
}

TEST(OverviewTest, ReportNamesTheLoadAndOtherCommandsInAtMost100Columns) {
  const std::string text = OverviewOf(InEachRound(1'200'000, 1'500'000, 800'000));
  EXPECT_THAT(text, HasSubstr("log entries of 64 bytes to 2 followers"));
  EXPECT_THAT(text, HasSubstr("At 10,000 entries per second"));
  EXPECT_THAT(text, HasSubstr("tools/benchmark --depth=1,256"));
  EXPECT_THAT(text, HasSubstr("tools/benchmark --card"));
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    EXPECT_LE(line.size(), 100U) << line;
  }
}

}  // namespace
}  // namespace hawser::bench
