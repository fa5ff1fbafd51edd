#ifndef HAWSER_BENCH_RDMA_LIBRARIES_MARKS_H_
#define HAWSER_BENCH_RDMA_LIBRARIES_MARKS_H_

// The addresses that a program in the virtual machine calls to control counter_plugin.cc.

#include <cstdint>

namespace hawser::bench {

inline constexpr uint64_t kStartMark = 0x4a00'0000'0000;
inline constexpr uint64_t kStopMark = kStartMark + 64;

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_RDMA_LIBRARIES_MARKS_H_
