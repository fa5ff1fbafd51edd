#ifndef HAWSER_BENCH_REPORT_OVERVIEW_REPORT_H_
#define HAWSER_BENCH_REPORT_OVERVIEW_REPORT_H_

// Formats the results of --overview for a reader who does not know the benchmark.

#include <string>
#include <vector>

#include "bench/replicate.pb.h"

namespace hawser::bench {

// Returns the tables, sentences that say what was measured and who won by how much, and the
// commands for other runs. `run` has the measurements and summaries of the rows of PlanOverview().
//
// A closed loop is won with more entries per second, and an open loop with a lower median latency.
// A difference is a tie if it is below 3 %, or if the winner was ahead in so few rounds that equal
// contestants would show this with a probability of more than 5 % (a two-sided sign test).
std::string FormatOverview(const Results& run);

// Returns the sentences of FormatOverview() that state who won, without line breaks.
std::vector<std::string> OverviewVerdict(const Results& run);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPORT_OVERVIEW_REPORT_H_
