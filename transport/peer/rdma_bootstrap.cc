// The methods of LinkChoice that make RDMA links.

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "transport/peer/link_choice.h"
#include "transport/peer/session_table.h"

namespace hawser {

void LinkChoice::UpdatePaths(const std::vector<std::string>& own,
                             const std::vector<std::string>& remote) {
  paths_.Update(own, remote);
  requested_ = false;
  // The node with the lower id makes RDMA connections.
  const bool dials =
      turn_->options().node_id < peer_ && links_->link(LinkKind::kGrpc) != nullptr && !own.empty();
  links_->dialer(LinkKind::kRdma)
      .set_addresses(dials ? remote : std::vector<std::string>(), turn_->now_ns());
  turn_->WakeAt(turn_->now_ns());
}

void LinkChoice::CheckPaths() {
  if (shared_->rdma == nullptr) return;
  const std::vector<std::string>& own = shared_->rdma->addresses();
  Session* const grpc = links_->link(LinkKind::kGrpc);
  if (grpc != nullptr && grpc->role.rdma_addresses != own &&
      grpc->frames().SendControl(FrameType::kControl, EncodeRdmaAddresses(own))) {
    grpc->role.rdma_addresses = own;
  }
  if (own != paths_.own()) {
    UpdatePaths(own, paths_.remote());
    RetryNow();
  }
  const Session* const chosen = link();
  if (chosen != nullptr && chosen->kind() == LinkKind::kRdma) paths_.OnUsed();
}

const std::string& LinkChoice::rdma_text() const {
  if (shared_->rdma == nullptr) return shared_->rdma_absent;
  return shared_->rdma->addresses().empty() ? shared_->rdma->absence() : rdma_text_;
}

void LinkChoice::Fail(absl::string_view text) {
  requested_ = false;
  paths_.OnAllFailed();
  rdma_text_ = std::string(text);
  // Update decides when to try again.
  links_->dialer(LinkKind::kRdma).Postpone(turn_->now_ns());
  Update(/*rdma_not_made=*/true);
}

void LinkChoice::RequestTicket() {
  Session* const grpc = links_->link(LinkKind::kGrpc);
  if (grpc == nullptr) return;
  if (requested_) return Fail("the peer has not responded to the request for a ticket");
  const LinkPath* const path = paths_.Next();
  if (path == nullptr) {
    return Fail(absl::StrCat("the nodes have no RDMA addresses of the same IP version: ",
                             absl::StrJoin(paths_.own(), ", "), " and ",
                             absl::StrJoin(paths_.remote(), ", ")));
  }
  absl::StatusOr<TicketRequest> request =
      shared_->rdma->Ask(*path, epochs_->send().current().number);
  if (!request.ok()) return Fail(request.status().message());
  request_ = *request;
  if (!grpc->frames().SendControl(FrameType::kControl, EncodeTicketRequest(request_))) {
    return Fail("there is no credit to request a ticket");
  }
  requested_ = true;
  rdma_text_ = "a ticket was requested";
  Dialer& dialer = links_->dialer(LinkKind::kRdma);
  dialer.Postpone(turn_->now_ns() + turn_->options().tuning.hello_timeout_ms * kMs);
  turn_->WakeAt(dialer.DueNs());
}

void LinkChoice::Connect(const Ticket& ticket) {
  const TicketParties parties = {turn_->options().node_id, shared_->incarnation, peer_,
                                 links_->remote_incarnation()};
  Session* const link = shared_->sessions->DialWithTicket(parties, request_, ticket);
  Dialer& dialer = links_->dialer(LinkKind::kRdma);
  dialer.Postpone(turn_->now_ns());
  if (link != nullptr) {
    rdma_text_ = "connecting";
    return dialer.set_attempt(link);
  }
  rdma_text_ = "the ticket is invalid";
  paths_.OnFailed(rdma_text_, turn_->now_ns());
  Update(/*rdma_not_made=*/true);
}

void LinkChoice::OnRdmaGone(CloseReason reason, absl::string_view text) {
  rdma_text_ = absl::StrCat(CloseReasonName(reason), ": ", text);
  if (!IsIntended(reason)) paths_.OnFailed(rdma_text_, turn_->now_ns());
}

void LinkChoice::OnControl(Session* link, const Control& control) {
  if (control.kind == Control::Kind::kRdmaAddresses) {
    set_remote_addresses(control.rdma_addresses);
    return RetryNow();
  }
  if (link->kind() != LinkKind::kGrpc) return;
  if (control.kind == Control::Kind::kTicketRequest) {
    OnRequest(link, control.ticket_request);
  } else if (control.kind == Control::Kind::kTicketRefusal) {
    if (!requested_ || control.refusal.request_id != request_.request_id) return;
    Fail(absl::StrCat("the peer refused a ticket: ", CloseReasonName(control.refusal.reason), ": ",
                      control.refusal.text));
  } else if (control.kind == Control::Kind::kTicket) {
    if (!requested_ || control.ticket.request_id != request_.request_id) return;
    requested_ = false;
    const bool has_link = links_->link(LinkKind::kRdma) != nullptr ||
                          links_->dialer(LinkKind::kRdma).attempt() != nullptr;
    if (!has_link) Connect(control.ticket);
  }
}

void LinkChoice::OnRequest(Session* grpc, const TicketRequest& request) {
  TicketRefusal refusal;
  refusal.request_id = request.request_id;
  Ticket ticket;
  const NodeId own = turn_->options().node_id;
  if (shared_->rdma == nullptr) {
    refusal.reason = CloseReason::kNotBuilt;
    refusal.text = shared_->rdma_absent;
  } else if (peer_ > own) {
    refusal.reason = CloseReason::kWrongNode;
    refusal.text = "the node with the lower id makes RDMA connections";
  } else {
    const TicketParties parties = {peer_, links_->remote_incarnation(), own, shared_->incarnation};
    refusal.reason = shared_->rdma->Issue(parties, request, &ticket, &refusal.text);
  }
  if (refusal.reason != CloseReason::kNone) {
    rdma_text_ = absl::StrCat("the peer was refused a ticket: ", refusal.text);
  }
  // If there is no credit for the response, the peer will repeat its request.
  grpc->frames().SendControl(FrameType::kControl, refusal.reason == CloseReason::kNone
                                                      ? EncodeTicket(ticket)
                                                      : EncodeTicketRefusal(refusal));
}

void LinkChoice::OnGrpcGone() {
  links_->dialer(LinkKind::kRdma).set_addresses({}, 0);
  requested_ = false;
  if (shared_->rdma != nullptr) shared_->rdma->Void(peer_);
}

}  // namespace hawser
