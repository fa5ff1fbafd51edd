#include "transport/call.h"

#include <utility>

namespace hawser {

CallResult& CallResult::operator=(CallResult&& other) noexcept {
  if (this == &other) return *this;
  status = other.status;
  own_text_.assign(other.text.data(), other.text.size());
  text = own_text_;
  response = other.response;
  message = other.message == nullptr ? nullptr : &own_message_.emplace(*other.message);
  lease = std::move(other.lease);
  other_node = other.other_node;
  refusal = other.refusal;
  return *this;
}
namespace {

constexpr size_t kCallTextBytesMax = 256;

}  // namespace

CallResponder::CallResponder(std::shared_ptr<Sink> sink, uint64_t call)
    : sink_(std::move(sink)), call_(call) {}

CallResponder::~CallResponder() {
  if (sink_ != nullptr) {
    sink_->Answer(call_, CallStatus::kServerError, "the endpoint has not responded", nullptr, {});
  }
}

void CallResponder::Reply(const MessageView& message) && {
  const std::shared_ptr<Sink> sink = std::exchange(sink_, nullptr);
  if (message.type == MessageType::kApp || message.type == MessageType::kSnap ||
      IsLocalOnly(message.type) || static_cast<int>(message.type) >= kMessageTypeCount) {
    sink->Answer(call_, CallStatus::kServerError,
                 "MsgApp, MsgSnap and local messages cannot be used as a response", nullptr, {});
    return;
  }
  sink->Answer(call_, CallStatus::kOk, "", &message, {});
}

void CallResponder::Reply(absl::string_view response, Hold hold) && {
  std::exchange(sink_, nullptr)->Answer(call_, CallStatus::kOk, response, nullptr, hold);
}

void CallResponder::Fail(CallStatus status, absl::string_view text) && {
  const bool allowed = status == CallStatus::kRequestError ||
                       status == CallStatus::kPermissionDenied ||
                       status == CallStatus::kUnknownEndpoint;
  std::exchange(sink_, nullptr)
      ->Answer(call_, allowed ? status : CallStatus::kServerError,
               text.substr(0, kCallTextBytesMax), nullptr, {});
}

}  // namespace hawser
