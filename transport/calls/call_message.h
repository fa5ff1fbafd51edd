#ifndef HAWSER_TRANSPORT_CALLS_CALL_MESSAGE_H_
#define HAWSER_TRANSPORT_CALLS_CALL_MESSAGE_H_

// The calls of a node, and the messages that carry their requests and responses. See "Calls" in
// docs/reference/wire_format.md. ServedCalls contains the calls of one peer that have no response
// yet.

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "base/clock.h"
#include "codec/message_view.h"
#include "transport/call.h"
#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/types.h"

namespace hawser {

struct QueuedMessage;

// The end of the text with which a call is refused because of Options::calls_max.
inline constexpr absl::string_view kCallsWait = "calls wait for a response";

struct OutgoingCall {
  CallId id = 0;
  bool append = false;
  GroupId group = 0;
  uint64_t number = 0;  // The number that an append has in its group, from 1.
  int64_t deadline_ns = kNever;
  int64_t accepted_ns = 0;           // When the CallTable has admitted the call.
  QueuedMessage* request = nullptr;  // Valid from then on, until the request is sent or lost.
  bool posted = false;               // The request was sent.
  bool for_status = false;           // The endpoint is kStatusEndpoint.
  CallDone done;  // Empty if the callback has run already. Then the response will be dropped.
};

// Runs `done` for a call or transfer that has ended without a response.
void EndCall(CallDone done, CallStatus status, absl::string_view text,
             SendResult refusal = SendResult::kAccepted);

inline bool IsEndpointName(absl::string_view name) {
  return !name.empty() && name.size() <= kEndpointNameBytesMax;
}

// The request of a Call. In the message, `commit` is the number, `log_term` the timeout, `context`
// the endpoint, and the data of the only entry are the bytes.
struct CallRequest {
  uint64_t number = 0;   // Never 0. A process uses each number once.
  uint64_t time_ms = 0;  // How long the caller waits; 0 if there is no limit.
  absl::string_view endpoint;
  absl::string_view bytes;
};

// A response that is not a Raft message. In the message, `commit` is the number, `log_term` the
// status, and the data of the only entry are the bytes. `reject` means that the response belongs to
// a CallAppend; then the number is only unique in the group.
struct CallResponse {
  uint64_t number = 0;
  bool to_append = false;
  CallStatus status = CallStatus::kOk;
  absl::string_view bytes;
};

// Return the message for a request or response. It refers to `*entry` and to the data of the
// request or response.
MessageView ViewOf(const CallRequest& request, EntryView* entry);
MessageView ViewOf(const CallResponse& response, EntryView* entry);

// Read a request or response from a received message. Return false if the message is malformed.
bool ReadCall(const MessageView& message, CallRequest* request);
bool ReadResponse(const MessageView& message, CallResponse* response);

// Sorts the responses to appends: a response waits for those to earlier appends of its group.
//
// Each CallTable has one instance. Does not own the responses. Performs no I/O. Loop thread only.
// Remembers a group only while one of its appends has no response, because the peer can use any
// number of groups.
class ServedCalls {
 public:
  static constexpr uint64_t kNone = 0;  // No key.

  struct Call {
    bool append = false;
    bool of_transfer = false;  // The window of its transfer limits the memory of the response.
    GroupId group = 0;
    uint64_t number = 0;        // The number that was received.
    Lane lane = Lane::kUrgent;  // The lane of the response to a Call. The response to an append is
                                // sent in the lane for its size.
    QueuedMessage* response = nullptr;
    uint64_t behind = kNone;  // The key of the next append of the group. Set by ServedCalls.
  };

  // Adds a call, and returns a key for its response. Keys are never used again.
  uint64_t Add(const Call& call) {
    const uint64_t key = ++last_key_;
    calls_.emplace(key, call);
    if (!call.append) return key;
    Order& order = orders_[call.group];
    (order.first == kNone ? order.first : calls_.find(order.last)->second.behind) = key;
    order.last = key;
    return key;
  }

  // Adds the response to the call `key`. Calls `send(call)` for every call whose response can be
  // sent now. Returns false if there is no such call; then `response` still belongs to the caller.
  template <typename Send>
  bool Respond(uint64_t key, QueuedMessage* response, Send send) {
    const auto found = calls_.find(key);
    if (found == calls_.end() || found->second.response != nullptr) return false;
    found->second.response = response;
    if (!found->second.append) {
      send(Take(found));
      return true;
    }
    const auto order = orders_.find(found->second.group);
    uint64_t& first = order->second.first;
    while (first != kNone) {
      const auto next = calls_.find(first);
      if (next->second.response == nullptr) return true;
      const Call served = Take(next);
      first = served.behind;
      send(served);
    }
    orders_.erase(order);
    return true;
  }

  // Removes all calls, because the link was lost. Calls `drop(response)` for each response that was
  // not sent.
  template <typename Drop>
  void Clear(Drop drop) {
    for (const auto& entry : calls_) {
      if (entry.second.response != nullptr) drop(entry.second.response);
    }
    calls_.clear();
    orders_.clear();
  }

  size_t size() const { return calls_.size(); }
  // Returns the number of groups with an append that has no response.
  size_t groups() const { return orders_.size(); }

 private:
  // The keys of the first and last append of a group. Call::behind links the appends.
  struct Order {
    uint64_t first = kNone;
    uint64_t last = kNone;
  };
  using Calls = absl::flat_hash_map<uint64_t, Call>;

  Call Take(Calls::iterator place) {
    const Call call = place->second;
    calls_.erase(place);
    return call;
  }

  uint64_t last_key_ = kNone;
  Calls calls_;  // By key.
  absl::flat_hash_map<GroupId, Order> orders_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CALLS_CALL_MESSAGE_H_
