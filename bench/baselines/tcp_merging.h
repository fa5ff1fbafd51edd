#ifndef HAWSER_BENCH_BASELINES_TCP_MERGING_H_
#define HAWSER_BENCH_BASELINES_TCP_MERGING_H_

// How contestant tcp_merged_network merges the messages of one Ready to one peer.

#include <cstddef>

#include "raftpb/hawser_raftpb.pb.h"

namespace hawser::bench {

// A MessageRun joins consecutive appends into one, and keeps only the last of consecutive
// responses. It changes the messages in place, and copies no data.
class MessageRun {
 public:
  // Appends are merged up to about this size, which fits into an InputBuffer. Larger messages are
  // no faster.
  static constexpr size_t kBytesMax = size_t{8} << 10;

  // Merges `next` into the run and returns null, or begins a new run with `next` and returns the
  // message of the previous run, if there is one. `next` must live until it is returned.
  raftpb::Message* Add(raftpb::Message* next);

  // Ends the run, and returns its message. Returns null if there is none.
  raftpb::Message* Take();

 private:
  bool Merge(raftpb::Message* next);

  raftpb::Message* message_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_TCP_MERGING_H_
