#ifndef HAWSER_TRANSPORT_LINK_RDMA_TICKET_BOOK_H_
#define HAWSER_TRANSPORT_LINK_RDMA_TICKET_BOOK_H_

// TicketBook contains the tickets that this node has issued and that were not used yet. The
// functions encode and decode the private data in which a ticket is used while an RDMA connection
// is established.

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "transport/close_reason.h"
#include "transport/link/address.h"
#include "transport/link/link_ticket.h"
#include "transport/link/rdma/crypto.h"

namespace hawser {

inline constexpr size_t kConnectDataBytes = 56;
inline constexpr size_t kAcceptDataBytes = 40;
inline constexpr size_t kRejectDataBytes = 8;

// The private data of a connect request.
struct ConnectData {
  RdmaSecurity security = RdmaSecurity::kUnset;
  uint64_t ticket_id = 0;
  NodeId dialer = 0;
  uint64_t dialer_incarnation = 0;
  uint32_t epoch = 0;
  uint32_t slot_bytes = 0;
};

// The private data of the response that accepts a connect request.
struct AcceptData {
  RdmaSecurity security = RdmaSecurity::kUnset;
  uint64_t ticket_id = 0;
  uint32_t slot_bytes = 0;
};

// The data that the MAC of a connect request covers in addition to the request.
struct ConnectProof {
  NodeId acceptor = 0;
  uint64_t acceptor_incarnation = 0;
  std::array<uint8_t, 16> nonce{};
  std::array<uint8_t, 16> source_address{};  // As ParseIp stores it.
};

// Return the encoded private data, including the MAC except for a rejection. `request` is the
// encoded private data of the connect request. docs/reference/wire_format.md, "RDMA bootstrap",
// describes the layouts.
std::string EncodeConnect(const ConnectData& data, const TicketKey& key, const ConnectProof& proof);
std::string EncodeAccept(const AcceptData& data, const TicketKey& key, absl::string_view request);
std::string EncodeReject(CloseReason reason);

// Decode received private data, which may be followed by padding. Return false if it is malformed.
// ConnectMacHolds and AcceptMacHolds check the MAC.
bool DecodeConnect(absl::string_view padded, ConnectData* data);
bool DecodeAccept(absl::string_view padded, AcceptData* data);
// Returns the reason in the private data of a rejection, or kNone if there is none.
CloseReason DecodeReject(absl::string_view padded);

// Return true if the MAC in the received private data is correct. REQUIRES: DecodeConnect or
// DecodeAccept has returned true for `padded`.
bool ConnectMacHolds(absl::string_view padded, const TicketKey& key, const ConnectProof& proof);
bool AcceptMacHolds(absl::string_view padded, const TicketKey& key, absl::string_view request);

// Returns the proof in the HELLO of the dialer (`dialer`) or of the acceptor.
Mac HelloProof(const TicketKey& key, bool dialer, absl::string_view request,
               absl::string_view accept);

// Issues tickets, and checks and removes a ticket when a connect request uses it.
//
// Contains at most one ticket for each dialer, because a new ticket replaces the previous one. The
// number of peers therefore limits the size.
//
// Each RdmaProvider owns one instance. Loop thread only. Performs no I/O except for random numbers.
class TicketBook {
 public:
  // The data of a valid ticket that was used.
  struct Redeemed {
    TicketParties parties;
    TicketKey key{};
    RdmaSecurity security = RdmaSecurity::kUnset;
    uint64_t ticket_id = 0;
    uint32_t slot_bytes = 0;  // The slot size of the dialer.
  };

  explicit TicketBook(uint32_t ttl_ms) : ttl_ms_(ttl_ms) {}

  // Issues a ticket for `request` and sets all fields of `*ticket` except the addresses. Returns
  // kNone, kResourceExhausted if the system cannot provide random numbers, or kBadFrame if the
  // source address in `request` is not an IP address.
  CloseReason Issue(const TicketParties& parties, const TicketRequest& request,
                    RdmaSecurity security, int64_t now_ns, Ticket* ticket);

  // Removes the ticket of `dialer`.
  void Void(NodeId dialer) { tickets_.erase(dialer); }

  // Checks `request`, the private data of a connect request from `source_address`. Returns kNone if
  // it proves a valid ticket, else kUnauthenticated without details, so that an attacker learns
  // nothing. The ticket that `request` names is removed in both cases.
  CloseReason Redeem(absl::string_view request, const std::string& source_address, int64_t now_ns,
                     Redeemed* redeemed);

  size_t size() const { return tickets_.size(); }

 private:
  struct Issued {
    TicketParties parties;
    Ticket ticket;
    uint32_t epoch = 0;
    ConnectProof proof;
    int64_t expires_ns = 0;
  };

  const uint32_t ttl_ms_;
  absl::flat_hash_map<NodeId, Issued> tickets_;  // The key is the dialer.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_TICKET_BOOK_H_
