// Holds the timers of the process (HoldTimers).

#include <sys/timerfd.h>

#include <map>
#include <mutex>

#include "bench/card/card.h"
#include "bench/card/counts.h"
#include "bench/card/fabric.h"
#include "bench/card/interpose.h"

namespace hawser::card {
namespace {

struct HeldTimer {
  int flags;
  itimerspec time;
};

std::mutex mutex;

// Returns the timers by their descriptors. REQUIRES: `mutex` is locked.
std::map<int, HeldTimer>& HeldTimers() {
  static auto* const timers = new std::map<int, HeldTimer>;
  return *timers;
}

}  // namespace

extern "C" int timerfd_settime(int fd, int flags, const itimerspec* time,
                               itimerspec* before) noexcept {
  Count(kSystemCalls);
  const std::lock_guard<std::mutex> lock(mutex);
  if (Fabric::Get() == nullptr || Fabric::Get()->switches().timers_held == 0) {
    return HAWSER_NEXT(timerfd_settime)(fd, flags, time, before);
  }
  HeldTimers()[fd] = {flags, *time};
  const itimerspec never = {};
  return HAWSER_NEXT(timerfd_settime)(fd, 0, &never, before);
}

void HoldTimers(bool hold) {
  const std::lock_guard<std::mutex> lock(mutex);
  Fabric::Get()->switches().timers_held = hold ? 1 : 0;
  if (hold) return;
  for (const auto& [fd, timer] : HeldTimers()) {
    HAWSER_NEXT(timerfd_settime)(fd, timer.flags, &timer.time, nullptr);
  }
  HeldTimers().clear();
}

}  // namespace hawser::card
