#ifndef HAWSER_TRANSPORT_NODE_EVENT_COUNT_H_
#define HAWSER_TRANSPORT_NODE_EVENT_COUNT_H_

// EventCount lets threads sleep until something has changed.

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <cstdint>
#include <ctime>

#include "base/clock.h"

namespace hawser {

// Like a condition variable, but Notify takes no lock, so that a signal handler can call it. A
// waiter reads count(), then checks its condition, and then passes that count to Wait.
// Thread-safe.
class EventCount {
 public:
  uint32_t count() const { return count_.load(); }
  bool has_waiters() const { return waiters_.load() > 0; }

  // Sleeps for at most `timeout_ns`, unless Notify was called since count() was `seen`. Can also
  // return earlier.
  void Wait(uint32_t seen, int64_t timeout_ns) {
    const timespec timeout = {timeout_ns / (1000 * kMs), timeout_ns % (1000 * kMs)};
    ++waiters_;
    syscall(SYS_futex, &count_, FUTEX_WAIT_PRIVATE, seen, &timeout);
    --waiters_;
  }

  void Notify() {
    ++count_;
    if (has_waiters()) syscall(SYS_futex, &count_, FUTEX_WAKE_PRIVATE, INT_MAX);
  }

 private:
  std::atomic<uint32_t> count_{0};
  std::atomic<int> waiters_{0};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_EVENT_COUNT_H_
