#ifndef HAWSER_TRANSPORT_STREAM_FRAME_TIMEOUT_H_
#define HAWSER_TRANSPORT_STREAM_FRAME_TIMEOUT_H_

// FrameTimeout limits how long a node waits for a frame of its peer.

#include <algorithm>
#include <cstdint>

#include "base/clock.h"
#include "transport/stream/link_counters.h"
#include "transport/stream/turn.h"

namespace hawser {

// Counts only the time in which the event loop reads, like SilenceClock. After a long callback, the
// frame may have arrived long ago. Loop thread only.
class FrameTimeout {
 public:
  explicit FrameTimeout(Turn* turn) : turn_(turn), clock_(0) {}

  void Start(int64_t limit_ns) {
    limit_ns_ = limit_ns;
    clock_ = SilenceClock(turn_->now_ns());
    WakeWithin(limit_ns);
  }
  void Stop() { limit_ns_ = kNever; }
  bool running() const { return limit_ns_ != kNever; }
  int64_t limit_ns() const { return limit_ns_; }

  int64_t ElapsedNs() {
    clock_.Look(turn_->now_ns());
    return clock_.silent_ns();
  }
  // Must be called whenever the timers of the node run, until it returns true. REQUIRES: running().
  bool Expired() {
    const int64_t left_ns = limit_ns_ - ElapsedNs();
    if (left_ns > 0) WakeWithin(left_ns);
    return left_ns <= 0;
  }

 private:
  void WakeWithin(int64_t ns) {
    turn_->WakeAt(turn_->now_ns() + std::min(ns, SilenceClock::kLookNsMax));
  }

  Turn* const turn_;
  SilenceClock clock_;
  int64_t limit_ns_ = kNever;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_FRAME_TIMEOUT_H_
