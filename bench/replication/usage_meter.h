#ifndef HAWSER_BENCH_REPLICATION_USAGE_METER_H_
#define HAWSER_BENCH_REPLICATION_USAGE_METER_H_

// Reads the resources that a process uses.

#include "absl/status/status.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// A UsageMeter reads the CPU time, the context switches and the peak memory of this process, and
// counts its system calls if wanted.
//
// There is one per member process.
//
// Threads: Read() may be called from any thread.
class UsageMeter {
 public:
  ~UsageMeter();

  // Counts the system calls of this thread, and of threads that it starts from now on. The kernel
  // then needs more time for each system call of any process.
  absl::Status CountSystemCalls();

  // Returns what all threads of the process have used, including threads that have exited.
  Usage Read() const;

 private:
  int counter_fd_ = -1;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_USAGE_METER_H_
