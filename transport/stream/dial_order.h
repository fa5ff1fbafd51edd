#ifndef HAWSER_TRANSPORT_STREAM_DIAL_ORDER_H_
#define HAWSER_TRANSPORT_STREAM_DIAL_ORDER_H_

// DialOrder lets the leader connect first after all links of a cluster were reset.

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/clock.h"

namespace hawser {

// When a proxy returns, all nodes would start TLS handshakes at once, in both directions, and delay
// the few that carry heartbeats. A follower therefore does not dial for a while, unless the outage
// is short, and the others dial at short intervals. Appends and heartbeats show who leads.
// The follower dials for 0.1 s after the reset, and then pauses for 0.4 s.
//
// Each Peer has one instance, which it uses only with TLS. Performs no I/O and reads no clock.
class DialOrder {
 public:
  // How soon a dial that has waited is considered again.
  static constexpr int64_t kStepNs = 20 * kMs;

  // Takes the numbers of the appends and heartbeats that were sent to the peer and received from
  // it. Sets `*node_followed_ns`, which all peers share, if the peer has led since the last call.
  void Look(int64_t now_ns, uint64_t sent, uint64_t received, int64_t* node_followed_ns) {
    if (std::exchange(sent_, sent) != sent) led_ns_ = now_ns;
    if (std::exchange(received_, received) != received) followed_ns_ = *node_followed_ns = now_ns;
  }

  // Records that the link was reset. If the peer leads, the wait ends by `leader_due_ns`.
  // `peer_leads` is what the Raft has reported, which includes groups that sleep.
  void OnReset(int64_t now_ns, int64_t node_followed_ns, int64_t leader_due_ns, bool peer_leads) {
    // The follower forgets its role before the leader does, so that one of the two dials.
    const bool follows = IsRecent(node_followed_ns, now_ns, kRoleNs);
    reset_ns_ = now_ns;
    wait_end_ns_ = follows && !IsRecent(led_ns_, now_ns, 2 * kRoleNs) ? now_ns + kOutageNs : 0;
    if (IsRecent(followed_ns_, now_ns, kRoleNs)) {
      wait_end_ns_ = std::min(wait_end_ns_, leader_due_ns);
    } else if (peer_leads) {
      wait_end_ns_ = 0;  // A leader whose groups sleep takes itself for a follower, and waits too.
    }
  }

  bool Waits(int64_t now_ns) const {
    return now_ns < wait_end_ns_ && now_ns >= reset_ns_ + kShortOutageNs;
  }
  // Returns true if a failed dial should be repeated as soon as one without a response would be.
  bool Hurries(int64_t now_ns) const { return IsRecent(reset_ns_, now_ns, kOutageNs); }

 private:
  static constexpr int64_t kRoleNs = 500 * kMs;
  static constexpr int64_t kShortOutageNs = 100 * kMs;
  static constexpr int64_t kOutageNs = 500 * kMs;  // The shortest lease of the usual Rafts.

  static bool IsRecent(int64_t then_ns, int64_t now_ns, int64_t span_ns) {
    return then_ns != kNever && now_ns < then_ns + span_ns;
  }

  uint64_t sent_ = 0;
  uint64_t received_ = 0;
  int64_t led_ns_ = kNever;
  int64_t followed_ns_ = kNever;
  int64_t reset_ns_ = kNever;
  int64_t wait_end_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_DIAL_ORDER_H_
