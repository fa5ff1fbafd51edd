#include "transport/peer/peer_dialer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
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

void PeerDialer::NoteRoles() {
  if (!turn_->options().tls()) return;
  uint64_t sent = 0;
  uint64_t received = 0;
  for (const Lane lane : {Lane::kUrgent, Lane::kAppend}) {
    sent += LeaderMessagesIn(sent_->encoder(lane).counters());
    received += LeaderMessagesIn(received_->decoder(lane).counters());
  }
  order_.Look(turn_->now_ns(), sent, received, &shared_->followed_ns);
}

void PeerDialer::set_addresses(std::vector<std::string> addresses) {
  liveness_->OnAddressesSet(/*changed=*/addresses != dialer_->addresses());
  dialer_->set_addresses(std::move(addresses), turn_->now_ns());
  turn_->WakeAt(turn_->now_ns());
}

bool PeerDialer::Dial() {
  // A link of this node would replace one that the peer has dialed, and lose its messages.
  if (shared_->sessions->IsDecidingAbout(peer_) ||
      (links_->empty() && order_.Waits(turn_->now_ns()))) {
    dialer_->Postpone(turn_->now_ns() + DialOrder::kStepNs);
    return false;
  }
  if (Session* const old = links_->link(LinkKind::kGrpc); old != nullptr && old->attached()) {
    old->gap().OnDial(GapPathOf(old->frames().link()->path()));
  }
  const std::string address = dialer_->NextAddress(turn_->now_ns());
  dialer_->set_attempt(shared_->sessions->Dial(peer_, address));
  dialer_->ScheduleRepeat(turn_->now_ns());
  return true;
}

void PeerDialer::Tick() {
  NoteRoles();
  const int64_t now_ns = turn_->now_ns();
  dialer_->set_eager_peers(shared_->eager_peers);
  if (now_ns < dialer_->RepeatNs()) return;
  Session* const attempt = dialer_->attempt();
  const bool connects = attempt->state() == SessionState::kDialing;
  if (!connects && attempt->state() != SessionState::kHello) return dialer_->StopRepeating();
  Link* const link = attempt->frames().link();
  const bool repeats = connects && link->RepeatDial(dialer_->PatienceNs());
  dialer_->ScheduleRepeat(now_ns);
  // A handshake that has met another outage would wait for TCP, which a new attempt does not.
  if (!repeats) attempt->gap().Look(now_ns, GapPathOf(link->path()));
  // The outage can also begin between the acknowledgement of a HELLO and the response.
  const bool late =
      attempt->gap().late() || attempt->HelloWaitNs() > kHelloLateNs + dialer_->PatienceNs();
  if (late && !dialer_->MayReplaceHandshake()) return dialer_->StopRepeating();
  if (repeats ? dialer_->IsNextAddressDue(now_ns) : late) {
    attempt->Close(CloseReason::kLinkError,
                   absl::StrCat("cannot connect to ", attempt->remote_address(), ": no response"));
  }
}

void PeerDialer::OnHello(const Session* link) {
  if (link != dialer_->attempt()) return;
  const uint64_t incarnation = link->remote_hello().incarnation;
  if (!liveness_->watches() || incarnation == liveness_->incarnation()) {
    link->frames().link()->ConfirmAddress();
  }
  if (dialer_->tried_current_address()) liveness_->OnReached(incarnation);
}

void PeerDialer::OnWatched(const Session* link) {
  OnHello(link);
  // The attempts that have failed while the peer was away must not delay the probe.
  if (NeedsProbe()) dialer_->Postpone(turn_->now_ns());
}

void PeerDialer::OnLinkGone(const Session* link, CloseReason reason) {
  const int64_t now_ns = turn_->now_ns();
  if (link->closed_as_idle()) return dialer_->Hurry(now_ns);
  if (reason == CloseReason::kLinkError || reason == CloseReason::kPeerSilent) {
    dialer_->OnLost(now_ns - link->keepalive().silent_ns(), link->keepalive().rtt_ns());
  }
  dialer_->Schedule(now_ns, IsSlow(reason));
  // FastElection::kDirect has no proxy, and needs the refusals.
  const bool direct = turn_->options().fast_election == FastElection::kDirect;
  if (reason == CloseReason::kLinkError && turn_->options().tls() && !direct) {
    // A leader must be reached before its silence is evidence.
    const int64_t connect_ns = DialOrder::kStepNs + 2 * dialer_->PatienceNs();
    const int64_t left_ns = turn_->options().peer_suspect_ms * kMs - link->keepalive().silent_ns();
    const int64_t due_ns = liveness_->watches() ? now_ns + left_ns - connect_ns : kNever;
    NoteRoles();
    // A leader that has not made the link may be unable to dial.
    order_.OnReset(now_ns, shared_->followed_ns, link->dialed() ? now_ns : due_ns,
                   shared_->elections->LeadsAnyGroup(peer_));
  }
  // Only a new connection can tell a reset from the end of the process.
  if (liveness_->watches() && reason == CloseReason::kLinkError) dialer_->Hurry(now_ns);
}

std::optional<Finding> PeerDialer::OnFailed(const Session* attempt, CloseReason reason) {
  dialer_->set_timed_out(reason == CloseReason::kHelloTimeout);
  dialer_->Retry(turn_->now_ns(), IsSlow(reason));
  const bool soon =
      attempt->unanswered() || attempt->gap().late() || order_.Hurries(turn_->now_ns());
  if (soon && !IsSlow(reason)) dialer_->RetryAsRepeat();
  const bool refused = attempt->refused() && dialer_->tried_current_address();
  return liveness_->OnDialFailed(refused, addresses().size());
}

void PeerDialer::LogFailure(const Session* attempt, CloseReason reason, absl::string_view text,
                            bool on_demand) {
  // Two nodes often connect to each other at the same time, and need only one of the links.
  const uint64_t failures = IsIntended(reason) ? 0 : links_->dialer(attempt->kind()).CountFailure();
  LogLimiter& log = failure_logs_[LinkSet::IndexOf(attempt->kind())];
  if (failures == 1) log.Reset();
  // An application can dial a peer on demand to learn which node is at an address. Another node is
  // then a fault only if the address stays.
  const bool found = on_demand && attempt->other_node() != 0;
  if (found && failures == 1) {
    Log(LogLevel::kInfo, absl::StrCat("peer ", turn_->NameOf(peer_), ": node ",
                                      turn_->NameOf(attempt->other_node()), " is at its address"));
  } else if (failures > 0 && log.ShouldLog(absl::StrCat(CloseReasonName(reason), text))) {
    Log(LogLevel::kWarning, absl::StrCat("peer ", turn_->NameOf(peer_), ": cannot connect over ",
                                         LinkKindName(attempt->kind()), " (", failures,
                                         " so far): ", CloseReasonName(reason), ": ", text));
  }
}

}  // namespace hawser
