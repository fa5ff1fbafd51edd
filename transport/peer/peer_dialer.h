#ifndef HAWSER_TRANSPORT_PEER_PEER_DIALER_H_
#define HAWSER_TRANSPORT_PEER_PEER_DIALER_H_

// PeerDialer makes the gRPC connections to one peer.

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/log_limiter.h"
#include "transport/close_reason.h"
#include "transport/elections/liveness.h"
#include "transport/peer/frame_receiver.h"
#include "transport/peer/link_set.h"
#include "transport/peer/node_shared.h"
#include "transport/peer/session.h"
#include "transport/stream/dial_order.h"
#include "transport/stream/dialer.h"
#include "transport/stream/streams.h"
#include "transport/types.h"

namespace hawser {

// Starts, repeats and gives up attempts to connect, and passes their outcome to the Liveness.
//
// The Dialer of the LinkSet has the addresses and the delays. LinkChoice makes RDMA links.
// Each Peer has one instance. Loop thread only.
class PeerDialer {
 public:
  // All pointers must outlive the object. `sent` and `received` show which node leads.
  PeerDialer(NodeShared* shared, NodeId peer, LinkSet* links, Liveness* liveness,
             const SendStream* sent, const FrameReceiver* received)
      : shared_(shared),
        turn_(shared->turn),
        peer_(peer),
        links_(links),
        dialer_(&links->dialer(LinkKind::kGrpc)),
        liveness_(liveness),
        sent_(sent),
        received_(received) {}
  PeerDialer(const PeerDialer&) = delete;
  PeerDialer& operator=(const PeerDialer&) = delete;

  const std::vector<std::string>& addresses() const { return dialer_->addresses(); }
  void set_addresses(std::vector<std::string> addresses);
  // Returns true if the peer was lost a moment ago, and is dialed at short intervals.
  bool IsEager() const { return dialer_->IsEager(turn_->now_ns()); }
  // A peer on demand does not connect before this time.
  int64_t allowed_ns() const { return allowed_ns_; }
  void set_allowed_ns(int64_t allowed_ns) { allowed_ns_ = allowed_ns; }

  // Returns when a connection is wanted, without regard to allowed_ns().
  int64_t WantedNs(bool is_up) const {
    return is_up && NeedsProbe() ? dialer_->DueNs() : links_->GrpcDialNs();
  }
  // Starts an attempt. Returns false if it was postponed instead.
  bool Dial();
  // Repeats or gives up an attempt without a response. Must be called whenever timers run.
  void Tick();

  // Records that the addresses of the peer lead to its process, if the HELLO of `link` shows that.
  void OnHello(const Session* link);
  // Handles that the Liveness has got the process of `link`, which is about to be added.
  void OnWatched(const Session* link);
  // Schedules the next attempt after the gRPC link `link` has ended for `reason`.
  void OnLinkGone(const Session* link, CloseReason reason);
  // Schedules the next attempt after `attempt` has failed. Returns the evidence of a refusal.
  std::optional<Finding> OnFailed(const Session* attempt, CloseReason reason);
  // Counts a failed attempt on a link of any kind, and logs some of them.
  void LogFailure(const Session* attempt, CloseReason reason, absl::string_view text,
                  bool on_demand);

 private:
  bool NeedsProbe() const { return liveness_->NeedsProbe(addresses().size()); }
  // Updates order_.
  void NoteRoles();

  NodeShared* const shared_;
  Turn* const turn_;
  const NodeId peer_;
  LinkSet* const links_;
  Dialer* const dialer_;
  Liveness* const liveness_;
  const SendStream* const sent_;
  const FrameReceiver* const received_;
  DialOrder order_;
  std::array<LogLimiter, LinkSet::kKinds> failure_logs_;
  int64_t allowed_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_PEER_DIALER_H_
