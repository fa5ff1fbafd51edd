#ifndef HAWSER_BENCH_SUPPORT_COMMAND_LINE_H_
#define HAWSER_BENCH_SUPPORT_COMMAND_LINE_H_

// Parses the command line of a benchmark.

#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace hawser::bench {

// Parses the flags and returns the command line, with the content of each --flagfile in its place.
// Prints an error and exits with status 1 if there are arguments that are not flags. `usage` is the
// first text of --help.
//
// Also turns off the search for lock cycles that Debian's Abseil makes whenever a mutex is locked.
// gRPC uses Abseil's mutexes, and would be slower than elsewhere.
std::vector<std::string> ParseFlagsOrExit(int argc, char** argv, absl::string_view usage);

// Returns the names of the flags in a command line.
std::set<std::string> FlagNames(const std::vector<std::string>& command);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_COMMAND_LINE_H_
