#ifndef HAWSER_TRANSPORT_STREAM_SEND_WINDOW_H_
#define HAWSER_TRANSPORT_STREAM_SEND_WINDOW_H_

// SendWindow limits the unacknowledged bytes on a link, which keeps queues along the path short.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/clock.h"

namespace hawser {

// Adapts the window to the queueing delay that this node's own data causes, in the network and in
// the peer's handler.
//
// The queueing delay is the time until a frame is acknowledged, minus the shortest round trip of
// the last 10 s. The accepted delay is the time to send 160 KiB, and between
// Options::queue_delay_us and 15 ms. The window changes once per round trip:
// - The window grows if the delay is accepted and the window limited what was sent. It doubles
//   until the first delay is measured, and grows by an eighth after that.
// - The window shrinks by a quarter if the delay is over 4/3 of the accepted one, and by half if it
//   is over 100 ms.
// - Every 5 s the window is halved for one round trip, so that queues can drain. Otherwise the
//   delay of a queue that never drains would be mistaken for the latency of the path.
// On a slow path, which needs over 4 ms for 160 KiB, frames and writes are small, and only the
// delay that keeps the path busy is accepted: 3 ms, half of the shortest round trip, or 5/4 of the
// longest recent pause between acknowledgements. A peer that acknowledges seldom, or an event loop
// that waits for a thread, causes long pauses.
// Credit limits the unacknowledged bytes independently of the window.
//
// Each link has one instance, owned by its Session. Performs no I/O and reads no clock.
class SendWindow {
 public:
  static constexpr size_t kStartBytes = 256 * 1024;
  static constexpr size_t kFloorBytes = 32 * 1024;

  // Accepts a delay of `accepted_ns_min` on every fast path, because programs and networks cause
  // short delays even if nothing is queued.
  explicit SendWindow(int64_t accepted_ns_min) : accepted_ns_min_(accepted_ns_min) {}

  // Records that a frame of the APPEND or BULK lane was sent. Measures one frame at a time, and
  // stops measuring after kRoundsMax round trips in which the window was not the limit.
  void OnSent(uint32_t sequence, int64_t now_ns) {
    if (unlimited_rounds_ >= kRoundsMax || sent_ns_ != 0) return;
    sequence_ = sequence;
    sent_ns_ = acked_ns_ = now_ns;
  }
  // Records that all frames up to `sequence` are acknowledged.
  void OnAck(uint32_t sequence, int64_t now_ns) {
    if (sent_ns_ == 0) return;
    pause_ns_ = std::max(pause_ns_, now_ns - std::exchange(acked_ns_, now_ns));
    if (static_cast<int32_t>(sequence - sequence_) < 0) return;
    Adjust(now_ns - sent_ns_, now_ns);
    sent_ns_ = 0;
  }
  // Records that the response to a PING arrived after `round_trip_ns`.
  void OnPong(int64_t round_trip_ns) {
    if (shortest_ns_ == 0 || round_trip_ns < shortest_ns_) shortest_ns_ = round_trip_ns;
  }
  // Records that the window kept more data from being sent.
  void OnLimit() {
    limited_ = true;
    unlimited_rounds_ = 0;
  }

  // Returns how many bytes may be unacknowledged.
  size_t bytes() const { return draining_ ? std::max(bytes_ / 2, kFloorBytes) : bytes_; }
  // Returns the size of the largest frame to send. Urgent messages cannot overtake a frame that has
  // started, so sending one frame should take at most 5 ms at a rate of one window per round trip,
  // and 0.5 ms on a slow path that is full.
  size_t frame_bytes_max() const { return frame_bytes_max_; }
  // Returns how many bytes may be written at once, and how many unsent ones the system may hold:
  // what the path transmits in 0.5 ms, or 256 KiB if that is more; two frames on a slow path that
  // is full. Urgent messages cannot overtake these bytes.
  size_t write_bytes_max() const { return write_bytes_max_; }

 private:
  static constexpr int kRoundsMax = 8;
  static constexpr size_t kWriteBytesMin = 256 * 1024;

  static constexpr int64_t kDelayNsLong = 100 * kMs;
  // The accepted delay is the time to send this many bytes: a frame, which takes that long even if
  // nothing is queued, and some more, so that the network always has something to send.
  static constexpr int64_t kAcceptedBytes = 160 * 1024;
  static constexpr int64_t kJitterPart = 8;
  // Some peers acknowledge only every 5 ms on slow networks.
  static constexpr int64_t kAcceptedNsMax = 15 * kMs;
  // A path is slow if it needs more than this time for kAcceptedBytes.
  static constexpr int64_t kSlowPathNs = 4 * kMs;
  static constexpr int64_t kSlowAcceptedNsMin = 3 * kMs;
  static constexpr int64_t kPeriodNs = 5000 * kMs;
  // How long sending one frame may take.
  static constexpr int64_t kFrameNs = 5 * kMs;
  static constexpr int64_t kSlowFrameNs = kMs / 2;
  static constexpr size_t kFrameBytesFloor = 8 * 1024;
  // How long sending one write may take if the network is fast.
  static constexpr int64_t kWriteNs = kMs / 2;
  static constexpr size_t kWriteBytesLimit = 4 * 1024 * 1024;

