#ifndef HAWSER_BENCH_CHECK_COMMIT_TIMES_H_
#define HAWSER_BENCH_CHECK_COMMIT_TIMES_H_

// The last step of a check, which measures the commits of bench/first_rows.py on RDMA and gRPC.

#include "absl/status/status.h"
#include "bench/check/check_plan.h"
#include "bench/check/check_report.h"

namespace hawser::bench::check {

// Runs the leader on this machine, and the followers on the partner's. Returns NotReady() if all
// measurements of a workload were left out, Fault() if a member has crashed, and Symptom() for
// other failures. Sets `has_left_rdma` if any measurement was left out.
absl::Status MeasureCommits(const CheckPlan& plan, CheckReport* report, bool* has_left_rdma);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_COMMIT_TIMES_H_
