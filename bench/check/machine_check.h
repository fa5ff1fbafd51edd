#ifndef HAWSER_BENCH_CHECK_MACHINE_CHECK_H_
#define HAWSER_BENCH_CHECK_MACHINE_CHECK_H_

// The first step of a check, which examines this machine as `hawserctl doctor` does.

#include <string>

#include "absl/status/status.h"
#include "bench/check/check.pb.h"
#include "bench/check/check_report.h"
#include "transport/link/rdma/rdma_probe.h"

namespace hawser::bench::check {

// Adds the machine and the device with the IP address `host` to `facts`, and shows the doctor's
// advice. If RDMA cannot work there, adds all devices, and returns NotReady() with a remedy.
// `probe` has all addresses of the machine. `root` precedes the paths of its files.
absl::Status CheckMachine(const std::string& host, const RdmaProbe& probe, const std::string& root,
                          MachineFacts* facts, CheckReport* report);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_MACHINE_CHECK_H_
