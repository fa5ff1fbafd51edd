#ifndef HAWSER_BENCH_BASELINES_LIBRARY_CONTESTANTS_H_
#define HAWSER_BENCH_BASELINES_LIBRARY_CONTESTANTS_H_

// The contestants that need gRPC's library or the C interface. CMake builds only those with gRPC's
// library, and only with HAWSER_BENCH_GRPC.

#include <string>
#include <vector>

#include "bench/replication/contestant.h"

namespace hawser::bench {

// Returns the contestants in the order of the results table.
std::vector<Contestant> LibraryContestants();

// Returns a description such as "gRPC 1.51.1, protobuf 3.21.12".
std::string BaselineLibraryVersions();

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_LIBRARY_CONTESTANTS_H_
