#ifndef HAWSER_TRANSPORT_PEER_DRAIN_PROTOCOL_H_
#define HAWSER_TRANSPORT_PEER_DRAIN_PROTOCOL_H_

// DrainProtocol ends a stream without losses. See "Draining" in docs/reference/wire_format.md.

#include <cstdint>

#include "transport/peer/session.h"
#include "transport/peer/stream_epochs.h"
#include "transport/status.h"
#include "transport/stream/frame_timeout.h"
#include "transport/stream/turn.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Tracks a drain that this node has started, and one that the peer has started.
//
// The draining node asks the peer to send nothing new. The peer responds when it has nothing left
// to send. Requests are repeated on each new link. Each Peer has one instance. Loop thread only.
class DrainProtocol {
 public:
  explicit DrainProtocol(Turn* turn) : turn_(turn) {}
  DrainProtocol(const DrainProtocol&) = delete;
  DrainProtocol& operator=(const DrainProtocol&) = delete;

  // Starts a drain, or stops it. The notification of the peer is due on all `links` afterwards.
  void Start(const PeerLinks& links);
  void Stop(const PeerLinks& links) {
    if (state_ == DrainState::kNone) return;
    state_ = DrainState::kNone;
    Notify(links);
  }
  // Records that a link was added or has ended.
  void OnAttached(Session* link) const { link->role.drain.due_ = state_ != DrainState::kNone; }
  void OnLinkGone(const PeerLinks& links);
  void OnAllLinksGone() { peer_is_done_ = false; }

  // Handles a step of the peer, which arrived on `link`.
  void OnControl(Session* link, DrainStep step, uint32_t number, const PeerLinks& links);
  bool IsPeerDraining(const PeerLinks& links) const;

  // Sends what is due on `link`. `nothing_left` means that this node has no message for the peer.
  void SendDue(Session* link, bool nothing_left);
  // Returns true if the peer waits until this node has nothing left to send.
  bool response_due() const { return response_due_; }

  // Completes the drain if nothing is left and the peer is done, or has had hello_timeout_ms.
  // Returns true if this call has completed it.
  bool TryComplete(bool has_links);

  DrainState state() const { return state_; }
  bool draining() const { return state_ == DrainState::kDraining; }
  bool drained() const { return state_ == DrainState::kDrained; }

 private:
  void Notify(const PeerLinks& links);

  Turn* const turn_;
  DrainState state_ = DrainState::kNone;
  uint32_t number_ = 0;          // The number of this node's last drain.
  bool peer_is_done_ = false;    // The peer has nothing left to send either.
  FrameTimeout timeout_{turn_};  // Runs once this node is done and waits for the peer.
  bool response_due_ = false;    // The peer's request needs a response when nothing is left.
  uint32_t asked_number_ = 0;    // The number of the peer's drain.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_DRAIN_PROTOCOL_H_
