#ifndef HAWSER_TRANSPORT_PEER_WAIT_METER_H_
#define HAWSER_TRANSPORT_PEER_WAIT_METER_H_

// WaitMeter counts how long the messages to a peer wait for each reason.

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/base/attributes.h"
#include "transport/peer/frame_channel.h"
#include "transport/status.h"

namespace hawser {

// Each FrameSender has one instance. Performs no I/O and reads no clock.
class WaitMeter {
 public:
  bool is_running() const { return reasons_ != 0; }

  // Records what has stopped a lane in this pass over the queues. The first reason counts.
  void OnLaneStopped(WaitReason reason) { stopped_by_ = stopped_by_.value_or(reason); }
  // Records for what the messages wait that a pass has left, and reports the time between two such
  // passes to the policy of `frames`.
  ABSL_ATTRIBUTE_NOINLINE void EndPass(FrameChannel* frames, bool lacks_memory, int64_t now_ns) {
    const int64_t gap_ns = now_ns - std::exchange(pass_ns_, now_ns);
    if (is_running()) frames->policy().OnTurn(gap_ns, now_ns);
    if (!frames->writable()) {
      stopped_by_ =
          frames->kind() == LinkKind::kRdma ? WaitReason::kSendRing : WaitReason::kNetwork;
    }
    Set(std::exchange(stopped_by_, std::nullopt), lacks_memory, now_ns);
  }
  void Stop(int64_t now_ns) { Set(std::nullopt, /*lacks_memory=*/false, now_ns); }

  // Returns PeerStatus::waited_us.
  std::array<int64_t, kWaitReasonCount> TotalsUs(int64_t now_ns) const {
    std::array<int64_t, kWaitReasonCount> totals{};
    for (int i = 0; i < kWaitReasonCount; ++i) totals[i] = TotalNs(i, now_ns) / 1000;
    return totals;
  }

 private:
  // Records for what queued messages wait from now on, and whether further ones are refused.
  void Set(std::optional<WaitReason> queued, bool lacks_memory, int64_t now_ns) {
    const int reasons =
        (queued.has_value() ? BitOf(*queued) : 0) | (lacks_memory ? BitOf(WaitReason::kMemory) : 0);
    if (reasons == reasons_) return;
    for (int i = 0; i < kWaitReasonCount; ++i) totals_ns_[i] = TotalNs(i, now_ns);
    reasons_ = reasons;
    since_ns_ = now_ns;
  }

  static int BitOf(WaitReason reason) { return 1 << static_cast<int>(reason); }
  int64_t TotalNs(int reason, int64_t now_ns) const {
    const bool applies = (reasons_ >> reason & 1) != 0;
    return totals_ns_[reason] + (applies ? std::max<int64_t>(now_ns - since_ns_, 0) : 0);
  }

  int64_t pass_ns_ = 0;  // The last call of EndPass.
  std::optional<WaitReason> stopped_by_;
  int reasons_ = 0;  // A bit for each reason that applies since `since_ns_`.
  int64_t since_ns_ = 0;
  std::array<int64_t, kWaitReasonCount> totals_ns_{};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_WAIT_METER_H_
