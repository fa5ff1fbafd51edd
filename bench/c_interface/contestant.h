#ifndef HAWSER_BENCH_C_INTERFACE_CONTESTANT_H_
#define HAWSER_BENCH_C_INTERFACE_CONTESTANT_H_

// Contestant hawser_c: replication over the C interface, on which Go and Rust build.
//
// As in hawser_poll, the member's thread does everything. It borrows the records that have arrived,
// and passes those that they cause to hawser_send together.

#include <memory>

#include "bench/replication/contestant.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeCInterfaceLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeCInterfaceFollower(const Setup& setup, FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_C_INTERFACE_CONTESTANT_H_
