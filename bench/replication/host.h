#ifndef HAWSER_BENCH_REPLICATION_HOST_H_
#define HAWSER_BENCH_REPLICATION_HOST_H_

// Describes the machine and the build, and reads the load of the machine from the kernel.

#include <ctime>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// Describes this machine and this program.
Host DescribeHost();

// Returns the commit of the work tree in which `bazel run` was started, or of the current
// directory, with the suffix "-dirty" if there are uncommitted changes. Returns "unknown" if that
// is not a work tree of this project.
std::string WorkTreeCommit();

// Returns true if the build is optimized and has neither assertions nor a sanitizer.
bool IsOptimizedBuild();

// Returns the time in UTC, such as "2026-01-31T12:00:00Z".
std::string DateNow();

// Returns the CPU clocks of the processes whose names begin with `prefix`.
std::vector<clockid_t> CpuClocksOfProcesses(absl::string_view prefix);

// Returns the CPU time that all cores together have spent working since boot, including stolen
// time, with a resolution of 10 ms. Returns 0 if the kernel does not report it.
//
// Leaves out the kernel's ksoftirqd threads, unless a container hides them. They deliver some of a
// benchmark's own packets, which would look like the work of other programs. Their work on the
// packets of other programs therefore goes unnoticed.
double HostBusySeconds();

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_HOST_H_
