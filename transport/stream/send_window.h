#ifndef HAWSER_TRANSPORT_STREAM_SEND_WINDOW_H_
#define HAWSER_TRANSPORT_STREAM_SEND_WINDOW_H_

// SendWindow limits the unacknowledged bytes on a link, which keeps this node's own queues short.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace hawser {

// Looks for the smallest window that costs no throughput.
//
// If this node's own data waits in a queue, in the network or in front of the peer's handler, a
// smaller window shortens that queue, and the rate stays the same. Any other delay (other flows,
// jitter, retransmissions, a receiver that works in batches) stays the same, and the rate follows
// the window. So the window shrinks while round trips show a queue, and each measurement checks the
// effect. If the rate has followed, the window doubles for as long as that raises the rate, and
// waits longer and longer before it tries that size again.
//
// Beside other flows, even such a trial is expensive, because TCP loses its share of the path and
// regains it slowly. So if a commit waits for the data, the network's delay does not count as a
// queue, and the window stays ahead of TCP. Trials then need a backlog that persists, a round trip
// so short that a mistake is soon corrected, or a queue so long that it endangers heartbeats.
//
// Each link has one instance, owned by its FrameChannel. Performs no I/O and reads no clock.
class SendWindow {
 public:
  static constexpr size_t kStartBytes = 256 * 1024;
  static constexpr size_t kFloorBytes = 24 * 1024;

  // `accepted_ns` is Options::queue_delay_us.
  explicit SendWindow(int64_t accepted_ns) : accepted_ns_(accepted_ns) {}

  // Returns how many bytes may be unacknowledged.
  size_t bytes() const { return bytes_; }
  // Returns the shortest round trip so far, or 0 if none is known.
  int64_t shortest_ns() const { return shortest_ns_ == kNever ? 0 : shortest_ns_; }
  // Returns the rate of the last measurement in bytes per ns, or 0 if there is no recent backlog.
  double RecentRate(int64_t now_ns) const {
    return previous_.ns != 0 && now_ns < acked_ns_ + kRecentNs ? previous_.rate() : 0;
  }
  // Returns true if a commit or a caller waits for the measured data.
  bool is_awaited() const { return awaited_ns_ != kNever; }
  // Returns true if TCP alone decides how much of the measured data the network holds.
  bool FollowsTcp() const;

  // Records the round trip of a PING.
  void OnPong(int64_t round_trip_ns) { shortest_ns_ = std::min(shortest_ns_, round_trip_ns); }
  // Records the recent round trip of TCP, which is 0 if it is unknown.
  void set_network_ns(int64_t round_trip_ns) { network_ns_ = round_trip_ns; }
  // Records that the frame `sequence` was just sent, and that more data waits behind it. Measures
  // one such frame at a time, so a sender without a backlog changes nothing. `acked_bytes` is the
  // size of all frames so far that are not in flight any more. `awaited_ns` is since when a commit
  // or a caller waits for the next data, or kNever.
  void OnBacklog(uint32_t sequence, uint64_t acked_bytes, int64_t awaited_ns, int64_t now_ns);
  bool measures() const { return sent_ns_ != 0; }
  // Records that all frames up to `sequence` are acknowledged. REQUIRES: measures().
  void OnAck(uint32_t sequence, uint64_t acked_bytes, int64_t now_ns);

 private:
  static constexpr int64_t kRecentNs = 250 * kMs;
  static constexpr int kPatience = 8;

  // The sums of one or more round trips with the same window.
  struct Measurement {
    double in_flight() const { return bytes / round_trips; }
    double rate() const { return bytes / static_cast<double>(ns); }

    int round_trips = 0;
    double bytes = 0;
    int64_t ns = 0;
    int64_t queued_ns = 0;  // The time beyond the round trips that keep the path busy.
  };

  // Returns true if the rate has changed with the bytes in flight since the previous measurement.
  bool RateFollows() const;
  void UpdatePatience();
  void Adjust();

  int64_t accepted_ns_;
  size_t bytes_ = kStartBytes;
  int64_t shortest_ns_ = kNever;
  int64_t network_ns_ = 0;
  Measurement current_;
  Measurement previous_;
  bool has_seen_queue_ = false;
  // After a smaller window has cost throughput, it keeps `safe_bytes_` for `backoff_` measurements.
  size_t safe_bytes_ = 0;
  int backoff_ = 0;
  int waits_ = 0;  // How many of these measurements are left.
  // For how many further round trips a backlog of awaited data may persist before a trial.
  int patience_ = kPatience;

  // The frame that is being measured.
  uint32_t sequence_ = 0;
  int64_t awaited_ns_ = kNever;
  int64_t sent_ns_ = 0;       // 0 if there is no such frame.
  uint64_t acked_bytes_ = 0;  // At `sent_ns_`.
  int64_t acked_ns_ = 0;      // The later one of `sent_ns_` and the last acknowledgement.
  // The longest and the shortest wait for an acknowledgement since `sent_ns_`.
  int64_t pause_ns_ = 0;
  int64_t shortest_pause_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_SEND_WINDOW_H_
