#ifndef HAWSER_TRANSPORT_NODE_NODE_H_
#define HAWSER_TRANSPORT_NODE_NODE_H_

// Node is one member of a cluster: a Transport without its sockets, NICs and clock.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "codec/message_codec.h"
#include "codec/raftpb_wire.h"
#include "transport/batch.h"
#include "transport/call.h"
#include "transport/calls/endpoints.h"
#include "transport/memory/group_charges.h"
#include "transport/memory/message_batch.h"
#include "transport/memory/message_pool.h"
#include "transport/node/core.h"
#include "transport/node/loop.h"
#include "transport/options.h"
#include "transport/send_result.h"
#include "transport/status.h"
#include "transport/stream/admission_control.h"
#include "transport/stream/backlog.h"
#include "transport/transfers/latest_snapshots.h"
#include "transport/transfers/transfer_table.h"

namespace hawser {

// Checks the commands of the application and passes them to the event loop.
//
// Each Transport has one instance, which uses sockets and NICs. Tests and the simulation run the
// same class with simulated links and a simulated clock. Times are in nanoseconds of the node's
// clock.
//
// All methods can be called on any thread unless their comment says otherwise. In LoopMode::kPoll,
// the calling thread does the work itself if no other thread is inside Turn, and so does the poller
// of LoopMode::kShared. Otherwise, the event loop does it in its next turn. Invariant: no callback
// runs after Stop has returned.
class Node final {
 public:
  // `options` must be valid. The objects to which `parts` refers must outlive the node.
  Node(const Options& options, const NodeParts& parts);
  // Stops the node without waiting for messages if Stop was not called.
  ~Node();

  // The following methods do what those of the same names in transport.h do, with the same errors.
  // Addresses must have been checked by the caller.
  absl::Status Start();
  void Stop(int64_t deadline_ns);
  absl::Status AddPeer(NodeId node, std::vector<std::string> addresses);
  absl::Status SetPeerOnDemand(NodeId node, std::vector<std::string> addresses);
  absl::Status UpdatePeer(NodeId node, std::vector<std::string> addresses);
  absl::Status RemovePeer(NodeId node);
  absl::Status DrainPeer(NodeId node);
  absl::Status PinLink(NodeId node, LinkKind link);
  absl::Status MeasureLinks(NodeId node);
  SendResult Send(NodeId node, GroupId group, const MessageView& message, Hold hold);
  size_t SendBatch(absl::Span<BatchMessage> messages);
  // `deadline_ns` is the maximum value if the call has no deadline.
  CallId Call(NodeId node, absl::string_view endpoint, absl::string_view request,
              int64_t deadline_ns, CallDone done, Lane lane);
  CallId CallAppend(NodeId node, GroupId group, const MessageView& message, Hold hold,
                    int64_t deadline_ns, CallDone done);
  CallId CallWithContent(NodeId node, absl::string_view endpoint, absl::string_view request,
                         CallContent content, int64_t deadline_ns, CallDone done,
                         ContentTimeouts timeouts = {});
  CallId SendSnapshot(NodeId node, GroupId group, const MessageView& message,
                      std::unique_ptr<ContentReader> content, int64_t deadline_ns, CallDone done,
                      ContentTimeouts timeouts = {});
  void Cancel(CallId call);
  // Implements RegisterContentEndpoint as well.
  absl::Status RegisterEndpoint(absl::string_view endpoint, Endpoints::Handler handler,
                                EndpointOptions options);
  TransportStatus Describe();
  bool DescribeGroups(GroupId first, size_t count, GroupStates* states);
  absl::Status SetMembers(GroupId group, std::vector<GroupMember> members);
  bool ConfirmLoss(const LeaderLoss& loss, const VoterState& state);
  void ReportLeader(GroupId group, NodeId leader, uint64_t term);
  void Resign();
  void ShareStatus(std::string status) {
    loop_.Post([this, status = std::move(status)] { endpoints_.set_status(status); });
  }
  int64_t PayloadBytesMax(NodeId node, size_t entries) const;
  std::shared_ptr<void> Charge(NodeId node, GroupId group, uint64_t bytes) {
    return charges_->Charge(node, group, bytes, clock_);
  }
  void CountRefused(NodeId node, SendResult reason) {
    AdmissionControl* const admission = directory_.Find(node);
    if (admission != nullptr) admission->Count(reason);
  }
  void RejectMessage() {
    if (loop_.OnLoopThread()) core_.turn()->RejectMessage();
  }

  // Sends a message through the inbox of the event loop, like Send on another thread. Tests use it
  // to simulate other threads.
  SendResult SendFromOtherThread(NodeId node, GroupId group, const MessageView& message,
                                 Hold hold) {
    return SendChecked(node, group, message, hold, Way::kInbox);
  }

