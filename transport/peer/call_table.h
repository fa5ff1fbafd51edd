#ifndef HAWSER_TRANSPORT_PEER_CALL_TABLE_H_
#define HAWSER_TRANSPORT_PEER_CALL_TABLE_H_

// CallTable tracks the calls between this node and one peer. See "Calls" in
// docs/reference/wire_format.md.

#include <array>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "transport/call.h"
#include "transport/calls/call_message.h"
#include "transport/close_reason.h"
#include "transport/ledger.h"
#include "transport/memory/message_pool.h"
#include "transport/peer/node_shared.h"
#include "transport/status.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// How long a call without a deadline waits for a link. Transfers consist of such calls, and their
// receiver has forgotten them after this time.
inline constexpr int64_t kNoLinkCallNs = 60000 * kMs;

// Matches responses with calls, in both directions.
//
// The requests and responses travel as messages. The Outbox reports what becomes of them. A call of
// this node whose callback has run because of its deadline or Cancel stays until the response
// arrives or the request is lost. It still counts towards the limit, because the peer may be
// working on it.
// Each Peer has one instance. Loop thread only; responses can come from any thread
// (ResponseRouter).
class CallTable {
 public:
  CallTable(NodeShared* shared, const CodecLimits& limits, Peer* peer);
  ~CallTable();
  CallTable(const CallTable&) = delete;
  CallTable& operator=(const CallTable&) = delete;

  // --- Calls of this node ---

  // Takes over the call of a message that is about to be queued. Returns false if the call has
  // ended instead, and the message must not be sent.
  bool Admit(QueuedMessage* message);
  // Records that a message of a call or response was sent.
  void OnSent(QueuedMessage* message);
  // Records that a message of a call or response was lost before it was sent.
  void OnLost(QueuedMessage* message, LossReason reason);
  // Ends all calls that were sent, because the link was lost.
  void EndSent();
  // Ends the calls whose deadline has passed. `why_no_link` is added to the text of their error.
  void Expire(absl::string_view why_no_link);
  // Ends the calls without a deadline that have waited kNoLinkCallNs for a link. There has been no
  // link since `down_since_ns`, because of `reason`.
  void ExpireWithoutLink(int64_t down_since_ns, CloseReason reason);
  // Returns the queued requests in `lane` whose calls have ended, the oldest first.
  std::vector<QueuedMessage*> AbandonedRequests(Lane lane) const;
  // Returns the earliest deadline; the maximum value if there is none.
  int64_t NextDeadlineNs() const { return deadlines_.empty() ? kNever : deadlines_.begin()->first; }
  // Ends all calls, because the peer has refused a connection. New calls end immediately until
  // TakeLimits or ForgetRefusal. The messages of calls that were not sent must be dropped.
  // `other_node` is CallResult::other_node. REQUIRES: there is no link.
  void OnRefused(CloseReason reason, absl::string_view text, NodeId other_node);
  void ForgetRefusal() { refusal_.clear(); }
  // Cancels a call. Returns false if there is no such call, or it has ended.
  bool Cancel(CallId call) { return EndEarly(call, CallStatus::kCancelled, "cancelled"); }

  // --- Received messages ---

  // Accepts the limits of a peer that has connected. Returns false if more calls are outstanding
  // than the peer accepts.
  bool TakeLimits(const Hello& hello);
  // Handles a message of a call. `number` is the number that the message carries, or 0.
  CloseReason OnMessage(const DecodedMessage& decoded, uint64_t number, Lane lane, Lease lease);
  // Forgets the calls of the peer, because the link was lost. Responses to them are dropped.
  void ForgetServed() {
    served_.Clear([this](QueuedMessage* response) { shared_->messages->Release(response); });
  }

  // Returns how many callers of this node wait for a response, and how many calls the peer waits
  // for.
  size_t waiting() const { return deadlines_.size(); }
  size_t served() const { return served_.size(); }
  void Describe(PeerStatus* status) const;

  // How many requests and responses of kStatusEndpoint were accepted or received.
  uint64_t status_messages = 0;

 private:
  class ResponseRouter;

  // Makes `done` run at the end of the turn, unless it is empty.
  void End(CallDone done, CallStatus status, absl::string_view text,
           SendResult refusal = SendResult::kAccepted);
  // Ends a call without removing it. Returns false if there is no such call, or it has ended.
  bool EndEarly(CallId id, CallStatus status, absl::string_view text);
  std::unique_ptr<OutgoingCall> Take(OutgoingCall* call);
  // Ends the call `number`, or the append `number` of `group`, if its request was sent.
  void EndWithResponse(bool append, GroupId group, uint64_t number, CallResult result);

  CloseReason OnResponse(const DecodedMessage& decoded, Lease lease);

  // call_serving.cc
  bool ServesTooMany() const;
  CloseReason ServeCall(const MessageView& message, Lane lane, Lease lease);
  CloseReason ServeAppend(const DecodedMessage& decoded, uint64_t number, Lease lease);
  // Handles a response of this node. `call` is the number that was passed to the CallResponder.
  // Takes ownership of `response`.
  void Respond(uint64_t call, QueuedMessage* response);
  // Returns the response that must be sent: that of `call`, or an error if it is invalid. Returns
  // nullptr if there is no memory.
  QueuedMessage* CheckResponse(const ServedCalls::Call& call);
  void SendResponse(const ServedCalls::Call& call);

  NodeShared* const shared_;
  Peer* const peer_;
  const std::shared_ptr<ResponseRouter> router_;

  absl::flat_hash_map<CallId, std::unique_ptr<OutgoingCall>> calls_;
  absl::flat_hash_map<std::pair<GroupId, uint64_t>, OutgoingCall*> appends_;  // By group, number.
  absl::flat_hash_map<GroupId, uint64_t> last_numbers_;
  // The deadlines of calls whose callback has not run.
  absl::btree_set<std::pair<int64_t, CallId>> deadlines_;
  std::string refusal_;    // Why the peer has refused the last connection; empty if it has not.
  NodeId other_node_ = 0;  // Valid while there is a refusal.

  ServedCalls served_;
  uint64_t responses_queued_ = 0;
  uint64_t response_bytes_queued_ = 0;
  size_t calls_max_ = shared_->turn->options().calls_max;  // The lower limit of the two nodes.
  // The limits in the peer's last HELLO.
  uint32_t remote_calls_max_ = std::numeric_limits<uint32_t>::max();
  uint32_t remote_message_bytes_max_ = std::numeric_limits<uint32_t>::max();

  std::array<uint64_t, kCallStatusCount> ended_{};  // By CallStatus.
  uint64_t received_ = 0;
  uint64_t late_ = 0;
  size_t ended_in_queue_ = 0;  // The calls that have no `done` and are not posted.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_CALL_TABLE_H_
