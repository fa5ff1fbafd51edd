#include "adapters/c/content_caller.h"

#include <functional>
#include <optional>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/c/content_call.h"
#include "adapters/c/content_protocol.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

// Provides a prefix, and then the content of a reader that can outlive this one.
class PrefixedReader final : public ContentReader {
 public:
  // Calls `on_first_read` before it provides anything.
  PrefixedReader(std::string prefix, std::shared_ptr<ContentReader> rest,
                 std::function<void()> on_first_read = nullptr)
      : prefix_(std::move(prefix)),
        rest_(std::move(rest)),
        on_first_read_(std::move(on_first_read)) {}

  void Read(Done done) override {
    if (on_first_read_) std::exchange(on_first_read_, nullptr)();
    if (prefix_.empty()) return rest_->Read(std::move(done));
    std::move(done)(SegmentOf(std::exchange(prefix_, "")));
  }
  void OnTransferEnded() override { rest_->OnTransferEnded(); }
  // Only snapshots need a size, and they have no prefix.
  ContentSize ExpectedSize() const override { return rest_->ExpectedSize(); }

 private:
  std::string prefix_;
  const std::shared_ptr<ContentReader> rest_;
  std::function<void()> on_first_read_;
};

// Returns the outcome that the content of the peer describes. It refers to `content`.
CallResult OutcomeIn(absl::string_view content) {
  CallResult result;
  const auto highest = static_cast<uint8_t>(CallStatus::kPermissionDenied);
  if (content.empty() || static_cast<uint8_t>(content[0]) > highest) {
    result.status = CallStatus::kServerError;
    result.text = "the response is malformed";
    return result;
  }
  result.status = static_cast<CallStatus>(content[0]);
  (result.status == CallStatus::kOk ? result.response : result.text) = content.substr(1);
  return result;
}

}  // namespace

void ContentCaller::Call::Start() {
  if (request_.snapshot != nullptr) {
    return SendSnapshot(request_.group, *request_.snapshot, &Call::OnSnapshotEnded);
  }
  const bool fits = request_.bytes.size() <= kStreamedCallBytesMax && !request_.endpoint.empty() &&
                    request_.endpoint.size() <= kEndpointNameBytesMax;
  return fits ? Stream() : AskForFile();
}

void ContentCaller::Call::Cancel() {
  cancelled_ = true;
  transport_->Cancel(current_);
}

bool ContentCaller::Call::Confirm(uint64_t bytes) {
  const std::shared_ptr<ConfirmedReader> reader = confirmed_.lock();
  if (reader != nullptr) reader->Confirm(bytes);
  return reader != nullptr;
}

CallDone ContentCaller::Call::Then(void (Call::*step)(CallResult)) {
  return [self = shared_from_this(), step](CallResult result) {
    (self.get()->*step)(std::move(result));
  };
}

void ContentCaller::Call::Track(CallId call) {
  for (CallId seen = current_; seen < call && !current_.compare_exchange_weak(seen, call);) {
  }
  if (cancelled_) transport_->Cancel(call);
}

void ContentCaller::Call::SendSnapshot(GroupId group, const MessageView& message,
                                       void (Call::*next)(CallResult)) {
  Track(transport_->SendSnapshot(request_.node, group, message,
                                 std::make_unique<PrefixedReader>("", request_.content),
                                 absl::InfiniteFuture(), Then(next), request_.timeouts));
}

void ContentCaller::Call::OnSnapshotEnded(CallResult result) {
  content_lost_ = result.status != CallStatus::kOk;
  End(std::move(result));
}

void ContentCaller::Call::Stream() {
  CallContent content;
  // The transport reads only after the peer has accepted the call, and not after the call's end.
  content.sent = std::make_unique<PrefixedReader>(request_.bytes, request_.content,
                                                  [this] { accepted_ = true; });
  content.received =
      WriteMemory(1 + kStreamedCallBytesMax,
                  [self = shared_from_this()](std::string outcome, ContentWriter::Done done) {
                    self->outcome_ = std::move(outcome);
                    // The peer can respond before it has all content.
                    self->Cancel();
                    std::move(done)(absl::OkStatus());
                  });
  Track(transport_->CallWithContent(
      request_.node, request_.endpoint, absl::StrCat(request_.bytes.size()), std::move(content),
      absl::InfiniteFuture(), Then(&Call::OnStreamEnded), request_.timeouts));
}

void ContentCaller::Call::OnStreamEnded(CallResult result) {
  if (outcome_.has_value()) return End(OutcomeIn(*outcome_));
  const bool no_stream =
      result.status == CallStatus::kUnknownEndpoint || result.status == CallStatus::kRequestError;
  if (accepted_ || !no_stream) return Lose(std::move(result));
  AskForFile();
}

void ContentCaller::Call::Refuse(absl::string_view reason) {
  CallResult result;
  result.status = CallStatus::kNotSent;
  result.text = reason;
  End(std::move(result));
}

void ContentCaller::Call::Lose(CallResult result) {
  content_lost_ = true;
  End(std::move(result));
}

void ContentCaller::Call::End(CallResult result) {
  if (has_file_) caller_->EndFile(request_.node);
  caller_->Forget(id_);
  request_.content.reset();
  std::move(request_.done)(result, content_lost_);
}

ContentCaller::ContentCaller(Transport* transport, NodeId own_id)
    : transport_(transport), own_id_(own_id), last_file_(uint64_t{std::random_device()()} << 30) {}

void ContentCaller::Start(CallId id, Request request) {
  const auto call = std::make_shared<Call>(this, id, std::move(request));
  {
    MutexLock lock(&mu_);
    calls_[id] = call;
  }
  call->Start();
}

bool ContentCaller::Confirm(CallId id, uint64_t bytes) {
  const std::shared_ptr<Call> call = Find(id);
  return call != nullptr && call->Confirm(bytes);
}

bool ContentCaller::Cancel(CallId id) {
  const std::shared_ptr<Call> call = Find(id);
  if (call != nullptr) call->Cancel();
  return call != nullptr;
}

std::shared_ptr<ContentCaller::Call> ContentCaller::Find(CallId id) {
  MutexLock lock(&mu_);
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : found->second.lock();
}

void ContentCaller::Forget(CallId id) {
  MutexLock lock(&mu_);
  calls_.erase(id);
}

}  // namespace hawser
