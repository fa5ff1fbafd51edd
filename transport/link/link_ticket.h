#ifndef HAWSER_TRANSPORT_LINK_LINK_TICKET_H_
#define HAWSER_TRANSPORT_LINK_LINK_TICKET_H_

// Tickets, with which a node that has an authenticated link can open an RDMA link. See "RDMA
// bootstrap" in docs/reference/wire_format.md.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "transport/close_reason.h"
#include "transport/options.h"
#include "transport/types.h"

namespace hawser {

class Link;
class LinkEvents;

// The two processes between which a ticket is valid.
struct TicketParties {
  NodeId dialer = 0;
  uint64_t dialer_incarnation = 0;
  NodeId acceptor = 0;
  uint64_t acceptor_incarnation = 0;
};

// The two ends of an RDMA connection.
struct LinkPath {
  std::string local;   // The IP address of the node that connects.
  std::string remote;  // The address ("IP:port") at which the other node accepts connections.
};

// A request for a ticket, from the node that wants to connect.
struct TicketRequest {
  uint32_t request_id = 0;
  uint32_t epoch = 0;
  std::string source_address;  // The IP address from which the node will connect.
  std::string target_address;  // The address to which the node will connect. Not sent.
  std::array<uint8_t, 16> nonce{};
  RdmaSecurity security = RdmaSecurity::kUnset;
};

// The permission to connect once within `ttl_ms`.
struct Ticket {
  uint32_t request_id = 0;
  uint64_t id = 0;
  std::array<uint8_t, 32> key{};
  uint32_t ttl_ms = 0;
  std::vector<std::string> addresses;
  RdmaSecurity security = RdmaSecurity::kUnset;
  // The MTU at each address. Entries are 0 or missing where the MTU is unknown.
  std::vector<uint32_t> mtus = {};
};

// The response if there is no ticket.
struct TicketRefusal {
  uint32_t request_id = 0;
  CloseReason reason = CloseReason::kNone;
  std::string text;
};

// Explains to people why a link has `slots` receive slots instead of `wanted`.
inline std::string SmallerLinkText(uint32_t slots, uint32_t wanted) {
  return absl::StrCat("the link has ", slots, " receive slots instead of ", wanted,
                      ", because this process may lock too little memory; raise the limit of "
                      "locked memory (ulimit -l)");
}

// The LinkTickets::absence of a node that does not know yet whether it has an address.
inline constexpr char kDevicesAreBeingOpened[] =
    "the RDMA devices of this host are still being opened";

// Creates and uses tickets. Implemented by providers whose links are opened with tickets. Loop
// thread only.
class LinkTickets {
 public:
  // Returns the addresses ("IP:port") at which this node accepts connections with tickets. They
  // change when devices and their addresses come and go.
  virtual const std::vector<std::string>& addresses() const = 0;
  // Returns why there are no addresses, for people. Only valid if there are none.
  virtual const std::string& absence() const = 0;
  // Returns true if one of the addresses belongs to the emulated card.
  virtual bool emulated() const { return false; }

  // Returns a request for a ticket for a connection on `path`.
  virtual absl::StatusOr<TicketRequest> Ask(const LinkPath& path, uint32_t epoch) = 0;

  // Starts to connect on the path of `request`, like LinkProvider::Dial. Returns nullptr if the
  // ticket is invalid or the peer no longer accepts connections at this address.
  virtual Link* Redeem(const TicketParties& parties, const TicketRequest& request,
                       const Ticket& ticket, LinkEvents* events) = 0;

  // Creates a ticket for a request that has arrived on an authenticated link, and returns kNone.
  // Otherwise, returns the reason for the refusal and sets `text`.
  virtual CloseReason Issue(const TicketParties& parties, const TicketRequest& request,
                            Ticket* ticket, std::string* text) = 0;

  // Revokes all tickets of the node `dialer`. Called when the link on which it has requested them
  // is closed.
  virtual void Void(NodeId dialer) = 0;

  // Sets the number of peers of this node, whose links share the memory that it may lock.
  virtual void set_peers(size_t peers) {}

 protected:
  virtual ~LinkTickets() = default;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_LINK_TICKET_H_
