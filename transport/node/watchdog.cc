#include "transport/node/watchdog.h"

#include <pthread.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "transport/stream/turn.h"

namespace hawser {

Watchdog::~Watchdog() {
  Stop();
  if (timer_ >= 0) close(timer_);
}

bool Watchdog::Start(std::function<bool()> on_late) {
  timer_ = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  if (timer_ < 0) return false;
  OneThread& thread = thread_.emplace();
  if (!thread.Start()) {
    close(std::exchange(timer_, -1));
    return false;
  }
  thread.executor()([this, on_late = std::move(on_late)] { Run(on_late); });
  return true;
}

void Watchdog::Stop() {
  stopped_.store(true);
  Set(/*due_ns=*/1);
  thread_.reset();
}

void Watchdog::Set(int64_t due_ns) const {
  if (timer_ < 0) return;
  constexpr int64_t kSecondNs = 1000 * kMs;
  itimerspec time{};
  if (due_ns != kNever) time = {{0, Turn::kBeatNs}, {due_ns / kSecondNs, due_ns % kSecondNs}};
  HAWSER_CHECK(timerfd_settime(timer_, TFD_TIMER_ABSTIME, &time, nullptr) == 0);
}

void Watchdog::Run(const std::function<bool()>& on_late) const {
  constexpr int kAttemptsMax = 10;
  // The event loop waits while `on_late` runs, so no signal handler may pause this thread.
  sigset_t deferred;
  sigfillset(&deferred);
  for (const int caused : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGTRAP}) {
    sigdelset(&deferred, caused);
  }
  pthread_sigmask(SIG_BLOCK, &deferred, nullptr);
  while (!stopped_.load()) {
    uint64_t expiries = 0;
    if (read(timer_, &expiries, sizeof(expiries)) < 0) continue;
    for (int attempt = 0; attempt < kAttemptsMax && !stopped_.load() && !on_late(); ++attempt) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
}

}  // namespace hawser
