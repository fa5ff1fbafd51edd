#ifndef HAWSER_TRANSPORT_TRANSFERS_TRANSFER_TABLE_H_
#define HAWSER_TRANSPORT_TRANSFERS_TRANSFER_TABLE_H_

// TransferTable contains the transfers of a node: calls and snapshots with content of any size.
// ServedTransfer handles the calls of one transfer that another node has started.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/log_limiter.h"
#include "transport/call.h"
#include "transport/calls/endpoints.h"
#include "transport/raft_handler.h"
#include "transport/status.h"
#include "transport/stream/turn.h"
#include "transport/transfers/content_stream.h"
#include "transport/transfers/outgoing_transfer.h"
#include "transport/transfers/snapshot_budget.h"
#include "transport/transfers/snapshot_gate.h"
#include "transport/transfers/waiting_transfers.h"
#include "transport/types.h"
#include "transport/wire/wire.pb.h"

namespace hawser {

// Receives and sends the content of one call or snapshot of another node.
//
// Each transfer has one instance, owned by the TransferTable. Loop thread only.
class ServedTransfer {
 public:
  // What a snapshot contains, and who needs it.
  struct Snapshot {
    GroupId group = 0;
    uint64_t replica = 0;
    uint64_t term = 0;  // The term of its sender.
    std::string state;  // The fields of the MsgSnap that are equal for equal snapshots.
    int queue = 0;      // See SnapshotClaim.
    SnapshotBudget::Place place = nullptr;
  };
  struct Parts {
    NodeId caller = 0;
    std::string name;                       // The endpoint, or "snapshot".
    int64_t since_ns = 0;                   // When the transfer has started.
    Snapshot snapshot;                      // Empty for a call with content.
    std::shared_ptr<ContentSource> source;  // Null if this node sends no content.
    std::shared_ptr<ContentSink> sink;      // Null if this node receives no content.
    uint32_t data_bytes_max = 0;            // The largest amount of content in a received call.
    int64_t silent_ns = kSilentNsMax;       // See SilentNs.
  };

  explicit ServedTransfer(Parts parts) : parts_(std::move(parts)) {}

  // Handles a "header" call: responds with the number of received bytes as soon as the writer has
  // taken them. Calls of earlier attempts are ignored from now on.
  void OnHeader(uint32_t attempt, const transport::v1::TransferHeader& header,
                CallResponder responder);
  // Handles any other call, except for "reset". `installed` counts the snapshots that the queue of
  // this one has installed.
  void OnCall(const TransferName& name, absl::string_view request, Lease lease, uint64_t installed,
              CallResponder responder);
  // Responds to one "read" call, if there is something to respond and `may_send` is true. Returns
  // the number of bytes that were sent, or -1 if there was no response.
  int64_t SendNext(bool may_send);
  // Ends the transfer of a snapshot, because another one takes its place. All further calls receive
  // `reason` as an error. The content that was received is lost unless `keep_content` is true.
  void Replace(const std::string& reason, bool keep_content);
  bool replaced() const { return !replaced_.empty(); }
  // Returns true if a transfer of `snapshot` can take over the content that this one has received.
  bool IsContinuedBy(const Snapshot& snapshot) const;

  // Stops waiting for more content, because the process of the caller has ended. Another leader can
  // continue a snapshot, so that one still waits.
  void OnCallerEnded() {
    orphaned_ = true;
    if (parts_.snapshot.state.empty()) parts_.silent_ns = 0;
  }
  // Returns true if the process that has started the transfer has ended.
  bool orphaned() const { return orphaned_; }
  // Returns true if this is a snapshot whose place is needed neither by its sender nor for its
  // installation.
  bool IsAbandoned(int64_t now_ns) const;
  // Returns true if the writer has been asked to finish, and has not responded.
  bool is_installing() const {
    const ContentSink* const sink = parts_.sink.get();
    return sink != nullptr && sink->finishing() && !sink->finished() && sink->status().ok();
  }
  // Returns when the transfer is forgotten unless its caller makes a call.
  int64_t forget_ns() const {
    const bool waits = parts_.sink != nullptr && !parts_.sink->finishing();
    return called_ns + (waits ? parts_.silent_ns : kSilentNsMax);
  }

