#ifndef HAWSER_ADMIN_DIAGNOSIS_APPEND_DELAY_H_
#define HAWSER_ADMIN_DIAGNOSIS_APPEND_DELAY_H_

// AppendDelay finds how long appends take, and what takes the time.

#include <array>
#include <cstdint>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "admin/admin.pb.h"
#include "transport/status.h"
#include "transport/time_histogram.h"

namespace hawser::admin {

// Compares when the handler of a follower has returned with when its Raft has responded, and finds
// out whether the network was busy or has lost packets meanwhile.
//
// Each StatusPoller has one instance. Performs no I/O and reads no clock.
class AppendDelay {
 public:
  // Must be called with each status of the node, in order. `now_ms` is a monotonic time.
  void Update(const TransportStatus& status, int64_t now_ms);
  // Reports that this process or its event loop was paused until `now_ms`. The times of the appends
  // that have waited meanwhile say nothing about the peers. `continues` means that the last call
  // has reported the same pause.
  void OnPause(int64_t now_ms, bool continues);
  // Fills in the delay of `peer`, which must be part of the last status.
  void Fill(const PeerStatus& peer, Delay* delay) const;
  // Fills in the recent shares of the waits that FillStream has added to `stream`.
  void FillWaits(Stream* stream) const;

 private:
  // The totals of a peer at one time.
  struct Totals {
    int64_t time_ms = 0;
    TimeHistogram handled;
    TimeHistogram responses;
    TimeHistogram round_trips;
    int64_t busy_us = 0;
    uint64_t segments = 0;
    uint64_t retransmitted = 0;
    std::array<int64_t, kWaitReasonCount> waited_us{};
  };
  struct Window {
    Totals begin;
    Totals middle;             // Becomes the beginning of the next window.
    int64_t backlog_ms = -1;   // When a snapshot or many appends last waited to be sent.
    int64_t snapshot_ms = -1;  // When the peer was last seen to get a snapshot.
    int64_t rejected_ms = -1;  // When the peer was last seen to reject appends.
    int64_t absent_ms = -1;    // When the peer was last seen to be disconnected or silent.
  };

  static Totals TotalsOf(const PeerStatus& peer, int64_t now_ms);
  // Sets the share of retransmitted segments. Returns true if they explain the times in `delay`.
  static bool FillPacketLoss(const Totals& begin, const Totals& now, Delay* delay);

  int64_t now_ms_ = 0;
  bool has_many_groups_ = false;
  std::optional<int64_t> paused_ms_;  // The time of the last OnPause.
  bool is_single_pause_ = false;  // True if no other pause has come shortly before the last one.
  absl::flat_hash_map<NodeId, Window> windows_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_APPEND_DELAY_H_
