#include "transport/stream/slow_rdma.h"

#include <algorithm>
#include <utility>

namespace hawser {
namespace {

// So many round trips in a row on RDMA that are shorter than kLongRoundTripNs end a suspicion.
constexpr int kShortRoundTripsMin = 4;
constexpr int64_t kLongRoundTripNs = kMs;
constexpr int64_t kFirstComparisonNs = 1000 * kMs;
constexpr int64_t kNextComparisonNs = 500 * kMs;
// How many round trips on gRPC must fit into one on RDMA.
constexpr int64_t kFactor = 16;
constexpr int64_t kGrpcPongsMax = 1024;
// An event loop reads from an RDMA link until it has handled all frames, or 64, or until 5 ms have
// passed. Then it reads its sockets. After a quick PONG, the time cannot have been the limit.
constexpr int64_t kQuickPongNs = 5 * kMs / 2;
constexpr uint64_t kFramesPerQuickPong = 64;
// Bytes in front of a PING explain a wait at 400 Mbit/s, which is below the rate of every NIC.
constexpr int64_t kByteNs = 20;

}  // namespace

bool SlowRdmaCheck::OnRdmaPong(int64_t now_ns, int64_t rtt_ns, int64_t grpc_rtt_ns,
                               FrameTally unacked, FrameTally received) {
  if (rtt_ns < kLongRoundTripNs) {
    if (slow() || ++short_round_trips_ == kShortRoundTripsMin) *this = SlowRdmaCheck();
    // A comparison is repeated until it meets a long round trip.
    if (compares_) comparison_ = {unacked, received};
    return compares_;
  }
  short_round_trips_ = 0;
  if (std::exchange(compares_, false)) {
    score_ = BlamesPath(received) ? score_ + 1 : std::max(score_ - 1, 0);
  }
  if (compare_ns_ == kNever) compare_ns_ = now_ns + kFirstComparisonNs;
  if (slow() || now_ns < compare_ns_ || rtt_ns < kFactor / 2 * grpc_rtt_ns) return false;
  compare_ns_ = now_ns + kNextComparisonNs;
  comparison_ = {unacked, received};
  compares_ = true;
  return true;
}

bool SlowRdmaCheck::OnGrpcPong(int64_t rtt_ns) {
  if (!compares_) return false;
  comparison_.grpc_rtt_ns_min = std::min(comparison_.grpc_rtt_ns_min, rtt_ns);
  comparison_.frames_readable += rtt_ns < kQuickPongNs ? kFramesPerQuickPong : 1;
  return ++comparison_.grpc_pongs < kGrpcPongsMax;
}

bool SlowRdmaCheck::BlamesPath(FrameTally received) const {
  const Comparison& c = comparison_;
  // The PING has waited behind the unacknowledged frames, and the PONG behind those that arrived.
  const uint64_t frames = c.unacked.frames + received.frames - c.received.frames;
  const uint64_t bytes = c.unacked.bytes + received.bytes - c.received.bytes;
  if (c.grpc_pongs < kFactor || c.frames_readable < 2 * frames + kFactor) return false;
  // Each round trip counts as the shortest one, so that a pause of a process adds nothing.
  const int64_t unexplained_ns =
      c.grpc_pongs * c.grpc_rtt_ns_min - static_cast<int64_t>(bytes) * kByteNs;
  return unexplained_ns >= std::max(kLongRoundTripNs, kFactor * c.grpc_rtt_ns_min);
}

}  // namespace hawser
