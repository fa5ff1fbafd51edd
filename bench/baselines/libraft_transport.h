#ifndef HAWSER_BENCH_BASELINES_LIBRAFT_TRANSPORT_H_
#define HAWSER_BENCH_BASELINES_LIBRAFT_TRANSPORT_H_

// Contestant libraft: the TCP transport and the message format of C-Raft.
//
// C-Raft's log and its elections are not used. The member's thread runs the event loop, as in
// hawser_poll. C-Raft uses two connections between two members, one for each direction, and
// supports only IPv4.

#include <memory>

#include "bench/replication/contestant.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeLibraftLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeLibraftFollower(const Setup& setup, FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_LIBRAFT_TRANSPORT_H_
