#ifndef HAWSER_BENCH_CHECK_MACHINE_CHECK_H_
#define HAWSER_BENCH_CHECK_MACHINE_CHECK_H_

// The first step of a check, which examines this machine as `hawserctl doctor` does.

#include <string>

#include "absl/status/status.h"
#include "bench/check/check.pb.h"
#include "bench/check/check_report.h"

namespace hawser::bench::check {

// Describes the machine and the device with the IP address `host` in `facts`, as far as they are
// known, and shows the doctor's advice. Returns NotReady() with a remedy if RDMA cannot work.
absl::Status CheckMachine(const std::string& host, MachineFacts* facts, CheckReport* report);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_MACHINE_CHECK_H_
