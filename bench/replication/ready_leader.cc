// The leader of the contestants with a Ready loop.

#include <sys/prctl.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <thread>

#include "bench/replication/group_map.h"
#include "bench/replication/ready_loop.h"
#include "bench/replication/ready_thread.h"
#include "bench/support/clock.h"

namespace hawser::bench {
namespace {

// Returns the number of threads that get a share of the depth and of the rate.
int BusyThreadsOf(const Workload& workload) {
  const int busy = std::min(ThreadsOf(workload), workload.depth() / workload.entries_per_message());
  return workload.rate() > 0 ? std::min(busy, workload.rate()) : busy;
}

// Returns the part of `workload` that falls to a busy thread.
Workload WorkloadOfThread(Workload workload, int thread) {
  const int threads = BusyThreadsOf(workload);
  const int entries = workload.entries_per_message();
  workload.set_depth(ShareOf(workload.depth() / entries, thread, threads) * entries);
  workload.set_rate(ShareOf(workload.rate(), thread, threads));
  return workload;
}

// Replicates one log, whose messages go to the thread's groups in turn.
class alignas(64) LeadingThread {
 public:
  LeadingThread(const Setup& setup, int thread, const EntryData* data, const FailFn& fail)
      : is_open_loop_(setup.workload().rate() > 0),
        data_(data),
        fail_(fail),
        groups_(setup, thread, fail),
        map_(static_cast<int>(groups_.size()), setup.workload().entries_per_message()),
        leader_(WorkloadOfThread(setup.workload(), thread)) {
    for (Progress& progress : progress_) progress.entries.resize(groups_.size());
  }

  void RunPhase(const PhaseGoal& goal, int64_t begin_ns, ReadyNetwork* network) {
    prctl(PR_SET_TIMERSLACK, 1);  // As for the thread that appends for other contestants.
    std::this_thread::sleep_for(std::chrono::nanoseconds(begin_ns - NowNs()));
    leader_.BeginPhase(goal, begin_ns);
    for (;;) {
      const int64_t due_ns = is_open_loop_ ? leader_.AppendDue(NowNs()) : ReadyNetwork::kNoDeadline;
      while (leader_.HasMessage(0)) Broadcast();
      groups_.Send(network);
      if (leader_.Idle()) return;
      if (is_open_loop_ && !leader_.AwaitsResponse()) {
        network->Pause(groups_.thread(), due_ns);
      } else {
        network->Deliver(groups_.thread(), due_ns);
      }
    }
  }

  // Groups can overtake each other, so a response counts once all earlier messages have theirs.
  void OnResponse(uint64_t group, const raftpb::Message& response) {
    const size_t place = groups_.PlaceOf(group);
    const int follower = static_cast<int>(response.from() - FollowerNode(0));
    Progress& progress = progress_[follower];
    const uint64_t entries = response.index() - groups_.BaseIndexAt(place);
    if (entries <= progress.entries[place]) fail_("a follower's responses are out of order");
    progress.entries[place] = entries;
    const auto step = static_cast<uint64_t>(leader_.entries_per_message());
    while (progress.entries[progress.next_place] > progress.entries_of_all) {
      progress.log_index += step;
      if (++progress.next_place < groups_.size()) continue;
      progress.next_place = 0;
      progress.entries_of_all += step;
    }
    if (!leader_.OnAppResp(follower, progress.log_index, NowNs())) {
      fail_("a follower acknowledged entries that it was not sent");
    }
  }

  const ReplicaLeader& leader() const { return leader_; }

 private:
  // What one follower has acknowledged.
  struct Progress {
    std::vector<uint64_t> entries;  // Their number in each group, by place.
    uint64_t log_index = 0;         // The thread's log has no gap up to here.
    size_t next_place = 0;          // The group of the entry behind log_index.
    uint64_t entries_of_all = 0;    // How many entries each group has at least.
  };

