#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_TIMERS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_TIMERS_H_

// Runs NuRaft's timers.

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <exception>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <list>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internals.h"
#include "base/log.h"

namespace hawser {

using NuRaftWork = absl::AnyInvocable<void() &&>;

// The reason of an operation that has failed because a thread could not be started.
inline constexpr char kNuRaftNoThread[] = "the system cannot start another thread";

// A task for NuRaftTimers that calls a function.
class NuRaftTask final : public ::nuraft::delayed_task {
 public:
  explicit NuRaftTask(std::function<void()> function) : function_(std::move(function)) {}

 private:
  void exec() override { function_(); }

  const std::function<void()> function_;
};

// Runs tasks on its own thread, one at a time, when their time has come. Each NuRaftTransport is
// one, and so is each of its groups. Without a thread, the tasks wait until StartTimers succeeds.
//
// Threads: every method can be called on any thread, except that a task must not call StopTimers.
class NuRaftTimers : public ::nuraft::delayed_task_scheduler {
 public:
  NuRaftTimers() { StartTimers(); }
  ~NuRaftTimers() override { StopTimers(); }

  // Runs `task` once, after `milliseconds`. If the task is already scheduled, its time changes.
  void schedule(::nuraft::ptr<::nuraft::delayed_task>& task, int32_t milliseconds) override {
    const Clock::time_point due = Clock::now() + std::chrono::milliseconds(milliseconds);
    task->reset();
    const std::lock_guard<std::mutex> lock(mu_);
    if (stopped_) return;
    const auto found = Find(task);
    if (found == entries_.end()) {
      entries_.push_back({due, task});
    } else {
      found->due = due;
    }
    if (due < wake_) changed_.notify_one();
  }

  // Names the server whose heartbeats these timers run.
  void SetServer(std::weak_ptr<::nuraft::raft_server> server) {
    const std::lock_guard<std::mutex> lock(mu_);
    server_ = std::move(server);
  }

 protected:
  // Starts the thread unless it was started or stopped before. Returns false if the system has no
  // thread left.
  bool StartTimers() {
    const std::lock_guard<std::mutex> lock(mu_);
    try {
      if (!stopped_ && !thread_.joinable()) thread_ = std::thread([this] { Run(); });
    } catch (const std::system_error&) {
      return false;
    }
    return true;
  }

  // Runs `work` on the thread, after all earlier work, and in turns with the tasks that are due.
  // Runs it on the calling thread if there is no other.
  void Enqueue(NuRaftWork work) {
    std::unique_lock<std::mutex> lock(mu_);
    if (ended_ || (!stopped_ && !thread_.joinable())) {
      lock.unlock();
      return std::move(work)();
    }
    work_.push_back(std::move(work));
    changed_.notify_one();
  }

  // Drops all tasks and ends the thread. Returns when the last task and all work have ended.
  void StopTimers() {
    std::vector<Entry> dropped;
    {
      const std::lock_guard<std::mutex> lock(mu_);
      if (!std::exchange(stopped_, true) && !thread_.joinable()) ended_ = true;
      entries_.swap(dropped);
      changed_.notify_one();
    }
    if (thread_.joinable()) thread_.join();
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Entry {
    Clock::time_point due;
    ::nuraft::ptr<::nuraft::delayed_task> task;
  };

  void cancel_impl(::nuraft::ptr<::nuraft::delayed_task>& task) override {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = Find(task);
    if (found != entries_.end()) entries_.erase(found);
  }

  std::vector<Entry>::iterator Find(const ::nuraft::ptr<::nuraft::delayed_task>& task) {
    return std::find_if(entries_.begin(), entries_.end(),
                        [&](const Entry& entry) { return entry.task == task; });
  }

  void Run() {
    std::unique_lock<std::mutex> lock(mu_);
    while (!stopped_ || !work_.empty()) {
      if (!work_.empty()) RunWork(&lock);
      const auto next =
          std::min_element(entries_.begin(), entries_.end(),
                           [](const Entry& a, const Entry& b) { return a.due < b.due; });
      wake_ = next == entries_.end() ? Clock::time_point::max() : next->due;
      if (wake_ <= Clock::now()) {
        ::nuraft::ptr<::nuraft::delayed_task> task = std::move(next->task);
        entries_.erase(next);
        const auto server = server_;
        lock.unlock();
        Execute([&] { RunTask(task.get(), server); });
        task.reset();
        lock.lock();
      } else if (stopped_ || !work_.empty()) {
        continue;
      } else if (next == entries_.end()) {
        changed_.wait(lock);
      } else {
        changed_.wait_until(lock, wake_);
      }
    }
    ended_ = true;
  }

  // A heartbeat must notice if it is cancelled while it waits for NuRaft's lock. Otherwise, it can
  // add a configuration to the log of a server that no longer leads.
  static void RunTask(::nuraft::delayed_task* task,
                      const std::weak_ptr<::nuraft::raft_server>& weak) {
    const auto server = task->get_type() == ::nuraft::heartbeat_timer ? weak.lock() : nullptr;
    if (server == nullptr) return task->execute();
    const NuRaftInternals locked(server.get());
    task->execute();
  }

  void RunWork(std::unique_lock<std::mutex>* lock) {
    NuRaftWork work = std::move(work_.front());
    work_.pop_front();
    lock->unlock();
    Execute([&work] { std::exchange(work, nullptr)(); });
    lock->lock();
  }

  // Calls `task`. An exception, for example of the state machine that provides a snapshot, must not
  // end the process.
  static void Execute(absl::FunctionRef<void()> task) {
    try {
      task();
    } catch (const std::exception& exception) {
      Log(LogLevel::kError, absl::StrCat("a task of NuRaft has failed: ", exception.what()));
    }
  }

  std::mutex mu_;  // Guards the members below, except thread_ after stopped_ is set.
  std::condition_variable changed_;
  std::weak_ptr<::nuraft::raft_server> server_;
  std::vector<Entry> entries_;
  Clock::time_point wake_ = Clock::time_point::max();  // When the thread wakes up by itself.
  std::list<NuRaftWork> work_;
  bool stopped_ = false;
  bool ended_ = false;  // True if no thread will run work_ any more.
  std::thread thread_;
};

// Timers that are not part of another class.
class NuRaftOwnTimers final : public NuRaftTimers {
 public:
  using NuRaftTimers::StartTimers;
  using NuRaftTimers::StopTimers;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_TIMERS_H_
