// The methods of Peer that collect evidence about its process, and that serve elections.

#include "transport/peer/peer.h"

namespace hawser {

void Peer::Report(const std::optional<Finding>& finding) {
  if (finding.has_value()) shared_->on_finding(node(), *finding);
}

void Peer::Hear() { Report(liveness_.OnArrival()); }

bool Peer::AwaitsEvidence(const Session* link) const {
  if (!liveness_.alive() || link->remote_hello().incarnation == liveness_.incarnation() ||
      liveness_.IsEndProvenBy(link->opened_ns())) {
    return false;
  }
  // An application that sets no members does not report every leader.
  return turn_->members().empty() || shared_->voter.LeadsAnyGroup(node());
}

void Peer::WatchProcess(const Session* link) {
  if (turn_->options().fast_election == FastElection::kOff) return;
  const Hello& hello = link->remote_hello();
  repeats_reports_ = (hello.features & kFeatureLastingReports) == 0;
  if (hello.incarnation != links_.remote_incarnation() &&
      hello.incarnation != liveness_.incarnation()) {
    Report(liveness_.OnReplaced(link->opened_ns()));
    if (liveness_.alive()) shared_->on_unwatched(node(), liveness_.incarnation());
    if ((hello.features & kFeatureElections) == 0) {
      liveness_ = Liveness();
      shared_->on_unwatched(node(), hello.incarnation);
    } else {
      liveness_ = Liveness(turn_->options(), hello.incarnation, turn_->now_ns());
      Report(Finding{Evidence::kHeard, hello.incarnation, turn_->now_ns()});
    }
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
  if (link != dialer.attempt()) return;
  const uint64_t incarnation = link->remote_hello().incarnation;
  if (!liveness_.watches() || incarnation == liveness_.incarnation()) {
    link->frames().link()->ConfirmAddress();
  }
  if (dialer.tried_current_address()) liveness_.OnReached(incarnation);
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

bool Peer::SendReports(absl::Span<const VoterReport> reports) {
  // Reports must arrive in order, so they do not follow the messages from link to link.
  Session* const link = grpc_link() != nullptr ? grpc_link() : links_.link(LinkKind::kRdma);
  if (link == nullptr) return false;
  MarkBusy();
  return link->frames().SendControl(FrameType::kControl, EncodeVoterReports(reports));
}

}  // namespace hawser
