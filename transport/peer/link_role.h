#ifndef HAWSER_TRANSPORT_PEER_LINK_ROLE_H_
#define HAWSER_TRANSPORT_PEER_LINK_ROLE_H_

// LinkRole is what the parts of a peer remember about each of its links. Each part has a class of
// its own, whose flags only it can change.

#include <cstdint>

namespace hawser {

class EpochFlags {
 public:
  // Returns true if the peer has started an epoch on the link.
  bool started() const { return started_; }
  // Returns true if frames are dropped, because they belong to an epoch that was fenced.
  bool discarding() const { return discarding_; }
  bool due() const { return fence_due_ || fence_request_due_; }

 private:
  friend class StreamEpochs;

  bool started_ = false;
  bool discarding_ = false;
  bool fence_due_ = false;          // The newest FENCE must be sent on this link.
  bool fence_request_due_ = false;  // The peer must be asked for a FENCE.
  uint32_t fence_carried_ = 0;      // The number of the newest FENCE that was sent on this link.
  uint32_t fence_announced_ = 0;    // The number of the FENCE in this node's HELLO, or 0.
};

class ReplacementFlags {
 public:
  // Returns true if a newer link of the same kind will replace this one without losses.
  bool expiring() const { return expiring_; }
  // Returns true if the peer is silent or stalled on the link, and a second connection is tried.
  bool doubtful() const { return doubtful_; }
  bool due() const { return renew_due_; }

 private:
  friend class LinkSet;

  bool expiring_ = false;
  bool doubtful_ = false;
  bool in_order_ = false;     // The peer still uses the link that this one replaces.
  bool renew_due_ = false;    // The peer must be notified that the link expires.
  bool please_dial_ = false;  // That notice must ask the peer to connect.
  // A PING that shows whether the process at the other end still runs, while another one with its
  // id wants to connect; or 0.
  uint64_t identity_ping_ = 0;
};

class DrainFlags {
 public:
  // Returns true if the state of this node's drain must be sent to the peer.
  bool due() const { return due_; }

 private:
  friend class DrainProtocol;

  bool due_ = false;
  bool asked_ = false;  // The peer drains.
};

struct LinkRole {
  // Returns true if a control frame must be sent on the link.
  bool due() const { return epochs.due() || replacement.due() || drain.due(); }

  EpochFlags epochs;
  ReplacementFlags replacement;
  DrainFlags drain;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_LINK_ROLE_H_
