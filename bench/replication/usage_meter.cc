#include "bench/replication/usage_meter.h"

#include <linux/perf_event.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <fstream>

#include "bench/support/process.h"

namespace hawser::bench {
namespace {

constexpr char kTracepoint[] = "/sys/kernel/tracing/events/raw_syscalls/sys_enter/id";

}  // namespace

UsageMeter::~UsageMeter() {
  if (counter_fd_ >= 0) close(counter_fd_);
}

absl::Status UsageMeter::CountSystemCalls() {
  perf_event_attr event = {};
  event.size = sizeof(event);
  event.type = PERF_TYPE_TRACEPOINT;
  event.inherit = 1;
  if (!(std::ifstream(kTracepoint) >> event.config)) {
    return absl::FailedPreconditionError(
        "cannot count system calls: run 'mount -t tracefs none /sys/kernel/tracing' as root first");
  }
  counter_fd_ = static_cast<int>(syscall(SYS_perf_event_open, &event, /*pid=*/0, /*cpu=*/-1,
                                         /*group=*/-1, PERF_FLAG_FD_CLOEXEC));
  if (counter_fd_ < 0) return absl::ErrnoToStatus(errno, "cannot count system calls");
  return absl::OkStatus();
}

Usage UsageMeter::Read() const {
  rusage used = {};
  getrusage(RUSAGE_SELF, &used);
  Usage usage;
  usage.set_cpu_seconds(CpuSeconds(used));
  usage.set_context_switches(static_cast<double>(used.ru_nvcsw + used.ru_nivcsw));
  // ru_maxrss would include the memory of the process that started this one.
  usage.set_peak_memory_mib(StatusMib("VmHWM:"));
  uint64_t calls;
  if (counter_fd_ >= 0 && read(counter_fd_, &calls, sizeof(calls)) == sizeof(calls)) {
    usage.set_system_calls(static_cast<double>(calls));
  }
  return usage;
}

}  // namespace hawser::bench
