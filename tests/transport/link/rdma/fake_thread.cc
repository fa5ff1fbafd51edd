// Simulates a thread for slow calls, and calls that take long.

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <thread>
#include <utility>

#include "base/check.h"
#include "tests/transport/link/rdma/fake_nic.h"

namespace hawser {

void FakeNic::TakeTime() {
  constexpr int64_t kSlowNs = 5000 * int64_t{1000000};
  if (calls_until_slow_ == 0 || --calls_until_slow_ != 0) return;
  slowed_ = true;
  if (thread_ns_ == nullptr) return fabric_->RunFor(kSlowNs);
  *thread_ns_ += kSlowNs;
}

// A function for a FakeThread.
struct FakeTask {
  explicit FakeTask(DeviceCalls::Work function) : work(std::move(function)) { added.store(true); }

  DeviceCalls::Work work;  // Empty to end the thread.
  std::atomic<bool> added{false};
};

namespace {

// Runs the tasks in `*next` on a real thread, and sets `*next` to nullptr after each one.
//
// The accesses to `*next` do not synchronize the threads. Reading FakeTask::added does: what
// happened before a task was added happens before it runs. This is all that a thread with a queue
// guarantees.
void RunTasks(std::atomic<FakeTask*>* next) {
  while (true) {
    std::unique_ptr<FakeTask> task(next->load(std::memory_order_relaxed));
    if (task == nullptr) {
      std::this_thread::yield();
      continue;
    }
    HAWSER_CHECK(task->added.load());
    const bool ends = !task->work;
    if (!ends) std::move(task->work)();
    task.reset();
    next->store(nullptr, std::memory_order_relaxed);
    if (ends) return;
  }
}

}  // namespace

// Runs functions in virtual time.
class FakeThread final : public DeviceCalls::Thread {
 public:
  explicit FakeThread(FakeNic* nic) : nic_(nic) {}
  ~FakeThread() override {
    while (!tasks_.empty()) RunFirst();
    if (!thread_.joinable()) return;
    RunOnThread(std::make_unique<FakeTask>(nullptr));
    thread_.join();
  }

  void Run(DeviceCalls::Work work) override {
    if (nic_->fabric_->options.real_threads && !thread_.joinable()) {
      thread_ = std::thread(RunTasks, &next_);
    }
    tasks_.push_back(std::make_unique<FakeTask>(std::move(work)));
    if (tasks_.size() == 1) Schedule();
  }
  bool Wait(int64_t limit_ns) override {
    FakeFabric* const fabric = nic_->fabric_;
    const int64_t until_ns = fabric->now_ns() + limit_ns;
    fabric->RunFor(0);
    while (!tasks_.empty() || free_ns_ > fabric->now_ns()) {
      // Sanitizers report real threads that never end.
      if (fabric->now_ns() >= until_ns && !thread_.joinable()) return false;
      fabric->RunFor(1000000);
    }
    return true;
  }

 private:
  void Schedule() {
    const int64_t at_ns = std::max(nic_->fabric_->now_ns(), free_ns_);
    nic_->fabric_->At(at_ns, [this, here = std::weak_ptr<bool>(alive_)] {
      if (here.expired()) return;
      RunFirst();
      if (!tasks_.empty()) Schedule();
    });
  }
  void RunFirst() {
    int64_t takes_ns = 0;
    int64_t* const outer_ns = std::exchange(nic_->thread_ns_, &takes_ns);
    std::unique_ptr<FakeTask> task = std::move(tasks_.front());
    tasks_.pop_front();
    if (thread_.joinable()) {
      RunOnThread(std::move(task));
    } else {
      std::move(task->work)();
    }
    nic_->thread_ns_ = outer_ns;
    free_ns_ = nic_->fabric_->now_ns() + takes_ns;
  }
  // Waits until the thread has run `task`.
  void RunOnThread(std::unique_ptr<FakeTask> task) {
    next_.store(task.release(), std::memory_order_relaxed);
    while (next_.load(std::memory_order_relaxed) != nullptr) std::this_thread::yield();
  }

  FakeNic* const nic_;
  std::deque<std::unique_ptr<FakeTask>> tasks_;
  int64_t free_ns_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::thread thread_;
  std::atomic<FakeTask*> next_{nullptr};
};

std::unique_ptr<DeviceCalls::Thread> FakeNic::StartThread() {
  return std::make_unique<FakeThread>(this);
}

}  // namespace hawser
