#ifndef HAWSER_BENCH_SUPPORT_PROCESS_H_
#define HAWSER_BENCH_SUPPORT_PROCESS_H_

// Starts child processes, which the kernel kills when the thread that started them exits. Reads the
// CPU time and the memory of processes.

#include <sys/resource.h>
#include <sys/types.h>

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace hawser::bench {

// Starts this program again with `arguments`, of which the first is the program's name, on `cores`
// (on any core if `cores` is empty). `fd` becomes file descriptor `child_fd` of the child; the
// child inherits no descriptor that is closed on exec. The caller must wait for the child.
absl::StatusOr<pid_t> StartSelf(const std::vector<std::string>& arguments,
                                const std::vector<int>& cores, int fd, int child_fd);

// Returns the CPU time in `usage`, in user mode and in the kernel.
double CpuSeconds(const rusage& usage);

// Returns the memory size that /proc/self/status has after `name`, such as "VmRSS:", in MiB.
// Returns 0 if there is none.
double StatusMib(absl::string_view name);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_PROCESS_H_
