#ifndef HAWSER_TRANSPORT_NODE_WATCHDOG_H_
#define HAWSER_TRANSPORT_NODE_WATCHDOG_H_

// Watchdog runs a function on a thread of its own while the event loop is late.

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>

#include "base/one_thread.h"
#include "transport/node/kernel_timer.h"

namespace hawser {

// A thread that sleeps on a timer of the kernel. An event loop that is on time moves the timer
// before it expires, so the thread never wakes up.
//
// A Transport has one instance. Set may be called on any thread, one at a time.
class Watchdog {
 public:
  Watchdog() = default;
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  // Starts the thread. `on_late` returns false to be called again a moment later. Returns false if
  // the system has no thread or descriptor left; Set then has no effect.
  bool Start(std::function<bool()> on_late);
  // Ends the thread. REQUIRES: no thread other than the watchdog's own calls Set meanwhile.
  void Stop();
  // Makes the thread call its function at `due_ns` of the monotonic clock, and then once per beat.
  // kNever ends the calls.
  void Set(int64_t due_ns) const;

 private:
  void Run(const std::function<bool()>& on_late) const;

  KernelTimer timer_;
  std::atomic<bool> stopped_{false};
  std::optional<OneThread> thread_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_WATCHDOG_H_
