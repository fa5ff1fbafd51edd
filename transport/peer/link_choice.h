#ifndef HAWSER_TRANSPORT_PEER_LINK_CHOICE_H_
#define HAWSER_TRANSPORT_PEER_LINK_CHOICE_H_

// LinkChoice chooses the link on which messages to a peer are sent, and makes RDMA links.

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/log_limiter.h"
#include "transport/link/link_ticket.h"
#include "transport/link/path_table.h"
#include "transport/peer/link_set.h"
#include "transport/peer/stream_epochs.h"
#include "transport/status.h"
#include "transport/stream/link_selector.h"
#include "transport/stream/rdma_expectation.h"
#include "transport/stream/slow_rdma.h"
#include "transport/stream/turn.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Returns a cause that the node `name` has found, as its peer shows it.
inline std::string ReportedText(absl::string_view name, absl::string_view cause) {
  return absl::StrCat("node ", name, " reports: ", cause);
}

// Collects the facts for Select (link_selector.h), measures both links before and while RDMA is
// used, and remembers the result.
//
// An RDMA link needs the addresses of both nodes and a ticket, which are exchanged on the gRPC link
// ("RDMA bootstrap" in docs/reference/wire_format.md). The node with the lower id requests a ticket
// and makes the connection. Each Peer has one instance. Loop thread only.
class LinkChoice {
 public:
  // `counters` counts the frames that arrive from the peer.
  LinkChoice(const NodeShared* shared, NodeId peer, LinkSet* links, const StreamEpochs* epochs,
             const PeerStatus* counters)
      : shared_(shared),
        turn_(shared->turn),
        peer_(peer),
        links_(links),
        epochs_(epochs),
        counters_(counters) {}
  LinkChoice(const LinkChoice&) = delete;
  LinkChoice& operator=(const LinkChoice&) = delete;

  // Chooses again. Must be called when links come and go, and when epochs change. `rdma_not_made`
  // means that an attempt to make an RDMA link has failed.
  void Update(bool rdma_not_made = false) {
    LinkFacts events;
    events.rdma_not_made = rdma_not_made;
    Choose(events);
  }
  // Chooses again, because the RDMA link continues on gRPC. See LinkFacts::rdma_suspected.
  void OnCarriedOver(bool suspected) {
    LinkFacts events;
    events.rdma_suspected = suspected;
    Choose(events);
  }
  // Chooses again if the last choice was made for a limited time, which has ended.
  void UpdateIfDue() {
    if (selection_.again_ns != 0 && turn_->now_ns() >= selection_.again_ns) Update();
  }
  // Forgets measurements. Must be called when a link is added.
  void RestartMeasuring() {
    selection_.measure = false;
    RestartSlowCheck();
  }
  // Handles the response to a PING, which may be part of a measurement.
  void OnPong();
  // Uses links of `kind` whenever there is one; kNone removes the restriction.
  void Pin(LinkKind kind) {
    pinned_ = kind;
    Update();
  }

  // Returns the link to use, or nullptr. An RDMA link is not used before the first PONG, which
  // shows that large frames arrive ("Probes" in docs/reference/wire_format.md).
  Session* link() const;
  const LinkSelection& selection() const { return selection_; }
  LinkKind pinned() const { return pinned_; }

  // --- Making RDMA links ---

  // Records that a gRPC link was added, on which the peer has sent `hello`.
  void OnGrpcAdded(const Hello& hello) {
    remote_notice_ = {};
    UpdatePaths(paths_.own(), hello.rdma_addresses);
  }
  // Looks for changes of this node's RDMA addresses, and notifies the peer of them. Records the
  // path on which messages are sent.
  void CheckPaths();
  // Requests a ticket for an RDMA link.
  void RequestTicket();
  // Handles a control frame about RDMA, which has arrived on `link`. Connects if it
  // contains a ticket.
  void OnControl(Session* link, const Control& control);
  // Records that the RDMA link has ended, or could not be made.
  void OnRdmaGone(CloseReason reason, absl::string_view text);
  // Records that the gRPC link has ended, and with it the tickets.
  void OnGrpcGone();

