#include "transport/node/kernel_timer.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "base/check.h"
#include "base/clock.h"

namespace hawser {

bool KernelTimer::Open() {
  descriptor_ = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  return descriptor_ >= 0;
}

void KernelTimer::Close() {
  if (descriptor_ >= 0) close(std::exchange(descriptor_, -1));
}

void KernelTimer::Set(int64_t due_ns, int64_t period_ns) const {
  if (descriptor_ < 0) return;
  const auto split = [](int64_t ns) { return timespec{ns / (1000 * kMs), ns % (1000 * kMs)}; };
  itimerspec time{};
  // The time 0 would stop the timer.
  if (due_ns != kNever) time = {split(period_ns), split(std::max<int64_t>(due_ns, 1))};
  HAWSER_CHECK(timerfd_settime(descriptor_, TFD_TIMER_ABSTIME, &time, nullptr) == 0);
}

bool KernelTimer::Wait() const {
  uint64_t expiries = 0;
  return read(descriptor_, &expiries, sizeof(expiries)) >= 0;
}

}  // namespace hawser
