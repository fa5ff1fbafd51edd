// The leader of contestants hawser, hawser_poll and hawser_rdma.

#include <sys/prctl.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "bench/contestants/hawser.h"
#include "bench/contestants/hawser_node.h"
#include "bench/contestants/raft_thread.h"
#include "bench/replication/group_map.h"
#include "bench/support/clock.h"

namespace hawser::bench {
namespace {

// Limits the wait for an entry that is never due, at the end of a phase.
constexpr int64_t kWaitNsMax = 1'000'000'000;

// Releases a Hold. Does nothing, because the payload lives as long as the process.
void KeepPayload(void* /*argument*/) {}

// A HawserLeader sends new appends from OnMessage(), when a response commits entries.
//
// Threads: callbacks run on the transport's thread, or inside Poll() on the member's thread.
class HawserLeader : public LeaderSide, private RaftHandler {
 public:
  HawserLeader(const Setup& setup, LoopMode mode, LinkKind link, FailFn fail)
      : LeaderSide(std::move(fail)),
        workload_(setup.workload()),
        data_(workload_),
        is_copied_(int64_t{workload_.entries_per_message()} * workload_.max_entry_bytes() <= 1024),
        entries_(static_cast<size_t>(workload_.entries_per_message())),
        groups_(workload_.groups(), workload_.entries_per_message()),
        raft_thread_(workload_,
                     [this](NodeId from, GroupId group, const MessageView& message) {
                       OnResponse(from, group, message);
                     }),
        node_(setup, mode, link) {
    for (EntryView& entry : entries_) entry.term = kTerm;
    append_.type = MessageType::kApp;
    append_.from = kLeaderNode;
    append_.term = kTerm;
    append_.log_term = kTerm;
    append_.entries = entries_;
  }

  ~HawserLeader() override {
    {
      MutexLock lock(&mu_);
      stopping_ = true;
    }
    raft_thread_.Stop();
    node_.Stop();
    registration_.reset();
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    if (const absl::StatusOr<int> port = node_.Listen(this); !port.ok()) return port.status();
    NodeId follower = FollowerNode(0);
    for (const std::string& address : followers) {
      absl::Status added = node_.AddPeer(follower++, {address});
      if (!added.ok()) return added;
    }
    WaitUntil(&HawserLeader::Connected);
    node_.StopLogging();
    absl::Status status = node_.WaitForLinks();
    if (!status.ok() || !workload_.registered_memory()) return status;
    // With a link, a failure of the registration is an error instead of a line in the log.
    auto registration = node_.transport().RegisterMemory(data_.memory());
    if (!registration.ok()) return registration.status();
    registration_ = *std::move(registration);
    return absl::OkStatus();
  }

  uint64_t drops() const override {
    MutexLock lock(&mu_);
    return drops_;
  }

  std::string TakeDeparture() override { return node_.TakeDeparture(); }

  void TakeWaits(Measurement* measurement) override {
    const TransportStatus status = node_.transport().Describe();
    for (int i = 0; i < kWaitReasonCount; ++i) {
      const int64_t before_us = std::exchange(waited_us_[i], 0);
      for (const PeerStatus& peer : status.peers) waited_us_[i] += peer.waited_us[i];
      (*measurement->mutable_waited_seconds())[WaitReasonName(static_cast<WaitReason>(i))] =
          static_cast<double>(waited_us_[i] - before_us) / 1e6 / workload_.followers();
    }
  }

 private:
  bool Connected() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return connected_ == workload_.followers();
  }

  void WaitUntilIdle() override {
    if (!AppendsOnMemberThread(workload_)) return WaitUntil(&HawserLeader::Idle);
    prctl(PR_SET_TIMERSLACK, 1);  // As for the thread that appends for other contestants.
    for (;;) {
      HandleInbox();
      const int64_t due_ns = AppendDue();
      {
        MutexLock lock(&mu_);
        if (Idle()) return;
      }
      node_.transport().Poll(absl::Now() +
                             absl::Nanoseconds(std::min(due_ns - NowNs(), kWaitNsMax)));
    }
  }

  void HandleInbox() {
    if (raft_thread_.is_used()) raft_thread_.HandleInbox();
  }

