// The methods of Session that move a link to another connection. See "Resuming a link" in
// docs/reference/wire_format.md.

#include <utility>

#include "absl/base/attributes.h"
#include "transport/peer/peer.h"
#include "transport/peer/session.h"

namespace hawser {
namespace {

// Returns true if `link` would need checksums on `connection`, and has begun without that need.
bool WouldLackChecksums(const FrameChannel& link, const Link& connection) {
  return connection.identity().exposure == Exposure::kNetwork && link.trailer_bytes() == 0 &&
         link.link()->identity().exposure != Exposure::kNetwork;
}

}  // namespace

// --- The session of the new connection ---

bool Session::AsksFor(const Session* old) const {
  return old != nullptr && offered_link_ == old->frames_.link_number();
}

bool Session::IsAskedFor(const Session* old) const {
  return old != nullptr && old->resumable() &&
         remote_hello_.incarnation == old->remote_hello_.incarnation &&
         remote_hello_.resumed_link_id == old->frames_.link_number();
}

void Session::OfferToResume(const Peer* peer, Hello* hello) {
  if (!frames_.link()->resumable()) return;
  hello->features |= kFeatureResume;
  hello->link_id = frames_.link_number();
  Session* const old = peer == nullptr ? nullptr : peer->grpc_link();
  const bool wanted = dialed() ? old != nullptr && old->NeedsConnection() : IsAskedFor(old);
  if (wanted && !WouldLackChecksums(old->frames_, *frames_.link())) {
    offered_link_ = old->frames_.link_number();
    hello->resumed_link_id = old->remote_hello_.link_id;
    hello->resumed_frames = old->resumption_.received();
    // The peer can move as soon as this HELLO arrives.
    if (!dialed()) old->moved_ns_ = turn_->now_ns();
  }
}

Session* Session::LinkToResume() const {
  Session* const old = shared_->FindPeer(node_)->grpc_link();
  return AsksFor(old) && IsAskedFor(old) ? old : nullptr;
}

CloseReason Session::OnResume(const ResumePoint& point) {
  Session* const old = LinkToResume();
  if (old == nullptr || point.moves <= old->resumption_.moves()) {
    Close(CloseReason::kLinkError, "the link that was to be resumed has ended or moved");
    return CloseReason::kNone;
  }
  if (!old->resumption_.OnPeerMove(point)) return CloseReason::kBadSequence;
  GiveConnectionTo(old, point.moves)->Close();
  return CloseReason::kNone;
}

void Session::Commit() {
  Session* const old = LinkToResume();
  if (old == nullptr) return Attach();
  Link* const left = GiveConnectionTo(old, old->resumption_.moves() + 1);
  old->resumption_.OnOwnMove(left, frames_.receive_seed());
}

Link* Session::GiveConnectionTo(Session* old, uint64_t moves) {
  // Open frames are in the memory of the old connection.
  old->peer_->BeforeMove();
  FrameChannel& frames = old->frames_;
  frames.resend_log().OnReceived(remote_hello_.resumed_frames);
  const ResendLog::Tail tail = frames.resend_log().GetTail();
  frames_.SendControl(FrameType::kControl, EncodeResume({moves, tail.frames_before}));
  Link* const left = frames.link();
  frames.set_link(ReleaseLink());
  frames.link()->set_events(old);
  frames.Resend(tail);
  frames.Flush();
  old->NoteCertificate();
  old->keepalive_.OnArrival();
  old->moved_ns_ = turn_->now_ns();
  gave_connection_ = true;
  Close(CloseReason::kReplaced, "an older link has moved to the connection");
  old->peer_->OnMoved(old, this);
  return left;
}

// --- The session that moves ---

bool Session::NeedsConnection() const {
  // A peer that sends frames and acknowledges nothing needs a new link.
  const bool silent = role.replacement.doubtful() && !keepalive_.Stalled();
  return resumable() && gap_.may_move() && (gap_.late() || silent);
}

ABSL_ATTRIBUTE_NOINLINE void Session::OnFrameAfterMove(absl::string_view frame) {
  if (!resumption_.awaits_peer()) return peer_->OnArrival();
  FrameHeader header;
  absl::string_view body;
  Control control;
  const bool valid = resumption_.DecodeAwaited(frame, &header, &body) == CloseReason::kNone;
  if (valid && header.type == FrameType::kGoaway) return OnGoaway(body);
  if (!valid || header.type != FrameType::kControl || !DecodeControl(body, &control) ||
      control.kind != Control::Kind::kResume || control.resume.moves != resumption_.moves()) {
    return Close(CloseReason::kBadFrame, "the peer has not resumed the link");
  }
  if (!resumption_.OnPeerMove(control.resume)) {
    return Close(CloseReason::kBadSequence, "the peer resumes the link after a missing frame");
  }
  peer_->OnArrival();
}

}  // namespace hawser
