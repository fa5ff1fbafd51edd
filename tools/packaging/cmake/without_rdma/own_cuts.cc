// Takes the place of bench/check/own_cuts.cc in builds without the headers of rdma-core.

#include "bench/check/own_cuts.h"

namespace hawser::bench::check {

absl::Status PrepareCuts() { return absl::UnavailableError("Hawser was built without RDMA"); }
void BeginCut() {}
void EndCut() {}

}  // namespace hawser::bench::check
