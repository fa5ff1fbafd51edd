#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_CONNECTOR_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_CONNECTOR_H_

// RdmaConnector makes all calls of the connection manager, and opens and closes RDMA devices.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "transport/close_reason.h"
#include "transport/link/address.h"
#include "transport/link/rdma/rdma_device.h"
#include "transport/link/rdma/rdma_endpoint.h"
#include "transport/link/rdma/rdma_listeners.h"
#include "transport/link/rdma/verbs.h"
#include "transport/options.h"

namespace hawser {

// Connects the endpoints of links.
//
// Each call can take as long as the device needs to respond, which some drivers limit only to 60 s.
// Therefore, each RdmaProvider has one instance, which it uses only on its thread for slow calls.
class RdmaConnector {
 public:
  // An event of the connection manager.
  struct Event {
    RdmaEndpoint* endpoint = nullptr;  // nullptr if the event belongs to no endpoint.
    rdma_cm_id* request = nullptr;     // Of a connect request, for Accept or Reject.
    rdma_cm_event_type type = RDMA_CM_EVENT_CONNECT_REQUEST;
    int status = 0;
    std::string data;     // The private data of the peer.
    std::string source;   // The IP address of the peer. Only for connect requests.
    std::string failure;  // Why this node cannot continue to connect, or empty.
  };

  RdmaConnector(const Options& options, Verbs* verbs);
  ~RdmaConnector() { CloseAll(); }
  RdmaConnector(const RdmaConnector&) = delete;
  RdmaConnector& operator=(const RdmaConnector&) = delete;

  // Returns the memory whose payloads links send without a copy. May be used on any thread.
  HostMemory* host_memory() { return &host_memory_; }

  // See RdmaListeners::Update.
  RdmaListeners::State UpdateListeners(bool has_devices) { return listeners_.Update(has_devices); }
  // Returns the events that the provider must handle. If there are many, the others stay in the
  // queue of the connection manager.
  std::vector<Event> TakeEvents();

  // Starts to connect `endpoint`. The result is an event.
  absl::Status Dial(RdmaEndpoint* endpoint, const SocketAddress& source,
                    const SocketAddress& target, std::string private_data);
  // Accepts or rejects a connect request. Rejects it if there is an error.
  absl::Status Accept(RdmaEndpoint* endpoint, rdma_cm_id* request, const std::string& response);
  void Reject(rdma_cm_id* request, CloseReason reason);

  // Closes `endpoint`, for which there are no events afterwards. Does nothing if it is closed.
  void Close(RdmaEndpoint* endpoint);
  // Closes everything. Must be called before the endpoints are destroyed.
  void CloseAll();

 private:
  // Handles what concerns only the libraries. Returns true if the provider must know the event.
  bool Handle(rdma_cm_id* id, Event* event);
  void OnDeviceRemoved(const rdma_cm_id* id);
  absl::Status ResolveRoute(rdma_cm_id* id);
  absl::Status Connect(RdmaEndpoint* endpoint);
  // Sets the options that must be set before a connection is made.
  void SetOptions(rdma_cm_id* id);
  rdma_conn_param Parameters(const std::string& data) const;
  absl::StatusOr<RdmaDevice*> DeviceOf(const rdma_cm_id* id);
  // Closes removed devices when nothing uses them any more.
  void CloseRemovedDevices();
  bool InUse(const ibv_context* device) const;

  const Options options_;
  Verbs* const verbs_;
  HostMemory host_memory_;
  RdmaListeners listeners_;
  std::vector<std::unique_ptr<RdmaDevice>> devices_;
  std::map<RdmaEndpoint*, std::string>
      endpoints_;                      // With the private data for their connect requests.
  std::vector<rdma_cm_id*> requests_;  // Neither accepted nor rejected yet.
  std::vector<ibv_context*> removed_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_CONNECTOR_H_