  const PathTable& paths() const { return paths_; }

  // --- Reporting. `used` is the link of the stream if that is up, and otherwise kNone. ---

  // Returns true if the stream should be on RDMA, and uses gRPC.
  bool HasFallenBack(LinkKind used) const { return expectation_.IsUnmet(FactsOf(used)); }
  bool AwaitsRdma(LinkKind used) const { return expectation_.IsUndecided(FactsOf(used)); }
  // Returns true if the peer responds on RDMA, which is used, and not on gRPC.
  bool IsOnlyRdmaWorking(LinkKind used) const;
  // Returns true if IsOnlyRdmaWorking has been true for longer than a reconnection takes.
  bool lacks_grpc() const { return lacks_grpc_; }
  // Returns why RDMA is not used, as the node has found it that knows best. The result is not empty
  // if `fallen_back` is true.
  std::string Cause(bool fallen_back) const;
  // Returns true if Cause returns what the peer has reported.
  bool IsCauseReported() const;
  // Logs a new cause, and notifies the peer of this node's own. Must be called whenever timers run.
  void Report(LinkKind used);
  // Returns true if there is an RDMA link, and it has carried a large frame in each direction.
  bool HasWorkingRdma() const;
  RdmaExpectation& expectation() { return expectation_; }

 private:
  // Adds the present state to `facts`, which describe an event, and chooses.
  void Choose(LinkFacts facts);
  void OnAttempt() {
    LinkFacts events;
    events.rdma_requested = true;
    if (selection_.attempts_for_proof > 0) Choose(events);
  }
  bool RdmaInUse() const;
  // Passes a PONG to the SlowRdmaCheck, and leaves RDMA if its path is slow.
  void CheckSlowRdma();
  void RestartSlowCheck() {
    slow_check_ = SlowRdmaCheck();
    rdma_pongs_ = compared_ping_ = 0;
  }

  // Ends the delay before the next attempt to use RDMA, because the paths have changed.
  void RetryNow() {
    selection_.retry_ns = turn_->now_ns();
    Update();
  }
  void UpdatePaths(const std::vector<std::string>& own, const std::vector<std::string>& remote);
  // Ends the attempt, because no path can help.
  void Fail(absl::string_view text);
  void Connect(const Ticket& ticket);
  void OnRequest(Session* grpc, const TicketRequest& request);

  // link_choice_report.cc
  bool HasDevice() const { return shared_->rdma != nullptr && !shared_->rdma->addresses().empty(); }
  RdmaExpectation::Facts FactsOf(LinkKind used) const;
  // Returns what this node itself knows about why RDMA is not used, or "".
  std::string OwnCause() const;
  RdmaNotice OwnNotice(const RdmaExpectation::Facts& facts) const;
  // Updates lacks_grpc(), and logs its changes.
  void ReportGrpc(LinkKind used);

  const NodeShared* const shared_;
  Turn* const turn_;
  const NodeId peer_;
  LinkSet* const links_;
  const StreamEpochs* const epochs_;
  const PeerStatus* const counters_;
  LinkKind pinned_ = LinkKind::kNone;
  LinkSelection selection_;
  // Measurements by kind. A ping number of 0 means that the measurement is complete.
  std::array<LinkMeasure, LinkSet::kKinds> measures_;
  std::array<uint64_t, LinkSet::kKinds> pings_{};
  SlowRdmaCheck slow_check_;
  uint64_t rdma_pongs_ = 0;     // The number of the last PONG on RDMA that the check has seen.
  uint64_t compared_ping_ = 0;  // The PING on gRPC for which the check waits, or 0.

  PathTable paths_;
  TicketRequest request_;
  bool requested_ = false;  // The response to `request_` has not arrived.
  std::string rdma_text_;

  RdmaExpectation expectation_;
  RdmaNotice remote_notice_;
  std::string logged_cause_;  // Empty if none was logged since RDMA was last used.
  LogLimiter cause_log_;
  int64_t only_rdma_ns_ = kNever;  // Since when IsOnlyRdmaWorking has been true.
  bool lacks_grpc_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_LINK_CHOICE_H_
