#ifndef HAWSER_BENCH_SUPPORT_PROCESS_H_
#define HAWSER_BENCH_SUPPORT_PROCESS_H_

// Starts child processes, which the kernel kills when the thread that started them exits. Reads the
// CPU time and the memory of processes.

#include <sys/resource.h>
#include <sys/types.h>

#include <functional>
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

// Runs `work` in a child process, which exits with status 0 if `work` returns true. The caller must
// call ExitedWell().
// REQUIRES: the process has one thread.
pid_t Fork(const std::function<bool()>& work);

// Waits until a child exits. Returns true if its status is 0. Adds its CPU time to `cpu_seconds` if
// that is not null.
bool ExitedWell(pid_t pid, double* cpu_seconds = nullptr);

// Returns the CPU time in `usage`, in user mode and in the kernel.
double CpuSeconds(const rusage& usage);

// Returns the memory size that /proc/self/status has after `name`, such as "VmRSS:", in MiB.
// Returns 0 if there is none.
double StatusMib(absl::string_view name);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_PROCESS_H_
