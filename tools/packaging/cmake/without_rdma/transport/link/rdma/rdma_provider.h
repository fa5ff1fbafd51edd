#ifndef HAWSER_TOOLS_PACKAGING_CMAKE_WITHOUT_RDMA_TRANSPORT_LINK_RDMA_RDMA_PROVIDER_H_
#define HAWSER_TOOLS_PACKAGING_CMAKE_WITHOUT_RDMA_TRANSPORT_LINK_RDMA_RDMA_PROVIDER_H_

// Takes the place of transport/link/rdma/rdma_provider.h in builds without the headers of
// rdma-core. There is never an RdmaProvider in such a build.

#include <memory>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "transport/link/link.h"
#include "transport/link/link_ticket.h"
#include "transport/link/poller.h"
#include "transport/options.h"

namespace hawser {

class Verbs {};

inline absl::StatusOr<Verbs*> LoadVerbs() {
  return absl::UnavailableError(
      "Hawser was built without RDMA; install the headers of rdma-core and build it again");
}

class HostMemory {
 public:
  absl::StatusOr<int> Add(absl::Span<char> memory) { return LoadVerbs().status(); }
  absl::Status AddIfRoom(absl::Span<char> memory) { return LoadVerbs().status(); }
  void Remove(int place) {}
  bool Registered(int place) const { return false; }
};

class RdmaProvider : public LinkProvider, public LinkTickets {
 public:
  static absl::StatusOr<std::unique_ptr<RdmaProvider>> Create(const Options& options, Verbs* verbs,
                                                              Poller* poller) {
    return LoadVerbs().status();
  }

  HostMemory* host_memory() { return &host_memory_; }

 private:
  HostMemory host_memory_;
};

}  // namespace hawser

#endif  // HAWSER_TOOLS_PACKAGING_CMAKE_WITHOUT_RDMA_TRANSPORT_LINK_RDMA_RDMA_PROVIDER_H_
