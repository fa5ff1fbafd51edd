#ifndef HAWSER_BENCH_BASELINES_CALLBACK_STREAM_H_
#define HAWSER_BENCH_BASELINES_CALLBACK_STREAM_H_

// Contestant grpc_callback: sends raftpb messages over streams of gRPC's callback API.
//
// All work is done on gRPC's threads. The callback for a response sends the next appends, and the
// callback for a completed write starts the next write. Each side has one read and at most one
// write in progress.

#include <memory>

#include "bench/replication/contestant.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeCallbackLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeCallbackFollower(const Setup& setup, FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_CALLBACK_STREAM_H_
