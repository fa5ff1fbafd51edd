#ifndef HAWSER_BASE_STDERR_WRITER_H_
#define HAWSER_BASE_STDERR_WRITER_H_

// StderrWriter writes log lines to stderr without blocking the thread that logs.

#include <sys/types.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/mutex.h"

namespace hawser {

// Queues log lines and writes them on a thread of its own, because stderr can be a pipe that nobody
// reads, a terminal that was stopped, or a file on a slow disk.
//
// Each process has one instance, which is never destroyed, because other threads can write at the
// end of main. Thread-safe.
class StderrWriter {
 public:
  // Returns the instance of this process.
  static StderrWriter* Get();

  // Queues a line, which must end with a newline. If too much is waiting, drops the line and counts
  // it; the count is written as soon as stderr takes lines again.
  void Write(const std::string& line);
  // Waits until everything is written, but at most for `patience`.
  void Flush(std::chrono::milliseconds patience);

 private:
  explicit StderrWriter(StderrWriter* of_parent);
  // Waits for lines and returns them.
  std::string Take();
  void Run();

  const pid_t process_;
  // The instance that a process has inherited from its parent. Its thread does not exist here.
  StderrWriter* const of_parent_;
  Mutex mu_;
  CondVar changed_;
  std::string waiting_ ABSL_GUARDED_BY(mu_);
  uint64_t dropped_ ABSL_GUARDED_BY(mu_) = 0;
  bool started_ ABSL_GUARDED_BY(mu_) = false;
  bool writing_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace hawser

#endif  // HAWSER_BASE_STDERR_WRITER_H_
