#include "transport/peer/call_table.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "transport/peer/peer.h"
#include "transport/wire/clean_text.h"

namespace hawser {

void CallTable::Describe(PeerStatus* status) const {
  status->calls_waiting = waiting();
  status->calls_served = served();
  status->calls_done = ended_;
  status->calls_received = received_;
  status->answers_late = late_;
}

bool CallTable::TakeLimits(const Hello& hello) {
  remote_calls_max_ = (hello.features & kFeatureCalls) != 0 ? hello.calls_max : 0;
  calls_max_ = std::min(shared_->turn->options().calls_max, remote_calls_max_);
  remote_message_bytes_max_ = hello.message_bytes_max;
  refusal_.clear();
  return calls_.size() <= calls_max_;
}

// --- Calls of this node ---

bool CallTable::Admit(QueuedMessage* message) {
  std::unique_ptr<OutgoingCall> call(message->caller);
  std::string refusal = refusal_;
  if (refusal.empty() && calls_.size() >= calls_max_) {
    refusal = remote_calls_max_ == 0 ? "the peer does not support calls"
                                     : absl::StrCat(calls_.size(), " ", kCallsWait);
  }
  if (!refusal.empty()) {
    message->caller = nullptr;
    End(std::move(call->done), CallStatus::kNotSent, refusal);
    return false;
  }
  if (call->append) {
    message->call = call->number = ++last_numbers_[call->group];
    appends_[{call->group, call->number}] = call.get();
  }
  call->for_status = !call->append && message->view.context == kStatusEndpoint;
  if (call->for_status) ++status_messages;
  call->accepted_ns = shared_->turn->now_ns();
  call->request = message;
  if (!call->done) ++ended_in_queue_;
  deadlines_.insert({call->deadline_ns, call->id});
  shared_->turn->WakeAt(call->deadline_ns);
  const CallId id = call->id;
  HAWSER_CHECK(calls_.emplace(id, std::move(call)).second);
  return true;
}

void CallTable::OnSent(QueuedMessage* message) {
  if (message->role == CallRole::kResponse) {
    --responses_queued_;
    response_bytes_queued_ -= message->payload_bytes;
  } else {
    if (!message->caller->done) --ended_in_queue_;
    std::exchange(message->caller, nullptr)->posted = true;
  }
}

void CallTable::OnLost(QueuedMessage* message, LossReason reason) {
  if (message->role == CallRole::kResponse) {
    --responses_queued_;
    response_bytes_queued_ -= message->payload_bytes;
    return;
  }
  End(std::move(Take(std::exchange(message->caller, nullptr))->done), CallStatus::kNotSent,
      LossReasonName(reason),
      reason == LossReason::kStopped ? SendResult::kStopped : SendResult::kAccepted);
}

std::unique_ptr<OutgoingCall> CallTable::Take(OutgoingCall* call) {
  const auto found = calls_.find(call->id);
  HAWSER_CHECK(found != calls_.end());
  std::unique_ptr<OutgoingCall> taken = std::move(found->second);
  calls_.erase(found);
  if (taken->append) appends_.erase({taken->group, taken->number});
  if (taken->done) deadlines_.erase({taken->deadline_ns, taken->id});
  if (!taken->done && !taken->posted) --ended_in_queue_;
  return taken;
}

void CallTable::End(CallDone done, CallStatus status, absl::string_view text, SendResult refusal) {
  if (!done) return;
  ++ended_[static_cast<int>(status)];
  CallResult result;
  result.status = status;
  result.refusal = refusal;
  if (status == CallStatus::kNotSent && !refusal_.empty()) result.other_node = other_node_;
  shared_->turn->AtEnd(
      [done = std::move(done), result = std::move(result), text = std::string(text)]() mutable {
        result.text = text;
        std::move(done)(std::move(result));
      });
  peer_->MarkDirty();
}

bool CallTable::EndEarly(CallId id, CallStatus status, absl::string_view text) {
  const auto found = calls_.find(id);
  if (found == calls_.end() || !found->second->done) return false;
  deadlines_.erase({found->second->deadline_ns, id});
  if (!found->second->posted) ++ended_in_queue_;
  End(std::exchange(found->second->done, nullptr), status, text);
  return true;
}

void CallTable::EndSent() {
  std::vector<OutgoingCall*> sent;
  for (const auto& entry : calls_) {
    if (entry.second->posted) sent.push_back(entry.second.get());
  }
  std::sort(sent.begin(), sent.end(),
            [](const OutgoingCall* a, const OutgoingCall* b) { return a->id < b->id; });
  for (OutgoingCall* call : sent) {
    End(std::move(Take(call)->done), CallStatus::kUnavailable,
        "the link was lost; the call may have been executed");
  }
}

void CallTable::Expire(absl::string_view why_no_link) {
  while (NextDeadlineNs() <= shared_->turn->now_ns()) {
    std::string text = "no response before the deadline";
    if (!why_no_link.empty()) absl::StrAppend(&text, "; there is no connection: ", why_no_link);
    EndEarly(deadlines_.begin()->second, CallStatus::kDeadlineExceeded, text);
  }
}

void CallTable::ExpireWithoutLink(int64_t down_since_ns, CloseReason reason) {
  // The calls without a deadline are the last elements, in the order in which they were made.
  for (auto next = deadlines_.lower_bound({kNever, 0}); next != deadlines_.end();
       next = deadlines_.lower_bound({kNever, 0})) {
    const OutgoingCall& call = *calls_.at(next->second);
    const int64_t end_ns = std::max(down_since_ns, call.accepted_ns) + kNoLinkCallNs;
    if (shared_->turn->now_ns() < end_ns) {
      shared_->turn->WakeAt(end_ns);
      break;
    }
    std::string text = absl::StrCat("there was no connection to node ", peer_->node(), " for ",
                                    kNoLinkCallNs / (1000 * kMs), " s");
    if (reason != CloseReason::kNone) absl::StrAppend(&text, ": ", CloseReasonName(reason));
    EndEarly(call.id, CallStatus::kNotSent, text);
  }
}

std::vector<QueuedMessage*> CallTable::AbandonedRequests(Lane lane) const {
  std::vector<QueuedMessage*> requests;
  if (ended_in_queue_ == 0) return requests;
  for (const auto& [id, call] : calls_) {
    if (call->done || call->posted || call->request->lane != lane) continue;
    requests.push_back(call->request);
  }
  std::sort(requests.begin(), requests.end(), [](const QueuedMessage* a, const QueuedMessage* b) {
    return a->caller->id < b->caller->id;
  });
  return requests;
}

void CallTable::OnRefused(CloseReason reason, absl::string_view text, NodeId other_node) {
  EndSent();
  other_node_ = other_node;
  refusal_ = absl::StrCat("the peer refused the connection: ", CloseReasonName(reason), ": ", text);
  while (waiting() > 0) EndEarly(deadlines_.begin()->second, CallStatus::kNotSent, refusal_);
}

void CallTable::EndWithResponse(bool append, GroupId group, uint64_t number, CallResult result) {
  OutgoingCall* call = nullptr;
  if (append) {
    const auto found = appends_.find({group, number});
    if (found != appends_.end()) call = found->second;
  } else {
    const auto found = calls_.find(number);
    if (found != calls_.end() && !found->second->append) call = found->second.get();
  }
  if (call != nullptr && call->for_status) ++status_messages;
  CallDone done;
  if (call != nullptr && call->posted) done = std::move(Take(call)->done);
  if (!done) {
    ++late_;
    return;
  }
  ++ended_[static_cast<int>(result.status)];
  if (!append) shared_->turn->CountResponse();
  std::move(done)(std::move(result));
}

// --- Received messages ---

CloseReason CallTable::OnMessage(const DecodedMessage& decoded, uint64_t number, Lane lane,
                                 Lease lease) {
  const MessageView& message = decoded.message;
  if (remote_calls_max_ == 0) return CloseReason::kBadMessage;
  if (message.type == kCallType) return ServeCall(message, lane, std::move(lease));
  if (message.type == kCallResponseType) return OnResponse(decoded, std::move(lease));
  if (message.type == MessageType::kApp) return ServeAppend(decoded, number, std::move(lease));
  CallResult result;
  result.message = &message;
  result.lease = std::move(lease);
  EndWithResponse(/*append=*/true, decoded.group, number, std::move(result));
  return CloseReason::kNone;
}

CloseReason CallTable::OnResponse(const DecodedMessage& decoded, Lease lease) {
  CallResponse response;
  if (!ReadResponse(decoded.message, &response)) return CloseReason::kBadMessage;
  const bool ok = response.status == CallStatus::kOk;
  // The successful response to an append is always a Raft message.
  if (response.to_append && ok) return CloseReason::kBadMessage;
  CallResult result;
  result.lease = std::move(lease);
  result.status = response.status;
  std::string text;
  if (ok) {
    result.response = response.bytes;
  } else {
    text = CleanText(response.bytes);
    result.text = text;
  }
  EndWithResponse(response.to_append, decoded.group, response.number, std::move(result));
  return CloseReason::kNone;
}

}  // namespace hawser
