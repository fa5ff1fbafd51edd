#include "transport/link/rdma/rdma_probe.h"

#include "transport/link/address.h"
#include "transport/link/rdma/rdma_listeners.h"
#include "transport/link/rdma/verbs.h"
#include "transport/options.h"

namespace hawser {

RdmaProbe ProbeRdma(const std::string& host) {
  const Address address = {host, 0};
  if (IsLoopback(address)) return std::vector<ProbedAddress>();
  Options options;
  options.rdma_listen_address = address.ToString();
  options.allow_insecure_network = true;  // No connection is accepted.
  if (absl::Status status = RdmaListeners::CheckOptions(options); !status.ok()) return status;
  const absl::StatusOr<Verbs*> verbs = LoadVerbs();
  if (!verbs.ok()) return verbs.status();
  return RdmaListeners(options, *verbs).Probe();
}

}  // namespace hawser
