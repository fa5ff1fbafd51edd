#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_LOOP_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_LOOP_H_

// Runs the event loop of the transport, and NuRaft's work between its turns.

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "adapters/nuraft/internal/alarm.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/transport.h"

namespace hawser {

// Lets NuRaft work on the thread that has received a message, without letting it block the
// transport.
//
// The worker thread polls the transport, and runs the work that the callbacks have enqueued when
// Poll has returned. That needs no context switch. If work is slow, because NuRaft waits for a disk
// or for its lock, the standby thread polls instead, until all work has been fast for a while. Each
// NuRaftTransport owns one instance, for the raft_server of group 0.
//
// Threads: every method can be called on any thread, except that work must not call Stop.
class NuRaftLoop {
 public:
  NuRaftLoop() = default;
  ~NuRaftLoop() { Stop(); }
  NuRaftLoop(const NuRaftLoop&) = delete;
  NuRaftLoop& operator=(const NuRaftLoop&) = delete;

  // Starts both threads. Returns false if the system has no thread or descriptor left.
  bool StartThreads() {
    if (!alarm_.ok()) return false;
    try {
      worker_ = std::thread([this] { RunWorker(); });
      standby_ = std::thread([this] { RunStandby(); });
    } catch (const std::system_error&) {
      return false;
    }
    return true;
  }

  // Begins to poll `transport`, which must have been started in LoopMode::kPoll.
  void Poll(Transport* transport) {
    const std::lock_guard<std::mutex> lock(mu_);
    transport_ = transport;
    alarm_.Ring();
    worker_changed_.notify_one();
  }

  // Leaves all polling to the standby thread from now on, because other groups need the transport.
  void Share() {
    const std::lock_guard<std::mutex> lock(mu_);
    if (std::exchange(shared_, true)) return;
    if (worker_polls_) transport_->Wake();
    if (working_) HandOver();
  }

  // Runs `work` after all earlier work. After Stop, runs it on the calling thread.
  void Enqueue(NuRaftWork work) {
    std::unique_lock<std::mutex> lock(mu_);
    if (worker_ended_) {
      lock.unlock();
      return std::move(work)();
    }
    queue_.push_back(std::move(work));
    if (worker_polls_ && std::this_thread::get_id() != worker_id_) transport_->Wake();
    if (!watching_) SetWatching(true);
    lock.unlock();
    worker_changed_.notify_one();
  }

  // Lets no further Poll begin. Transport::Stop ends the present one.
  void EndPolling() {
    const std::lock_guard<std::mutex> lock(mu_);
    polling_ended_ = true;
    alarm_.Ring();
  }

