// The methods of Peer that connect to the peer.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "transport/peer/peer.h"
#include "transport/peer/session_table.h"

namespace hawser {
namespace {

// TCP has repeated a lost response by then, and waits longer and longer.
constexpr int64_t kHelloLateNs = 500 * kMs;

uint64_t LeaderMessagesIn(const CodecCounters& counters) {
  const auto& appends = counters.kinds[static_cast<size_t>(MessageType::kApp)];
  const auto& heartbeats = counters.kinds[static_cast<size_t>(MessageType::kHeartbeat)];
  return appends.predicted + appends.missed + heartbeats.predicted + heartbeats.missed;
}

}  // namespace

void Peer::NoteRoles() {
  if (!turn_->options().tls()) return;
  uint64_t sent = 0;
  uint64_t received = 0;
  for (const Lane lane : {Lane::kUrgent, Lane::kAppend}) {
    sent += LeaderMessagesIn(epochs_.send().encoder(lane).counters());
    received += LeaderMessagesIn(receiver_.decoder(lane).counters());
  }
  dial_order_.Look(turn_->now_ns(), sent, received, &shared_->followed_ns);
}

void Peer::set_addresses(std::vector<std::string> addresses) {
  liveness_.OnAddressesSet(/*changed=*/addresses != this->addresses());
  links_.dialer(LinkKind::kGrpc).set_addresses(std::move(addresses), turn_->now_ns());
  calls_.ForgetRefusal();
  turn_->WakeAt(turn_->now_ns());
}

int64_t Peer::GrpcDialNs() const {
  if (drain_.drained()) return kNever;
  const bool probes = state_ == PeerState::kUp && liveness_.NeedsProbe(addresses().size());
  return probes ? links_.dialer(LinkKind::kGrpc).DueNs() : links_.GrpcDialNs();
}

int64_t Peer::DialNs(LinkKind kind) const {
  if (kind == LinkKind::kGrpc) return std::max(GrpcDialNs(), dial_allowed_ns);
  if (drain_.drained()) return kNever;
  // Making a queue pair blocks the thread for milliseconds, so the epochs are settled first.
  const bool wanted =
      choice_.selection().make_rdma && (links_.rdma_only() || state_ != PeerState::kSettling);
  return wanted ? links_.dialer(kind).DueNs() : kNever;
}

void Peer::DialIfDue(LinkKind kind) {
  if (turn_->now_ns() < DialNs(kind)) return;
  if (kind == LinkKind::kRdma) return choice_.RequestTicket();
  // The Core deletes a peer that has become idle in this turn.
  if (on_demand && IdleNs() <= turn_->now_ns()) return;
  Dialer& dialer = links_.dialer(kind);
  // A link of this node would replace one that the peer has dialed, and lose its messages.
  if (shared_->sessions->IsDecidingAbout(node()) ||
      (links_.empty() && dial_order_.Waits(turn_->now_ns()))) {
    return dialer.Postpone(turn_->now_ns() + DialOrder::kStepNs);
  }
  const std::string address = dialer.NextAddress(turn_->now_ns());
  if (state_ == PeerState::kIdle) {
    SetState(PeerState::kConnecting, reason_, std::string(reason_text_));
  }
  dialer.set_attempt(shared_->sessions->Dial(node(), address));
  dialer.ScheduleRepeat(turn_->now_ns());
}

void Peer::RepeatDialIfDue() {
  Dialer& dialer = links_.dialer(LinkKind::kGrpc);
  const int64_t now_ns = turn_->now_ns();
  dialer.set_eager_peers(shared_->eager_peers);
  if (now_ns < dialer.RepeatNs()) return;
  Session* const attempt = dialer.attempt();
  const bool connects = attempt->state() == SessionState::kDialing;
  if (!connects && attempt->state() != SessionState::kHello) return dialer.StopRepeating();
  Link* const link = attempt->frames().link();
  const bool repeats = connects && link->RepeatDial(dialer.PatienceNs());
  dialer.ScheduleRepeat(now_ns);
  // A handshake that has met another outage would wait for TCP, which a new attempt does not.
  if (!repeats) attempt->role.gap.Look(now_ns, GapPathOf(link->path()));
  // The outage can also begin between the acknowledgement of a HELLO and the response.
  const bool late =
      attempt->role.gap.late() || attempt->HelloWaitNs() > kHelloLateNs + dialer.PatienceNs();
  if (late && !dialer.MayReplaceHandshake()) return dialer.StopRepeating();
  if (repeats ? dialer.IsNextAddressDue(now_ns) : late) {
    attempt->Close(CloseReason::kLinkError,
                   absl::StrCat("cannot connect to ", attempt->remote_address(), ": no response"));
  }
}

void Peer::ScheduleRedial(const Session* link, CloseReason reason) {
  Dialer& dialer = links_.dialer(LinkKind::kGrpc);
  const int64_t now_ns = turn_->now_ns();
  if (link->closed_as_idle()) return dialer.Hurry(now_ns);
  if (reason == CloseReason::kLinkError || reason == CloseReason::kPeerSilent) {
    dialer.OnLost(now_ns - link->keepalive().silent_ns(), link->keepalive().rtt_ns());
  }
  dialer.Schedule(now_ns, IsSlow(reason));
  // FastElection::kDirect has no proxy, and needs the refusals.
  const bool direct = turn_->options().fast_election == FastElection::kDirect;
  if (reason == CloseReason::kLinkError && turn_->options().tls() && !direct) {
    // A leader must be reached before its silence is evidence.
    const int64_t connect_ns = DialOrder::kStepNs + 2 * dialer.PatienceNs();
    const int64_t left_ns = turn_->options().peer_suspect_ms * kMs - link->keepalive().silent_ns();
    const int64_t due_ns = liveness_.watches() ? now_ns + left_ns - connect_ns : kNever;
    NoteRoles();
    // A leader that has not made the link may be unable to dial.
    dial_order_.OnReset(now_ns, shared_->followed_ns, link->dialed() ? now_ns : due_ns,
                        shared_->voter.LeadsAnyGroup(node()));
  }
  // Only a new connection can tell a reset from the end of the process.
  if (liveness_.watches() && reason == CloseReason::kLinkError) dialer.Hurry(now_ns);
}

void Peer::OnOpenFailed(const Session* link, CloseReason reason, absl::string_view text) {
  links_.OnOpenFailed(link);
  // Without a HELLO, the peer has refused this process as a duplicate.
  const uint64_t incarnation = link->remote_hello().incarnation;
  if (reason == CloseReason::kDuplicateNode && incarnation != 0 &&
      incarnation != liveness_.incarnation()) {
    liveness_.OnTwin();
  }
  Dialer& dialer = links_.dialer(link->kind());
  if (dialer.attempt() != link) return;
  dialer.set_attempt(nullptr);
  const bool rdma = link->kind() == LinkKind::kRdma;
  if (rdma) {
    choice_.OnRdmaGone(reason, text);
    UpdateChoice(/*rdma_not_made=*/true);
  } else {
    dialer.Retry(turn_->now_ns(), IsSlow(reason));
    const bool soon =
        link->unanswered() || link->role.gap.late() || dial_order_.Hurries(turn_->now_ns());
    if (soon && !IsSlow(reason)) dialer.RetryAsRepeat();
    const bool refused = link->refused() && dialer.tried_current_address();
    Report(liveness_.OnDialFailed(refused, addresses().size()));
  }
  turn_->WakeAt(turn_->now_ns());
  if (!links_.empty() && !rdma) return;
  // Two nodes often connect to each other at the same time, and need only one of the links.
  const uint64_t failures = IsIntended(reason) ? 0 : dialer.CountFailure();
  // An application can dial a peer on demand to learn which node is at an address. Another node is
  // then a fault only if the address stays.
  const bool found = on_demand && link->other_node() != 0;
  if (found && failures == 1) {
    Log(LogLevel::kInfo, absl::StrCat("peer ", turn_->NameOf(node()), ": node ",
                                      turn_->NameOf(link->other_node()), " is at its address"));
  } else if (failures > 0 && LogThis(found ? failures - 1 : failures)) {
    Log(LogLevel::kWarning, absl::StrCat("peer ", turn_->NameOf(node()), ": cannot connect over ",
                                         LinkKindName(link->kind()), " (", failures,
                                         " so far): ", CloseReasonName(reason), ": ", text));
  }
  if (!links_.empty()) return;
  SetState(PeerState::kIdle, reason, text);
  if (!IsRefusal(reason)) return;
  calls_.OnRefused(reason, text, link->other_node());
  // The callers know that their calls are not executed.
  outbox_.LoseCalls(LossReason::kExpired);
}

}  // namespace hawser
