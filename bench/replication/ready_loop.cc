#include "bench/replication/ready_loop.h"

#include <sys/prctl.h>

#include <atomic>

#include "absl/base/thread_annotations.h"
#include "bench/replication/replica_follower.h"

namespace hawser::bench {
namespace {

raftpb::Message* AddToReady(raftpb::MessageType type, uint64_t from, uint64_t to, uint64_t index,
                            std::vector<raftpb::Message>* ready) {
  raftpb::Message* const message = &ready->emplace_back();
  message->set_type(type);
  message->set_from(from);
  message->set_to(to);
  message->set_term(kTerm);
  message->set_index(index);
  return message;
}

class ReadyLeader : public LeaderSide {
 public:
  ReadyLeader(const Setup& setup, MakeReadyNetwork make, FailFn fail)
      : LeaderSide(std::move(fail)),
        is_open_loop_(setup.workload().rate() > 0),
        data_(setup.workload()),
        network_(make(
            setup, [this](const raftpb::Message& response) { OnResponse(response); }, fail_)) {}

  absl::Status Connect(const std::vector<std::string>& followers) override {
    return network_->Connect(followers);
  }

  std::string TakeDeparture() override { return network_->TakeDeparture(); }

 private:
  void OnResponse(const raftpb::Message& response) {
    MutexLock lock(&mu_);
    Acknowledge(static_cast<int>(response.from() - FollowerNode(0)), response.index());
  }

  void WaitUntilIdle() override {
    prctl(PR_SET_TIMERSLACK, 1);  // As for the thread that appends for other contestants.
    for (;;) {
      const int64_t due_ns = is_open_loop_ ? AppendDue() : ReadyNetwork::kNoDeadline;
      {
        MutexLock lock(&mu_);
        SendWhatIsReady();
        if (Idle()) return;
      }
      network_->Deliver(due_ns);
    }
  }

  // The followers take turns, as in etcd-raft's broadcast of each proposal.
  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    while (leader_->HasMessage(0)) {
      for (int follower = 0; follower < leader_->followers(); ++follower) AddAppend(follower);
    }
    if (!ready_.empty()) network_->Send(&ready_);
    ready_.clear();
  }

  void AddAppend(int follower) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    AppendRange range;
    leader_->NextMessage(follower, &range);
    raftpb::Message* const append = AddToReady(raftpb::MsgApp, kLeaderNode, FollowerNode(follower),
                                               range.first_index - 1, &ready_);
    append->set_logterm(kTerm);
    append->set_commit(range.commit);
    for (int i = 0; i < leader_->entries_per_message(); ++i) {
      raftpb::Entry* const entry = append->add_entries();
      entry->set_term(kTerm);
      entry->set_index(range.first_index + static_cast<uint64_t>(i));
      const absl::string_view data = data_.Of(entry->index());
      entry->set_data(data.data(), data.size());
    }
  }

  const bool is_open_loop_;
  const EntryData data_;
  std::vector<raftpb::Message> ready_ ABSL_GUARDED_BY(mu_);
  const std::unique_ptr<ReadyNetwork> network_;
};

class ReadyFollower : public FollowerSide {
 public:
  ReadyFollower(const Setup& setup, MakeReadyNetwork make, FailFn fail)
      : node_(setup.node()),
        fail_(std::move(fail)),
        follower_(setup.workload()),
        network_(make(
            setup, [this](const raftpb::Message& append) { OnAppend(append); }, fail_)) {}

  absl::StatusOr<int> Listen(const std::string& host) override { return network_->Listen(host); }

  void Serve() override {
    while (!stopped_) {
      network_->Deliver(ReadyNetwork::kNoDeadline);
      follower_.Sync(fail_);
      if (!ready_.empty()) network_->Send(&ready_);
      ready_.clear();
    }
  }

  void Stop() override {
    stopped_ = true;
    network_->Wake();
  }

  std::string TakeDeparture() override { return network_->TakeDeparture(); }

 private:
  void OnAppend(const raftpb::Message& append) {
    follower_.BeginAppend(append.index());
    for (const raftpb::Entry& entry : append.entries()) {
      follower_.OnEntry(entry.index(), entry.data());
    }
    const ReplicaFollower::Verdict verdict = follower_.EndAppend();
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
    if (verdict != ReplicaFollower::Verdict::kRespond) return;
    AddToReady(raftpb::MsgAppResp, node_, kLeaderNode, follower_.last_index(), &ready_);
  }

  const uint64_t node_;
  const FailFn fail_;
  ReplicaFollower follower_;
  std::vector<raftpb::Message> ready_;
  std::atomic<bool> stopped_{false};
  const std::unique_ptr<ReadyNetwork> network_;
};

}  // namespace

std::unique_ptr<LeaderSide> NewReadyLeader(const Setup& setup, MakeReadyNetwork make, FailFn fail) {
  return std::make_unique<ReadyLeader>(setup, make, std::move(fail));
}

std::unique_ptr<FollowerSide> NewReadyFollower(const Setup& setup, MakeReadyNetwork make,
                                               FailFn fail) {
  return std::make_unique<ReadyFollower>(setup, make, std::move(fail));
}

}  // namespace hawser::bench
