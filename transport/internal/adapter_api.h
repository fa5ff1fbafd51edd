#ifndef HAWSER_TRANSPORT_INTERNAL_ADAPTER_API_H_
#define HAWSER_TRANSPORT_INTERNAL_ADAPTER_API_H_

// The methods of a Transport that only Hawser's own libraries call. This header is not installed.

#include <functional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "transport/internal/group_states.h"
#include "transport/transport.h"

namespace hawser {

class Node;

// Wraps a pointer to a Transport for one call, as in AdapterApi(transport).RejectMessage(). Owns
// nothing. Every method can be called on any thread unless its comment says otherwise.
class AdapterApi {
 public:
  explicit AdapterApi(Transport* transport) : transport_(transport) {}

  // Calls `send`, which can call Send any number of times, and sends these messages before it
  // returns, instead of in the next Poll. Returns false without calling `send` if another thread
  // uses the event loop or waits for it, or if the mode is not LoopMode::kPoll. Then call Send:
  // that thread sends the messages. Callbacks other than OnMessage can run.
  bool SendTogether(absl::FunctionRef<void()> send) { return transport_->SendTogether(send); }

  // Counts a message to `node` that the application has refused itself, for example because its own
  // queue is full, like one that Send has refused (PeerStatus::refused). `reason` must be one of
  // SendRefusal().
  void CountRefused(NodeId node, SendResult reason) { transport_->CountRefused(node, reason); }

  // Inside RaftHandler::OnMessage, reports that the application has no memory for the message. The
  // message is not acknowledged, its link is closed with CloseReason::kResourceExhausted, and the
  // sender's OnUnreachable reports the loss. Has no effect elsewhere.
  //
  // After a message of over 128 KiB, the sender loses messages of that size as
  // LossReason::kOverPeerLimit for at least a second, and until this node has memory for two
  // copies. With Options::merge_runs, the whole run is rejected.
  void RejectMessage() { transport_->RejectMessage(); }

  // Lets the peers of this node read `status`, until the next call. A peer reads it by calling the
  // endpoint kStatusEndpoint with an empty request. admin::AdminServer uses this.
  void ShareStatus(std::string status) { transport_->ShareStatus(std::move(status)); }

  // Calls kStatusEndpoint of `node`. `done` runs on the thread of the event loop, so that it does
  // not wait for the executor of Transport::SetExecutor.
  void AskForStatus(NodeId node, absl::Time deadline, CallDone done) {
    transport_->AskForStatus(node, deadline, std::move(done));
  }

  // Describes up to `count` groups from `first` on, of those that have members or an empty replica.
  // The event loop needs about 1 us for each. Returns false if it has not responded within 1 s.
  bool DescribeGroups(GroupId first, size_t count, GroupStates* states) {
    return transport_->DescribeGroups(first, count, states);
  }

  // Calls `on_connected` whenever RaftHandler::OnPeerChange reports a node as connected, and when
  // `dialed_by_peer` changes for a connected node. That is true if the peer has dialed the newest
  // gRPC connection. The function runs on the thread of the event loop, and must not call the
  // transport. Must be called before Transport::Start.
  void WatchConnections(
      std::function<void(NodeId node, LinkKind link, bool dialed_by_peer)> on_connected) {
    transport_->WatchConnections(std::move(on_connected));
  }

  // Returns the node inside the transport, on which RaftGroups runs as it does in the simulation.
  Node* node() { return static_cast<Node*>(transport_->node()); }

 private:
  Transport* const transport_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_INTERNAL_ADAPTER_API_H_
