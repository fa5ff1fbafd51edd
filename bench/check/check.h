#ifndef HAWSER_BENCH_CHECK_CHECK_H_
#define HAWSER_BENCH_CHECK_CHECK_H_

// hawser-bench --check, which tests Hawser on the RDMA fabric between two machines, and writes a
// report that their owner can send. docs/benchmarking.md describes the steps.

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace hawser::bench::check {

struct CheckFlags {
  // The IP addresses of this machine and the other one, or the word "rehearsal".
  std::vector<std::string> check;
  std::string options;
  double seconds = 20;
};

// Runs the check, and returns the exit code. Returns an error if a flag is invalid, or if the
// report cannot be written. `version` is that of Hawser.
absl::StatusOr<int> RunCheck(const CheckFlags& flags, const std::string& version);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_CHECK_H_