  void WaitUntil(bool (HawserLeader::*done)() const) {
    if (node_.polls()) {
      node_.PollUntil([this, done] {
        HandleInbox();
        MutexLock lock(&mu_);
        return (this->*done)();
      });
      return;
    }
    MutexLock lock(&mu_);
    while (!(this->*done)()) changed_.Wait(&mu_);
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    if (!raft_thread_.is_used()) return OnResponse(from, group, message);
    raft_thread_.Deliver(from, group, OwnedMessage(message, std::move(lease)));
  }

  void OnResponse(NodeId from, GroupId group, const MessageView& message) {
    MutexLock lock(&mu_);
    Acknowledge(static_cast<int>(from - FollowerNode(0)), groups_.IndexInLog(group, message.index));
    SendAndNotify();
  }

  void OnWritable(NodeId node) override {
    MutexLock lock(&mu_);
    SendAndNotify();
  }

  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override {
    MutexLock lock(&mu_);
    if (!up && !stopping_) {
      fail_(absl::StrCat("the link to follower ", node, " was closed: ", CloseReasonName(reason)));
    }
    connected_ += up ? 1 : -1;
    changed_.NotifyAll();
  }

  void OnRefused(NodeId node, CloseReason reason, absl::string_view text) override {
    fail_(absl::StrCat("follower ", node, " refused the leader: ", CloseReasonName(reason), ": ",
                       text));
  }

  void OnUnreachable(NodeId node, const LossReport& report) override {
    MutexLock lock(&mu_);
    for (const Tally& tally : report.by_reason) drops_ += tally.messages;
    if (!stopping_) fail_(absl::StrCat("follower ", node, " is unreachable"));
  }

  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (int i = 0; i < workload_.followers(); ++i) {
      while ((refused_[i].first_index != 0 || leader_->HasMessage(i)) && SendOne(i)) {
      }
    }
  }

  // Sends the next message for a follower. Returns false if there is none or if the send queue is
  // full; in this case the message waits in refused_ for OnWritable().
  bool SendOne(int follower) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    AppendRange& refused = refused_[follower];
    AppendRange range = refused;
    if (range.first_index == 0 && !leader_->NextMessage(follower, &range)) return false;
    append_.to = FollowerNode(follower);
    const GroupId group = groups_.GroupOf(range.first_index);
    uint64_t index = groups_.IndexInGroup(range.first_index);
    append_.index = index - 1;
    append_.commit = groups_.CountInGroup(range.commit, group);
    uint64_t log_index = range.first_index;
    for (EntryView& entry : entries_) {
      entry.index = index++;
      entry.data = data_.Of(log_index++);
    }
    const SendResult result = node_.transport().Send(
        append_.to, group, append_, is_copied_ ? Hold() : Hold{KeepPayload, nullptr});
    refused = AppendRange();
    if (result == SendResult::kAccepted) return true;
    if (result != SendResult::kQueueMessages && result != SendResult::kQueueBytes) {
      fail_(absl::StrCat("cannot send to follower ", append_.to, ": ", SendResultName(result)));
    }
    ++drops_;
    refused = range;
    return false;
  }

  const Workload workload_;
  EntryData data_;
  std::unique_ptr<MemoryRegistration> registration_;  // Of data_, or null.
  // True if short data is passed without a Hold, which would cost a call. tcp copies it too.
  const bool is_copied_;
  // The entries of append_, which is sent repeatedly with different indexes.
  std::vector<EntryView> entries_ ABSL_GUARDED_BY(mu_);
  const GroupMap groups_;
  MessageView append_ ABSL_GUARDED_BY(mu_);
  // The refused message of each follower; first_index is 0 if there is none.
  std::array<AppendRange, kMaxFollowers> refused_ ABSL_GUARDED_BY(mu_);
  int connected_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t drops_ ABSL_GUARDED_BY(mu_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::array<int64_t, kWaitReasonCount> waited_us_{};  // The sums of the last TakeWaits.
  RaftThread raft_thread_;

  // Must be the last data member, so that its callbacks end before the others are destroyed.
  HawserNode node_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeHawserLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<HawserLeader>(setup, ThreadMode(setup), LinkKind::kGrpc, std::move(fail));
}

std::unique_ptr<LeaderSide> MakeHawserPollLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<HawserLeader>(setup, LoopMode::kPoll, LinkKind::kGrpc, std::move(fail));
}

std::unique_ptr<LeaderSide> MakeHawserRdmaLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<HawserLeader>(setup, ThreadMode(setup), LinkKind::kRdma, std::move(fail));
}

}  // namespace hawser::bench
