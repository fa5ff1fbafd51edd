#ifndef HAWSER_TESTS_SUPPORT_FAKE_TCP_H_
#define HAWSER_TESTS_SUPPORT_FAKE_TCP_H_

// A model of TCP's sender, and of a bottleneck that it shares with other flows.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <random>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "tests/support/fake_congestion.h"
#include "transport/link/link.h"

namespace hawser {

struct TcpShape {
  FakeCongestion::Kind congestion = FakeCongestion::Kind::kCubic;
  int64_t queue_ns = 30 * kMs;  // The bottleneck drops packets that would wait longer.
  int other_flows = 0;          // They always have data, and the same congestion control.
  double loss = 0;              // The part of the packets that is lost at random.
  uint32_t seed = 1;
};

// One direction of a connection.
//
// Bytes leave in the order in which they were written, so Write computes their whole way at once.
// A lost packet arrives one round trip later, and its retransmission delays the next new packet.
class FakeTcp {
 public:
  struct Line {
    int64_t bytes_per_second;
    int64_t round_trip_ns;  // Without the queue of the bottleneck.
  };

  FakeTcp(const TcpShape& shape, int64_t now_ns);

  // Returns when the last one of `bytes` further bytes has passed the bottleneck.
  int64_t Write(size_t bytes, const Line& line, int64_t now_ns);
  // Returns when no more than `bytes` bytes are unsent, which is `now_ns` at the earliest.
  int64_t DrainedNs(size_t bytes, int64_t now_ns);
  // Sets the fields that TCP_INFO would.
  void Describe(int64_t now_ns, PathProperties* path);

 private:
  struct Flow {
    FakeCongestion congestion;
    std::deque<FakeCongestion::Packet> in_flight;
    int64_t now_ns;  // Can be ahead of the network's time.
  };

  // Handles the acknowledgements until `until_ns`.
  void Advance(Flow* flow, int64_t until_ns);
  // Advances `flow` until it may send a packet, and returns that time.
  int64_t AwaitTurn(Flow* flow);
  // Sends a packet, and returns when it has passed the bottleneck.
  int64_t Send(Flow* flow, int64_t bytes, const Line& line);
  void RunOtherFlows(int64_t until_ns, const Line& line);
  // Drops the records that are outdated at `now_ns`.
  void Forget(int64_t now_ns);

  const TcpShape shape_;
  std::minstd_rand random_;
  Flow own_;
  std::vector<Flow> others_;
  int64_t free_ns_ = 0;  // When the queue of the bottleneck will be empty.
  int64_t passed_ns_ = 0;
  std::deque<std::pair<int64_t, size_t>> unsent_;  // When each packet will leave, and its size.
  size_t unsent_bytes_ = 0;
  std::vector<int64_t> lost_;  // The sizes of the packets that must be repeated.
  std::deque<std::pair<int64_t, FakeCongestion::Report>> reports_;  // From when each one holds.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_FAKE_TCP_H_
