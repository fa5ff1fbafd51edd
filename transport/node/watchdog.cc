#include "transport/node/watchdog.h"

#include <pthread.h>

#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

#include "transport/stream/turn.h"

namespace hawser {

Watchdog::~Watchdog() { Stop(); }

bool Watchdog::Start(std::function<bool()> on_late) {
  if (!timer_.Open()) return false;
  OneThread& thread = thread_.emplace();
  if (!thread.Start()) {
    timer_.Close();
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

void Watchdog::Set(int64_t due_ns) const { timer_.Set(due_ns, Turn::kBeatNs); }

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
    if (!timer_.Wait()) continue;
    for (int attempt = 0; attempt < kAttemptsMax && !stopped_.load() && !on_late(); ++attempt) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
}

}  // namespace hawser