  // --- For RaftGroups and RaftNetwork ---

  class Batch;
  // Leaves the flow rules for sent messages to the caller. With `bundles`, which must outlive the
  // node, also accepts bundles, and lets groups take turns in the queue of appends. Announces
  // `unconfirmed_bytes_max` in each HELLO. Must be called before Start.
  void ServeGroups(BundleHandler* bundles, uint64_t unconfirmed_bytes_max);
  // Lets `gate`, which must outlive the node, admit snapshots. Must be called before Start.
  void SetSnapshotGate(SnapshotGate* gate) { transfers_.SetGate(gate); }
  // Lets `replicas`, which must outlive the node, add to DescribeGroups. Call it before Start.
  void SetReplicaSource(ReplicaSource* replicas) { replicas_ = replicas; }
  // Closes the links to `node`, whose bundle has had a malformed record.
  void ReportMalformedRecord(NodeId node);
  // Returns null if `node` has never been a peer.
  AdmissionControl* FindAdmission(NodeId node) const { return directory_.Find(node); }
  // Returns the limits of this node and of the links to a peer. `admission` can be null.
  CodecLimits LimitsFor(const AdmissionControl* admission) const {
    const MessageLimits peer = admission == nullptr ? MessageLimits() : admission->link_limits();
    return {std::min<size_t>(limits_.message_bytes_max, peer.bytes_max),
            std::min<size_t>(limits_.entries_max, peer.entries_max)};
  }
  const Clock* clock() const { return clock_; }

  // See AdapterApi::SendTogether.
  bool SendTogether(absl::FunctionRef<void()> send);

  // Sends signs of life if the application is late with its next turn. Returns false if another
  // thread uses the event loop. LoopMode::kPoll only. Must not be called on the loop thread.
  bool ShowLife();

  // Makes Turn or Poll return if it waits. After Stop, returns false and does nothing, unless the
  // mode is LoopMode::kShared.
  bool Wake();
  // Runs one turn of the event loop. See Transport::Poll for the result. LoopMode::kPoll only.
  int Turn(int64_t deadline_ns) {
    return state_.load() == State::kNew || loop_.InTurn() ? 0 : loop_.Turn(deadline_ns);
  }
  // See Transport::Poll. LoopMode::kShared only.
  int Poll(int64_t deadline_ns) {
    return state_.load() == State::kNew || loop_.InTurn() ? 0 : loop_.Poll(deadline_ns);
  }
  // See Transport::PollOnce. LoopMode::kPoll only.
  bool TurnOnce() { return state_.load() != State::kNew && !loop_.InTurn() && loop_.TurnOnce(); }
  int WaitFd() { return loop_.WaitFd(); }

  // Return the event loop and its peers, for the loop thread, and for tests that run a node step by
  // step on one thread.
  const Loop& loop() const { return loop_; }
  Core& core() { return core_; }

 private:
  enum class State : uint8_t { kNew, kRunning, kStopped };
  // A message needs no queue if nothing waits in front of it. Other threads use the inbox.
  enum class Way : uint8_t { kDirect, kQueue, kInbox };
  // Copying this many bytes can take a millisecond.
  static constexpr uint64_t kSlowCopyBytes = 2 << 20;

  // How a message must be sent.
  struct Sending {
    GroupId group = 0;
    Lane lane = Lane::kUrgent;
    CallRole role = CallRole::kNone;
    AdmissionControl::Kind kind = AdmissionControl::Kind::kMessage;
    OutgoingCall* caller = nullptr;
    MessageBatch* batch = nullptr;  // Collects messages for the inbox.
  };

  // Makes the end of the event loop wait for the calling thread, which must check the state next.
  // A thread that comes after Stop is not counted, so that any number of them cannot delay the end.
  class Visit {
   public:
    explicit Visit(Node* node) : node_(node), counted_(node->state_.load() != State::kStopped) {
      if (counted_) node_->loop_.BeginVisit();
    }
    ~Visit() {
      if (entered_) node_->loop_.LeaveBetweenTurns();
      if (counted_) node_->loop_.EndVisit();
    }
    Visit(const Visit&) = delete;
    Visit& operator=(const Visit&) = delete;

    // Returns true if the calling thread is the loop thread, or can become it. Returns false in
    // LoopMode::kThread on other threads, and if there is another loop thread.
    bool OnLoop() { return node_->loop_.OnLoopThread() || TryEnterLoop(); }
    // Makes the calling thread, which is not the loop thread, the loop thread if that is possible,
    // and no turn is overdue.
    bool TryEnterLoop(bool shares_time = false) {
      return !node_->loop_.IsTurnOverdue() && TryEnterBeforeTurn(shares_time);
    }
    // Like TryEnterLoop, for rare work that must not depend on the next turn.
    bool TryEnterBeforeTurn(bool shares_time = false) {
      entered_ = node_->options_.loop_mode != LoopMode::kThread &&
                 node_->loop_.TryEnterBetweenTurns(shares_time);
      return entered_;
    }