  const Parts& parts() const { return parts_; }
  uint64_t bytes_sent() const { return parts_.source == nullptr ? 0 : parts_.source->accepted(); }
  uint64_t bytes_total() const { return parts_.source == nullptr ? 0 : parts_.source->total(); }
  uint64_t bytes_received() const { return parts_.sink == nullptr ? 0 : parts_.sink->received(); }

  // Used by the TransferTable.
  int64_t called_ns = 0;  // When the caller has made its last call.
  bool busy = false;      // The TransferTable uses the object.

 private:
  // Adds the window of the sink to `progress` if the caller has another one.
  void AnnounceWindow(transport::v1::TransferProgress* progress);
  void OnData(absl::string_view request, Lease lease, CallResponder responder);
  void OnTrailer(absl::string_view request, CallResponder responder);
  void OnResultRequest(CallResponder responder);
  // Returns true if the transfer has advanced since the last call, although the caller may have
  // got no response: its writer has worked, or it has waited for a rate limit or for installations.
  bool TakeAdvance(uint64_t installed);

  Parts parts_;
  std::string replaced_;         // Why the transfer was replaced; empty if it was not.
  uint32_t read_bytes_max_ = 0;  // The largest response that the caller accepts.
  uint32_t window_bytes_ = 0;    // What the caller takes for the window of the sink.
  uint32_t attempt_ = 0;
  // These three are for TakeAdvance.
  uint64_t steps_ = 0;
  uint64_t installed_ = 0;
  bool was_limited_ = false;
  bool orphaned_ = false;
  std::deque<CallResponder> reads_;  // The "read" calls that have no response yet.
};

// Responds to a "header" call with `error`.
void FailHeader(const absl::Status& error, CallResponder responder);

// Starts transfers, makes their calls, and ends them. Handles the calls of other nodes' transfers.
//
// A transfer consists of ordinary calls in the bulk lane. It therefore needs no frames and no
// credit of its own. docs/reference/wire_format.md describes the calls in "Transfers".
// At most one snapshot for each replica is received at a time. If the same snapshot is sent again,
// the new transfer continues where the earlier one is. If another one is sent, the earlier transfer
// ends. If kTransfersMax transfers to a node are running, further ones wait. So does a snapshot for
// which its receiver's SnapshotBudget has no place.
// Each Node has one instance. Loop thread only.
class TransferTable {
 public:
  // Makes a call in the bulk lane. Calls `done` later, or immediately if the call is refused.
  using CallInBulk = std::function<void(NodeId node, absl::string_view name,
                                        absl::string_view request, Hold hold, CallDone done)>;

  // Returns the shortest round trip to `node` in ns, or 0 if it is not known.
  using RoundTrip = std::function<int64_t(NodeId node)>;

  using IsConnected = std::function<bool(NodeId node)>;

  // All pointers must outlive the table. `incarnation` is that of this node.
  TransferTable(Turn* turn, RaftHandler* handler, Endpoints* endpoints, LoopThread* loop,
                CallInBulk call_in_bulk, RoundTrip round_trip, IsConnected is_connected,
                uint64_t incarnation);
  ~TransferTable() { relay_->Detach(); }
  TransferTable(const TransferTable&) = delete;
  TransferTable& operator=(const TransferTable&) = delete;

  // `gate` must outlive the table. REQUIRES: no snapshot has arrived.
  void SetGate(SnapshotGate* gate);