  void Adjust(int64_t round_trip_ns, int64_t now_ns) {
    const bool first = period_ends_ns_ == 0;
    const bool drained = std::exchange(draining_, false);
    if (now_ns >= period_ends_ns_) {
      const bool recent = !first && now_ns < period_ends_ns_ + kPeriodNs;
      const bool known = shortest_ns_ != 0 && (first || recent);
      shortest_before_ns_ = known ? shortest_ns_ : round_trip_ns;
      shortest_ns_ = round_trip_ns;
      period_ends_ns_ = now_ns + kPeriodNs;
      draining_ = !first;
    }
    shortest_ns_ = std::min(shortest_ns_, round_trip_ns);
    const int64_t delay_ns = round_trip_ns - shortest_ns();
    const int step = SendNs(round_trip_ns) > kSlowPathNs ? 1 : -kRoundsMax / 2;
    slow_rounds_ = std::clamp(slow_rounds_ + step, 0, 2 * kRoundsMax);
    const int64_t accepted_ns = AcceptedDelayNs(round_trip_ns);
    if (delay_ns > accepted_ns + accepted_ns / 3) {
      bytes_ = std::max(kFloorBytes, bytes_ - bytes_ / (delay_ns > kDelayNsLong ? 2 : 4));
    } else if (delay_ns < accepted_ns && limited_ && !drained) {
      bytes_ += full_ ? bytes_ / 8 : bytes_;
    }
    full_ = full_ || delay_ns > accepted_ns / 2;
    if (!limited_) ++unlimited_rounds_;
    SetSizes(std::max<int64_t>(round_trip_ns, 1));
    limited_ = false;
    pause_ns_ = std::min(pause_ns_ - pause_ns_ / 8, kAcceptedNsMax);
  }
  void SetSizes(int64_t round_trip_ns) {
    const auto bytes = static_cast<int64_t>(bytes_);
    int64_t frame_bytes = bytes * kFrameNs / (shortest_ns() + 2 * kFrameNs);
    const bool small = limited_ && full_ && is_slow();
    if (small) frame_bytes = std::min(frame_bytes, bytes * kSlowFrameNs / round_trip_ns);
    frame_bytes_max_ = std::max(kFrameBytesFloor, static_cast<size_t>(frame_bytes));
    const int64_t write_bytes = bytes * kWriteNs / round_trip_ns;
    write_bytes_max_ =
        std::clamp(static_cast<size_t>(write_bytes), kWriteBytesMin, kWriteBytesLimit);
    // The kernel makes one packet of up to 64 KiB of a write, and a shaper passes it as a whole.
    if (small) write_bytes_max_ = 2 * frame_bytes_max_;
  }
  // Returns the longest queueing delay with which the window may grow.
  int64_t AcceptedDelayNs(int64_t round_trip_ns) const {
    const int64_t send_ns = SendNs(round_trip_ns);
    const int64_t jitter_ns = std::max(accepted_ns_min_, shortest_ns() / kJitterPart);
    const int64_t accepted_ns = std::min(std::max(send_ns, jitter_ns), kAcceptedNsMax);
    if (!is_slow()) return accepted_ns;
    // A long path must stay full after the window has shrunk by a quarter.
    const int64_t needed_ns = std::max({kSlowAcceptedNsMin, pause_ns_ * 5 / 4, shortest_ns() / 2});
    return std::min(accepted_ns, needed_ns);
  }
  // Returns the time for kAcceptedBytes at a rate of one window per round trip.
  int64_t SendNs(int64_t round_trip_ns) const {
    return kAcceptedBytes * round_trip_ns / static_cast<int64_t>(bytes_);
  }
  // A busy machine causes single slow round trips on a fast path, and a queue that has just drained
  // causes single fast ones on a slow path.
  bool is_slow() const { return slow_rounds_ >= kRoundsMax; }
  int64_t shortest_ns() const { return std::min(shortest_ns_, shortest_before_ns_); }

  int64_t accepted_ns_min_;
  size_t bytes_ = kStartBytes;
  size_t frame_bytes_max_ = kStartBytes / 2;
  size_t write_bytes_max_ = kWriteBytesMin;
  bool draining_ = false;
  bool limited_ = false;  // True if the window was the limit in this round trip.
  int unlimited_rounds_ = kRoundsMax;
  int slow_rounds_ = 0;    // Recent slow round trips. Each fast one takes back four.
  bool full_ = false;      // True once a queueing delay was measured.
  uint32_t sequence_ = 0;  // Sequence number of the frame that is being measured.
  int64_t sent_ns_ = 0;    // When the measured frame was sent; 0 if no frame is being measured.
  int64_t acked_ns_ = 0;   // The later one of `sent_ns_` and the last acknowledgement.
  int64_t pause_ns_ = 0;   // The longest wait for an acknowledgement. Shrinks in each round trip.
  // The shortest round trips of the current period and of the previous one.
  int64_t period_ends_ns_ = 0;
  int64_t shortest_ns_ = 0;
  int64_t shortest_before_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_SEND_WINDOW_H_
