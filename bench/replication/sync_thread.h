#ifndef HAWSER_BENCH_REPLICATION_SYNC_THREAD_H_
#define HAWSER_BENCH_REPLICATION_SYNC_THREAD_H_

// Lets many responses of a follower share one sync, for contestants that receive each append alone
// and do not learn whether another one has arrived.

#include <cstdint>
#include <functional>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "bench/replication/contestant.h"
#include "bench/replication/replica_follower.h"

namespace hawser::bench {

// A SyncThread synchronizes a follower's entries with the disk, and then sends the responses to
// them. The appends that arrive during a sync share the next one.
//
// There is at most one per follower process. It owns a thread if the follower syncs.
//
// Threads: one thread at a time calls the methods.
class SyncThread {
 public:
  // `send` sends a response. `follower` must outlive this object.
  SyncThread(ReplicaFollower* follower, FailFn fail, std::function<void(uint64_t index)> send);
  ~SyncThread() { Stop(); }

  // Sends a response with `index` after the next sync, or at once if the follower does not sync.
  void Respond(uint64_t index);
  // Ends the thread. Responses that wait for a sync are not sent.
  void Stop();

 private:
  void Run();

  ReplicaFollower* const follower_;
  const FailFn fail_;
  const std::function<void(uint64_t index)> send_;
  Mutex mu_;
  CondVar changed_;
  std::vector<uint64_t> unsynced_ ABSL_GUARDED_BY(mu_);
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_SYNC_THREAD_H_