  void Start(NewTransfer transfer);
  // Returns false if there is no such transfer.
  bool Cancel(CallId call);
  // Handles a call of another node's transfer.
  void Serve(const Caller& caller, absl::string_view name, absl::string_view request, Lease lease,
             CallResponder responder);
  // Makes the next Tick forget the calls whose content can no longer come from `caller`.
  void OnCallerEnded(NodeId caller);
  // Ends transfers whose deadline has passed, forgets those whose caller has gone, and continues
  // those that had to wait because of a rate limit. Must be called when timers run.
  void Tick();
  void Shutdown();

  // Sets the transfers, and the snapshot counters of the peers in `status`.
  void Describe(TransportStatus* status) const;
  // Returns true if a snapshot of `group` waits to be sent to `node`.
  bool HasWaitingSnapshot(NodeId node, GroupId group) const;

 private:
  // The error of calls after Shutdown.
  static constexpr char kStopped[] = "the transport has stopped";

  // A "reset" call that this node has refused, for example during a drain.
  struct RefusedReset {
    NodeId node;
    TransferName name;
    int64_t until_ns;
  };

  // Adds `transfer` to waiting_, or ends it if there is no room.
  void Wait(NewTransfer transfer);
  // Moves a snapshot for which its receiver has no place from outgoing_ to waiting_.
  void WaitForPlace(CallId call);
  // Restarts the timeouts of the transfers that wait for `node`.
  void NoteProgress(NodeId node);
  // Returns true if `transfer` is a snapshot without which its group has no quorum.
  bool IsNeeded(const NewTransfer& transfer) const;
  bool SendsSnapshot(NodeId node, GroupId group) const;
  // Adds `transfer` to outgoing_, and makes its first call.
  void Run(NewTransfer transfer);
  // Adds `transfer` to outgoing_, and makes no call yet.
  OutgoingTransfer* Add(NewTransfer transfer);
  // Ends a transfer that has not started.
  void EndUnstarted(NewTransfer transfer, CallStatus status, absl::string_view text);
  // Ends all transfers that wait for `node` as not sent.
  void EndWaiting(NodeId node, absl::string_view text);
  // Ends the transfers that have waited too long for `node`, and starts those that have room.
  void TickWaiting(NodeId node);
  // Makes the calls that are due, and ends the transfer if it is complete.
  void Advance(CallId call);
  void Call(CallId call, OutgoingTransfer* transfer, const OutgoingTransfer::Request& request);
  void OnResult(CallId call, const TransferName& name, CallResult result);
  void End(CallId call);
  // Counts a snapshot that has ended, and logs why it has failed.
  void Report(const OutgoingTransfer& transfer);
  // Makes `node` forget a transfer. If the call is refused before `until_ns`, it is repeated.
  void Reset(NodeId node, const TransferName& name, int64_t until_ns);
  void RepeatResets();
  uint64_t CountTo(NodeId node) const;
  TransferWindow WindowOf(const OutgoingTransfer& transfer) const;

  // served_transfers.cc
  using ServedKey = std::pair<NodeId, uint64_t>;  // The caller, and the id of the transfer.

  // The transfers that a new snapshot for a replica meets.
  struct Earlier {
    // Returns the transfer whose content the snapshot of `header` can take over, or null.
    ServedTransfer* ContinuedBy(const transport::v1::TransferHeader& header,
                                const ServedTransfer::Snapshot& snapshot) const;

    // The only one whose content is incomplete. The new snapshot continues or ends it.
    ServedTransfer* running = nullptr;
    // An equal snapshot that the application is installing, which must not be interrupted.
    ServedTransfer* installing = nullptr;
  };

  // A "header" call without a response.
  struct HeaderCall {
    Caller caller;
    uint32_t attempt;
    transport::v1::TransferHeader header;
    CallResponder responder;
    ServedTransfer::Snapshot snapshot = {};  // Is set when a snapshot has got its place.
  };