   private:
    Node* const node_;
    const bool counted_;
    bool entered_ = false;
  };

  // Returns true if a thread should not occupy the event loop while it copies the payload.
  static bool IsSlowToCopy(const MessageView& message, Hold hold) {
    return hold.empty() && PayloadBytes(message) >= kSlowCopyBytes;
  }
  AdmissionControl* FindMember(NodeId node) const {
    AdmissionControl* const admission = directory_.Find(node);
    return admission != nullptr && admission->is_peer() ? admission : nullptr;
  }
  // Runs `command` for the peer `node` on the loop thread.
  absl::Status Command(NodeId node, std::function<void(Peer*)> command);
  // Adds `node`, or changes it if it is a peer on demand.
  absl::Status SetPeer(NodeId node, std::vector<std::string> addresses, bool on_demand)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status SetAddresses(NodeId node, std::vector<std::string> addresses)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  // Returns true if `hold` must be replaced by a CheckedHold.
  bool NeedsCheck(const MessageView& message, Hold hold) {
    return core_.turn()->checks_holds() && !hold.empty() && limits_.Allow(message);
  }
  // Returns kAccepted, or why `message` cannot be sent to a peer, whatever its queues contain.
  ABSL_ATTRIBUTE_ALWAYS_INLINE SendResult Check(AdmissionControl* admission,
                                                const MessageView& message, size_t size_bound) {
    const bool known = static_cast<int>(message.type) < kMessageTypeCount;
    if (!known || IsLocalOnly(message.type)) return SendResult::kLocalOnlyType;
    if (!CheckSize(admission, message, size_bound)) return SendResult::kTooLarge;
    return IsEncodable(message) ? SendResult::kAccepted : SendResult::kMalformed;
  }
  // Returns false and notifies the operator if `message` exceeds LimitsFor(admission).
  ABSL_ATTRIBUTE_ALWAYS_INLINE bool CheckSize(AdmissionControl* admission,
                                              const MessageView& message, size_t size_bound) {
    const CodecLimits limits = LimitsFor(admission);
    const size_t elements = std::max(message.entries.size(), message.responses.size());
    if (elements <= limits.entries_max && size_bound <= limits.message_bytes_max) return true;
    ReportTooLarge(admission, message, size_bound);
    return false;
  }
  void ReportTooLarge(AdmissionControl* admission, const MessageView& message, size_t size_bound);
  // With HAWSER_SELF_CHECK, warns once if a field that is set by mistake prevents the prediction of
  // appends.
  void CheckPrediction(const MessageView& message);
  // Implements Send with HAWSER_SELF_CHECK or Options::flow_rules.
  SendResult SendWithDetour(NodeId node, GroupId group, const MessageView& message, Hold hold);
  // Implements SendBatch with HAWSER_SELF_CHECK.
  void SendPartWithHoldChecks(absl::Span<BatchMessage> messages);
  // Calls `send` with `message`, or with the parts of it that Options::flow_rules demands.
  template <typename Sender>
  SendResult SendByRules(NodeId node, GroupId group, const MessageView& message, Hold hold,
                         Sender send) {
    if (!applies_flow_rules_) return send(message, hold);
    switch (message.type) {
      case MessageType::kApp:
        if (message.entries.empty()) return send(message, hold);
        return SendAppendParts(node, group, message, hold, send);
      case MessageType::kProp:
      case MessageType::kReadIndex:
      case MessageType::kReadIndexResp:
        return SendInShare(directory_.Find(node), group, message, hold, send);
      default:
        return send(message, hold);
    }
  }
  static SendResult SendInShare(AdmissionControl* admission, GroupId group,
                                const MessageView& message, Hold hold,
                                absl::FunctionRef<SendResult(const MessageView&, Hold)> send);
  SendResult SendAppendParts(NodeId node, GroupId group, const MessageView& append, Hold hold,
                             absl::FunctionRef<SendResult(const MessageView&, Hold)> send);
  // Implements Send on the loop thread. Sends the message without queueing it if possible.
  SendResult SendHere(NodeId node, GroupId group, const MessageView& message, Hold hold);
  // Implement Send on other threads, and for messages that the peer cannot predict.
  SendResult SendFromOutside(NodeId node, GroupId group, const MessageView& message, Hold hold);
  SendResult SendChecked(NodeId node, GroupId group, const MessageView& message, Hold hold,
                         Way way);
  // Implements SendBatch for so few messages that the event loop and Stop can wait for them.
  void SendPart(absl::Span<BatchMessage> messages);
  // Records a message that was sent without being queued.
  SendResult OnSent() {
    loop_.set_unsent();
    return SendResult::kAccepted;
  }
  // Queues the message on the loop thread, or passes it to the loop thread. REQUIRES: the event
  // loop does not end during the call.
  SendResult Queue(AdmissionControl* admission, const Sending& sending, const MessageView& message,
                   Hold hold, bool on_loop_thread);

