#include "tools/card/timers.h"

#include <sys/timerfd.h>

#include <atomic>
#include <cstdint>

#include "tools/card/card.h"
#include "tools/card/counts.h"
#include "tools/card/fabric.h"
#include "tools/card/interpose.h"

namespace hawser::card {
namespace {

constexpr int64_t kSecondNs = 1'000'000'000;

// A held timer. There is no lock and no allocation here, because allocators read the clock, too.
struct Timer {
  std::atomic<int> fd;          // 0 if the place was never used.
  std::atomic<int64_t> due_ns;  // 0 if the timer is not held.
};

Timer timers[256];

int64_t NsOf(const timespec& time) { return int64_t{time.tv_sec} * kSecondNs + time.tv_nsec; }

// Returns the place of a descriptor, or nullptr if there is none. With `add`, takes a free one.
Timer* Find(int fd, bool add) {
  for (Timer& timer : timers) {
    int found = timer.fd;
    if (found == 0 && (!add || timer.fd.compare_exchange_strong(found, fd))) {
      return add ? &timer : nullptr;
    }
    if (found == fd) return &timer;
  }
  return nullptr;
}

// Starts the held timers that are due at `ns`.
void ReleaseUpTo(int64_t ns) {
  for (Timer& timer : timers) {
    if (timer.fd == 0) return;
    int64_t due_ns = timer.due_ns;
    if (due_ns == 0 || due_ns > ns || !timer.due_ns.compare_exchange_strong(due_ns, 0)) continue;
    const itimerspec time = {{}, {due_ns / kSecondNs, due_ns % kSecondNs}};
    HAWSER_NEXT(timerfd_settime)(timer.fd, TFD_TIMER_ABSTIME, &time, nullptr);
  }
}

bool AreHeld() { return Fabric::Get() != nullptr && Fabric::Get()->switches().timers_held != 0; }

}  // namespace

extern "C" int timerfd_settime(int fd, int flags, const itimerspec* time,
                               itimerspec* before) noexcept {
  Count(kSystemCalls);
  const bool holds = AreHeld() && flags == TFD_TIMER_ABSTIME && NsOf(time->it_interval) == 0;
  Timer* const timer = Find(fd, /*add=*/holds);
  if (timer != nullptr) timer->due_ns = 0;
  if (timer == nullptr || !holds) return HAWSER_NEXT(timerfd_settime)(fd, flags, time, before);
  const itimerspec disarmed = {};
  if (HAWSER_NEXT(timerfd_settime)(fd, 0, &disarmed, before) != 0) return -1;
  timer->due_ns = NsOf(time->it_value);
  // The time can have been read before, and the hold can have ended meanwhile.
  ReleaseUpTo(AreHeld() ? NowNs() : INT64_MAX);
  return 0;
}

void ReleaseDueTimers(const timespec& now) { ReleaseUpTo(NsOf(now)); }

void HoldTimers(bool hold) {
  Fabric::Get()->switches().timers_held = hold ? 1 : 0;
  if (!hold) ReleaseUpTo(INT64_MAX);
}

}  // namespace hawser::card
