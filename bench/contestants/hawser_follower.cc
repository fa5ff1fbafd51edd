// The follower of contestants hawser, hawser_poll and hawser_rdma.

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "bench/contestants/hawser.h"
#include "bench/contestants/hawser_node.h"
#include "bench/contestants/raft_thread.h"
#include "bench/replication/group_map.h"
#include "bench/replication/replica_follower.h"
#include "bench/replication/sync_thread.h"

namespace hawser::bench {
namespace {

// A HawserFollower sends its responses from OnMessage(). Responses that wait for the disk are sent
// after the turn if the member's thread polls, and by a SyncThread otherwise.
//
// Threads: callbacks run on the transport's thread, or inside Serve() if that polls.
class HawserFollower : public FollowerSide, private RaftHandler {
 public:
  HawserFollower(const Setup& setup, LoopMode mode, LinkKind link, FailFn fail)
      : fail_(std::move(fail)),
        groups_(setup.workload().groups(), setup.workload().entries_per_message()),
        follower_(setup.workload()),
        responses_(&follower_, fail_, [this](uint64_t index) { Respond(index); }),
        raft_thread_(setup.workload(),
                     [this](NodeId, GroupId group, const MessageView& message) {
                       OnAppend(group, message);
                     }),
        node_(setup, mode, link) {
    resp_.type = MessageType::kAppResp;
    resp_.to = kLeaderNode;
    resp_.from = setup.node();
    resp_.term = kTerm;
  }
  ~HawserFollower() override {
    raft_thread_.Stop();
    responses_.Stop();
    node_.Stop();
  }

  absl::StatusOr<int> Listen(const std::string& /*host*/) override {
    absl::StatusOr<int> port = node_.Listen(this);
    if (!port.ok()) return port;
    node_.StopLogging();
    // The leader has no address here, because it dials.
    const absl::Status added = node_.AddPeer(kLeaderNode, {});
    if (!added.ok()) return added;
    return port;
  }

  void Serve() override {
    if (node_.polls()) {
      node_.PollUntil([this] {
        if (raft_thread_.is_used()) raft_thread_.HandleInbox();
        SyncAndRespond();
        return stop_.HasBeenNotified();
      });
    } else {
      stop_.WaitForNotification();
    }
  }

  void Stop() override {
    stop_.Notify();
    node_.Wake();
  }

  std::string TakeDeparture() override { return node_.TakeDeparture(); }

 private:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    if (!raft_thread_.is_used()) return OnAppend(group, message);
    raft_thread_.Deliver(from, group, OwnedMessage(message, std::move(lease)));
  }

  void OnAppend(GroupId group, const MessageView& message) {
    const uint64_t first = groups_.IndexInLog(group, message.index + 1);
    follower_.BeginAppend(first - 1);
    for (const EntryView& entry : message.entries) {
      follower_.OnEntry(groups_.IndexInLog(group, entry.index), entry.data);
    }
    const ReplicaFollower::Verdict verdict = follower_.EndAppend();
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
    if (verdict != ReplicaFollower::Verdict::kRespond) return;
    if (!follower_.syncs()) return Send(group, follower_.last_index());
    if (!node_.polls()) return responses_.Respond(follower_.last_index());
    unsynced_.push_back(follower_.last_index());
  }

  void SyncAndRespond() {
    follower_.Sync(fail_);
    for (const uint64_t index : unsynced_) Respond(index);
    unsynced_.clear();
  }

  void Respond(uint64_t index) { Send(groups_.GroupOf(index), index); }

  void Send(GroupId group, uint64_t index) {
    resp_.index = groups_.IndexInGroup(index);
    const SendResult result = node_.transport().Send(kLeaderNode, group, resp_);
    if (result != SendResult::kAccepted) {
      fail_(absl::StrCat("cannot send to the leader: ", SendResultName(result)));
    }
  }

  // The leader stops first, so a lost connection is expected.
  void OnUnreachable(NodeId node, const LossReport& report) override {}

  const FailFn fail_;
  const GroupMap groups_;
  ReplicaFollower follower_;
  MessageView resp_;
  // The indexes of the responses that wait for the end of the turn.
  std::vector<uint64_t> unsynced_;
  SyncThread responses_;
  RaftThread raft_thread_;
  absl::Notification stop_;

  // Must be the last data member, so that its callbacks end before the others are destroyed.
  HawserNode node_;
};

}  // namespace

std::unique_ptr<FollowerSide> MakeHawserFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<HawserFollower>(setup, ThreadMode(setup), LinkKind::kGrpc,
                                          std::move(fail));
}

std::unique_ptr<FollowerSide> MakeHawserPollFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<HawserFollower>(setup, LoopMode::kPoll, LinkKind::kGrpc, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeHawserRdmaFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<HawserFollower>(setup, ThreadMode(setup), LinkKind::kRdma,
                                          std::move(fail));
}

}  // namespace hawser::bench
