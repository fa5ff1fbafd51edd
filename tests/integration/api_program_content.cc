#include "tests/integration/api_program_content.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "absl/status/status.h"

namespace hawser {
namespace {

constexpr size_t kSegmentBytes = 100000;

// A member of an object. Tells functions that run later whether the object still exists.
class Existence {
 public:
  Existence() : exists_(std::make_shared<std::atomic<bool>>(true)) {}
  ~Existence() { *exists_ = false; }
  Existence(const Existence&) = delete;
  Existence& operator=(const Existence&) = delete;

  std::shared_ptr<const std::atomic<bool>> Watch() const { return exists_; }

 private:
  const std::shared_ptr<std::atomic<bool>> exists_;
};

class ExecutorReader final : public ContentReader {
 public:
  ExecutorReader(absl::string_view content, CallExecutor executor)
      : left_(content), executor_(std::move(executor)) {}

  void Read(Done done) override {
    executor_([this, exists = existence_.Watch(), done = std::move(done)]() mutable {
      if (!*exists) {
        ADD_FAILURE() << "a reader was destroyed during Read";
        return;
      }
      const absl::string_view bytes = left_.substr(0, kSegmentBytes);
      left_.remove_prefix(bytes.size());
      std::move(done)(ContentSegment{bytes, {}});
    });
  }

 private:
  absl::string_view left_;
  const CallExecutor executor_;
  const Existence existence_;
};

class ExecutorWriter final : public ContentWriter {
 public:
  ExecutorWriter(absl::string_view content, CallExecutor executor, std::function<void()> stored)
      : left_(content), executor_(std::move(executor)), stored_(std::move(stored)) {}

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    executor_([this, exists = existence_.Watch(), bytes, lease = std::move(lease),
               done = std::move(done)]() mutable {
      if (!*exists) {
        ADD_FAILURE() << "a writer was destroyed during Write";
        return;
      }
      EXPECT_TRUE(bytes == left_.substr(0, bytes.size())) << "other content has arrived";
      left_.remove_prefix(std::min(bytes.size(), left_.size()));
      lease = Lease();
      std::move(done)(absl::OkStatus());
    });
  }

  void Finish(Done done) override {
    EXPECT_EQ(left_.size(), 0u) << "the content ends too early";
    stored_();
    std::move(done)(absl::OkStatus());
  }

 private:
  absl::string_view left_;
  const CallExecutor executor_;
  const std::function<void()> stored_;
  const Existence existence_;
};

}  // namespace

CallExecutor WorkQueue::executor() {
  return [this](Work work) {
    const std::lock_guard<std::mutex> lock(mutex_);
    work_.push_back(std::move(work));
    changed_.notify_one();
  };
}

void WorkQueue::StartThread() {
  thread_ = std::thread([this] { RunThread(); });
}

void WorkQueue::StopThread() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
    changed_.notify_one();
  }
  thread_.join();
}

void WorkQueue::RunThread() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (!stopping_) {
    if (work_.empty()) {
      changed_.wait(lock);
      continue;
    }
    RunNext(&lock);
  }
}

void WorkQueue::RunAll() {
  if (thread_.joinable()) return;
  std::unique_lock<std::mutex> lock(mutex_);
  while (!work_.empty()) RunNext(&lock);
}

void WorkQueue::RunNext(std::unique_lock<std::mutex>* lock) {
  Work work = std::move(work_.front());
  work_.pop_front();
  lock->unlock();
  std::move(work)();
  lock->lock();
  finished_.push_back(std::move(work));  // NOLINT(bugprone-use-after-move)
}

std::unique_ptr<ContentReader> ReadOnExecutor(absl::string_view content, CallExecutor executor) {
  return std::make_unique<ExecutorReader>(content, std::move(executor));
}

std::unique_ptr<ContentWriter> WriteOnExecutor(absl::string_view content, CallExecutor executor,
                                               std::function<void()> stored) {
  return std::make_unique<ExecutorWriter>(content, std::move(executor), std::move(stored));
}

}  // namespace hawser
