#ifndef HAWSER_BASE_ONE_THREAD_H_
#define HAWSER_BASE_ONE_THREAD_H_

// Runs functions on a separate thread.

#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/mutex.h"

namespace hawser {

// Runs functions that may block, one after the other, on its own thread, which starts with the
// first function. The destructor waits until all functions have run.
//
// Threads: executors can be used on any thread.
class OneThread {
 public:
  OneThread() = default;
  ~OneThread() {
    if (!thread_.joinable()) return;
    Add(nullptr);
    thread_.join();
  }
  OneThread(const OneThread&) = delete;
  OneThread& operator=(const OneThread&) = delete;

  using Work = absl::AnyInvocable<void() &&>;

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
  // Adds a function. nullptr ends the thread.
  void Add(Work work) {
    MutexLock lock(&mu_);
    work_.push_back(std::move(work));
    if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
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
  std::deque<Work> work_ ABSL_GUARDED_BY(mu_);
  // Add starts it with the lock. Only the destructor uses it without.
  std::thread thread_;
};

}  // namespace hawser

#endif  // HAWSER_BASE_ONE_THREAD_H_
