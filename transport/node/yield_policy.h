#ifndef HAWSER_TRANSPORT_NODE_YIELD_POLICY_H_
#define HAWSER_TRANSPORT_NODE_YIELD_POLICY_H_

// YieldPolicy decides when an event loop that polls offers its core to other threads. Pure logic.

#include <algorithm>
#include <cstdint>

#include "base/clock.h"

namespace hawser {

// The loop often waits for a thread of the application that needs the same core, so it yields. But
// a thread that computes then keeps the core for a whole time slice, which only a sleeper can
// interrupt. After such yields, the core counts as taken for a while.
//
// Each Spinner has one instance. Loop thread only.
class YieldPolicy {
 public:
  bool HasSpareCore(int64_t now_ns) const { return now_ns >= taken_until_ns_; }

  // Returns true if the loop should yield after a poll that has found nothing.
  bool ShouldYield(int64_t now_ns) const {
    return HasSpareCore(now_ns) && (now_ns < shared_until_ns_ || now_ns >= next_yield_ns_);
  }

  // Must be called when the loop has sent or received something.
  void OnWork(int64_t now_ns) { next_yield_ns_ = now_ns + kAloneNs; }

  void OnYield(int64_t begin_ns, int64_t end_ns) {
    const int64_t took_ns = end_ns - begin_ns;
    next_yield_ns_ = end_ns + kAloneNs;
    if (took_ns >= kSwitchNs) shared_until_ns_ = end_ns + kSliceNs;
    if (took_ns < kSliceNs) return;
    taken_until_ns_ = std::max(taken_until_ns_, end_ns - kPauseFactor * kFreeLossNs) +
                      kPauseFactor * std::min(took_ns, kLossNsMax);
  }

 private:
  // A shorter yield has found no other thread.
  static constexpr int64_t kSwitchNs = 3000;
  // How long the loop polls before a yield while yields find no other thread. A quick round trip
  // then needs no system call.
  static constexpr int64_t kAloneNs = 20000;
  // A yield of this length has lost a time slice.
  static constexpr int64_t kSliceNs = kMs;
  // Lost slices may take one part of the time in kPauseFactor, and kFreeLossNs at once.
  static constexpr int64_t kPauseFactor = 50;
  static constexpr int64_t kFreeLossNs = 10 * kMs;
  // A longer loss counts as this one, because the whole process may have been paused.
  static constexpr int64_t kLossNsMax = 20 * kMs;

  int64_t next_yield_ns_ = 0;
  int64_t shared_until_ns_ = 0;
  int64_t taken_until_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_YIELD_POLICY_H_
