#ifndef HAWSER_TRANSPORT_STREAM_SLOW_RDMA_H_
#define HAWSER_TRANSPORT_STREAM_SLOW_RDMA_H_

// SlowRdmaCheck finds out whether the RDMA path that carries messages has become slow.

#include <cstdint>

#include "base/clock.h"

namespace hawser {

// A number of frames with messages, and their size.
struct FrameTally {
  uint64_t frames = 0;
  uint64_t bytes = 0;
};

// Tells a slow path from a queue. See "A slow RDMA path" in docs/failover.md.
//
// A long round trip alone proves nothing, because a PING and its PONG wait behind messages. After a
// second of long round trips, the check therefore makes comparisons: while one PING travels on
// RDMA, PINGs on gRPC follow each other. Each of those shows that both event loops have read their
// links. The path is to blame if there were more of them than the messages in front can explain.
//
// The check assumes that queued messages leave at 400 Mbit/s. On a path that is at least that fast,
// a slow handler, a paused process and load therefore cause no switch.
//
// Each LinkChoice has one instance. Performs no I/O and reads no clock.
class SlowRdmaCheck {
 public:
  // Handles a PONG on RDMA. `grpc_rtt_ns` is the last round trip on gRPC. `unacked` is what this
  // node has in flight, and `received` is the total that it has received from the peer. Returns
  // true if a comparison begins, for which the caller must send a PING on each link.
  bool OnRdmaPong(int64_t now_ns, int64_t rtt_ns, int64_t grpc_rtt_ns, FrameTally unacked,
                  FrameTally received);
  // Handles the PONG for a PING of a comparison on gRPC. Returns true if the caller must send
  // another one.
  bool OnGrpcPong(int64_t rtt_ns);

  // Returns true if the messages should leave the path.
  bool slow() const { return score_ >= kScoreSlow; }
  // Returns the shortest round trip on gRPC in the last comparison.
  int64_t grpc_rtt_ns() const { return comparison_.grpc_rtt_ns_min; }

 private:
  static constexpr int kScoreSlow = 3;

  struct Comparison {
    FrameTally unacked;   // At the start.
    FrameTally received;  // At the start.
    int64_t grpc_pongs = 0;
    int64_t grpc_rtt_ns_min = kNever;
    uint64_t frames_readable = 0;  // How many frames each event loop has had the time for.
  };

  bool BlamesPath(FrameTally received) const;

  int64_t compare_ns_ = kNever;  // When the next comparison is due.
  int short_round_trips_ = 0;    // In a row.
  bool compares_ = false;
  Comparison comparison_;
  int score_ = 0;  // The comparisons that have blamed the path, minus the others; at least 0.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_SLOW_RDMA_H_
