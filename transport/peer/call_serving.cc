// The methods of CallTable that handle the calls of the peer and send the responses.

#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/match.h"
#include "base/log.h"
#include "base/mutex.h"
#include "codec/raftpb_wire.h"
#include "transport/memory/checked_hold.h"
#include "transport/peer/call_table.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

// The peer may have this many times calls_max calls without a response, because the application may
// still work on calls of earlier epochs.
constexpr uint64_t kServedFactor = 4;
// A larger timeout counts as none.
constexpr uint64_t kTimeMsMax = uint64_t{1} << 40;

}  // namespace

// Copies responses of any thread into messages, and brings them to the loop thread.
//
// Each CallTable has one instance, which the CallResponders share. It can therefore outlive the
// peer and the node.
class CallTable::ResponseRouter final : public CallResponder::Sink,
                                        public std::enable_shared_from_this<ResponseRouter> {
 public:
  ResponseRouter(const CodecLimits& limits, CallTable* calls) : limits_(limits), calls_(calls) {}

  // Drops all responses from now on. Loop thread only.
  void Detach() {
    MutexLock lock(&mu_);
    calls_ = nullptr;
  }

  void Answer(uint64_t call, CallStatus status, absl::string_view bytes, const MessageView* message,
              Hold hold) override;

 private:
  // Returns the message of a response, or nullptr if there is no memory. The message contains
  // `*hold` if it refers to `bytes`; then `*hold` is empty afterwards.
  QueuedMessage* Make(CallStatus status, absl::string_view bytes, const MessageView* message,
                      Hold* hold) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns false if the node has stopped. Then the caller still owns `response`.
  bool PassToLoop(uint64_t call, QueuedMessage* response) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The result stays valid on the loop thread.
  CallTable* calls() {
    MutexLock lock(&mu_);
    return calls_;
  }

  const CodecLimits limits_;
  Mutex mu_;
  CallTable* calls_ ABSL_GUARDED_BY(mu_);  // Null after Detach.
};

QueuedMessage* CallTable::ResponseRouter::Make(CallStatus status, absl::string_view bytes,
                                               const MessageView* message, Hold* hold) {
  MessagePool* const messages = calls_->shared_->messages;
  if (message != nullptr && IsEncodable(*message) && limits_.Allow(*message)) {
    MessageView of_call = *message;
    of_call.zero_fields |= kCallBit;
    return messages->Make(of_call, {});
  }
  CallResponse response;
  EntryView entry;
  response.status = message != nullptr ? CallStatus::kServerError : status;
  response.bytes = message != nullptr ? "the response is a message that cannot be sent" : bytes;
  if (!limits_.Allow(ViewOf(response, &entry))) {
    response.status = CallStatus::kServerError;
    response.bytes = "the response is larger than message_bytes_max";
    return messages->Make(ViewOf(response, &entry), {});
  }
  if (calls_->shared_->turn->checks_holds() && !hold->empty()) *hold = CheckedHold(bytes, *hold);
  QueuedMessage* const made = messages->Make(ViewOf(response, &entry), *hold);
  if (made != nullptr) *hold = {};
  return made;
}

void CallTable::ResponseRouter::Answer(uint64_t call, CallStatus status, absl::string_view bytes,
                                       const MessageView* message, Hold hold) {
  CallTable* here = nullptr;
  QueuedMessage* response = nullptr;
  {
    // No Hold is released with the lock, because its function may respond to another call.
    MutexLock lock(&mu_);
    response = calls_ == nullptr ? nullptr : Make(status, bytes, message, &hold);
    if (response == nullptr && calls_ != nullptr) {
      Hold none;
      response =
          Make(CallStatus::kServerError, "there is no memory for the response", nullptr, &none);
    }
    if (response != nullptr && calls_->shared_->loop_thread->OnLoopThread()) {
      here = calls_;
    } else if (response != nullptr && !PassToLoop(call, response)) {
      if (hold.empty()) hold = std::exchange(response->hold, {});
      MessagePool::Discard(response);
    } else if (response == nullptr && calls_ != nullptr) {
      // The call ends at its deadline.
      Log(LogLevel::kError, "there is no memory for the response to a call");
    }
  }
  if (here != nullptr) {
    here->Respond(call, response);
    here->shared_->loop_thread->set_unsent();
  }
  if (!hold.empty()) hold.release(hold.argument);
}

