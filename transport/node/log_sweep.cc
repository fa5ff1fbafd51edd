#include "transport/node/log_sweep.h"

#include <utility>

#include "transport/peer/peer.h"

namespace hawser {
namespace {

constexpr int64_t kSweepStepNs = 10 * kMs;
// Nobody reads the status if no sweep has started for so long.
constexpr int64_t kUnreadNs = 600000 * kMs;

}  // namespace

void LogSweep::OnDescribe(absl::Span<const GroupStatus> busiest) {
  for (const auto& [node, peer] : shared_->peers) peer->PrepareLogs()->Look(busiest, &ends_);
  const int64_t now_ns = shared_->turn->now_ns();
  if (phase_ != Phase::kIdle || now_ns < next_step_ns_) return;
  phase_ = Phase::kPeers;
  started_ns_ = now_ns;
  Step();
}

void LogSweep::Forget(GroupId group) {
  ends_.Erase(group);
  shared_->groups.Restart(group);
  // Only sweeps free what a peer keeps about a forgotten group.
  if (started_ns_ == 0 || shared_->turn->now_ns() - started_ns_ >= kUnreadNs) return;
  for (const auto& [node, peer] : shared_->peers) peer->PrepareLogs()->Forget(group);
}

void LogSweep::Tick() {
  if (phase_ == Phase::kIdle) return;
  if (shared_->turn->now_ns() < next_step_ns_) return shared_->turn->WakeAt(next_step_ns_);
  Step();
}

void LogSweep::Step() {
  size_t budget = kStepSize;
  if (phase_ == Phase::kPeers && SweepPeers(&budget)) phase_ = Phase::kEnds;
  if (phase_ == Phase::kEnds && SweepEnds(&budget)) phase_ = Phase::kIdle;
  const int64_t now_ns = shared_->turn->now_ns();
  if (phase_ == Phase::kIdle) {
    // A pause as long as the sweep halves its cost.
    next_step_ns_ = now_ns + (now_ns - started_ns_);
  } else {
    next_step_ns_ = now_ns + kSweepStepNs;
    shared_->turn->WakeAt(next_step_ns_);
  }
}

bool LogSweep::SweepPeers(size_t* budget) {
  for (auto at = shared_->peers.lower_bound(next_peer_); at != shared_->peers.end(); ++at) {
    next_peer_ = at->first;
    if (!at->second->PrepareLogs()->Sweep(shared_->groups, &ends_, budget)) return false;
  }
  next_peer_ = 0;
  return true;
}

bool LogSweep::SweepEnds(size_t* budget) {
  const auto count = [this](GroupId group, const LogEnd& end) {
    const bool leads = end.leads && !shared_->turn->members().HasLeft(group);
    if (leads && !shared_->groups.IsListed(group)) ++groups_counted_;
  };
  if (!ends_.Prune(shared_->turn->now_ns(), budget, count)) return false;
  groups_led_ = std::exchange(groups_counted_, 0);
  return true;
}

}  // namespace hawser
