#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_PROBE_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_PROBE_H_

// Lets tools ask at which addresses a transport can accept RDMA connections. This header needs no
// headers of rdma-core.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace hawser {

// The result of listening at one IP address of this host.
struct ProbedAddress {
  std::string host;
  // NotFound if no RDMA device has the address. A remedy follows the cause after a semicolon.
  absl::Status status;
  // The other fields are set if `status` is ok.
  std::string device;
  int port = 0;
  bool emulated = false;
};

// An error is the reason why no address can work. A remedy follows it after a semicolon.
using RdmaProbe = absl::StatusOr<std::vector<ProbedAddress>>;

// Listens briefly at the IP address `host`, as a transport does, or at each address of this host if
// `host` is a wildcard. The result omits loopback addresses, and those that this host lacks. Can
// block for seconds, and starts no thread.
RdmaProbe ProbeRdma(const std::string& host);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_PROBE_H_