  // Gives a message that has entered its queue to the event loop.
  ABSL_ATTRIBUTE_ALWAYS_INLINE void PassOn(AdmissionControl* admission, const Sending& sending,
                                           QueuedMessage* queued, bool here) {
    queued->admission = admission;
    queued->removals = admission->removals();
    queued->group = sending.group;
    queued->lane = sending.lane;
    queued->role = sending.role;
    queued->caller = sending.caller;
    admission->AddArrays(queued);
    if (here) {
      core_.Enqueue(queued);
      loop_.set_unsent();
    } else if (sending.batch == nullptr) {
      loop_.Submit(queued);
    }
  }

  // Sends the message of a call. Ends the call if that is not possible.
  CallId StartCall(NodeId node, Sending sending, const MessageView& message, Hold hold,
                   int64_t deadline_ns, CallDone done);
  // Ends a call that was not sent, in the next turn of the event loop. After Stop, ends it
  // immediately.
  void Refuse(Hold hold, CallDone done, const char* text,
              SendResult refusal = SendResult::kAccepted);
  void Refuse(Hold hold, CallDone done, SendResult refusal) {
    Refuse(hold, std::move(done), SendResultName(refusal), refusal);
  }

  CallId StartTransfer(NewTransfer transfer);
  void CallInBulk(NodeId node, absl::string_view name, absl::string_view request, Hold hold,
                  CallDone done);

  // Calls `look` if this thread can use the event loop now. Otherwise returns false.
  bool LookHere(absl::FunctionRef<void()> look);
  // Returns the result of `look`, which runs on the event loop, or nothing if that does not
  // respond.
  template <typename Result>
  std::optional<Result> Look(std::function<Result()> look);

  const Options options_;
  const CodecLimits limits_;
  const Clock* const clock_;
  LinkWaiter* const links_;
  PeerDirectory directory_;
  const std::shared_ptr<GroupCharges> charges_;
  LatestSnapshots latest_snapshots_;
  MessagePool messages_;
  Backlog backlog_;
  Loop loop_;
  Endpoints endpoints_;
  Core core_;
  TransferTable transfers_;
  // These three never change after Start.
  ReplicaSource* replicas_ = nullptr;
  bool applies_flow_rules_ = options_.flow_rules;
  bool has_detour_ = applies_flow_rules_ || core_.turn()->checks_holds();

  std::atomic<State> state_{State::kNew};
  std::atomic<CallId> last_call_{0};
  std::atomic<uint64_t> too_large_{0};  // The number of messages that were refused as kTooLarge.
  // For CheckPrediction: how many consecutive appends have had a context.
  std::atomic<uint64_t> contexts_in_a_row_{0};
  std::atomic<bool> warned_of_prediction_{false};

  Mutex stop_mu_;  // Held by Stop, so that a second caller waits for the first.
  Mutex mu_;
  absl::flat_hash_set<NodeId> permanent_ ABSL_GUARDED_BY(mu_);  // Peers that never become idle.
  TransportStatus last_status_ ABSL_GUARDED_BY(mu_);
};

// Passes messages to the event loop together, when it is destroyed. Applies no flow rules. Stop and
// the event loop can wait for an instance, so it must be short-lived, and no callback of a Raft may
// run while it exists. Not thread-safe.
class Node::Batch {
 public:
  // `copied_bytes` is about the size of the payloads that have no Hold.
  Batch(Node* node, uint64_t copied_bytes);
  ~Batch();
  Batch(const Batch&) = delete;
  Batch& operator=(const Batch&) = delete;

  // Returns false before Start and after Stop.
  bool runs() const { return runs_; }
  // Like Node::Send.
  SendResult Send(NodeId node, GroupId group, const MessageView& message, Hold hold);
  // Sends a copy of a result of BundleMessage. Returns false if its messages must be sent one by
  // one, because some of them could be refused.
  bool SendBundle(AdmissionControl* admission, Lane lane, const MessageView& bundle);

 private:
  Node* const node_;
  Visit visit_;
  const bool runs_;
  std::optional<MessageBatch> messages_;  // Empty if this thread has the event loop.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_NODE_H_
