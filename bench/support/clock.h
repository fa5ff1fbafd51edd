#ifndef HAWSER_BENCH_SUPPORT_CLOCK_H_
#define HAWSER_BENCH_SUPPORT_CLOCK_H_

// The clock of the benchmarks. All contestants use it, so a reading costs each of them the same.

#include <cstdint>
#include <ctime>

namespace hawser::bench {

// Returns the time of CLOCK_MONOTONIC in nanoseconds.
inline int64_t NowNs() {
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_CLOCK_H_
