#ifndef HAWSER_TRANSPORT_LINK_RDMA_RDMA_LISTENERS_H_
#define HAWSER_TRANSPORT_LINK_RDMA_RDMA_LISTENERS_H_

// RdmaListeners accepts connections at the RDMA addresses of the host.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "transport/link/address.h"
#include "transport/link/rdma/rdma_probe.h"
#include "transport/link/rdma/verbs.h"
#include "transport/options.h"

namespace hawser {

// Listens on every RDMA address that the options permit, while it exists.
//
// Devices and their addresses can come and go at any time. Update finds out what has changed. An
// address that returns gets the same port as before. The kernel ties a listener to the device and
// the interface that have its address, so a listener is made again when the address moves.
//
// Each RdmaConnector owns one instance, which owns the event channel of the connection manager.
class RdmaListeners {
 public:
  // REQUIRES: CheckOptions has succeeded. `verbs` must outlive the object.
  RdmaListeners(const Options& options, Verbs* verbs);
  ~RdmaListeners() { Close(); }
  RdmaListeners(const RdmaListeners&) = delete;
  RdmaListeners& operator=(const RdmaListeners&) = delete;

  // Where this node accepts connections.
  struct State {
    std::vector<std::string> addresses;  // With their ports.
    std::vector<uint32_t> mtus;          // Of the port of each address; 0 if unknown.
    std::string absence;                 // Why there are no addresses.
    int descriptor = -1;    // Readable when there are events; -1 until there was a device.
    bool complete = true;   // False after an error that may not last.
    bool emulated = false;  // True if an address belongs to the emulated card.
  };

  // Returns an error if no RDMA device could ever be used with `options`.
  static absl::Status CheckOptions(const Options& options);

  // Starts to listen on addresses that have appeared, and stops on those that have disappeared.
  State Update(bool has_devices);
  // Listens at each permitted address in turn, and keeps no listener. An address on a port that is
  // not active counts as failed. REQUIRES: Update is never called.
  RdmaProbe Probe();
  // Returns true if a listener is bound to `device`.
  bool Uses(const ibv_context* device) const;
  // Destroys the listener `id`, whose device was removed or has lost the address. Returns false if
  // `id` is not a listener.
  bool Remove(const rdma_cm_id* id);

  // Destroys the listeners and the event channel. All other ids of the channel must have been
  // destroyed.
  void Close();

  // Returns nullptr until the host has an RDMA device. Does not change after that.
  rdma_event_channel* channel() const { return channel_; }

 private:
  struct Listener {
    rdma_cm_id* id = nullptr;
    LocalAddress address;
  };

  absl::Status OpenChannel();
  // Returns the IP addresses of the host on which the options permit to listen. Adds their ports to
  // ports_.
  std::vector<LocalAddress> PermittedAddresses();
  // Returns true if the address of `listener` is one of `addresses`, and has not moved.
  bool IsCurrent(const Listener& listener, const std::vector<LocalAddress>& addresses);
  // Listens on `local`. Returns NotFound if it is not an address of an RDMA device, and
  // PermissionDenied if its device cannot be opened.
  absl::Status Listen(const LocalAddress& local);
  uint32_t MtuOf(const Listener& listener);
  // Updates state_.addresses and state_.mtus after listeners_ has changed.
  void ListAddresses();

  const std::string option_;              // The addresses where to listen, as the user wrote them.
  const std::vector<Address> permitted_;  // The same addresses. Their hosts can be wildcards.
  const uint8_t traffic_class_;
  Verbs* const verbs_;
  rdma_event_channel* channel_ = nullptr;
  std::vector<Listener> listeners_;
  State state_;
  std::map<std::string, uint16_t> ports_;  // The last port of each address.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_RDMA_LISTENERS_H_
