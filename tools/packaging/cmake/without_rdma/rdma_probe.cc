// Takes the place of transport/link/rdma/rdma_probe.cc in builds without the headers of rdma-core.

#include "transport/link/rdma/rdma_probe.h"

namespace hawser {

RdmaProbe ProbeRdma(const std::string& /*host*/) {
  return absl::UnavailableError(
      "Hawser was built without RDMA; install libibverbs-dev and librdmacm-dev, and build it "
      "again");
}

}  // namespace hawser
