#ifndef HAWSER_BENCH_REPORT_SUMMARY_H_
#define HAWSER_BENCH_REPORT_SUMMARY_H_

// Summarizes the measurements of several rounds.

#include <vector>

#include "absl/status/status.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// The value of Summary::limited_by if no cause of waits has 1 % of the time.
inline constexpr char kLimitedByNothing[] = "nothing";

// Returns the contestant whose latency is the reference for all ratios: tcp, or tcp_network if only
// that has run.
std::string ReferenceOf(const std::vector<Measurement>& measurements);

// Computes the rate of commits and the costs per entry.
void AddRates(Measurement* measurement);

// Returns a summary of each workload in the order in which they were first measured.
std::vector<Summary> Summarize(const std::vector<Measurement>& measurements);

// Sets Results::summary. Returns an error if all measurements of a workload were left out.
absl::Status AddSummaries(Results* run);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPORT_SUMMARY_H_
