#ifndef HAWSER_TRANSPORT_PEER_SESSION_TABLE_H_
#define HAWSER_TRANSPORT_PEER_SESSION_TABLE_H_

// SessionTable contains the sessions of a node.

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/log_limiter.h"
#include "transport/close_reason.h"
#include "transport/link/link.h"
#include "transport/link/link_ticket.h"
#include "transport/peer/node_shared.h"
#include "transport/peer/session.h"

namespace hawser {

// Makes a session for each connection, and reports closed sessions at a safe time.
//
// Peers change when a session ends. A session that is closed is therefore only marked, and its end
// is reported after the current event. The Core has one instance. Loop thread only.
class SessionTable {
 public:
  explicit SessionTable(NodeShared* shared) : shared_(shared) {}
  SessionTable(const SessionTable&) = delete;
  SessionTable& operator=(const SessionTable&) = delete;

  // Makes a session for a connection that another node has made. Closes the oldest connection
  // without a HELLO if there are too many.
  Session* Accept(Link* link);
  Session* Dial(NodeId node, const std::string& address);
  // Connects over RDMA to the node that accepts `ticket`. Returns nullptr if the ticket is invalid.
  Session* DialWithTicket(const TicketParties& parties, const TicketRequest& request,
                          const Ticket& ticket);
  // Returns a session that is being opened in the other direction, with the same node and on the
  // same kind of link; or nullptr.
  Session* FindRival(const Session* session) const;
  // Returns true if `node` has dialed a gRPC link that it may use already, and that is not overdue.
  bool IsDecidingAbout(NodeId node) const;
  // Returns true if half of memory_bytes_max has room for a history of `node` and of all nodes to
  // which one was offered. After the HELLOs, a receiver cannot decline a history.
  bool MayOfferHistory(NodeId node) const;
  // Returns the uncommitted link that the HELLO of `session` asks to resume, or nullptr.
  Session* FindAskedFor(const Session* session) const;
  // Closes the uncommitted links before `newer` that have its kind, or are of another process.
  // A first frame that was delayed would make one of them replace `newer`.
  void CloseOvertakenBy(const Session* newer);

  void OnClosed(Session* session);
  // Notifies the peers of closed sessions. Must be called at the end of each event.
  void ReportCloses() {
    if (!closed_.empty()) ReportEachClose();
  }
  // Counts a connection that was refused, and returns how many had the same `reason`.
  uint64_t CountRefused(CloseReason reason) { return ++refused_[static_cast<int>(reason)]; }
  const std::array<uint64_t, kCloseReasonCount>& refused() const { return refused_; }
  bool ShouldLogRefusal(CloseReason reason, absl::string_view text) {
    return refusal_logs_[static_cast<int>(reason)].ShouldLog(text);
  }

  // Closes all sessions with `node`, including those that are being opened.
  void Close(NodeId node, CloseReason reason, absl::string_view text) {
    for (size_t i = 0; i < sessions_.size(); ++i) {
      if (sessions_[i]->node() == node) sessions_[i]->Close(reason, text);
    }
  }
  void CloseAll(CloseReason reason, absl::string_view text) {
    for (size_t i = 0; i < sessions_.size(); ++i) sessions_[i]->Close(reason, text);
  }

  void Tick();
  void DeleteClosed();
  // Sends acknowledgements in the middle of a turn that takes long.
  void ShowLife() {
    for (const auto& session : sessions_) {
      if (session->attached()) session->keepalive().ShowLife();
    }
  }

 private:
  Session* Make(LinkKind kind, NodeId dialed);
  void ReportEachClose();
  void MakeRoomForHello();

  NodeShared* const shared_;
  uint64_t last_link_ = 0;
  std::vector<std::unique_ptr<Session>> sessions_;
  std::vector<Session*> closed_;  // Closed sessions that were not reported yet.
  std::array<uint64_t, kCloseReasonCount> refused_{};
  std::array<LogLimiter, kCloseReasonCount> refusal_logs_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_SESSION_TABLE_H_
