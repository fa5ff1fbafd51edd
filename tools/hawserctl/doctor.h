#ifndef HAWSER_TOOLS_HAWSERCTL_DOCTOR_H_
#define HAWSER_TOOLS_HAWSERCTL_DOCTOR_H_

// The command doctor, which reports the links that this machine can use.

#include <string>

#include "absl/status/statusor.h"
#include "tools/hawserctl/doctor_report.h"

namespace hawser::ctl {

// Measures round trips between two transports in this process over gRPC. If `rdma_address` is not
// empty, round trips over RDMA at this address are measured too.
SelfTest RunSelfTest(const std::string& rdma_address);

// Returns the output of the command. Sets `*rdma` to true if RDMA can be used.
absl::StatusOr<std::string> Doctor(bool json, bool* rdma);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_DOCTOR_H_
