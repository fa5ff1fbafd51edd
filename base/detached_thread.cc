#include "base/detached_thread.h"

#include <pthread.h>

#include <cstddef>
#include <deque>
#include <memory>
#include <utility>

#include "base/large_blocks.h"
#include "base/mutex.h"
#include "base/one_thread.h"

namespace hawser {
namespace {

using Work = absl::AnyInvocable<void() &&>;

// Returns the size of the stack that the application's own threads get. Its code runs on detached
// threads as well.
size_t DefaultStackBytes() {
  pthread_attr_t defaults;
  pthread_attr_init(&defaults);
  size_t bytes = 0;
  pthread_attr_getstacksize(&defaults, &bytes);
  pthread_attr_destroy(&defaults);
  return bytes;
}

// The functions that wait. The executors and the thread share one instance. Thread-safe.
class WorkQueue : public std::enable_shared_from_this<WorkQueue> {
 public:
  void Add(Work work) {
    MutexLock lock(&mu_);
    started_ = started_ || Start();
    if (!started_) return;
    work_.push_back(std::move(work));
    changed_.NotifyAll();
  }
  // Makes the thread end when no function is left.
  void Close() {
    MutexLock lock(&mu_);
    closed_ = true;
    changed_.NotifyAll();
  }

 private:
  // Returns false if the system has no thread left. std::thread would throw an exception.
  bool Start() {
    auto* const self = new std::shared_ptr<WorkQueue>(shared_from_this());
    pthread_t thread;
    if (!CanMapMemory(DefaultStackBytes()) || pthread_create(&thread, nullptr, &Run, self) != 0) {
      delete self;
      return false;
    }
    pthread_detach(thread);
    return true;
  }
  static void* Run(void* argument) {
    const std::unique_ptr<std::shared_ptr<WorkQueue>> self(
        static_cast<std::shared_ptr<WorkQueue>*>(argument));
    BlockFileSizeSignal();
    while (Work work = (*self)->Next()) std::move(work)();
    return nullptr;
  }
  // Returns nullptr if the thread must end.
  Work Next() {
    MutexLock lock(&mu_);
    while (work_.empty() && !closed_) changed_.Wait(&mu_);
    if (work_.empty()) return nullptr;
    Work work = std::move(work_.front());
    work_.pop_front();
    return work;
  }

  Mutex mu_;
  CondVar changed_;
  std::deque<Work> work_ ABSL_GUARDED_BY(mu_);
  bool started_ ABSL_GUARDED_BY(mu_) = false;
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace

std::function<void(Work)> DetachedThread() {
  const auto queue = std::make_shared<WorkQueue>();
  // Only the executors share this pointer, so the last of them closes the queue.
  const std::shared_ptr<WorkQueue> open(queue.get(), [queue](WorkQueue*) { queue->Close(); });
  return [open](Work work) {
    // `work` can destroy this executor before Add has returned.
    const std::shared_ptr<WorkQueue> used = open->shared_from_this();
    used->Add(std::move(work));
  };
}

}  // namespace hawser
