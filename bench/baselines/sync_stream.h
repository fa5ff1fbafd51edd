#ifndef HAWSER_BENCH_BASELINES_SYNC_STREAM_H_
#define HAWSER_BENCH_BASELINES_SYNC_STREAM_H_

// Contestants grpc_sync and grpc_sync_hint: send raftpb messages over gRPC's synchronous streams.
//
// The leader has one reader thread per stream. The thread whose response commits an entry sends the
// next appends to all followers. A follower has one thread, which reads and responds. In
// grpc_sync_hint, a write sets buffer_hint if the next message for the same stream is ready, so
// that gRPC can combine several messages in one system call. Followers do not set the hint, because
// the synchronous API does not report whether another message is waiting.

#include <memory>

#include "bench/replication/contestant.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeSyncLeader(const Setup& setup, FailFn fail);
std::unique_ptr<LeaderSide> MakeSyncHintLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeSyncFollower(const Setup& setup, FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_SYNC_STREAM_H_
