#ifndef HAWSER_TRANSPORT_STREAM_WRITE_LIMITS_H_
#define HAWSER_TRANSPORT_STREAM_WRITE_LIMITS_H_

// WriteLimits bounds the time for which an urgent message waits behind bytes that were written.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"
#include "transport/stream/send_window.h"

namespace hawser {

// The sizes of what an urgent message cannot overtake. The defaults are for an unknown path.
//
// Each FrameChannel has one instance. Performs no I/O and reads no clock.
struct WriteLimits {
  static constexpr size_t kWriteBytesMin = 16 * 1024;
  static constexpr size_t kUnsentBytesMin = 8 * 1024;
  static constexpr size_t kUnsentBytesUsual = 128 * 1024;
  static constexpr size_t kFirstWriteBytesMax = 1024 * 1024;
  // On a longer path, the usual bytes could outlast an election timeout after TCP's window falls.
  static constexpr int64_t kShortPathNs = 25 * kMs;

  // What TCP knows about the path. 0 means unknown. See PathProperties.
  struct Path {
    uint64_t congestion_window_bytes = 0;
    int64_t round_trip_ns = 0;
    bool is_starting = false;
    bool loses_packets = false;  // True if TCP has retransmitted recently.
  };

  // Returns limits with which the unsent bytes take an eighth of a round trip, and a write a 32nd.
  // On a short path, they take up to 4 ms, so that the event loop may be late, and 0.5 ms.
  // While such a path loses awaited data, the unsent bytes take up to 100 ms.
  static WriteLimits For(const SendWindow& window, const Path& path, int64_t now_ns) {
    WriteLimits limits;
    // In a queue that overflows, TCP loses its share if it gets data in small pieces. Urgent
    // messages then wait for retransmissions in any case.
    const bool competes =
        path.loses_packets && window.is_awaited() && path.round_trip_ns <= kShortPathNs;
    if (path.congestion_window_bytes != 0 && path.round_trip_ns != 0) {
      const uint64_t in_time =
          path.congestion_window_bytes * (competes ? 100 : 4) * kMs / path.round_trip_ns;
      limits.unsent_bytes = std::max({std::min(kUnsentBytesUsual, in_time),
                                      path.congestion_window_bytes / 8, kUnsentBytesMin});
    }
    limits.write_bytes =
        competes ? std::max(kWriteBytesMin, limits.unsent_bytes / 2) : 2 * limits.unsent_bytes;
    if (path.is_starting && window.FollowsTcp()) {
      // A write that leaves at once makes BBR conclude that the sender lacks data. BBR then stays
      // in its startup phase, and overflows the network's queue with each burst.
      limits.write_bytes *= 2;
    } else if (const double rate = window.RecentRate(now_ns); rate > 0) {
      const auto write_ns = static_cast<double>(std::max(kMs / 2, window.shortest_ns() / 32));
      limits.write_bytes =
          std::clamp(static_cast<size_t>(rate * write_ns), kWriteBytesMin, limits.write_bytes);
    }
    // Peers that share an uplink would get a large entry in alternating pieces, and all complete it
    // late. A commit waits only for the first ones. Their round trip includes the entry's own
    // queue.
    if (path.round_trip_ns >= kMs && path.round_trip_ns <= 2 * kShortPathNs) {
      limits.first_write_bytes = std::min(path.congestion_window_bytes, kFirstWriteBytesMax);
    }
    return limits;
  }

  size_t frame_bytes() const { return write_bytes / 2; }

  size_t unsent_bytes = kUnsentBytesUsual;     // What the kernel may hold and not have sent.
  size_t write_bytes = 2 * kUnsentBytesUsual;  // What may be written at once.
  // If this is more, appends may write it to an idle link. It is at most TCP's last window.
  size_t first_write_bytes = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_WRITE_LIMITS_H_
