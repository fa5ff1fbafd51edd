#ifndef HAWSER_BENCH_BASELINES_BATCH_STREAM_H_
#define HAWSER_BENCH_BASELINES_BATCH_STREAM_H_

// Contestant grpc_batch: sends all raftpb messages that are ready as one message of a gRPC stream,
// as TiKV does. Batches form while a write is in progress; no message waits for a timer.

#include <memory>

#include "bench/replication/contestant.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeBatchLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeBatchFollower(const Setup& setup, FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_BATCH_STREAM_H_
