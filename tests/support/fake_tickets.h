#ifndef HAWSER_TESTS_SUPPORT_FAKE_TICKETS_H_
#define HAWSER_TESTS_SUPPORT_FAKE_TICKETS_H_

// FakeTickets opens RDMA links of a FakeNetwork with tickets.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/support/fake_link.h"
#include "transport/link/link_ticket.h"

namespace hawser {

// Issues tickets, and accepts only connections with a valid ticket.
//
// As with real devices, a ticket can be used once, within its time, and only the newest ticket of a
// node is valid. Each FakeNode with RDMA has one instance.
class FakeTickets final : public LinkTickets {
 public:
  // Issues tickets for connections to `provider`, which are valid for `ttl_ms`. The provider has
  // `ports` addresses. The pointers must outlive the object.
  FakeTickets(const FakeNetwork* network, FakeProvider* provider, int ports, uint32_t ttl_ms);

  // Implements LinkTickets.
  const std::vector<std::string>& addresses() const override { return addresses_; }
  const std::string& absence() const override { return absence_; }
  absl::StatusOr<TicketRequest> Ask(const LinkPath& path, uint32_t epoch) override;
  Link* Redeem(const TicketParties& parties, const TicketRequest& request, const Ticket& ticket,
               LinkEvents* events) override;
  CloseReason Issue(const TicketParties& parties, const TicketRequest& request, Ticket* ticket,
                    std::string* text) override;
  void Void(NodeId dialer) override { issued_.erase(dialer); }

 private:
  struct Issued {
    uint64_t id = 0;
    int64_t expires_ns = 0;
  };

  // Removes the ticket `id`. Returns true if it was valid.
  bool Use(uint64_t id);

  const FakeNetwork* const network_;
  FakeProvider* const provider_;
  const uint32_t ttl_ms_;
  const std::vector<std::string> addresses_;
  const std::string absence_ = addresses_.empty() ? kDevicesAreBeingOpened : "";
  uint32_t last_request_ = 0;
  uint64_t last_ticket_ = 0;
  std::map<NodeId, Issued> issued_;  // The key is the node that may connect.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_FAKE_TICKETS_H_
