#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_ALARM_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_ALARM_H_

// Wakes a thread at a time that other threads can change without waking it.

#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>

namespace hawser {

// Threads: one thread calls Wait, and any thread the other methods.
class NuRaftAlarm {
 public:
  NuRaftAlarm() : timer_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)) {}
  ~NuRaftAlarm() {
    if (ok()) close(timer_);
  }
  NuRaftAlarm(const NuRaftAlarm&) = delete;
  NuRaftAlarm& operator=(const NuRaftAlarm&) = delete;

  // Returns false if the system had no file descriptor left.
  bool ok() const { return timer_ >= 0; }

  // Each of these methods replaces the previous time, even if that has passed unnoticed. `delay` is
  // less than a second.
  void RingAfter(std::chrono::nanoseconds delay) const {
    itimerspec time{};
    time.it_value.tv_nsec = delay.count();
    timerfd_settime(timer_, 0, &time, nullptr);
  }
  void Ring() const { RingAfter(std::chrono::nanoseconds(1)); }
  void Cancel() const { RingAfter(std::chrono::nanoseconds(0)); }

  // Returns when the alarm has rung.
  void Wait() const {
    uint64_t rings = 0;
    while (read(timer_, &rings, sizeof(rings)) < 0 && errno == EINTR) continue;
  }

 private:
  const int timer_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_ALARM_H_
