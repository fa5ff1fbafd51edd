#ifndef HAWSER_ADMIN_SERVER_STATUS_POLLER_H_
#define HAWSER_ADMIN_SERVER_STATUS_POLLER_H_

// Reads the transport's status, shares the result with all callers, and records the history.

#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "admin/admin.pb.h"
#include "admin/diagnosis/append_delay.h"
#include "admin/diagnosis/history_recorder.h"
#include "admin/diagnosis/replication_lag.h"
#include "base/mutex.h"
#include "transport/status.h"

namespace hawser::admin {

// A copy of the transport's status. Immutable.
struct Snapshot {
  uint64_t number = 0;  // Increases by one with each snapshot.
  int64_t taken_ns = 0;
  bool responds = false;  // The event loop has responded in time. If not, this is an old state.
  StreamList list;
  // For each stream, the number of the last snapshot in which more than its counters changed.
  std::vector<uint64_t> changed;
};

using SharedSnapshot = std::shared_ptr<const Snapshot>;

// Takes snapshots on a thread of its own: one an interval while there are callers or watchers, and
// one a second otherwise.
//
// Each AdminServer owns one StatusPoller. Thread-safe.
class StatusPoller {
 public:
  // Returns the transport's status. May block.
  using Source = std::function<TransportStatus()>;
  // Receives a snapshot, or nullptr if the poller has stopped.
  using Done = std::function<void(const SharedSnapshot&)>;
  // Adds what the transport does not know to a new snapshot. Called on the poller's thread.
  using Finish = std::function<void(StreamList*)>;

  // Receives every snapshot, on the poller's thread. Must not block.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    virtual void OnSnapshot(const SharedSnapshot& snapshot) = 0;
  };

  struct Limits {
    uint32_t interval_ms;
    uint32_t watchers_max;
    uint32_t waiting_max;
  };

  StatusPoller(Source source, const Limits& limits, Finish finish = nullptr);
  ~StatusPoller();
  StatusPoller(const StatusPoller&) = delete;
  StatusPoller& operator=(const StatusPoller&) = delete;

  // Calls `done` once with a snapshot that is at most one interval old. The call happens before Get
  // returns, or later on the poller's thread. Returns false without calling `done` if too many
  // callers are waiting.
  bool Get(Done done);

  // Adds a watcher. Returns false if there are too many.
  bool Add(std::shared_ptr<Watcher> watcher);
  // Removes a watcher. The poller may call it once more after Remove returns.
  void Remove(const Watcher* watcher);

  const HistoryRecorder& history() const { return history_; }
  // Returns the last snapshot, or nullptr if there is none.
  SharedSnapshot newest() const;
  // Returns the number of snapshots that were taken.
  uint64_t looks() const;

  // Stops the thread and calls the waiting callers with nullptr. Idempotent.
  void Stop();

 private:
  void Run();
  // Waits until the next snapshot is needed and due. Returns false if the poller has stopped.
  bool AwaitDue();
  // Notices that the event loop is blocked, or that the whole process was paused.
  void NotePauses(const SharedSnapshot& before, Snapshot* snapshot);
  // Takes a snapshot. `before` is the previous one, or nullptr.
  SharedSnapshot Look(const SharedSnapshot& before);

  const Source source_;
  const Limits limits_;
  const Finish finish_;
  // Used only by the poller's thread.
  std::vector<std::string> keys_;  // The StateKey of each stream in the last snapshot.
  int64_t responded_ns_ = 0;       // When the event loop has last responded in time.
  ReplicationLag lag_;
  AppendDelay delay_;

  HistoryRecorder history_;

  mutable Mutex mu_;
  CondVar wanted_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  SharedSnapshot newest_ ABSL_GUARDED_BY(mu_);
  std::vector<Done> waiting_ ABSL_GUARDED_BY(mu_);
  std::vector<std::shared_ptr<Watcher>> watchers_ ABSL_GUARDED_BY(mu_);

  std::thread thread_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_STATUS_POLLER_H_
