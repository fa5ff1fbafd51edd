#include "bench/replication/sync_thread.h"

#include <utility>

namespace hawser::bench {

SyncThread::SyncThread(ReplicaFollower* follower, FailFn fail,
                       std::function<void(uint64_t index)> send)
    : follower_(follower), fail_(std::move(fail)), send_(std::move(send)) {
  if (follower_->syncs()) thread_ = std::thread([this] { Run(); });
}

void SyncThread::Respond(uint64_t index) {
  if (!follower_->syncs()) return send_(index);
  MutexLock lock(&mu_);
  unsynced_.push_back(index);
  changed_.NotifyAll();
}

void SyncThread::Stop() {
  {
    MutexLock lock(&mu_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

void SyncThread::Run() {
  std::vector<uint64_t> indexes;
  for (;;) {
    {
      MutexLock lock(&mu_);
      while (!stopping_ && unsynced_.empty()) changed_.Wait(&mu_);
      if (stopping_) return;
      indexes.swap(unsynced_);
    }
    follower_->Sync(fail_);
    for (const uint64_t index : indexes) send_(index);
    indexes.clear();
  }
}

}  // namespace hawser::bench
