#ifndef HAWSER_TESTS_BENCH_DEFAULT_WORKLOAD_H_
#define HAWSER_TESTS_BENCH_DEFAULT_WORKLOAD_H_

// The workload from which the tests of the benchmark start.

#include "bench/replicate.pb.h"

namespace hawser::bench {

// Returns a workload with two followers, in which one entry of 64 B is uncommitted at any time.
inline Workload DefaultWorkload() {
  Workload workload;
  workload.set_followers(2);
  workload.set_entry_bytes(64);
  workload.set_max_entry_bytes(64);
  workload.set_depth(1);
  workload.set_entries_per_message(1);
  workload.set_ack_every(1);
  workload.set_groups(1);
  return workload;
}

}  // namespace hawser::bench

#endif  // HAWSER_TESTS_BENCH_DEFAULT_WORKLOAD_H_
