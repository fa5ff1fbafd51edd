#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_LOOP_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_LOOP_H_

// Runs the event loop of the transport, and NuRaft's work between its turns.

#include <algorithm>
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
// Work belongs to a strand, which runs it in order. One thread polls the transport, and runs the
// quick strands when Poll has returned. That needs no context switch. The other threads run the
// slow strands. If work blocks the polling thread, another thread takes its place, so a strand
// holds up neither the transport nor the other strand for long. Each NuRaftTransport owns one
// instance, for the raft_server of group 0.
//
// Threads: every method can be called on any thread, except that work must not call Stop.
class NuRaftLoop {
 public:
  // The strands: the protocol with its log, and the state machine.
  enum Kind { kRaft, kCommits, kKinds };

  NuRaftLoop() = default;
  ~NuRaftLoop() { Stop(); }
  NuRaftLoop(const NuRaftLoop&) = delete;
  NuRaftLoop& operator=(const NuRaftLoop&) = delete;

  // Starts the threads. Returns false if the system has no thread or descriptor left.
  bool StartThreads() {
    if (!alarm_.ok()) return false;
    try {
      watcher_ = std::thread([this] { Watch(); });
      for (std::thread& runner : runners_) runner = std::thread([this] { Run(); });
    } catch (const std::system_error&) {
      return false;
    }
    return true;
  }

  // Begins to poll `transport`, which must have been started in LoopMode::kPoll.
  void Poll(Transport* transport) {
    const std::lock_guard<std::mutex> lock(mu_);
    transport_ = transport;
    changed_.notify_one();
  }

