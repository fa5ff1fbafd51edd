// The follower of the contestants with a Ready loop.

#include <atomic>
#include <deque>

#include "absl/strings/str_cat.h"
#include "bench/replication/ready_loop.h"
#include "bench/replication/ready_thread.h"
#include "bench/replication/replica_follower.h"

namespace hawser::bench {
namespace {

// Checks, stores and acknowledges the appends of one thread's groups.
class alignas(64) FollowingThread {
 public:
  FollowingThread(const Setup& setup, int thread, const FailFn& fail)
      : fail_(fail),
        unstamped_(setup.leader_has_records() ? 0 : setup.workload().max_entry_bytes(), 'x'),
        groups_(setup, thread, fail),
        follower_(setup.workload()) {
    for (size_t place = 0; place < groups_.size(); ++place) {
      last_indexes_.push_back(groups_.BaseIndexAt(place));
    }
  }

  void OnAppend(uint64_t group, const raftpb::Message& append) {
    const size_t place = groups_.PlaceOf(group);
    follower_.ContinueLog(last_indexes_[place]);
    follower_.BeginAppend(append.index());
    for (const raftpb::Entry& entry : append.entries()) {
      follower_.OnEntry(entry.index(), entry.data());
      if (!IsStampedData(group, entry.index(), entry.data(), unstamped_)) {
        fail_(absl::StrCat("entry ", entry.index(), " of group ", group, " has wrong data"));
      }
    }
    last_indexes_[place] = follower_.last_index();
    const ReplicaFollower::Verdict verdict = follower_.EndAppend();
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
    if (verdict != ReplicaFollower::Verdict::kRespond) return;
    groups_.Add(place, raftpb::MsgAppResp, kLeaderNode, follower_.last_index());
  }

  void Turn(ReadyNetwork* network) {
    network->Deliver(groups_.thread(), ReadyNetwork::kNoDeadline);
    follower_.Sync(fail_);
    groups_.Send(network);
  }

 private:
  const FailFn fail_;
  const std::string unstamped_;  // Empty if only the leader knows the data.
  ThreadGroups groups_;
  ReplicaFollower follower_;
  std::vector<uint64_t> last_indexes_;  // By place.
};

class ReadyFollower : public FollowerSide {
 public:
  ReadyFollower(const Setup& setup, MakeReadyNetwork make, FailFn fail) {
    KeepFreedMemory(setup.workload());
    for (int thread = 0; thread < ThreadsOf(setup.workload()); ++thread) {
      threads_.emplace_back(setup, thread, fail);
    }
    const auto step = [this](int thread, uint64_t group, const raftpb::Message& append) {
      threads_[thread].OnAppend(group, append);
    };
    network_ = make(setup, step, std::move(fail));
  }

  absl::StatusOr<int> Listen(const std::string& host) override { return network_->Listen(host); }

  void Serve() override {
    RunOnThreads(static_cast<int>(threads_.size()), [this](int thread) {
      while (!stopped_) threads_[thread].Turn(network_.get());
    });
  }

  void Stop() override {
    stopped_ = true;
    for (size_t i = 0; i < threads_.size(); ++i) network_->Wake(static_cast<int>(i));
  }

  std::string TakeDeparture() override { return network_->TakeDeparture(); }

 private:
  std::deque<FollowingThread> threads_;
  std::atomic<bool> stopped_{false};
  std::unique_ptr<ReadyNetwork> network_;
};

}  // namespace

std::unique_ptr<FollowerSide> NewReadyFollower(const Setup& setup, MakeReadyNetwork make,
                                               FailFn fail) {
  return std::make_unique<ReadyFollower>(setup, make, std::move(fail));
}

}  // namespace hawser::bench
