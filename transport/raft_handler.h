#ifndef HAWSER_TRANSPORT_RAFT_HANDLER_H_
#define HAWSER_TRANSPORT_RAFT_HANDLER_H_

// The interface that a Raft implementation provides to Hawser.

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "codec/message_view.h"
#include "transport/call.h"
#include "transport/close_reason.h"
#include "transport/connection.h"
#include "transport/content.h"
#include "transport/election.h"
#include "transport/ledger.h"
#include "transport/owned_message.h"
#include "transport/ownership.h"
#include "transport/types.h"

namespace hawser {

// What to do with a node that belongs to the cluster but is not a peer yet.
enum class UnknownPeerVerdict : uint8_t {
  kRefuse,         // Close the connection with CloseReason::kUnknownPeer.
  kProvisional,    // Accept the node while it sends messages (provisional_peer_ms).
  kUnlessRemoved,  // Refuse a node that RemovePeer has removed, accept others like kProvisional.
};

// The default implementations ignore parameters whose names the comments need.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-parameter"

// Receives the messages and events of one Transport. Implemented by the application.
//
// The callbacks run one at a time, on the thread that runs the event loop: a thread of the
// transport, or one inside Transport::Poll (see LoopMode). Callbacks must not block or throw. Work
// that takes long belongs into a queue of the application. Callbacks can call every method of
// Transport; Stop and RemovePeer take effect at the end of the turn.
//
// The handler must not be destroyed before the transport has stopped.
class RaftHandler {
 public:
  virtual ~RaftHandler() = default;

  // Handles a message from `from`. To keep the message beyond the call, keep a copy of `message`
  // and `lease`, as OwnedMessage does. After OnMessage has returned, the message is acknowledged to
  // its sender.
  virtual void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) = 0;

  // Follows the last of the messages that have arrived together, before the event loop does
  // anything else. A handler that queues messages for other threads can wake them here, which is
  // faster than for each message. It can also be called although no message has arrived.
  virtual void AfterMessages() {}

  // Reports that messages to `node` were lost, or that the connection to it was lost. `report`
  // contains the lost messages, and can be empty. Raft should probe `node` before it sends more
  // entries.
  //
  // The losses of an outage are reported together, before later messages are sent. If the outage is
  // longer than no_link_append_ms, they are reported after that time. Messages that are lost
  // afterwards are reported when `node` is connected again.
  virtual void OnUnreachable(NodeId node, const LossReport& report) = 0;

  // Reports that `node` has handled a MsgSnap of `group`. In etcd-raft, this is ReportSnapshot with
  // SnapshotFinish. OnUnreachable reports snapshots that were lost. Both apply only to Send,
  // because SendSnapshot has a callback of its own.
  virtual void OnSnapshotAcknowledged(NodeId node, GroupId group) {}

  // Handles the start of a snapshot that `from` sends with SendSnapshot. `message` is the MsgSnap,
  // without data, and is valid during the call. Returns a writer for the content, whose Finish is
  // called when the snapshot is complete, or nullptr to refuse the snapshot. The default
  // implementation refuses it.
  virtual std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                                    const MessageView& message) {
    return nullptr;
  }

  // Reports that a queue to `node` that has refused a message is half empty again.
  virtual void OnWritable(NodeId node) {}

  // Reports that `node` is connected (`up`) or disconnected, and why. Also called when messages
  // move to another kind of link, and when a drain is complete (CloseReason::kDrained). Useful for
  // logs, and for Raft implementations that track connections. Losses are reported only by
  // OnUnreachable.
  virtual void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) {}

  // Reports that `node` refuses to connect with this node, for example because of
  // CloseReason::kPeerRemoved, kWrongCluster or kDuplicateNode. `text` explains the reason for
  // logs. The transport tries again with long delays.
  virtual void OnRefused(NodeId node, CloseReason reason, absl::string_view text) {}

  // Decides whether a node of this cluster that is not a peer can connect. The node can be reached
  // at `addresses`. While it is connected, messages can be sent to it. The transport does not
  // connect to it by itself before AddPeer. Return kProvisional only if a node that was removed may
  // come back with the same id.
  virtual UnknownPeerVerdict OnUnknownPeer(NodeId node, absl::Span<const std::string> addresses) {
    return UnknownPeerVerdict::kUnlessRemoved;
  }

  // Returns true if `node` was permanently removed from the cluster. The connections of such a node
  // are refused with CloseReason::kPeerRemoved, and the node can then shut down. Called when a node
  // connects, and by RemovePeer.
  virtual bool IsRemoved(NodeId node) { return false; }

  // Handles an append that `from` has sent with CallAppend. `responder` sends the response, now or
  // later. The default implementation responds with kRequestError, and is sufficient if no node
  // uses CallAppend.
  virtual void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease lease,
                            CallResponder responder) {
    std::move(responder).Fail(CallStatus::kRequestError, "this node does not support CallAppend");
  }

  // Reports evidence about the process `incarnation` of `node`, if both nodes have
  // Options::fast_election. Evidence follows the last message of that process, and kHeard precedes
  // its next one. A reset connection is no evidence. Each process that was heard gets evidence
  // against it, or OnUnwatched, before another process of its node is heard. That also holds for a
  // peer that is removed or becomes idle. Elections need only OnLeaderLost and OnCampaign.
  virtual void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) {}

  // Reports that a majority of the voters of `group` has lost the leader of `term`, and that it is
  // the turn of this node. The Raft should start an election now, unless it has a later term or has
  // heard a leader since it has forgotten this one.
  virtual void OnCampaign(GroupId group, uint64_t term) {}

  // Reports that `from` continues an incomplete snapshot, usually after a change of the leader. The
  // rest of the content goes to the latest writer that OnSnapshot has returned for this `group` and
  // message.to. Take only `from` and `term` of `message`: its other fields are those of that call.
  virtual void OnSnapshotResumed(NodeId from, GroupId group, const MessageView& message) {}

  // Reports that there is evidence against the leader that Transport::ReportLeader has named, in a
  // group in which this node votes. Follows the last message of that leader. When the Raft has
  // handled these messages, and is still in that term, it calls Transport::ConfirmLoss.
  virtual void OnLeaderLost(const LeaderLoss& loss) {}

  // Reports that no evidence will come about the process `incarnation` of `node`. It lacks
  // Options::fast_election, or another process has taken its place while it led no group.
  virtual void OnUnwatched(NodeId node, uint64_t incarnation) {}

  // Starts to connect to an address with kAppAddressPrefix, without blocking. The result goes to
  // Transport::AddConnection or Transport::FailDial, on any thread. After a gap in the network,
  // several dials to one address can be open; the first connection is used. Returns false if the
  // application does not dial.
  virtual bool OnDial(const DialRequest& request) { return false; }
};

#pragma GCC diagnostic pop

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_RAFT_HANDLER_H_
