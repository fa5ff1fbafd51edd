#ifndef HAWSER_BASE_ONE_THREAD_H_
#define HAWSER_BASE_ONE_THREAD_H_

// Runs functions on a separate thread.

#include <chrono>
#include <csignal>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/mutex.h"

namespace hawser {

// Makes a write of this thread beyond RLIMIT_FSIZE only fail. Otherwise, SIGXFSZ would end the
// process, even a Go program, which survives that signal on its own threads.
inline void BlockFileSizeSignal() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGXFSZ);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

// Runs functions that may block, one after the other, on its own thread, which starts with the
// first function. The destructor waits until all functions have run. If the system has no thread
// left, the functions wait until a later one can start it, or the destructor runs them.
//
// Threads: executors can be used on any thread.
class OneThread {
 public:
  OneThread() = default;
  ~OneThread() {
    {
      MutexLock lock(&mu_);
      work_.emplace_back(nullptr);
      changed_.NotifyAll();
    }
    thread_.joinable() ? thread_.join() : Run();
  }
  OneThread(const OneThread&) = delete;
  OneThread& operator=(const OneThread&) = delete;

  using Work = absl::AnyInvocable<void() &&>;

  // Starts the thread unless it runs. Returns false if the system has no thread left.
  bool Start() {
    MutexLock lock(&mu_);
    return StartLocked();
  }
  bool started() {
    MutexLock lock(&mu_);
    return thread_.joinable();
  }
  // Returns a CallExecutor (transport/call.h), which must not be used after this object has gone.
  std::function<void(Work)> executor() {
    return [this](Work work) { Add(std::move(work)); };
  }
  // Waits until all functions have run. Returns false if this takes longer than `limit`.
  bool Wait(std::chrono::nanoseconds limit) {
    const auto done = std::make_shared<std::promise<void>>();
    Add([done] { done->set_value(); });
    return done->get_future().wait_for(limit) == std::future_status::ready;
  }

 private:
  bool StartLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    try {
      if (thread_.joinable()) return true;
      thread_ = std::thread([this] {
        BlockFileSizeSignal();
        Run();
      });
    } catch (const std::system_error&) {
      return false;
    }
    return true;
  }
  void Add(Work work) {
    MutexLock lock(&mu_);
    work_.push_back(std::move(work));
    StartLocked();
    changed_.NotifyAll();
  }
  Work Next() {
    MutexLock lock(&mu_);
    while (work_.empty()) changed_.Wait(&mu_);
    Work work = std::move(work_.front());
    work_.pop_front();
    return work;
  }
  void Run() {
    while (Work work = Next()) std::move(work)();
  }

  Mutex mu_;
  CondVar changed_;
  std::deque<Work> work_ ABSL_GUARDED_BY(mu_);  // nullptr ends the thread.
  // Is started with the lock. Only the destructor uses it without.
  std::thread thread_;
};

}  // namespace hawser

#endif  // HAWSER_BASE_ONE_THREAD_H_
