#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_CONNECTOR_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_CONNECTOR_H_

// RdmaConnector makes all calls of the connection manager, and opens and closes RDMA devices.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "transport/close_reason.h"
#include "transport/link/address.h"
#include "transport/link/rdma/lock_budget.h"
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

  // What is needed to connect to a peer.
  struct Destination {
    SocketAddress source;
    SocketAddress target;
    uint32_t mtu = 0;  // Of the peer's port; 0 if unknown.
    std::string private_data;
  };

  RdmaConnector(const Options& options, Verbs* verbs);
  ~RdmaConnector() { CloseAll(); }
  RdmaConnector(const RdmaConnector&) = delete;
  RdmaConnector& operator=(const RdmaConnector&) = delete;

  // Returns the memory whose payloads links send without a copy. May be used on any thread.
  HostMemory* host_memory() { return &host_memory_; }
  // Sets the number of peers that share the locked memory. May be called on any thread.
  void set_peers(size_t peers) { budget_.set_peers(peers); }

  // See RdmaListeners::Update.
  RdmaListeners::State UpdateListeners(bool has_devices) { return listeners_.Update(has_devices); }
  // Returns the events that the provider must handle. If there are many, the others stay in the
  // queue of the connection manager.
  std::vector<Event> TakeEvents();

  // Starts to connect `endpoint`. The result is an event.
  absl::Status Dial(RdmaEndpoint* endpoint, const Destination& destination);
  // Accepts or rejects a connect request. Rejects it if there is an error.
  absl::Status Accept(RdmaEndpoint* endpoint, rdma_cm_id* request, const std::string& response);
  void Reject(rdma_cm_id* request, CloseReason reason);

  // Closes `endpoint`, for which there are no events afterwards. Does nothing if it is closed.
  void Close(RdmaEndpoint* endpoint);
  // Closes everything. Must be called before the endpoints are destroyed.
  void CloseAll();

 private:
  struct Connection {
    Destination destination;               // Empty if the peer has dialed.
    std::optional<ibv_sa_path_rec> route;  // Set if the kernel's route has too large an MTU.
  };

  // Handles what concerns only the libraries. Returns true if the provider must know the event.
  bool Handle(rdma_cm_id* id, Event* event);
  void OnDeviceRemoved(const rdma_cm_id* id);
  // The steps of Dial. Each step except the last ends with an event.
  absl::Status ResolveAddress(RdmaEndpoint* endpoint);
  absl::Status ResolveRoute(RdmaEndpoint* endpoint);
  absl::Status Connect(RdmaEndpoint* endpoint);
  // Lowers the MTU of the route to that of the peer, if necessary. Returns true if it has done so.
  bool LowerMtu(const rdma_cm_id* id, Connection* connection) const;
  // Opens `endpoint` with its share of the locked memory.
  absl::Status Open(RdmaEndpoint* endpoint, RdmaDevice* device);
  void CountLinks();
  // Sets the options that must be set before a connection is made.
  void SetOptions(rdma_cm_id* id);
  rdma_conn_param Parameters(const std::string& data) const;
  absl::StatusOr<RdmaDevice*> DeviceOf(const rdma_cm_id* id);
  // Closes removed devices when nothing uses them any more.
  void CloseRemovedDevices();
  bool InUse(const ibv_context* device) const;

  const Options options_;
  Verbs* const verbs_;
  LockBudget budget_;
  HostMemory host_memory_;
  RdmaListeners listeners_;
  std::vector<std::unique_ptr<RdmaDevice>> devices_;
  std::map<RdmaEndpoint*, Connection> endpoints_;
  std::vector<rdma_cm_id*> requests_;  // Neither accepted nor rejected yet.
  std::vector<ibv_context*> removed_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_CONNECTOR_H_
