#ifndef HAWSER_BENCH_REPLICATION_CONTESTANTS_H_
#define HAWSER_BENCH_REPLICATION_CONTESTANTS_H_

// The list of all contestants.

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "bench/replication/contestant.h"

namespace hawser::bench {

// Returns all contestants in the order of the results table.
const std::vector<Contestant>& AllContestants();

// Returns the help of --contestants, with a line for each contestant.
std::string ContestantsHelp();

// Returns nullptr if no contestant has this name.
const Contestant* FindContestant(absl::string_view name);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_CONTESTANTS_H_
