#ifndef HAWSER_BENCH_CHECK_FABRIC_PROBE_H_
#define HAWSER_BENCH_CHECK_FABRIC_PROBE_H_

// Distinguishes a failed fabric from a fault of Hawser.
//
// A check begins with new nodes that exchange entries over RDMA. If later ones cannot do that, the
// fabric has changed, because they share no state with the earlier ones.

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "bench/check/check_plan.h"
#include "bench/check/check_report.h"

namespace hawser::bench::check {

// Sends entries of all sizes between two new nodes. Returns NotReady() if they cannot use RDMA for
// that. `symptom` is the reason for the probe. REQUIRES: the partner starts nodes.
absl::Status ProbeFabric(const CheckPlan& plan, absl::string_view symptom, CheckReport* report);

// Returns NotReady() if ProbeFabric() does, and otherwise Fault() with `symptom`.
absl::Status FindCause(const CheckPlan& plan, absl::string_view symptom, CheckReport* report);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_FABRIC_PROBE_H_
