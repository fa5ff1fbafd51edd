#include "base/file_times.h"

#include <sys/mman.h>
#include <unistd.h>

#include <ctime>

#include "absl/time/clock.h"

namespace hawser {
namespace {

absl::Time TimeOfClock(clockid_t clock) {
  timespec now = {};
  clock_gettime(clock, &now);
  return absl::TimeFromTimespec(now);
}

}  // namespace

bool IsSameContent(const struct stat& a, const struct stat& b) {
  return a.st_dev == b.st_dev && a.st_ino == b.st_ino && a.st_size == b.st_size &&
         a.st_mtim.tv_sec == b.st_mtim.tv_sec && a.st_mtim.tv_nsec == b.st_mtim.tv_nsec;
}

bool IsJustWritten(const struct stat& state) {
  return absl::TimeFromTimespec(state.st_mtim) >= TimeOfClock(CLOCK_REALTIME_COARSE);
}

absl::Time SeparateFileTimes() {
  // The pauses add up to more than two of the longest ticks, so the result also holds if the file
  // cannot be created.
  constexpr int kAttempts = 100;
  constexpr absl::Duration kPause = absl::Microseconds(250);
  const absl::Time now = TimeOfClock(CLOCK_REALTIME);
  // File times never go back. Since Linux 6.13, a change gets an exact time if the time of the file
  // has been read.
  const int fd = memfd_create("hawser-time", MFD_CLOEXEC);
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    struct stat state = {};
    if (fstat(fd, &state) == 0 && futimens(fd, nullptr) == 0 && fstat(fd, &state) == 0 &&
        absl::TimeFromTimespec(state.st_mtim) > now) {
      break;
    }
    absl::SleepFor(kPause);
  }
  if (fd >= 0) close(fd);
  return now;
}

}  // namespace hawser
