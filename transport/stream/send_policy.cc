#include "transport/stream/send_policy.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/base/attributes.h"

namespace hawser {
namespace {

constexpr size_t kWindowBytesMin = 24 * 1024;
constexpr size_t kPieceBytesMin = 8 * 1024;  // For frames, and for the unsent bytes.
constexpr size_t kUnsentBytesMax = 2 * 1024 * 1024;
constexpr size_t kFirstWriteBytesMax = 1024 * 1024;
constexpr size_t kWriteBytesMax = 1024 * 1024;
constexpr int64_t kFirstWritePathNsMax = 50 * kMs;
constexpr int64_t kFrameNs = kMs / 4;
// Any event loop can be this late.
constexpr int64_t kSpareNs = 4 * kMs;
// The rate varies too much in a shorter time, or in fewer batches of acknowledgements.
constexpr int64_t kMeasurementNs = 25 * kMs;
constexpr int64_t kMeasuredPauses = 6;
// A longer queue in the network endangers heartbeats.
constexpr int64_t kNetworkQueueNsMax = 200 * kMs;
// How long a rate and a late turn count.
constexpr int64_t kValidNs = 500 * kMs;
// The window would have drained a queue of its own making in this time and these round trips.
constexpr int64_t kExpiryNs = 5000 * kMs;
constexpr int kExpiryRoundTrips = 32;

// Returns the change from `before` to `after`, relative to the smaller one.
double Change(double before, double after) { return (after - before) / std::min(before, after); }

}  // namespace

SendPolicy::Mode SendPolicy::mode() const {
  if (!probe_.yields && tcp_.round_trip_ns != 0 &&
      tcp_.round_trip_ns <= shortest_ns() + kNetworkQueueNsMax) {
    return Mode::kFollowsTcp;
  }
  return has_seen_queue_ ? Mode::kShortQueue : Mode::kStarting;
}

const char* SendPolicy::ModeName() const {
  constexpr const char* kNames[] = {"starting", "follows_tcp", "short_queue"};
  return kNames[static_cast<int>(mode())];
}

void SendPolicy::OnTurn(int64_t gap_ns, int64_t now_ns) {
  if (gap_ns < gap_ns_ && now_ns < gap_expires_ns_) return;
  gap_ns_ = gap_ns;
  gap_expires_ns_ = now_ns + kValidNs + gap_ns;
}

void SendPolicy::OnPath(const Tcp& tcp, int64_t now_ns) {
  tcp_ = tcp;
  if (now_ns >= gap_expires_ns_) gap_ns_ = 0;
  if (tcp.window_bytes != 0 && tcp.round_trip_ns != 0) {
    const auto sent_in = [&tcp](int64_t ns) {
      return std::clamp<size_t>(tcp.window_bytes * (kSpareNs + ns) / tcp.round_trip_ns,
                                kPieceBytesMin, kUnsentBytesMax);
    };
    // The unsent bytes must outlast TCP's bursts and the next turn. A socket that ran dry would
    // lower TCP's window, and with it these limits.
    const int64_t burst_ns = tcp.round_trip_ns / 4;
    limits_.unsent_bytes = sent_in(std::max(burst_ns, gap_ns_));
    // Above 2 Gbit/s, a larger write delays a heartbeat by at most a millisecond.
    const size_t write_bytes_max = std::clamp<size_t>(tcp.window_bytes * kMs / tcp.round_trip_ns,
                                                      SendLimits().write_bytes, kWriteBytesMax);
    limits_.write_bytes = std::min(2 * sent_in(burst_ns), write_bytes_max);
  }
  // Peers behind one uplink would get a large entry in alternating pieces, and all complete it
  // late. On a long path, TCP's restart after a pause would keep heartbeats behind such a write too
  // long.
  const bool is_medium = tcp.round_trip_ns >= kMs && tcp.round_trip_ns <= kFirstWritePathNsMax;
  limits_.first_write_bytes =
      is_medium ? std::min<size_t>(tcp.window_bytes, kFirstWriteBytesMax) : 0;
  limits_.frame_bytes = limits_.write_bytes / 2;
  // The peer acknowledges only whole frames, so no window keeps a queue shorter than a frame.
  if (previous_.ns != 0 && now_ns < probe_.acked_ns + kValidNs) {
    limits_.frame_bytes = std::clamp(static_cast<size_t>(previous_.rate() * kFrameNs),
                                     kPieceBytesMin, limits_.frame_bytes);
  }
}

void SendPolicy::ExtendStreak(int64_t round_trip_ns, int64_t now_ns) {
  if (streak_.round_trips++ == 0) streak_.since_ns = now_ns;
  // TCP's round trip does not include the receiver's queue.
  streak_.shortest_ns =
      std::min(streak_.shortest_ns, tcp_.round_trip_ns != 0 ? tcp_.round_trip_ns : round_trip_ns);
  if (streak_.round_trips < kExpiryRoundTrips || now_ns < streak_.since_ns + kExpiryNs) return;
  shortest_ns_ = std::max(shortest_ns_, std::exchange(streak_, {}).shortest_ns);
}

void SendPolicy::OnBacklog(uint32_t sequence, uint64_t acked_bytes, bool yields, int64_t now_ns) {
  // Only the last one of the frames that leave together shows the effect of a larger window.
  if (measures() && now_ns != probe_.sent_ns) return;
  probe_ = {sequence, yields, acked_bytes, now_ns, now_ns};
}

ABSL_ATTRIBUTE_NOINLINE void SendPolicy::OnAck(uint32_t sequence, uint64_t acked_bytes,
                                               int64_t now_ns) {
  if (const int64_t ns = now_ns - std::exchange(probe_.acked_ns, now_ns); ns > 0) {
    probe_.shortest_pause_ns = probe_.pause_ns == 0 ? ns : std::min(probe_.shortest_pause_ns, ns);
    probe_.pause_ns = std::max(probe_.pause_ns, ns);
  }
  const uint64_t bytes = acked_bytes - probe_.acked_bytes;
  const int64_t elapsed_ns = now_ns - probe_.sent_ns;
  // The path must stay busy while no acknowledgement arrives, and after the window has shrunk.
  // The frame also waits for its own acknowledgement, which takes at least the shortest pause.
  const int64_t path_ns =
      std::max(shortest_ns(), mode() == Mode::kFollowsTcp ? tcp_.delivery_ns : 0);
  const int64_t moving_ns = elapsed_ns - probe_.pause_ns - probe_.shortest_pause_ns;
  const int64_t queued_ns = moving_ns - path_ns * 4 / 3 - accepted_ns_;
  size_t& window = limits_.window_bytes;
  // TCP's slow start doubles what it sends in each round trip.
  if (!has_seen_queue_ && queued_ns <= 0) window = std::max<size_t>(window, 3 * bytes);
  // Steps of a quarter would need many long round trips to drain such a sudden queue. One that was
  // there before can be another flow's, which no window drains.
  const int64_t queued_before_ns = previous_.queued_ns / std::max(previous_.round_trips, 1);
  if (queued_ns > std::max<int64_t>(queued_before_ns, 0) + 2 * kNetworkQueueNsMax) {
    window = std::clamp<size_t>(bytes, kWindowBytesMin, window);
  }
  if (static_cast<int32_t>(sequence - probe_.sequence) < 0) return;
  probe_.sent_ns = 0;
  shortest_ns_ = std::min(shortest_ns_, elapsed_ns);
  if (queued_ns > 0) {
    ExtendStreak(moving_ns, now_ns);
  } else {
    streak_ = {};
  }
  ++current_.round_trips;
  current_.bytes += static_cast<double>(bytes);
  current_.ns += elapsed_ns;
  current_.queued_ns += queued_ns;
  if (current_.ns < std::max(kMeasurementNs, kMeasuredPauses * probe_.pause_ns)) return;
  AdjustWindow();
  previous_ = std::exchange(current_, {});
}

bool SendPolicy::RateFollows() const {
  if (previous_.ns == 0) return false;
  const double cause = Change(previous_.in_flight(), current_.in_flight());
  if (std::abs(cause) < 0.2) return false;
  const double effect = Change(previous_.rate(), current_.rate()) / cause;
  // A much larger change of the rate has another cause.
  return effect > 0.4 && effect < 2;
}

void SendPolicy::AdjustWindow() {
  size_t& window = limits_.window_bytes;
  const bool is_queued = current_.queued_ns > 0;
  // TCP can send more at any time, and must not catch up with the window.
  const bool may_grow = static_cast<size_t>(current_.in_flight()) > window / 3;
  if (has_seen_queue_ && RateFollows()) {
    if (may_grow) window *= 2;
  } else if (!is_queued) {
    if (may_grow) window += window / 4;
  } else if (window == kWindowBytesMin) {
    // Only a change of the window shows whether the rate follows it.
    if (may_grow) window += window / 2;
  } else {
    window = std::max(kWindowBytesMin, window - window / 4);
  }
  has_seen_queue_ = has_seen_queue_ || is_queued;
}

}  // namespace hawser