  // Adds the next append for each follower, as etcd-raft does for each proposal.
  void Broadcast() {
    AppendRange range;
    for (int follower = 0; follower < leader_.followers(); ++follower) {
      leader_.NextMessage(follower, &range);
    }
    const size_t place = map_.GroupOf(range.first_index);
    const uint64_t base = groups_.BaseIndexAt(place);
    const uint64_t first_index = base + map_.IndexInGroup(range.first_index);
    const uint64_t commit = base + map_.CountInGroup(range.commit, place);
    for (int follower = 0; follower < leader_.followers(); ++follower) {
      raftpb::Message* const append =
          groups_.Add(place, raftpb::MsgApp, FollowerNode(follower), first_index - 1);
      append->set_logterm(kTerm);
      append->set_commit(commit);
      AddEntries(groups_.GroupAt(place), first_index, append);
    }
  }

  void AddEntries(uint64_t group, uint64_t first_index, raftpb::Message* append) const {
    for (int i = 0; i < leader_.entries_per_message(); ++i) {
      raftpb::Entry* const entry = append->add_entries();
      entry->set_term(kTerm);
      entry->set_index(first_index + static_cast<uint64_t>(i));
      const absl::string_view data = data_->Of(entry->index());
      entry->set_data(data.data(), data.size());
      StampData(group, entry->index(), entry->mutable_data());
    }
  }

  const bool is_open_loop_;
  const EntryData* const data_;
  const FailFn fail_;
  ThreadGroups groups_;
  const GroupMap map_;
  ReplicaLeader leader_;
  std::array<Progress, kMaxFollowers> progress_;
};

class ReadyLeader : public LeaderSide {
 public:
  ReadyLeader(const Setup& setup, MakeReadyNetwork make, FailFn fail)
      : LeaderSide(std::move(fail)), workload_(setup.workload()), data_(workload_) {
    KeepFreedMemory(workload_);
    for (int thread = 0; thread < BusyThreadsOf(workload_); ++thread) {
      threads_.emplace_back(setup, thread, &data_, fail_);
    }
    const auto step = [this](int thread, uint64_t group, const raftpb::Message& response) {
      threads_[thread].OnResponse(group, response);
    };
    network_ = make(setup, step, fail_);
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    return network_->Connect(followers);
  }

  // Each thread has a ReplicaLeader of its own.
  Measurement RunPhase(const PhaseGoal& goal, ReplicaLeader* /*leader*/) override {
    const int64_t begin_ns = NowNs();
    int threads = static_cast<int>(threads_.size());
    if (goal.entries() > 0) threads = std::min(threads, static_cast<int>(goal.entries()));
    RunOnThreads(threads, [&](int thread) {
      PhaseGoal share = goal;
      share.set_entries(ShareOf(static_cast<int>(goal.entries()), thread, threads));
      threads_[thread].RunPhase(share, begin_ns + thread * IntervalNs(), network_.get());
    });
    std::vector<const ReplicaLeader*> leaders;
    for (int thread = 0; thread < threads; ++thread) leaders.push_back(&threads_[thread].leader());
    return ReplicaLeader::CombinedResult(leaders);
  }

  std::string TakeDeparture() override { return network_->TakeDeparture(); }

 private:
  // The threads send their Readies themselves.
  void SendWhatIsReady() override {}

  // Returns the time between two messages of an open loop, in which the threads take turns, or 0.
  int64_t IntervalNs() const {
    if (workload_.rate() == 0) return 0;
    return int64_t{1'000'000'000} * workload_.entries_per_message() / workload_.rate();
  }

  const Workload workload_;
  const EntryData data_;
  std::deque<LeadingThread> threads_;  // Only the busy ones.
  std::unique_ptr<ReadyNetwork> network_;
};

}  // namespace

std::unique_ptr<LeaderSide> NewReadyLeader(const Setup& setup, MakeReadyNetwork make, FailFn fail) {
  return std::make_unique<ReadyLeader>(setup, make, std::move(fail));
}

}  // namespace hawser::bench
