#ifndef HAWSER_TRANSPORT_STREAM_WAIT_METER_H_
#define HAWSER_TRANSPORT_STREAM_WAIT_METER_H_

// WaitMeter counts how long the messages to a peer wait for each reason.

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "transport/status.h"

namespace hawser {

// Each FrameSender has one instance. Performs no I/O and reads no clock.
class WaitMeter {
 public:
  bool is_running() const { return reasons_ != 0; }

  // Records for what queued messages wait from now on, and whether further ones are refused.
  void Set(std::optional<WaitReason> queued, bool lacks_memory, int64_t now_ns) {
    const int reasons =
        (queued.has_value() ? BitOf(*queued) : 0) | (lacks_memory ? BitOf(WaitReason::kMemory) : 0);
    if (reasons == reasons_) return;
    for (int i = 0; i < kWaitReasonCount; ++i) totals_ns_[i] = TotalNs(i, now_ns);
    reasons_ = reasons;
    since_ns_ = now_ns;
  }

  // Returns PeerStatus::waited_us.
  std::array<int64_t, kWaitReasonCount> TotalsUs(int64_t now_ns) const {
    std::array<int64_t, kWaitReasonCount> totals{};
    for (int i = 0; i < kWaitReasonCount; ++i) totals[i] = TotalNs(i, now_ns) / 1000;
    return totals;
  }

 private:
  static int BitOf(WaitReason reason) { return 1 << static_cast<int>(reason); }
  int64_t TotalNs(int reason, int64_t now_ns) const {
    const bool applies = (reasons_ >> reason & 1) != 0;
    return totals_ns_[reason] + (applies ? std::max<int64_t>(now_ns - since_ns_, 0) : 0);
  }

  int reasons_ = 0;  // A bit for each reason that applies since `since_ns_`.
  int64_t since_ns_ = 0;
  std::array<int64_t, kWaitReasonCount> totals_ns_{};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_WAIT_METER_H_
