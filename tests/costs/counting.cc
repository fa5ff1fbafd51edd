#include "tests/costs/counting.h"

#include <sys/epoll.h>
#include <valgrind/callgrind.h>

#include <atomic>
#include <ctime>
#include <optional>

#include "absl/time/clock.h"

namespace lockstep {
namespace {

constexpr int64_t kNsPerSecond = 1'000'000'000;

// Years ahead of the kernel's clock, so that no timer of the kernel expires.
std::atomic<int64_t> now_ns{200'000'000 * kNsPerSecond};
std::atomic<uint64_t> clock_reads{0};

thread_local bool is_counted = false;
thread_local LoopGate* gate = nullptr;
thread_local std::optional<Counting> counting_behind_gate;

int64_t ReadClock() {
  if (is_counted) ++clock_reads;
  return now_ns;
}

}  // namespace

void AdvanceClock(int64_t ns) { now_ns += ns; }

uint64_t TakeClockReads() { return clock_reads.exchange(0); }

Counting::Counting(bool on) : on_(on) {
  if (!on_) return;
  is_counted = true;
  CALLGRIND_TOGGLE_COLLECT;
}

Counting::~Counting() {
  if (!on_) return;
  CALLGRIND_TOGGLE_COLLECT;
  is_counted = false;
}

void LoopGate::Attach() { gate = this; }

void LoopGate::RunUntilIdle(bool counted) {
  std::unique_lock<std::mutex> lock(mutex_);
  changed_.wait(lock, [this] { return waiting_; });
  waiting_ = false;
  counted_ = counted;
  changed_.notify_all();
  changed_.wait(lock, [this] { return waiting_; });
}

void LoopGate::Pass() {
  counting_behind_gate.reset();
  std::unique_lock<std::mutex> lock(mutex_);
  waiting_ = true;
  changed_.notify_all();
  changed_.wait(lock, [this] { return !waiting_; });
  const bool counted = counted_;
  lock.unlock();
  counting_behind_gate.emplace(counted);
}

}  // namespace lockstep

extern "C" int clock_gettime(clockid_t, timespec* time) noexcept {
  const int64_t ns = lockstep::ReadClock();
  *time = {ns / lockstep::kNsPerSecond, ns % lockstep::kNsPerSecond};
  return 0;
}

extern "C" int epoll_wait(int epoll, epoll_event* events, int events_max, int timeout_ms) {
  if (lockstep::gate != nullptr && timeout_ms != 0) {
    lockstep::gate->Pass();
    timeout_ms = 0;  // The other members have sent everything before they opened the gate.
  }
  return epoll_pwait(epoll, events, events_max, timeout_ms, nullptr);
}

// Abseil would read the processor's cycle counter.
absl::Time absl::Now() { return absl::FromUnixNanos(lockstep::ReadClock()); }
