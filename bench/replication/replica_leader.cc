#include "bench/replication/replica_leader.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <limits>

#include "base/check.h"

namespace hawser::bench {
namespace {

// When AppendDue should be called again if too many entries are uncommitted.
constexpr int64_t kRetryNs = 100'000;

size_t PowerOfTwoAtLeast(uint64_t n) {
  size_t power = 1;
  while (power < n) power *= 2;
  return power;
}

}  // namespace

ReplicaLeader::ReplicaLeader(const Workload& workload)
    : followers_(workload.followers()),
      depth_(static_cast<uint64_t>(workload.depth())),
      entries_per_message_(static_cast<uint64_t>(workload.entries_per_message())),
      ack_every_(static_cast<uint64_t>(EffectiveAckEvery(workload))),
      rate_(static_cast<uint64_t>(workload.rate())),
      max_lag_(depth_ + kMaxLagMessages * entries_per_message_),
      start_ns_(PowerOfTwoAtLeast(depth_ + 1), 0),
      start_mask_(start_ns_.size() - 1) {
  HAWSER_CHECK(followers_ >= 1 && followers_ <= kMaxFollowers);
  HAWSER_CHECK(entries_per_message_ >= 1 && entries_per_message_ <= depth_);
  next_index_.fill(1);
  match_index_.fill(0);
}

void ReplicaLeader::BeginPhase(const PhaseGoal& goal, int64_t now_ns) {
  HAWSER_CHECK(Idle());
  HAWSER_CHECK((goal.entries() > 0) != (goal.seconds() > 0));
  goal_entries_ = goal.entries();
  goal_ns_ = static_cast<int64_t>(goal.seconds() * 1e9);
  appending_ = true;
  first_of_phase_ = last_index_ + 1;
  begin_ns_ = now_ns;
  end_ns_ = now_ns;
  latencies_.Clear();
  if (rate_ > 0) {
    const uint64_t entries =
        goal_entries_ > 0 ? goal_entries_
                          : static_cast<uint64_t>(goal.seconds() * static_cast<double>(rate_));
    const uint64_t messages = std::max<uint64_t>(entries / entries_per_message_, 1);
    last_of_phase_ = last_index_ + messages * entries_per_message_;
  }
  AppendWhatFits(now_ns);
}

int64_t ReplicaLeader::DueNs(uint64_t index) const {
  const uint64_t before = index - first_of_phase_;
  constexpr uint64_t kSecondNs = 1'000'000'000;
  return begin_ns_ +
         static_cast<int64_t>(before / rate_ * kSecondNs + before % rate_ * kSecondNs / rate_);
}

int64_t ReplicaLeader::AppendDue(int64_t now_ns) {
  AppendWhatFits(now_ns);
  if (!appending_) return std::numeric_limits<int64_t>::max();
  // If too many entries are uncommitted, the next response causes the append.
  const int64_t due_ns = DueNs(last_index_ + 1);
  return due_ns > now_ns ? due_ns : now_ns + kRetryNs;
}

bool ReplicaLeader::NextMessage(int follower, AppendRange* range) {
  if (!HasMessage(follower)) return false;
  range->first_index = next_index_[follower];
  range->commit = committed_;
  next_index_[follower] += entries_per_message_;
  return true;
}

bool ReplicaLeader::OnAppResp(int follower, uint64_t index, int64_t now_ns) {
  if (index >= next_index_[follower]) return false;
  match_index_[follower] = std::max(match_index_[follower], index);
  Commit(now_ns);
  AppendWhatFits(now_ns);
  return true;
}

void ReplicaLeader::Commit(int64_t now_ns) {
  const uint64_t majority_index = MajorityIndex();
  while (committed_ < majority_index) {
    ++committed_;
    if ((appending_ || rate_ > 0) && committed_ >= first_of_phase_) {
      latencies_.Record(now_ns - StartOf(committed_));
      if (rate_ == 0 && latencies_.count() == goal_entries_) appending_ = false;
      end_ns_ = now_ns;
    }
  }
  if (appending_ && rate_ == 0 && goal_entries_ == 0 && now_ns - begin_ns_ >= goal_ns_) {
    appending_ = false;
    end_ns_ = now_ns;
  }
}

void ReplicaLeader::AppendWhatFits(int64_t now_ns) {
  if (!appending_) return;
  const uint64_t slowest =
      *std::min_element(match_index_.begin(), match_index_.begin() + followers_);
  const uint64_t limit = std::min(committed_ + depth_, slowest + max_lag_);
  while (last_index_ + entries_per_message_ <= limit) {
    const int64_t start_ns = rate_ == 0 ? now_ns : DueNs(last_index_ + 1);
    if (start_ns > now_ns) return;
    for (uint64_t i = 0; i < entries_per_message_; ++i) StartOf(++last_index_) = start_ns;
    if (rate_ > 0 && last_index_ >= last_of_phase_) {
      appending_ = false;
      return;
    }
  }
}

uint64_t ReplicaLeader::MajorityIndex() const {
  std::array<uint64_t, kMaxFollowers> sorted = match_index_;
  // A majority of followers + 1 members consists of the leader and (followers + 1) / 2 followers.
  const auto needed = sorted.begin() + (followers_ + 1) / 2 - 1;
  std::nth_element(sorted.begin(), needed, sorted.begin() + followers_, std::greater<uint64_t>());
  return *needed;
}

bool ReplicaLeader::AwaitsResponse() const {
  const uint64_t messages = last_index_ / entries_per_message_;
  const uint64_t acknowledged = messages / ack_every_ * ack_every_ * entries_per_message_;
  for (int follower = 0; follower < followers_; ++follower) {
    if (HasMessage(follower) || match_index_[follower] < acknowledged) return true;
  }
  return false;
}

Measurement ReplicaLeader::CombinedResult(absl::Span<const ReplicaLeader* const> leaders) {
  int64_t begin_ns = leaders.front()->begin_ns_;
  int64_t end_ns = begin_ns;
  uint64_t appended = 0;
  LatencyHistogram latencies;
  for (const ReplicaLeader* const leader : leaders) {
    begin_ns = std::min(begin_ns, leader->begin_ns_);
    end_ns = std::max(end_ns, leader->end_ns_);
    appended += leader->last_index_ + 1 - leader->first_of_phase_;
    latencies.Add(leader->latencies_);
  }
  const auto us = [](int64_t ns) { return static_cast<double>(ns) / 1e3; };
  Measurement result;
  result.set_seconds(static_cast<double>(end_ns - begin_ns) / 1e9);
  result.set_committed(static_cast<double>(latencies.count()));
  result.set_appended(static_cast<double>(appended));
  Metrics* const metrics = result.mutable_metrics();
  metrics->set_p50_us(us(latencies.PercentileNs(50)));
  metrics->set_p90_us(us(latencies.PercentileNs(90)));
  metrics->set_p99_us(us(latencies.PercentileNs(99)));
  metrics->set_p999_us(us(latencies.PercentileNs(99.9)));
  metrics->set_max_us(us(latencies.max_ns()));
  for (const auto& [upper_ns, count] : latencies.Buckets()) {
    LatencyBucket* const bucket = result.add_latencies();
    bucket->set_up_to_us(us(upper_ns));
    bucket->set_count(static_cast<uint32_t>(count));
  }
  return result;
}

}  // namespace hawser::bench
