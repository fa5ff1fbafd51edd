#include "transport/peer/session_table.h"

#include <algorithm>

#include "absl/base/attributes.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "base/erase_if.h"
#include "codec/history_body.h"

namespace hawser {

Session* SessionTable::Make(LinkKind kind, NodeId dialed) {
  sessions_.push_back(std::make_unique<Session>(shared_, kind, dialed, ++last_link_));
  return sessions_.back().get();
}

Session* SessionTable::Accept(Link* link) {
  MakeRoomForHello();
  ReportCloses();
  Session* const session = Make(link->kind(), /*dialed=*/0);
  session->SetLink(link, /*up=*/true);
  return session;
}

void SessionTable::MakeRoomForHello() {
  Session* oldest = nullptr;
  uint32_t waiting = 0;
  for (const auto& session : sessions_) {
    if (session->state() != SessionState::kHello || session->dialed()) continue;
    if (waiting++ == 0) oldest = session.get();
  }
  if (waiting < shared_->turn->options().tuning.hello_connections_max) return;
  oldest->Close(CloseReason::kResourceExhausted,
                absl::StrCat("there are ", waiting, " connections without a HELLO"));
}

Session* SessionTable::Dial(NodeId node, const std::string& address) {
  Session* const session = Make(LinkKind::kGrpc, node);
  session->SetLink(shared_->grpc->Dial(address, session), /*up=*/false);
  return session;
}

Session* SessionTable::DialWithTicket(const TicketParties& parties, const TicketRequest& request,
                                      const Ticket& ticket) {
  Session* const session = Make(LinkKind::kRdma, parties.acceptor);
  Link* const link = shared_->rdma->Redeem(parties, request, ticket, session);
  if (link == nullptr) {
    sessions_.pop_back();
    return nullptr;
  }
  session->SetLink(link, /*up=*/false);
  return session;
}

Session* SessionTable::FindRival(const Session* session) const {
  for (const auto& other : sessions_) {
    const bool is_opening = !other->attached() && other->state() != SessionState::kClosed;
    if (other->dialed() != session->dialed() && other->node() == session->node() &&
        other->kind() == session->kind() && is_opening) {
      return other.get();
    }
  }
  return nullptr;
}

bool SessionTable::IsDecidingAbout(NodeId node) const {
  return std::any_of(sessions_.begin(), sessions_.end(), [node](const auto& session) {
    return session->node() == node && session->kind() == LinkKind::kGrpc &&
           session->state() == SessionState::kDeciding && !session->IsOverdue();
  });
}

bool SessionTable::MayOfferHistory(NodeId node) const {
  const Options& options = shared_->turn->options();
  if (options.compression != Compression::kStream) return false;
  absl::flat_hash_set<NodeId> senders = {node};
  for (const auto& session : sessions_) {
    if (session->frames().accepts_history()) senders.insert(session->node());
  }
  return options.memory_bytes_max == 0 ||
         senders.size() * HistoryExpander::kMemoryBytesMax <= options.memory_bytes_max / 2;
}

Session* SessionTable::FindAskedFor(const Session* session) const {
  const Hello& hello = session->remote_hello();
  for (const auto& other : sessions_) {
    if (other->state() == SessionState::kDeciding &&
        other->frames().link_number() == hello.resumed_link_id &&
        other->node() == session->node() &&
        other->remote_hello().incarnation == hello.incarnation) {
      return other.get();
    }
  }
  return nullptr;
}

void SessionTable::CloseOvertakenBy(const Session* newer) {
  for (size_t i = 0; sessions_[i].get() != newer; ++i) {
    Session* const older = sessions_[i].get();
    if (older->state() != SessionState::kDeciding || older->node() != newer->node()) continue;
    if (older->kind() == newer->kind() ||
        older->remote_hello().incarnation != newer->remote_hello().incarnation) {
      older->Close(CloseReason::kReplaced, "a newer link replaces it");
    }
  }
}

void SessionTable::OnClosed(Session* session) {
  closed_.push_back(session);
  // Timers delete the session.
  shared_->turn->WakeAt(shared_->turn->now_ns());
}

ABSL_ATTRIBUTE_NOINLINE void SessionTable::ReportEachClose() {
  while (!closed_.empty()) {
    Session* const session = closed_.front();
    closed_.erase(closed_.begin());
    session->ReportClose();
  }
}

void SessionTable::Tick() {
  for (size_t i = 0; i < sessions_.size(); ++i) {
    sessions_[i]->Tick();
    ReportCloses();
  }
}

void SessionTable::DeleteClosed() {
  EraseIf(&sessions_,
          [](const auto& session) { return session->state() == SessionState::kClosed; });
}

}  // namespace hawser
