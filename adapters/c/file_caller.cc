// The methods of ContentCaller for content that goes through a file (file_call.h).

#include <utility>

#include "absl/time/clock.h"
#include "adapters/c/content_call.h"
#include "adapters/c/file_call.h"

namespace hawser {

void ContentCaller::Call::AskForFile() {
  has_file_ = caller_->BeginFile(request_.node);
  // A receiver can drop the file of another call for each call of kFileCallEndpoint.
  if (!has_file_) return Refuse("other content is on its way to the node through a file");
  Track(transport_->Call(request_.node, kFileCallEndpoint, "",
                         absl::Now() + request_.timeouts.stall, Then(&Call::SendFile)));
}

void ContentCaller::Call::SendFile(CallResult result) {
  if (result.status == CallStatus::kOk) result.status = CallStatus::kUnknownEndpoint;
  if (result.status == CallStatus::kUnknownEndpoint) return End(std::move(result));
  if (result.status != CallStatus::kRequestError) return Lose(std::move(result));
  MessageView message;
  message.type = MessageType::kSnap;
  // A node receives one snapshot for each group and replica at a time.
  message.to = caller_->own_id_;
  message.index = file_ = ++caller_->last_file_;
  SendSnapshot(kFileCallGroup, message, &Call::CallWithFile);
}

void ContentCaller::Call::CallWithFile(CallResult result) {
  if (result.status != CallStatus::kOk) return Lose(std::move(result));
  Track(transport_->Call(request_.node, kFileCallEndpoint,
                         EncodeFileCall({file_, request_.endpoint, request_.bytes}),
                         absl::Now() + request_.timeouts.finish, Then(&Call::End)));
}

bool ContentCaller::BeginFile(NodeId node) {
  MutexLock lock(&mu_);
  return file_receivers_.insert(node).second;
}

void ContentCaller::EndFile(NodeId node) {
  MutexLock lock(&mu_);
  file_receivers_.erase(node);
}

}  // namespace hawser
