#ifndef HAWSER_BENCH_BASELINES_RAFTPB_MESSAGES_H_
#define HAWSER_BENCH_BASELINES_RAFTPB_MESSAGES_H_

// The raftpb messages of the gRPC baseline. They are created once; afterwards only their indexes
// change and, if entries have random sizes, the data. Fields that are not needed are not set.

#include <cstdint>

#include "bench/replication/replica_follower.h"
#include "bench/replication/replica_leader.h"
#include "bench/support/workload.h"
#include "raftpb/hawser_raftpb.pb.h"

namespace hawser::bench {

// Returns an append for `follower` with entries and their data, but without indexes.
raftpb::Message MakeAppend(const Workload& workload, int follower);

// Sets the indexes in `append` to those of `range`, and the data of the entries if `sizes` demands
// it.
void SetRange(const AppendRange& range, const EntrySizes& sizes, raftpb::Message* append);

// Returns a response from `node` without an index.
raftpb::Message MakeAppResp(uint64_t node);

// Passes a received append to `follower` and returns its verdict.
ReplicaFollower::Verdict Receive(const raftpb::Message& append, ReplicaFollower* follower);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_RAFTPB_MESSAGES_H_