  // Runs the remaining work and ends the threads. The transport must have stopped.
  void Stop() {
    EndPolling();
    {
      const std::lock_guard<std::mutex> lock(mu_);
      stopped_ = true;
      worker_changed_.notify_one();
    }
    if (standby_.joinable()) standby_.join();
    if (worker_.joinable()) worker_.join();
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Lock = std::unique_lock<std::mutex>;

  // Work that takes this long is slow. The standby thread notices that within twice this time. The
  // two context switches that it then causes cost about a hundredth of it.
  static constexpr std::chrono::milliseconds kSlow{10};
  // How long the standby thread polls after slow work.
  static constexpr std::chrono::milliseconds kStandby{50};

  // An idle server has so few batches in a row. Canceling the alarm after each saves two wake-ups.
  static constexpr uint64_t kIdleBatchesMax = 8;

  // After so many calls of Poll without events, the transport may have stopped.
  static constexpr uint64_t kEmptyPollsMax = 1024;

  // True if the application has called Transport::Stop, after which Poll does not wait. Only then
  // does a call end inside the method that starts it.
  bool HasStopped() const {
    const auto ended_on = std::make_shared<std::atomic<std::thread::id>>(std::thread::id());
    transport_->Call(/*node=*/0, /*endpoint=*/"", "", absl::InfinitePast(),
                     [ended_on](const CallResult&) { *ended_on = std::this_thread::get_id(); });
    return ended_on->load() == std::this_thread::get_id();
  }

  void PollOnce(Lock* lock) {
    lock->unlock();
    empty_polls_ = transport_->Poll(absl::InfiniteFuture()) > 0 ? 0 : empty_polls_ + 1;
    const bool has_stopped = empty_polls_ % kEmptyPollsMax == kEmptyPollsMax - 1 && HasStopped();
    lock->lock();
    if (has_stopped) polling_ended_ = true;
  }

  // Makes the standby thread poll. Requires mu_, and that the worker does not poll.
  void HandOver() {
    standby_until_ = Clock::now() + kStandby;
    if (!std::exchange(standby_polls_, true)) alarm_.Ring();
  }

  // Returns true if the standby thread has more to do than to watch the worker. Requires mu_.
  bool IsStandbyNeeded() const {
    return polling_ended_ || (standby_polls_ && transport_ != nullptr);
  }

  // Starts or stops to watch the worker, without waking the standby thread. Requires mu_.
  void SetWatching(bool watching) {
    watching_ = watching;
    watched_batches_ = batches_;
    if (IsStandbyNeeded()) return;
    watching ? alarm_.RingAfter(kSlow) : alarm_.Cancel();
  }

  void RunWorker() {
    std::vector<NuRaftWork> batch;
    Lock lock(mu_);
    worker_id_ = std::this_thread::get_id();
    while (!stopped_ || !queue_.empty()) {
      if (shared_ && transport_ != nullptr && !standby_polls_) HandOver();
      if (!queue_.empty()) {
        batch.swap(queue_);
        RunBatch(&batch, &lock);
      } else if (transport_ == nullptr || standby_polls_ || polling_ended_) {
        worker_changed_.wait(lock);
      } else {
        worker_polls_ = true;
        PollOnce(&lock);
        worker_polls_ = false;
      }
    }
    worker_ended_ = true;
  }

  void RunBatch(std::vector<NuRaftWork>* batch, Lock* lock) {
    working_ = true;
    ++batches_;
    lock->unlock();
    const Clock::time_point begin = Clock::now();
    for (NuRaftWork& work : *batch) std::exchange(work, nullptr)();
    batch->clear();
    const Clock::time_point end = Clock::now();
    lock->lock();
    working_ = false;
    if (end - begin >= kSlow) HandOver();
    if (begin - std::exchange(batch_end_, end) >= kSlow) burst_start_ = batches_;
    if (queue_.empty() && batches_ - burst_start_ < kIdleBatchesMax) SetWatching(false);
  }

  void RunStandby() {
    Lock lock(mu_);
    while (!polling_ended_) {
      if (standby_polls_ && transport_ != nullptr) {
        PollInstead(&lock);
      } else {
        WatchWorker(&lock);
      }
    }
  }

  // Polls once, and returns the transport to the worker if it is time.
  void PollInstead(Lock* lock) {
    PollOnce(lock);
    if (shared_ || working_ || !queue_.empty() || Clock::now() < standby_until_) return;
    standby_polls_ = false;
    worker_changed_.notify_one();
  }

  // Waits for the alarm, and acts if the worker has begun no batch for kSlow.
  void WatchWorker(Lock* lock) {
    if (watching_) SetWatching(true);
    lock->unlock();
    alarm_.Wait();
    lock->lock();
    if (IsStandbyNeeded() || !watching_ || watched_batches_ != batches_) return;
    if (working_) return HandOver();
    watching_ = !queue_.empty();
    // Callbacks for errors can run before Poll begins to wait.
    if (watching_ && worker_polls_) transport_->Wake();
  }

  uint64_t empty_polls_ = 0;  // Only the thread that polls uses it.
  std::mutex mu_;             // Guards the members below, except the threads.
  std::condition_variable worker_changed_;
  NuRaftAlarm alarm_;               // Wakes the standby thread.
  Transport* transport_ = nullptr;  // Is set once.
  std::vector<NuRaftWork> queue_;
  std::thread::id worker_id_;
  uint64_t batches_ = 0;          // How many batches of work have begun.
  uint64_t watched_batches_ = 0;  // `batches_` when the alarm was set.
  uint64_t burst_start_ = 0;      // The first batch after the last pause of kSlow.
  bool working_ = false;          // True while the worker runs a batch.
  bool worker_polls_ = false;     // True while the worker is inside Poll.
  bool standby_polls_ = false;    // True while only the standby thread may poll.
  bool watching_ = false;         // False if there is no work that could become slow.
  Clock::time_point standby_until_;
  Clock::time_point batch_end_;
  bool shared_ = false;
  bool polling_ended_ = false;
  bool stopped_ = false;
  bool worker_ended_ = false;
  std::thread worker_;
  std::thread standby_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_LOOP_H_
