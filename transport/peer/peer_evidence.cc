// The methods of Peer that collect evidence about its process, and that serve elections.

#include "transport/peer/peer.h"

namespace hawser {

void Peer::Report(const std::optional<Finding>& finding) {
  // A peer that was removed no longer belongs to its admission.
  if (finding.has_value() && admission_->peer == this) shared_->on_finding(node(), *finding);
}

void Peer::Hear() { Report(liveness_.OnArrival()); }

void Peer::WatchProcess(const Session* link) {
  if (turn_->options().fast_election == FastElection::kOff) return;
  const Hello& hello = link->remote_hello();
  if (hello.incarnation != links_.remote_incarnation()) {
    Report(liveness_.OnReplaced(link->opened_ns()));
    const bool takes_part = (hello.features & kFeatureElections) != 0;
    liveness_ =
        takes_part ? Liveness(turn_->options(), hello.incarnation, turn_->now_ns()) : Liveness();
    Report(Finding{Evidence::kHeard, hello.incarnation, turn_->now_ns()});
  }
  NoteReached(link);
  // The attempts that have failed while the peer was away must not delay the probe.
  if (liveness_.NeedsProbe(addresses().size())) {
    links_.dialer(LinkKind::kGrpc).Postpone(turn_->now_ns());
  }
  OnArrival();
}

void Peer::NoteReached(const Session* link) {
  const Dialer& dialer = links_.dialer(LinkKind::kGrpc);
  if (link == dialer.attempt() && dialer.tried_current_address()) {
    liveness_.OnReached(link->remote_hello().incarnation);
  }
}

void Peer::MeasureSilence() {
  if (!liveness_.watches()) return;
  const Session* const grpc = grpc_link();
  // This process may have paused since the turn began, so the time of the turn can be too early.
  Report(liveness_.Look(shared_->clock->NowNs(), grpc == nullptr ? 0 : grpc->role.gap.ResumeNs()));
}

std::optional<int64_t> Peer::VoterRoundTripNs() const {
  const Session* const link = CurrentLink();
  if (link == nullptr || !liveness_.alive()) return std::nullopt;
  return link->keepalive().rtt_ns();
}

void Peer::SendReports(absl::Span<const VoterReport> reports) {
  Session* const link = choice_.link();
  if (link == nullptr || !liveness_.watches()) return;
  for (size_t at = 0; at < reports.size(); at += kVoterReportsMax) {
    const std::string body = EncodeVoterReports(reports.subspan(at, kVoterReportsMax));
    if (!link->frames().SendControl(FrameType::kControl, body)) break;
  }
  MarkBusy();
}

}  // namespace hawser
