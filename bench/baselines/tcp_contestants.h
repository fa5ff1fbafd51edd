#ifndef HAWSER_BENCH_BASELINES_TCP_CONTESTANTS_H_
#define HAWSER_BENCH_BASELINES_TCP_CONTESTANTS_H_

// Contestants tcp, tcp_poll, tcp_short and etcd: replication over plain TCP and epoll.
//
// tcp uses threads like contestant hawser: a separate thread receives, replicates and sends.
// The others use threads like hawser_poll: the member's thread does everything. tcp_merged
// has the factories of tcp, and differs by MergesRuns(). tcp_network has a Ready loop, and
// tcp_merged_network differs from it in the same way.

#include <memory>

#include "bench/replication/contestant.h"
#include "bench/replication/ready_loop.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeTcpLeader(const Setup& setup, FailFn fail);
std::unique_ptr<LeaderSide> MakeTcpPollLeader(const Setup& setup, FailFn fail);
std::unique_ptr<LeaderSide> MakeTcpShortLeader(const Setup& setup, FailFn fail);
std::unique_ptr<LeaderSide> MakeEtcdLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeTcpFollower(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeTcpPollFollower(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeTcpShortFollower(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeEtcdFollower(const Setup& setup, FailFn fail);
std::unique_ptr<ReadyNetwork> MakeTcpNetwork(const Setup& setup, ReadyNetwork::Step step,
                                             FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_TCP_CONTESTANTS_H_
