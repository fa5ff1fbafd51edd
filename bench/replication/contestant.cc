#include "bench/replication/contestant.h"

#include "bench/support/clock.h"

namespace hawser::bench {

Measurement LeaderSide::RunPhase(const PhaseGoal& goal, ReplicaLeader* leader) {
  {
    MutexLock lock(&mu_);
    leader_ = leader;
    leader_->BeginPhase(goal, NowNs());
    SendWhatIsReady();
  }
  WaitUntilIdle();
  MutexLock lock(&mu_);
  return leader_->Result();
}

int64_t LeaderSide::AppendDue() {
  MutexLock lock(&mu_);
  if (leader_ == nullptr) return 0;
  const int64_t next_ns = leader_->AppendDue(NowNs());
  SendAndNotify();
  return next_ns;
}

void LeaderSide::WaitUntilIdle() {
  MutexLock lock(&mu_);
  while (!Idle()) changed_.Wait(&mu_);
}

void LeaderSide::Acknowledge(int follower, uint64_t index) {
  if (leader_ == nullptr || !leader_->OnAppResp(follower, index, NowNs())) {
    fail_("a follower acknowledged entries that it was not sent");
  }
}

void LeaderSide::SendAndNotify() {
  if (leader_ == nullptr) return;
  SendWhatIsReady();
  if (Idle()) changed_.NotifyAll();
}

}  // namespace hawser::bench
