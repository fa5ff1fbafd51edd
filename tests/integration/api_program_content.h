#ifndef HAWSER_TESTS_INTEGRATION_API_PROGRAM_CONTENT_H_
#define HAWSER_TESTS_INTEGRATION_API_PROGRAM_CONTENT_H_

// Readers and writers that do their work on an executor, as those of an application would.

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"
#include "transport/call.h"
#include "transport/content.h"

namespace hawser {

// Runs the work of readers, writers and endpoints in order: inside RunAll, or on a thread. Keeps
// finished work, as a pool does whose futures the application still has.
class WorkQueue {
 public:
  WorkQueue() = default;
  ~WorkQueue() { StopThread(); }
  WorkQueue(const WorkQueue&) = delete;
  WorkQueue& operator=(const WorkQueue&) = delete;

  // Returns an executor that adds work to this queue.
  CallExecutor executor();
  // Starts a thread that runs all work until StopThread is called.
  void StartThread();
  // Waits for the work that the thread has begun. Other work stays in the queue.
  void StopThread();
  // Runs work until the queue is empty. Does nothing while there is a thread.
  void RunAll();

 private:
  using Work = absl::AnyInvocable<void() &&>;

  void RunThread();
  // Runs the oldest work without the lock. There must be some.
  void RunNext(std::unique_lock<std::mutex>* lock);

  std::mutex mutex_;
  std::condition_variable changed_;  // There is new work, or `stopping_` was set.
  std::deque<Work> work_;
  bool stopping_ = false;
  std::thread thread_;
  std::deque<Work> finished_;
};

// Returns a reader of `content`, which must exist as long as the reader. The reader uses its own
// members on `executor`, so the test fails if the reader is destroyed during a Read.
std::unique_ptr<ContentReader> ReadOnExecutor(absl::string_view content, CallExecutor executor);

// Returns a writer that expects `content`, and calls `stored` when all of it has arrived. The
// writer uses its own members on `executor`, so the test fails if the writer is destroyed during a
// Write.
std::unique_ptr<ContentWriter> WriteOnExecutor(absl::string_view content, CallExecutor executor,
                                               std::function<void()> stored);

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_API_PROGRAM_CONTENT_H_
