#include "bench/report/report.h"

#include <string>
#include <vector>

#include "bench/report/summary.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/bench/default_workload.h"

namespace hawser::bench {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

Measurement Measured(const std::string& contestant, int round, double p50_us) {
  Measurement measurement;
  *measurement.mutable_workload() = DefaultWorkload();
  measurement.mutable_workload()->set_contestant(contestant);
  measurement.set_round(round);
  measurement.set_committed(900);
  measurement.set_appended(1000);
  measurement.set_seconds(0.5);
  measurement.set_traffic_bytes(250'000);
  measurement.mutable_metrics()->set_p50_us(p50_us);
  measurement.mutable_metrics()->set_max_us(p50_us * 5);
  measurement.add_usage()->set_cpu_seconds(0.02);
  measurement.add_usage()->set_cpu_seconds(0.03);
  AddRates(&measurement);
  return measurement;
}

std::vector<Measurement> ThreeRounds() {
  return {Measured("tcp", 1, 20), Measured("grpc_batch", 1, 30),
          Measured("tcp", 2, 90), Measured("grpc_batch", 2, 35),
          Measured("tcp", 3, 10), Measured("grpc_batch", 3, 50)};
}

Results RunOf(const std::vector<Measurement>& measurements) {
  Results run;
  run.set_rounds(3);
  run.set_optimized(true);
  run.set_placement("one");
  run.set_counted_traffic("a device");
  for (const Measurement& measurement : measurements) *run.add_measurements() = measurement;
  for (const Summary& summary : Summarize(measurements)) *run.add_summary() = summary;
  return run;
}

TEST(SummaryTest, CostsAreDividedByAppendedEntries) {
  const Metrics metrics = Measured("tcp", 1, 20).metrics();
  EXPECT_DOUBLE_EQ(metrics.entries_per_second(), 1800);
  EXPECT_DOUBLE_EQ(metrics.cpu_seconds_per_million_entries(), 50);
  EXPECT_DOUBLE_EQ(metrics.bytes_per_entry(), 250);
  EXPECT_FALSE(metrics.has_system_calls_per_entry());
}

TEST(SummaryTest, SummaryHasMedianMinimumAndMaximumOfRounds) {
  const std::vector<Summary> summaries = Summarize(ThreeRounds());
  ASSERT_EQ(summaries.size(), 2u);
  EXPECT_EQ(summaries[0].rounds(), 3);
  EXPECT_DOUBLE_EQ(summaries[0].median().p50_us(), 20);
  EXPECT_DOUBLE_EQ(summaries[0].min().p50_us(), 10);
  EXPECT_DOUBLE_EQ(summaries[0].max().p50_us(), 90);
  EXPECT_DOUBLE_EQ(summaries[0].p50_ratio(), 1);
  EXPECT_DOUBLE_EQ(summaries[1].p50_ratio(), 30.0 / 20.0);  // The median of the rounds.
}

TEST(SummaryTest, RatioIsMissingWithoutTheReference) {
  const std::vector<Summary> summaries =
      Summarize({Measured("grpc_batch", 1, 10), Measured("grpc_batch", 2, 20)});
  ASSERT_EQ(summaries.size(), 1u);
  // The median of two rounds is their mean.
  EXPECT_DOUBLE_EQ(summaries[0].median().p50_us(), 15);
  EXPECT_FALSE(summaries[0].has_p50_ratio());
}

TEST(ReportTest, TableHasARowForEachContestant) {
  const std::string table = FormatTables(RunOf(ThreeRounds()));
  EXPECT_THAT(table, HasSubstr("64 B depth 1\n"));
  EXPECT_THAT(table, HasSubstr("| tcp        |   20.0 | 10.0-90.0 |"));
  EXPECT_THAT(table, HasSubstr("| grpc_batch |   35.0 | 30.0-50.0 |"));
  EXPECT_THAT(table, HasSubstr("| not resolved |\n"));
  EXPECT_THAT(table, Not(HasSubstr("Other programs used")));
}

TEST(ReportTest, ColumnWithoutAValueIsOmitted) {
  Measurement measurement = Measured("hawser_rdma", 1, 10);
  EXPECT_THAT(FormatTables(RunOf({measurement})), Not(HasSubstr("p50 rel")));
  EXPECT_THAT(FormatTables(RunOf({measurement})), HasSubstr("| B/entry | drops |\n"));
  measurement.mutable_workload()->set_emulated(true);
  EXPECT_THAT(FormatTables(RunOf({measurement})), Not(HasSubstr("B/entry")));
}

TEST(ReportTest, RatioHasAFactorOnlyIfItsRangeExcludesOne) {
  std::vector<Measurement> measurements;
  for (int round = 1; round <= 9; ++round) {
    measurements.push_back(Measured("tcp", round, 10));
    measurements.push_back(Measured("etcd", round, 7 + round));
    measurements.push_back(Measured("grpc_batch", round, 20 + round));
  }
  const std::string table = FormatTables(RunOf(measurements));
  EXPECT_THAT(table, HasSubstr(" not resolved (0.90 to 1.50) |\n"));
  EXPECT_THAT(table, HasSubstr(" 2.50 (2.20 to 2.80) |\n"));
}

TEST(ReportTest, TableWarnsIfOtherProgramsUsedTheCpu) {
  std::vector<Measurement> measurements = ThreeRounds();
  for (Measurement& measurement : measurements) {
    measurement.mutable_metrics()->set_foreign_cores(0.8);
  }
  EXPECT_THAT(FormatTables(RunOf(measurements)), HasSubstr("Other programs used up to 0.8 cores"));
  for (Measurement& measurement : measurements) {
    measurement.mutable_workload()->mutable_overview()->set_name("a row of the overview");
    measurement.mutable_workload()->set_rate(10'000);
  }
  EXPECT_THAT(FormatWarnings(RunOf(measurements)), Not(HasSubstr("Other programs used")));
}

TEST(ReportTest, PlacementSpinReportListsContestantsThatBlock) {
  Results run = RunOf({Measured("grpc_batch", 1, 10)});
  run.set_placement("spin");
  EXPECT_THAT(FormatTables(run),
              HasSubstr("These contestants cannot poll and block instead: grpc_batch."));
}

TEST(ReportTest, ProgressLineHasRoundAndResult) {
  const Results run = RunOf(ThreeRounds());
  EXPECT_EQ(FormatProgress(Measured("grpc_batch", 2, 35), run, 12),
            "[  6/12] round 2/3  64 B depth 1     grpc_batch       p50 35.0 us, 1800 entries/s\n");
}

TEST(ReportTest, ContestantWithoutWaitsGetsASentenceInsteadOfCauses) {
  std::vector<Measurement> all = {Measured("hawser", 1, 10), Measured("hawser_poll", 1, 10)};
  (*all[0].mutable_waited_seconds())["network"] = 0.25;
  (*all[1].mutable_waited_seconds())["network"] = 0;
  EXPECT_THAT(FormatTables(RunOf(all)),
              HasSubstr("\nhawser was limited by: network 50 %\n"
                        "hawser_poll: messages almost never waited in Hawser's queues.\n"));
}

TEST(SummaryTest, LimitsAreSharesOfAllRounds) {
  std::vector<Measurement> all = {Measured("hawser", 1, 10), Measured("hawser", 2, 10),
                                  Measured("hawser_poll", 1, 10), Measured("tcp", 1, 10)};
  for (Measurement& each : all) each.set_seconds(2);
  (*all[0].mutable_waited_seconds())["network"] = 2;
  (*all[1].mutable_waited_seconds())["window"] = 1;
  (*all[2].mutable_waited_seconds())["window"] = 0.001;
  const std::vector<Summary> summaries = Summarize(all);
  EXPECT_EQ(summaries.at(0).limited_by(), "network 50 %, window 25 %");
  EXPECT_EQ(summaries.at(1).limited_by(), "nothing");
  EXPECT_EQ(summaries.at(2).limited_by(), "");
}

}  // namespace
}  // namespace hawser::bench
