#ifndef HAWSER_BENCH_BASELINES_BATCH_STREAM_H_
#define HAWSER_BENCH_BASELINES_BATCH_STREAM_H_

// Contestant grpc_batch: sends all raftpb messages that are ready as one message of a gRPC stream,
// as TiKV does. Batches form while a write is in progress; no message waits for a timer.
// Contestant grpc_batch_network sends the messages of a Ready loop in the same way.

#include <memory>

#include "bench/replication/contestant.h"
#include "bench/replication/ready_loop.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeBatchLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeBatchFollower(const Setup& setup, FailFn fail);
std::unique_ptr<ReadyNetwork> MakeBatchNetwork(const Setup& setup, ReadyNetwork::Step step,
                                               FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_BATCH_STREAM_H_