bool CallTable::ResponseRouter::PassToLoop(uint64_t call, QueuedMessage* response) {
  return calls_->shared_->loop_thread->Post([self = shared_from_this(), call, response] {
    CallTable* const calls = self->calls();
    calls == nullptr ? response->pool->Release(response) : calls->Respond(call, response);
  });
}

CallTable::CallTable(NodeShared* shared, const CodecLimits& limits, Peer* peer)
    : shared_(shared), peer_(peer), router_(std::make_shared<ResponseRouter>(limits, this)) {}

CallTable::~CallTable() {
  router_->Detach();
  ForgetServed();
}

// --- Requests ---

bool CallTable::ServesTooMany() const {
  return served_.size() + responses_queued_ >= kServedFactor * shared_->turn->options().calls_max;
}

CloseReason CallTable::ServeCall(const MessageView& message, Lane lane, Lease lease) {
  CallRequest request;
  if (!ReadCall(message, &request)) return CloseReason::kBadMessage;
  if (ServesTooMany()) return CloseReason::kCallLimit;
  ++received_;
  if (request.endpoint == kStatusEndpoint) status_messages += 2;  // The response follows at once.
  ServedCalls::Call call;
  call.number = request.number;
  call.lane = lane;
  call.of_transfer = absl::StartsWith(request.endpoint, kTransferPrefix);
  const bool endless = request.time_ms == 0 || request.time_ms > kTimeMsMax;
  const int64_t deadline_ns =
      endless ? kNever : shared_->turn->now_ns() + static_cast<int64_t>(request.time_ms) * kMs;
  shared_->endpoints->Run(peer_->AsCaller(), request.endpoint, request.bytes, std::move(lease),
                          deadline_ns, CallResponder(router_, served_.Add(call)));
  return CloseReason::kNone;
}

CloseReason CallTable::ServeAppend(const DecodedMessage& decoded, uint64_t number, Lease lease) {
  if (ServesTooMany()) return CloseReason::kCallLimit;
  ++received_;
  ServedCalls::Call call;
  call.append = true;
  call.group = decoded.group;
  call.number = number;
  shared_->handler->OnCallAppend(peer_->node(), decoded.group, decoded.message, std::move(lease),
                                 CallResponder(router_, served_.Add(call)));
  return CloseReason::kNone;
}

// --- Responses ---

void CallTable::Respond(uint64_t call, QueuedMessage* response) {
  const auto send = [this](const ServedCalls::Call& served) { SendResponse(served); };
  if (!served_.Respond(call, response, send)) shared_->messages->Release(response);
}

QueuedMessage* CallTable::CheckResponse(const ServedCalls::Call& call) {
  QueuedMessage* const response = call.response;
  const bool is_message = response->view.type != kCallResponseType;
  const bool ok = is_message || response->view.log_term == static_cast<uint64_t>(CallStatus::kOk);
  const size_t size_bound = MessageEncoder::SizeBound(response->view);
  absl::string_view error;
  if (ok && is_message != call.append) {
    error = call.append ? "the response to an append must be a message"
                        : "the response to a call must be bytes";
  } else if (size_bound > remote_message_bytes_max_) {
    error = "the response is larger than the caller accepts";
  } else if (size_bound > kUrgentMessageBytesMax && !call.of_transfer &&
             peer_->admission()->IsOverShare(response_bytes_queued_)) {
    error = "there is no memory for the response: earlier ones have reached memory_bytes_max";
  }
  if (error.empty()) return response;
  shared_->messages->Release(response);
  EntryView entry;
  const CallResponse refusal{call.number, call.append, CallStatus::kServerError, error};
  return shared_->messages->Make(ViewOf(refusal, &entry), Hold());
}

void CallTable::SendResponse(const ServedCalls::Call& call) {
  QueuedMessage* const message = CheckResponse(call);
  if (message == nullptr) return;
  const size_t size_bound = MessageEncoder::SizeBound(message->view);
  if (message->view.type == kCallResponseType) {
    message->view.commit = call.number;
    message->view.reject = call.append;
    message->lane = LaneForBytes(call.lane, size_bound);
  } else {
    message->call = call.number;
    message->lane = LaneOf(message->view.type, size_bound);
  }
  message->group = call.group;
  message->role = CallRole::kResponse;
  message->accepted_ns = shared_->turn->now_ns();
  ++responses_queued_;
  response_bytes_queued_ += message->payload_bytes;
  peer_->SendResponse(message);
}

}  // namespace hawser
