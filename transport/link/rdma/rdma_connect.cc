// Connects RDMA links: tickets, connect requests, and the events of the connection manager.

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "transport/link/address.h"
#include "transport/link/rdma/failure_text.h"
#include "transport/link/rdma/rdma_provider.h"

namespace hawser {
namespace {

bool SlotBytesAllowed(uint32_t bytes) {
  return bytes == 8 * 1024 || bytes == 16 * 1024 || bytes == 64 * 1024;
}

// Sets the proofs in the HELLOs of both nodes. `dialer` is true if this node has dialed. `request`
// and `accept` are the private data that the nodes have exchanged.
void SetProofs(bool dialer, absl::string_view request, absl::string_view accept,
               RdmaLink::Terms* terms) {
  const Mac own = HelloProof(terms->key, dialer, request, accept);
  const Mac remote = HelloProof(terms->key, !dialer, request, accept);
  terms->own_proof.assign(own.begin(), own.end());
  terms->remote_proof.assign(remote.begin(), remote.end());
}

}  // namespace

absl::StatusOr<TicketRequest> RdmaProvider::Ask(const LinkPath& path, uint32_t epoch) {
  TicketRequest request;
  request.request_id = next_request_++;
  request.epoch = epoch;
  request.source_address = path.local;
  request.target_address = path.remote;
  request.security = options_.rdma_security_or_default();
  if (!RandomBytes(absl::MakeSpan(request.nonce))) {
    return absl::ResourceExhaustedError("the system cannot provide random numbers");
  }
  return request;
}

CloseReason RdmaProvider::Issue(const TicketParties& parties, const TicketRequest& request,
                                Ticket* ticket, std::string* text) {
  const RdmaSecurity security = std::max(options_.rdma_security_or_default(), request.security);
  const CloseReason reason = book_.Issue(parties, request, security, verbs_->NowNs(), ticket);
  if (reason != CloseReason::kNone) *text = "cannot issue a ticket for this request";
  ticket->addresses = listening_.addresses;
  ticket->mtus = listening_.mtus;
  return reason;
}

Link* RdmaProvider::Redeem(const TicketParties& parties, const TicketRequest& request,
                           const Ticket& ticket, LinkEvents* events) {
  const bool allowed = ticket.security >= options_.rdma_security_or_default();
  const std::string& name = request.target_address;
  const auto place = static_cast<size_t>(
      std::find(ticket.addresses.begin(), ticket.addresses.end(), name) - ticket.addresses.begin());
  const bool listed = place < ticket.addresses.size();
  const absl::StatusOr<Address> address = ParseAddress(name);
  RdmaConnector::Destination to;
  if (place < ticket.mtus.size()) to.mtu = ticket.mtus[place];
  if (!allowed || !listed || !address.ok() || address->port == 0 ||
      !ToSocketAddress(address->host, address->port, &to.target) ||
      !ToSocketAddress(request.source_address, 0, &to.source) || listening_.descriptor < 0) {
    return nullptr;
  }
  links_.push_back(
      std::make_unique<RdmaLink>(verbs_, this, RdmaLinkOptions(options_), name, events));
  RdmaLink* const link = links_.back().get();
  RdmaLink::Dialing& dialing = link->dialing.emplace(RdmaLink::Dialing());
  dialing.terms.peer = parties.acceptor;
  dialing.terms.security = ticket.security;
  dialing.terms.key = ticket.key;
  const ConnectData data = {ticket.security, ticket.id,
                            parties.dialer,  parties.dialer_incarnation,
                            request.epoch,   options_.rdma_slot_bytes};
  ConnectProof proof = {parties.acceptor, parties.acceptor_incarnation, request.nonce};
  ParseIp(request.source_address, &proof.source_address);
  dialing.request = EncodeConnect(data, ticket.key, proof);
  to.private_data = dialing.request;
  device_calls_->Run(
      [connector = connector_.get(), link, to] { return connector->Dial(link->endpoint(), to); },
      [link](const absl::Status& status) {
        if (!status.ok() && !link->over()) link->Down(status.message());
      });
  return link;
}

void RdmaProvider::OnEvent(const RdmaConnector::Event& event) {
  if (event.request != nullptr) {
    const CloseReason reason = Accept(event);
    if (reason == CloseReason::kNone) return;
    return device_calls_->Run([connector = connector_.get(), request = event.request, reason] {
      connector->Reject(request, reason);
    });
  }
  if (event.type == RDMA_CM_EVENT_DEVICE_REMOVAL || event.type == RDMA_CM_EVENT_ADDR_CHANGE) {
    // The listeners of the device are gone, even if the host has not changed since the last update.
    ++host_stamp_;
    next_update_ns_ = 0;
  }
  const auto found = std::find_if(links_.begin(), links_.end(), [&event](const auto& link) {
    return link->endpoint() == event.endpoint;
  });
  if (found == links_.end() || (*found)->over()) return;
  RdmaLink* const link = found->get();
  if (!event.failure.empty()) return link->Down(event.failure);
  if (event.type == RDMA_CM_EVENT_ESTABLISHED) return OnEstablished(link, event.data);
  if (event.type == RDMA_CM_EVENT_REJECTED) return OnRejected(link, event);
  const std::string failure = CmFailureText(event.type, event.status, link->up());
  if (!failure.empty()) link->Down(failure);
}

void RdmaProvider::OnRejected(RdmaLink* link, const RdmaConnector::Event& event) {
  const CloseReason reason = DecodeReject(event.data);
  std::string text =
      reason == CloseReason::kNone
          ? CmFailureText(event.type, event.status, link->up())
          : absl::StrCat("the peer refuses the connection: ", CloseReasonName(reason));
  if (reason == CloseReason::kResourceExhausted) {
    text += "; its log has the cause, usually its limit of locked memory (ulimit -l)";
  }
  link->Down(text, reason == CloseReason::kUnauthenticated);
}

CloseReason RdmaProvider::Accept(const RdmaConnector::Event& request) {
  TicketBook::Redeemed redeemed;
  // The ticket is checked before any resources are allocated for the connection.
  CloseReason reason = book_.Redeem(request.data, request.source, verbs_->NowNs(), &redeemed);
  if (reason != CloseReason::kNone) return reason;
  if (!SlotBytesAllowed(redeemed.slot_bytes)) return CloseReason::kBadHello;
  links_.push_back(
      std::make_unique<RdmaLink>(verbs_, this, RdmaLinkOptions(options_), request.source, nullptr));
  RdmaLink* const link = links_.back().get();
  const AcceptData accept = {redeemed.security, redeemed.ticket_id, options_.rdma_slot_bytes};
  const absl::string_view asked = absl::string_view(request.data).substr(0, kConnectDataBytes);
  const std::string response = EncodeAccept(accept, redeemed.key, asked);
  RdmaLink::Terms terms;
  terms.peer = redeemed.parties.dialer;
  terms.security = redeemed.security;
  terms.key = redeemed.key;
  terms.remote_slot_bytes = redeemed.slot_bytes;
  SetProofs(/*dialer=*/false, asked, response, &terms);
  link->Agree(terms);
  link->deadline_ns = verbs_->NowNs() + options_.tuning.hello_timeout_ms * kMs;
  device_calls_->Run([connector = connector_.get(), link, id = request.request,
                      response] { return connector->Accept(link->endpoint(), id, response); },
                     [this, link](const absl::Status& status) {
                       if (link->over()) return;
                       // The peer can send as soon as it is accepted. Its first frame may arrive
                       // before the event of the connection manager, which is repeated only after 4
                       // s if it was lost.
                       if (status.ok()) return Use(link);
                       OnAcceptFailed(link, status);
                     });
  return CloseReason::kNone;
}

void RdmaProvider::OnAcceptFailed(RdmaLink* link, const absl::Status& status) {
  ++failed_accepts_;
  if (accept_log_.ShouldLog(status.message())) {
    Log(LogLevel::kWarning,
        absl::StrCat("rdma: cannot accept a link from node ", link->identity().node, " (",
                     failed_accepts_, " so far): ", status.message()));
  }
  link->Down(status.message());
}

void RdmaProvider::Use(RdmaLink* link) {
  // Each notification is an edge. A level would have to be checked again after it was read.
  const absl::Status status =
      poller_->Watch(link->endpoint()->channel()->fd, EPOLLIN | EPOLLET, link);
  // A link whose notifications are not reported would be found by PINGs only.
  if (!status.ok()) return link->Down(status.message());
  link->watched = true;
  link->Up();
}

void RdmaProvider::OnEstablished(RdmaLink* link, const std::string& data) {
  if (!link->dialing.has_value()) return OnAccepted(link);
  auto [terms, request] = *std::exchange(link->dialing, std::nullopt);
  AcceptData accept;
  if (!DecodeAccept(data, &accept) || !AcceptMacHolds(data, terms.key, request) ||
      accept.security != terms.security || !SlotBytesAllowed(accept.slot_bytes)) {
    return link->Down("the peer has not proven the ticket", /*unauthenticated=*/true);
  }
  terms.remote_slot_bytes = accept.slot_bytes;
  SetProofs(/*dialer=*/true, request, data, &terms);
  link->Agree(terms);
  Use(link);
  if (!link->up()) return;
  BeforeEvents();
  if (link->events() != nullptr) link->events()->OnLinkUp();
}

void RdmaProvider::OnAccepted(RdmaLink* link) {
  // The first frame and the event of the connection manager both lead here.
  if (link->deadline_ns == 0 || !link->up() || link->closing()) return;
  link->deadline_ns = 0;
  BeforeEvents();
  LinkEvents* const events = acceptor_->OnAccepted(link);
  link->set_events(events);
  if (events == nullptr) link->Close();
}

}  // namespace hawser
