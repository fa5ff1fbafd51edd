#ifndef HAWSER_TESTS_SIM_WIRE_WATCH_H_
#define HAWSER_TESTS_SIM_WIRE_WATCH_H_

// Checks that all frames comply with docs/reference/wire_format.md.

#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "tests/sim/oracle.h"
#include "tests/sim/sim_trace.h"
#include "tests/support/fake_link.h"
#include "transport/options.h"
#include "transport/wire/frame.h"

namespace hawser {

// Returns true if `frame` is a FENCE.
bool IsFence(absl::string_view frame);

// Checks sequence numbers, credit and acknowledgements, which of two simultaneous links is kept,
// that messages use only RDMA if the policy requires it, and that a link repeats the same frames
// when it moves to another connection. Also fails if a node rejects a frame of another one.
//
// Each simulation has one instance. It keeps its own counts, independently of the nodes.
class WireWatch {
 public:
  // Sequence numbers and credit count from `counters_start`.
  WireWatch(const Options& options, uint32_t counters_start, const SimTrace* trace, Oracle* oracle)
      : options_(options), counters_start_(counters_start), trace_(trace), oracle_(oracle) {}

  void OnSent(const FrameWay& way, absl::string_view frame);
  // Checks a frame that cannot arrive: a GOAWAY shows that its sender has rejected a frame.
  void OnDropped(const FrameWay& way, absl::string_view frame);
  void OnArrived(const FrameWay& way, absl::string_view frame);

 private:
  // One direction of a connection, identified by the sending end.
  struct Half {
    bool dialer = false;          // This end has made the connection.
    bool hello_received = false;  // A HELLO of the other end has arrived.
    // When the HELLO of the other end has arrived. The response can leave much later.
    double hello_ms = std::numeric_limits<double>::infinity();
    uint32_t sent = 0;
    uint32_t received = 0;  // The last sequence number that has arrived at the other end.
    uint32_t units_spent = 0;
    uint32_t units_granted = 0;  // In the last frame that has arrived at this end.
    uint64_t incarnation = 0;
    uint64_t resumed_link_id = 0;
    std::vector<size_t> hashes;  // Of all frames that were sent.
    uint64_t arrived = 0;        // The number of those that have arrived.
  };
  // The next frame at one end of one direction of a connection.
  struct Cursor {
    uint64_t link = 0;   // The connection with which the link of the frame has begun.
    uint64_t frame = 0;  // The number of earlier frames of that link.
  };
  using Direction = std::pair<uint64_t, std::string>;  // A connection and the sender.
  using Cursors = absl::flat_hash_map<Direction, Cursor>;

  // Returns the position of `frame`, and moves the cursor of `way` in `cursors` to the next one.
  Cursor Advance(Cursors* cursors, const FrameWay& way, absl::string_view frame);
  Half& HalfOf(uint64_t connection, const std::string& from);
  void OnHello(const FrameWay& way, absl::string_view frame, Half* half);
  // Checks a frame that was not sent before.
  void OnNewFrame(const FrameWay& way, const FrameHeader& header, absl::string_view frame,
                  Half* half);
  uint32_t UnitsOf(const FrameWay& way, size_t bytes) const;
  void OnSequenced(const FrameWay& way, const FrameHeader& header, Half* half);
  void OnGoaway(const FrameWay& way, const FrameHeader& header, absl::string_view frame,
                const Half& half);
  void Fail(const FrameWay& way, const FrameHeader& header, const std::string& text);

  const Options options_;
  const uint32_t counters_start_;
  const SimTrace* const trace_;
  Oracle* const oracle_;
  absl::flat_hash_map<Direction, Half> halves_;
  Cursors sent_;
  Cursors arrived_;
  // The first connection of each link, by the incarnation and the link id in a HELLO.
  absl::flat_hash_map<std::pair<uint64_t, uint64_t>, uint64_t> links_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_WIRE_WATCH_H_