  void OnHeader(const Caller& caller, const TransferName& name, absl::string_view request,
                CallResponder responder);
  // Responds to a call of a transfer that is not in served_.
  void ServeUnopened(const ServedKey& key, const TransferName& name, CallResponder responder);
  // Asks the handler of an endpoint for its content. OnOpened follows, at once or later.
  void OpenCall(const ServedKey& key, HeaderCall call);
  void OnOpened(const ServedKey& key, absl::StatusOr<CallContent> content);
  // Begins a transfer, unless `parts` has other content than its caller.
  void AddServed(const ServedKey& key, ServedTransfer::Parts parts, HeaderCall call);
  void PassHeader(ServedTransfer* transfer, HeaderCall call);
  // Returns false if the process of `caller` has kTransfersMax transfers. Limits those of its
  // earlier processes to the same number.
  bool MakeRoom(NodeId caller);
  // Responds to the calls that request content.
  void AdvanceServed(const ServedKey& key);
  // Destroys a transfer, and thereby runs code of the application, after it has left the table.
  void Forget(ServedKey key) { served_.extract(key); }
  void TickServed();

  // served_snapshots.cc
  // Finds a place for a snapshot, and asks the gate. OnAnswer follows, at once or later.
  void OfferSnapshot(const ServedKey& key, HeaderCall call);
  // Sets the place of `call->snapshot`, which stays null if it must wait. Returns its size.
  absl::StatusOr<uint64_t> FindPlace(const ServedKey& key, const MessageView& message,
                                     HeaderCall* call);
  // Forgets the transfer that has been abandoned for longest, of those that can be in the way of
  // `claim`. Returns false if there is none.
  bool ForgetAbandoned(const SnapshotClaim& claim);
  // Ends the wait of the snapshots that `later` replaces for the answer of the gate.
  void RefuseEarlierOffers(const ServedTransfer::Snapshot& later);
  void OnAnswer(const ServedKey& key, const absl::Status& answer);
  void RefuseSnapshot(const absl::Status& reason, HeaderCall call);
  void BeginSnapshot(const ServedKey& key, HeaderCall call);
  // Returns where the content of a snapshot goes, and ends the transfer that it replaces.
  absl::StatusOr<std::shared_ptr<ContentSink>> OpenSnapshot(
      const Caller& caller, const transport::v1::TransferHeader& header,
      ServedTransfer::Snapshot* snapshot);
  // Fails if one of them has a later term.
  absl::StatusOr<Earlier> FindEarlier(const ServedTransfer::Snapshot& snapshot) const;

  Turn* const turn_;
  RaftHandler* const handler_;
  Endpoints* const endpoints_;
  const CallInBulk call_in_bulk_;
  const RoundTrip round_trip_;
  const IsConnected is_connected_;
  const uint64_t incarnation_;
  const std::shared_ptr<LoopRelay> relay_;
  ContentLimits limits_;
  SnapshotBudget budget_;
  SnapshotGate* gate_ = nullptr;
  std::map<int, uint64_t> installed_;  // The number of installed snapshots, by queue.
  absl::btree_map<CallId, std::unique_ptr<OutgoingTransfer>> outgoing_;
  std::map<NodeId, WaitingTransfers> waiting_;  // Only TickWaiting removes elements.
  absl::btree_map<ServedKey, std::unique_ptr<ServedTransfer>> served_;
  // The latest call of each transfer whose handler or gate has not returned yet.
  std::map<ServedKey, HeaderCall> opening_;
  absl::btree_map<NodeId, SnapshotCounts> snapshots_;  // By receiver.
  uint64_t refused_ = 0;                               // The number of refused snapshots.
  LogLimiter refusal_log_;
  std::map<NodeId, LogLimiter> failure_logs_;  // By receiver.
  std::vector<RefusedReset> refused_resets_;
  int64_t repeat_resets_ns_ = 0;  // When refused_resets_ are due.
  bool stopped_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_TRANSFER_TABLE_H_
