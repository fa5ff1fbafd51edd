#ifndef HAWSER_TRANSPORT_STREAM_NETWORK_LIMIT_H_
#define HAWSER_TRANSPORT_STREAM_NETWORK_LIMIT_H_

// NetworkLimit decides whether messages wait for the network.

#include <algorithm>
#include <cstdint>

#include "base/clock.h"

namespace hawser {

// The network is the limit if many bytes wait on their way through it, and it is saturated. Waiting
// bytes alone prove nothing: the system of a peer that is slow to read delays its acknowledgements.
// Either of two signs shows saturation:
// - This node sends at least half as fast as TCP's delivery rate. This misses a network behind a
//   token bucket, where the delivery rate stays at that of a burst.
// - When a frame from the peer arrives, more bytes are undelivered than the path holds without a
//   queue. The packet with the frame acknowledges all that has reached the peer's system, so
//   delayed acknowledgements do not distort this.
//
// Each FrameSender has one instance. Performs no I/O and reads no clock.
class NetworkLimit {
 public:
  // What the system knows about the path. See PathProperties.
  struct Path {
    int64_t queued_us = 0;
    uint64_t delivery_bytes_per_s = 0;
    uint64_t peer_full_us = 0;
    uint64_t undelivered_bytes = 0;
    int64_t shortest_round_trip_us = 0;
  };

  // Returns true if Look should be called when the peer acknowledges a frame.
  bool due(int64_t now_ns) const { return now_ns >= looked_ns_ + kLookNs; }
  // `sent_bytes` is the size of everything that was sent so far.
  void Look(int64_t now_ns, uint64_t sent_bytes, const Path& path) {
    const double elapsed_s = static_cast<double>(now_ns - looked_ns_) / 1e9;
    const double bytes_per_s = static_cast<double>(sent_bytes - sent_bytes_) / elapsed_s;
    const bool saturated = path.peer_full_us == peer_full_us_ && IsSaturated(bytes_per_s, path);
    saturation_ = std::clamp(saturation_ + (saturated ? 1 : -1), 0, kSaturatedLooks);
    const double queued_bytes = bytes_per_s * static_cast<double>(path.queued_us) / 1e6;
    if (saturation_ == kSaturatedLooks && path.queued_us >= kQueuedUsMin &&
        queued_bytes >= kQueuedBytesMin) {
      until_ns_ = now_ns + kLastsNs;
    }
    looked_ns_ = now_ns;
    sent_bytes_ = sent_bytes;
    peer_full_us_ = path.peer_full_us;
  }
  // Returns true if the network was the limit in the last seconds.
  bool applies(int64_t now_ns) const { return now_ns < until_ns_; }

 private:
  static constexpr int64_t kLookNs = 20 * kMs;
  static constexpr int64_t kLastsNs = 10000 * kMs;
  static constexpr int64_t kQueuedUsMin = 1500;
  // With less, the time is that of delayed acknowledgements and not of a queue.
  static constexpr double kQueuedBytesMin = 16 * 1024;
  // Several looks must find the network saturated, because single measurements vary widely.
  static constexpr int kSaturatedLooks = 3;
  // Control frames alone can leave up to this many bytes undelivered.
  static constexpr double kUndeliveredBytesMin = 4 * 1024;

  static bool IsSaturated(double bytes_per_s, const Path& path) {
    const double path_bytes = bytes_per_s * static_cast<double>(path.shortest_round_trip_us) / 1e6;
    return 2 * bytes_per_s >= static_cast<double>(path.delivery_bytes_per_s) ||
           static_cast<double>(path.undelivered_bytes) >= path_bytes + kUndeliveredBytesMin;
  }

  int64_t looked_ns_ = 0;
  uint64_t sent_bytes_ = 0;
  uint64_t peer_full_us_ = 0;
  int saturation_ = 0;  // Rises with each look that finds the network saturated, else falls.
  int64_t until_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_NETWORK_LIMIT_H_
