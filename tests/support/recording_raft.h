#ifndef HAWSER_TESTS_SUPPORT_RECORDING_RAFT_H_
#define HAWSER_TESTS_SUPPORT_RECORDING_RAFT_H_

// A RaftHandler that records its callbacks, for tests.

#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "transport/raft_handler.h"

namespace hawser {

// A copy of a received message.
struct ReceivedMessage {
  NodeId from = 0;
  GroupId group = 0;
  MessageType type = MessageType::kHup;
  uint64_t term = 0;
  uint64_t index = 0;
  std::vector<std::string> data;
  std::string context;
};

// A copy of a LossReport.
struct ReceivedReport {
  NodeId node = 0;
  std::array<Tally, kLossReasonCount> by_reason;
  std::vector<GroupLoss> groups;

  uint64_t messages(LossReason reason) const {
    return by_reason[static_cast<int>(reason)].messages;
  }
};

// The recorded callbacks.
struct Recorded {
  std::vector<ReceivedMessage> messages;
  std::vector<ReceivedMessage> resumed;  // The arguments of OnSnapshotResumed.
  std::vector<NodeId> up;
  std::vector<CloseReason> downs;
  std::vector<CloseReason> refusals;
  std::vector<ReceivedReport> reports;
  // All callbacks in order: "message 5" (5 is the index), "unreachable", "up", "down".
  std::vector<std::string> log;
  uint64_t unreachable = 0;
  uint64_t lost = 0;
  uint64_t writable = 0;
  uint64_t snapshots = 0;
  std::vector<NodeId> unknown;  // The nodes of all calls of OnUnknownPeer.
};

// Records callbacks on the loop thread. Tests read the records on other threads.
class RecordingRaft : public RaftHandler, protected Recorded {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnUnreachable(NodeId node, const LossReport& report) override;
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override;
  void OnRefused(NodeId node, CloseReason reason, absl::string_view text) override;
  void OnWritable(NodeId node) override;
  void OnSnapshotAcknowledged(NodeId node, GroupId group) override;
  bool IsRemoved(NodeId node) override;
  UnknownPeerVerdict OnUnknownPeer(NodeId node, absl::Span<const std::string> addresses) override;
  // Records the call as a message.
  void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease lease,
                    CallResponder responder) override;

  // Waits until `done(recorded)` returns true. Returns false after `timeout`.
  bool WaitFor(const std::function<bool(const Recorded&)>& done,
               std::chrono::milliseconds timeout = std::chrono::seconds(20));

  // Returns a copy of everything that was recorded.
  Recorded Seen();
  // Returns the number of recorded messages.
  size_t MessageCount();
  // Deletes everything that was recorded.
  void Forget();

  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& message) override {
    return on_snapshot ? on_snapshot(from, group, message) : nullptr;
  }
  void OnSnapshotResumed(NodeId from, GroupId group, const MessageView& message) override {
    Changed([&] {
      resumed.push_back({from, group, message.type, message.term, message.index, {}, ""});
    });
  }

  // These functions run on the loop thread. They must be set before the transport starts, or before
  // a peer can cause the callback.

  // Called for each message and each call, before it is recorded.
  std::function<void(NodeId, GroupId, const MessageView&, Lease*)> on_message;
  // Called for each call. If it is not set, calls get no response.
  std::function<void(NodeId, GroupId, const MessageView&, CallResponder)> on_call_append;
  // Called for each snapshot with content. If it is not set, snapshots are refused.
  std::function<std::unique_ptr<ContentWriter>(NodeId, GroupId, const MessageView&)> on_snapshot;
  // Called for each loss report, before it is recorded.
  std::function<void()> on_unreachable;

  // The node for which IsRemoved returns true.
  std::atomic<NodeId> removed_node{0};
  // The result of OnUnknownPeer.
  std::atomic<UnknownPeerVerdict> unknown_peer{UnknownPeerVerdict::kRefuse};

 private:
  void Changed(const std::function<void()>& change);

  std::mutex mu_;  // Protects the members of Recorded.
  std::condition_variable changed_;
};

// A RecordingRaft for tests with one thread, which read the records without a lock.
class OneThreadRaft : public RecordingRaft {
 public:
  using Recorded::downs;
  using Recorded::log;
  using Recorded::lost;
  using Recorded::messages;
  using Recorded::refusals;
  using Recorded::reports;
  using Recorded::snapshots;
  using Recorded::unknown;
  using Recorded::unreachable;
  using Recorded::up;
  using Recorded::writable;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_RECORDING_RAFT_H_
