#ifndef HAWSER_BASE_FILE_TIMES_H_
#define HAWSER_BASE_FILE_TIMES_H_

// Lets the times of a file show whether it has changed.

#include <sys/stat.h>

#include "absl/time/time.h"

namespace hawser {

// Returns true if two results of stat show the same file, which was not written in between.
bool IsSameContent(const struct stat& a, const struct stat& b);

// Returns true if a file was written so lately that another write could get the same time. The
// clock of file times advances only with the kernel's ticks.
bool IsJustWritten(const struct stat& state);

// Returns a time that is not before that of any earlier change of a file, and is before that of
// each later change. Before Linux 6.13, waits for the kernel's next tick, which takes milliseconds.
absl::Time SeparateFileTimes();

}  // namespace hawser

#endif  // HAWSER_BASE_FILE_TIMES_H_
