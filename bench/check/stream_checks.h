#ifndef HAWSER_BENCH_CHECK_STREAM_CHECKS_H_
#define HAWSER_BENCH_CHECK_STREAM_CHECKS_H_

// The steps of a check that test the stream between two nodes: its bytes, its fallback, and its
// false alarms. Each step compares all bytes that it sends.

#include "absl/status/status.h"
#include "bench/check/check_plan.h"
#include "bench/check/check_report.h"

namespace hawser::bench::check {

// Runs the steps until one returns NotReady(), Fault() or Symptom().
absl::Status CheckStream(const CheckPlan& plan, CheckReport* report);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_STREAM_CHECKS_H_
