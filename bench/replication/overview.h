#ifndef HAWSER_BENCH_REPLICATION_OVERVIEW_H_
#define HAWSER_BENCH_REPLICATION_OVERVIEW_H_

// The workloads of --overview.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/replication/replicate_options.h"

namespace hawser::bench {

// Returns the options of each row. A row has one workload each for Hawser, plain TCP and etcd's
// formats, in this order. The rows that need two cores are missing if the machine has only one.
// `command` is the command line from which `flags` were read. Returns an error if it has a flag
// that would change a workload.
absl::StatusOr<std::vector<ReplicateOptions>> PlanOverview(const std::vector<std::string>& command,
                                                           ReplicateFlags flags,
                                                           const Machine& machine);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_OVERVIEW_H_
