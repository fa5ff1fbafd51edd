#ifndef HAWSER_TRANSPORT_STREAM_BULK_PACE_H_
#define HAWSER_TRANSPORT_STREAM_BULK_PACE_H_

// BulkPace pauses the snapshots to a peer if they slow down the appends to it.

#include <algorithm>
#include <cstdint>

#include "base/clock.h"
#include "transport/types.h"

namespace hawser {

// Alternates runs of the bulk lane with pauses, whose rate of appends shows what a run costs.
//
// On the link, appends have their share. But they also share threads and disks, which no link
// sees. The more a run costs, the shorter the next one is. Without appends there is no pause.
// Each SendPolicy has one instance. Performs no I/O and reads no clock. Loop thread only.
class BulkPace {
 public:
  // Returns when bulk messages may be sent, which is `now_ns` unless there is a pause. Must be
  // called whenever one waits. `appends` is all that the append lane has sent so far, and
  // `bulk_bytes` all that the bulk lane has sent.
  int64_t NextNs(int64_t now_ns, Tally appends, uint64_t bulk_bytes) {
    if (now_ns >= forget_ns_) {
      *this = BulkPace();
      Begin(now_ns, appends, bulk_bytes);
    } else if (now_ns >= end_ns_) {
      EndPhase(now_ns, {appends.messages - before_.messages, appends.bytes - before_.bytes},
               bulk_bytes - bulk_before_);
      Begin(now_ns, appends, bulk_bytes);
    }
    forget_ns_ = now_ns + kForgetNs;
    return is_pause_ ? end_ns_ : now_ns;
  }

 private:
  static constexpr int64_t kPauseNs = 100 * kMs;
  static constexpr int64_t kFirstRunNs = 500 * kMs;
  static constexpr int64_t kRunNsMax = 2000 * kMs;
  // The rates are measured anew after this time without bulk messages.
  static constexpr int64_t kForgetNs = 500 * kMs;
  // The part of their rate that appends keep. Runs thus take at least a quarter of the time.
  static constexpr double kKeptRate = 0.75;
  // About the part of their rate that is left to appends on a link that they share evenly.
  static constexpr double kSharedRate = 0.4;
  // A pause with fewer appends has too few to compare rates.
  static constexpr uint64_t kAppendsMin = 5;
  // A run with fewer bytes has carried only occasional calls, which burden no thread or disk.
  static constexpr uint64_t kRunBytesMin = 256 * 1024;

  void Begin(int64_t now_ns, Tally appends, uint64_t bulk_bytes) {
    began_ns_ = now_ns;
    end_ns_ = now_ns + (is_pause_ ? kPauseNs : run_ns_);
    before_ = appends;
    bulk_before_ = bulk_bytes;
  }
  // Ends a run or a pause, during which `appends` and `bulk_bytes` were sent.
  void EndPhase(int64_t now_ns, Tally appends, uint64_t bulk_bytes) {
    const double rate =
        static_cast<double>(appends.bytes) / static_cast<double>(now_ns - began_ns_);
    double& smoothed = is_pause_ ? rate_in_pauses_ : rate_in_runs_;
    smoothed = smoothed == 0 ? rate : (3 * smoothed + rate) / 4;
    if (is_pause_) {
      run_ns_ = std::min(2 * run_ns_, kRunNsMax);
      // What appends lack of their kept rate during a run, they must gain during a pause.
      const double lacked = kKeptRate * rate_in_pauses_ - rate_in_runs_;
      // Appends that lose only the snapshot's half of the link need no pause on top of that.
      const bool shares_link = had_share_ && rate_in_runs_ >= kSharedRate * rate_in_pauses_;
      if (lacked > 0 && appends.messages >= kAppendsMin && !shares_link) {
        const double run_ns = kPauseNs * (1 - kKeptRate) * rate_in_pauses_ / lacked;
        run_ns_ = static_cast<int64_t>(std::min(run_ns, static_cast<double>(run_ns_)));
      }
    }
    const bool competes = appends.messages > 0 && bulk_bytes >= kRunBytesMin;
    // A short run can have left no room for any append.
    is_pause_ = !is_pause_ && (competes || run_ns_ < kFirstRunNs);
    had_share_ = 2 * appends.bytes > bulk_bytes;
  }

  Tally before_;              // The appends until began_ns_.
  uint64_t bulk_before_ = 0;  // The bulk bytes until began_ns_.
  int64_t began_ns_ = 0;
  int64_t end_ns_ = 0;
  int64_t forget_ns_ = 0;
  int64_t run_ns_ = kFirstRunNs;
  bool is_pause_ = false;
  bool had_share_ = false;  // In the last phase, appends have had about as much as bulk messages.
  // Smoothed bytes of appends per nanosecond.
  double rate_in_runs_ = 0;
  double rate_in_pauses_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_BULK_PACE_H_
