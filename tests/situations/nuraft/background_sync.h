#ifndef HAWSER_TESTS_SITUATIONS_NURAFT_BACKGROUND_SYNC_H_
#define HAWSER_TESTS_SITUATIONS_NURAFT_BACKGROUND_SYNC_H_

// Syncs a measured log for NuRaft's parallel_log_appending_.

#include <sys/prctl.h>

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

namespace hawser::situations {

// One thread syncs, and another one notifies NuRaft, as docs/nuraft.md requires. Entries that
// replace others count as synced, because no measurement survives an election. Thread-safe.
class BackgroundSync {
 public:
  explicit BackgroundSync(std::function<void()> sync)
      : syncer_([this, sync = std::move(sync)] {
          prctl(PR_SET_TIMERSLACK, 1);  // The default would add 50 us to a sync that sleeps.
          for (uint64_t index = 0; written_.AwaitChange(&index); synced_.Set(index)) sync();
        }) {}
  ~BackgroundSync() {
    StopNotifying();
    written_.Close();
    syncer_.join();
  }

  void StartNotifying(std::function<void()> notify) {
    notifier_ = std::thread([this, notify = std::move(notify)] {
      for (uint64_t index = 0; synced_.AwaitChange(&index);) notify();
    });
  }
  void StopNotifying() {
    synced_.Close();
    if (notifier_.joinable()) notifier_.join();
  }

  // Begins to sync the entries up to `index`. The entries that wait share a sync.
  void Request(uint64_t index) { written_.Set(index); }
  uint64_t synced_index() { return synced_.Get(); }

 private:
  // An index that one thread follows.
  class Index {
   public:
    uint64_t Get() {
      const Lock lock(mu_);
      return value_;
    }
    void Set(uint64_t value) {
      Lock lock(mu_);
      value_ = value;
      lock.unlock();
      changed_.notify_one();
    }
    void Close() {
      const Lock lock(mu_);
      closed_ = true;
      changed_.notify_one();
    }
    // Waits for a value other than `known`, and stores it there. Returns false after Close.
    bool AwaitChange(uint64_t* known) {
      Lock lock(mu_);
      changed_.wait(lock, [&] { return closed_ || value_ != *known; });
      *known = value_;
      return !closed_;
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    std::mutex mu_;
    std::condition_variable changed_;
    uint64_t value_ = 0;
    bool closed_ = false;
  };

  Index written_;
  Index synced_;
  std::thread syncer_;
  std::thread notifier_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_NURAFT_BACKGROUND_SYNC_H_