  // Keeps all work off the polling thread from now on, because other groups need the transport.
  void Share() {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!std::exchange(shared_, true)) changed_.notify_all();
  }

  // Runs `work` after all earlier work of kRaft. After Stop, runs it on the calling thread.
  void Enqueue(NuRaftWork work) {
    Lock lock(mu_);
    Strand& strand = strands_[kRaft];
    if (stopped_ && !strand.running && strand.queue.empty()) {
      lock.unlock();
      return std::move(work)();
    }
    Add(std::move(work), &strand, std::move(lock));
  }

  // Runs `work` after all earlier work of its kind. After Stop, drops it.
  void EnqueueUnlessStopped(Kind kind, NuRaftWork work) {
    Lock lock(mu_);
    if (!stopped_) Add(std::move(work), &strands_[kind], std::move(lock));
  }

  // Lets no further Poll begin. Transport::Stop ends the present one.
  void EndPolling() {
    const std::lock_guard<std::mutex> lock(mu_);
    polling_ended_ = true;
    alarm_.Ring();
    changed_.notify_all();
  }

  // Runs the remaining work and ends the threads. The transport must have stopped.
  void Stop() {
    EndPolling();
    {
      const std::lock_guard<std::mutex> lock(mu_);
      stopped_ = true;
      changed_.notify_all();
    }
    if (watcher_.joinable()) watcher_.join();
    for (std::thread& runner : runners_) {
      if (runner.joinable()) runner.join();
    }
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Lock = std::unique_lock<std::mutex>;

  struct Strand {
    explicit Strand(Clock::duration limit) : quick_max(limit) {}
    bool IsReady() const { return !running && !queue.empty(); }

    const Clock::duration quick_max;  // The strand is quick while its average is below this.
    Clock::duration average{0};       // The time of a batch.
    std::vector<NuRaftWork> queue;
    std::vector<NuRaftWork> batch;  // Only the thread that runs the strand uses it.
    bool running = false;
  };

  // A polling thread that works this long is replaced within twice this time.
  static constexpr std::chrono::microseconds kSlow{10000};
  // A state machine that needs longer gains from running beside the replication.
  static constexpr std::chrono::microseconds kQuickCommit{50};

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

  // --- The following methods require mu_, except for those of the threads, which take it. ---

  bool CanPoll() const { return transport_ != nullptr && !polling_ended_; }
  bool IsPoller() const { return poller_ == std::this_thread::get_id(); }
  bool IsQuick(const Strand& strand) const {
    return CanPoll() && !shared_ && strand.average < strand.quick_max;
  }
  Strand* FindReady(bool quick) {
    for (Strand& strand : strands_) {
      if (strand.IsReady() && IsQuick(strand) == quick) return &strand;
    }
    return nullptr;
  }

  // Queues `work`, and wakes the thread that will run it.
  void Add(NuRaftWork work, Strand* strand, Lock lock) {
    strand->queue.push_back(std::move(work));
    if (strand->running || strand->queue.size() > 1) return;
    const bool quick = IsQuick(*strand);
    const bool ends_poll = quick && in_poll_ && !IsPoller();
    if (quick && !watching_) SetWatching(true);
    lock.unlock();  // The woken thread needs the lock.
    if (ends_poll) transport_->Wake();
    if (!quick) changed_.notify_one();
  }

  // Starts or stops to watch the polling thread, without waking the watcher.
  void SetWatching(bool watching) {
    watching_ = watching;
    watched_batches_ = batches_;
    if (!polling_ended_) watching ? alarm_.RingAfter(kSlow) : alarm_.Cancel();
  }

  // The function of each runner.
  void Run() {
    Lock lock(mu_);
    while (true) {
      if (CanPoll() && poller_ == std::thread::id()) {
        poller_ = std::this_thread::get_id();
        while (RunQuickStrands(&lock) && CanPoll()) PollOnce(&lock);
      } else if (Strand* const strand = FindReady(/*quick=*/false)) {
        RunBatch(strand, &lock);
      } else if (stopped_) {
        return;
      } else {
        changed_.wait(lock);
      }
    }
  }

  // Returns false if another thread has become the polling one.
  bool RunQuickStrands(Lock* lock) {
    // The handler of a commit can begin the next append.
    for (const Kind kind : {kRaft, kCommits, kRaft}) {
      if (!strands_[kind].IsReady() || !IsQuick(strands_[kind])) continue;
      if (!watching_) SetWatching(true);
      ++batches_;
      const Clock::time_point end = RunBatch(&strands_[kind], lock);
      if (!IsPoller()) return false;
      if (end - std::exchange(batch_end_, end) >= kSlow) burst_start_ = batches_;
    }
    if (watching_ && batches_ - burst_start_ < kIdleBatchesMax) SetWatching(false);
    return true;
  }

  void PollOnce(Lock* lock) {
    const bool waits = FindReady(/*quick=*/true) == nullptr;
    in_poll_ = true;
    lock->unlock();
    const int events = transport_->Poll(waits ? absl::InfiniteFuture() : absl::InfinitePast());
    empty_polls_ = events > 0 ? 0 : empty_polls_ + 1;
    const bool has_stopped = empty_polls_ % kEmptyPollsMax == kEmptyPollsMax - 1 && HasStopped();
    lock->lock();
    in_poll_ = false;
    if (!has_stopped) return;
    polling_ended_ = true;
    changed_.notify_all();
  }

  // Runs the queued work of `strand`, and returns the time of its end.
  Clock::time_point RunBatch(Strand* strand, Lock* lock) {
    strand->running = true;
    strand->batch.swap(strand->queue);
    lock->unlock();
    const Clock::time_point begin = Clock::now();
    for (NuRaftWork& work : strand->batch) std::exchange(work, nullptr)();
    strand->batch.clear();
    const Clock::time_point end = Clock::now();
    lock->lock();
    strand->running = false;
    // A single preemption must not make a strand slow, but work that has blocked does.
    const Clock::duration took = std::min(end - begin, 4 * strand->quick_max);
    strand->average += (took - strand->average) / (end - begin < kSlow ? 8 : 1);
    if (!strand->IsReady()) return end;
    // The work that has arrived meanwhile can belong to another thread.
    if (IsQuick(*strand) && in_poll_) transport_->Wake();
    if (!IsQuick(*strand) && IsPoller()) changed_.notify_one();
    return end;
  }

  // The function of the watcher. Replaces a polling thread that has begun no batch for kSlow.
  void Watch() {
    Lock lock(mu_);
    while (!polling_ended_) {
      if (watching_) SetWatching(true);
      lock.unlock();
      alarm_.Wait();
      lock.lock();
      if (!watching_ || watched_batches_ != batches_ || !CanPoll()) continue;
      watching_ = false;
      if (!in_poll_) {
        poller_ = std::thread::id();
        changed_.notify_all();
      } else if (FindReady(/*quick=*/true) != nullptr) {
        transport_->Wake();  // Callbacks for errors can run before Poll begins to wait.
      }
    }
  }

  uint64_t empty_polls_ = 0;         // Only the thread that polls uses it.
  std::mutex mu_;                    // Guards the members below, except the threads.
  std::condition_variable changed_;  // Wakes the runners.
  NuRaftAlarm alarm_;                // Wakes the watcher.
  Transport* transport_ = nullptr;   // Is set once.
  Strand strands_[kKinds] = {Strand(kSlow / 2), Strand(kQuickCommit)};
  std::thread::id poller_;        // The runner that polls, if there is one.
  uint64_t batches_ = 0;          // How many batches the polling threads have begun.
  uint64_t watched_batches_ = 0;  // `batches_` when the alarm was set.
  uint64_t burst_start_ = 0;      // The first batch after the last pause of kSlow.
  bool in_poll_ = false;          // True while the polling thread is inside Poll.
  bool watching_ = false;         // False if there is no work that could become slow.
  Clock::time_point batch_end_;
  bool shared_ = false;
  bool polling_ended_ = false;
  bool stopped_ = false;
  std::thread watcher_;
  std::thread runners_[kKinds + 1];  // One can poll while all strands are blocked.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_LOOP_H_
