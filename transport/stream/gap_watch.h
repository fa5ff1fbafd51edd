#ifndef HAWSER_TRANSPORT_STREAM_GAP_WATCH_H_
#define HAWSER_TRANSPORT_STREAM_GAP_WATCH_H_

// GapWatch decides whether the network drops the packets of a link.

#include <cstdint>

#include "base/clock.h"

namespace hawser {

// A link is *late* if a sign of life of the peer is missing, and its machine does not acknowledge
// packets either. A process that pauses, a long round trip and a full link therefore do not make a
// link late. A late link stays so until both directions work, because TCP can resume one direction
// long before the other. A PONG shows that, but its PING can wait behind much data.
//
// A new connection does not help on a path that drops large packets, and the kernel needs seconds
// to notice such a path. A link therefore moves at most kMovesMax times without a PONG in between.
//
// Each gRPC link has one instance. Performs no I/O and reads no clock.
class GapWatch {
 public:
  static constexpr int kMovesMax = 3;

  // What the system knows about the connection. See PathProperties.
  struct Path {
    int64_t machine_silent_ns = 0;
    bool has_packets_in_flight = false;
    int64_t round_trip_ns = 0;
    uint64_t delivered_bytes = 0;
    bool backs_off = false;
  };

  // Returns true if Look must be called for a link on which nothing has arrived for `silent_ns`.
  bool NeedsLook(int64_t silent_ns) const { return silent_ns >= kSilentNs && !late_ && may_move(); }
  // Returns when to look again, or kNever if the regular timers suffice.
  int64_t Look(int64_t now_ns, const Path& path) {
    if (!path.has_packets_in_flight) {
      unanswered_ns_ = kNever;
      return kNever;
    }
    const bool answered = path.machine_silent_ns + kTickNs < now_ns - unanswered_ns_;
    if (unanswered_ns_ == kNever || answered) unanswered_ns_ = now_ns;
    const int64_t late_ns = unanswered_ns_ + ((kAckDelayNs + 2 * path.round_trip_ns) << moves_);
    late_ = now_ns >= late_ns;
    path_ = path;
    return late_ ? kNever : late_ns;
  }

  // Records the start of a handshake. What was delivered before, for example between two gaps, does
  // not show a recovery: TCP then reports no backoff, although its next timeout is as long.
  void OnDial(const Path& path) { path_.delivered_bytes = path.delivered_bytes; }
  // Ends the lateness of a link on which bytes pass in both directions again. Returns true if so.
  bool CheckRecovery(int64_t silent_ns, const Path& path) {
    const bool sends = path.delivered_bytes > path_.delivered_bytes && !path.backs_off;
    if (!late_ || !sends || silent_ns >= kSilentNs + path.round_trip_ns) return false;
    late_ = false;
    unanswered_ns_ = kNever;
    return true;
  }

  void OnPong() { *this = GapWatch(); }
  void OnMoved() {
    late_ = false;
    unanswered_ns_ = kNever;
    ++moves_;
  }

  bool late() const { return late_; }
  bool may_move() const { return moves_ < kMovesMax; }
  // Returns how long after the end of a gap a late link can stay silent, because a new connection
  // takes that long.
  int64_t ResumeNs() const { return late_ ? kHandshakeRoundTrips * path_.round_trip_ns : 0; }

 private:
  // A little less than the interval of the signs of life, because timers jitter.
  static constexpr int64_t kSilentNs = 95 * kMs;
  // Linux delays an acknowledgement by up to 40 ms, and measures times in ticks of up to 10 ms.
  static constexpr int64_t kAckDelayNs = 60 * kMs;
  static constexpr int64_t kTickNs = 10 * kMs;
  // TCP, TLS, the HELLOs, and the first frames.
  static constexpr int64_t kHandshakeRoundTrips = 4;

  int64_t unanswered_ns_ = kNever;  // Since when packets are known to wait for an acknowledgement.
  Path path_;                       // At the last Look with packets in flight; see also OnDial.
  int moves_ = 0;                   // Since the last PONG.
  bool late_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_GAP_WATCH_H_
