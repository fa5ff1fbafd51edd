#include "bench/check/fabric_probe.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "bench/check/checked_data.h"
#include "bench/check/node_pair.h"

namespace hawser::bench::check {
namespace {

// A working fabric can cause a false alarm, but hardly in each attempt.
constexpr int kProbeAttempts = 5;

absl::Status ExchangeBetweenNewNodes(const CheckPlan& plan) {
  NodeRequest request;
  request.mutable_traffic()->set_entries(SizeCycle(kSizeBitsMax));
  request.mutable_traffic()->set_size_bits(kSizeBitsMax);
  for (int attempt = 1;; ++attempt) {
    NodePair nodes;
    absl::Status status = nodes.Start(plan);
    const uint64_t departures = nodes.departures();
    if (status.ok()) status = nodes.AskBoth(request);
    if (status.ok()) status = nodes.Drain();
    if (!status.ok() || nodes.departures() == departures) return status;
    if (attempt < kProbeAttempts) continue;
    return NotReady(
        absl::StrCat("RDMA connects, but fails under load: ", nodes.state(0).fallback_cause(),
                     "\nTo solve this: check the cable, the switch and the MTU"));
  }
}

}  // namespace

absl::Status ProbeFabric(const CheckPlan& plan, absl::string_view symptom, CheckReport* report) {
  report->Add(absl::StrCat("Testing the fabric with new nodes, because of this: ", symptom));
  absl::Status status = ExchangeBetweenNewNodes(plan);
  if (status.ok()) report->Add("RDMA works between the new nodes.");
  if (!IsNotReady(status)) return status;
  return NotReady(absl::StrCat("the fabric has failed during the check: ", status.message()));
}

absl::Status FindCause(const CheckPlan& plan, absl::string_view symptom, CheckReport* report) {
  absl::Status status = ProbeFabric(plan, symptom, report);
  if (IsNotReady(status)) return status;
  if (!status.ok()) report->Add(absl::StrCat("The new nodes have failed too: ", status.message()));
  return Fault(symptom);
}

}  // namespace hawser::bench::check
