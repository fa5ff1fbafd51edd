#ifndef HAWSER_BENCH_LIBRAFT_COMMIT_CLUSTER_H_
#define HAWSER_BENCH_LIBRAFT_COMMIT_CLUSTER_H_

// Runs three libraft servers, each in its own process.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/libraft/commit_member.h"
#include "bench/support/placement.h"

namespace hawser::bench {

// Starts this program three times, with `arguments` and the flags of each server (--member,
// --addresses, --directory). Waits for the leader's result and kills the servers. They keep their
// logs below `directory` while they run.
absl::StatusOr<CommitResult> RunCommitCluster(const std::vector<std::string>& arguments,
                                              Placement placement, const std::string& directory);

// Writes the result of a server to stdout, from where RunCommitCluster() reads it.
void TellCommitResult(const CommitResult& result);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_LIBRAFT_COMMIT_CLUSTER_H_
