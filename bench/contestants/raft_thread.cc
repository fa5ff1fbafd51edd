#include "bench/contestants/raft_thread.h"

#include <utility>

#include "absl/strings/match.h"

namespace hawser::bench {

RaftThread::RaftThread(const Workload& workload, Handler handler)
    : is_used_(absl::EndsWith(workload.contestant(), "_thread") || SharesLoop(workload)),
      handler_(std::move(handler)) {
  if (is_used_ && !SharesLoop(workload)) thread_ = std::thread([this] { Run(); });
}

void RaftThread::Deliver(NodeId from, GroupId group, OwnedMessage message) {
  {
    MutexLock lock(&mu_);
    inbox_.push_back({from, group, std::move(message)});
  }
  changed_.NotifyAll();
}

void RaftThread::Stop() {
  {
    MutexLock lock(&mu_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

void RaftThread::HandleInbox() {
  {
    MutexLock lock(&mu_);
    batch_.swap(inbox_);
  }
  for (const Received& each : batch_) handler_(each.from, each.group, each.message.view());
  batch_.clear();
}

void RaftThread::Run() {
  for (;;) {
    {
      MutexLock lock(&mu_);
      while (!stopping_ && inbox_.empty()) changed_.Wait(&mu_);
      if (stopping_) return;
    }
    HandleInbox();
  }
}

}  // namespace hawser::bench
