#include "adapters/c/content_caller.h"

#include <functional>
#include <optional>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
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

// One call of the program, which consists of one call of the transport after the other.
//
// The callbacks of these calls own it. Cancel and Confirm can be called on any thread. The other
// methods run one at a time.
class ContentCaller::Call : public std::enable_shared_from_this<Call> {
 public:
  Call(ContentCaller* caller, CallId id, Request request)
      : caller_(caller),
        transport_(caller->transport_),
        id_(id),
        confirmed_(std::exchange(request.confirmed, nullptr)),
        request_(std::move(request)) {}

  void Start() {
    if (request_.snapshot != nullptr) {
      return SendSnapshot(request_.group, *request_.snapshot, &Call::OnSnapshotEnded);
    }
    const bool fits = request_.bytes.size() <= kStreamedCallBytesMax &&
                      !request_.endpoint.empty() &&
                      request_.endpoint.size() <= kEndpointNameBytesMax;
    return fits ? Stream() : AskForFile();
  }

  void Cancel() {
    cancelled_ = true;
    transport_->Cancel(current_);
  }

  bool Confirm(uint64_t bytes) {
    const std::shared_ptr<ConfirmedReader> reader = confirmed_.lock();
    if (reader != nullptr) reader->Confirm(bytes);
    return reader != nullptr;
  }

 private:
  // Returns a callback that calls `step`.
  CallDone Then(void (Call::*step)(CallResult)) {
    return [self = shared_from_this(), step](CallResult result) {
      (self.get()->*step)(std::move(result));
    };
  }
  // Records the call that Cancel must end. A later call, which has a higher id, can be recorded
  // first.
  void Track(CallId call) {
    for (CallId seen = current_; seen < call && !current_.compare_exchange_weak(seen, call);) {
    }
    if (cancelled_) transport_->Cancel(call);
  }

  void SendSnapshot(GroupId group, const MessageView& message, void (Call::*next)(CallResult)) {
    Track(transport_->SendSnapshot(request_.node, group, message,
                                   std::make_unique<PrefixedReader>("", request_.content),
                                   absl::InfiniteFuture(), Then(next), request_.timeouts));
  }
  void OnSnapshotEnded(CallResult result) {
    content_lost_ = result.status != CallStatus::kOk;
    End(std::move(result));
  }

  void Stream() {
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
  void OnStreamEnded(CallResult result) {
    if (outcome_.has_value()) return End(OutcomeIn(*outcome_));
    const bool no_stream =
        result.status == CallStatus::kUnknownEndpoint || result.status == CallStatus::kRequestError;
    if (accepted_ || !no_stream) return Lose(std::move(result));
    AskForFile();
  }

  // Makes a call that fails in any case. A program without kFileCallEndpoint must not get the
  // content, because it would pass the snapshot to its Raft.
  void AskForFile() {
    has_file_ = caller_->BeginFile(request_.node);
    // A receiver can drop the file of another call for each call of kFileCallEndpoint.
    if (!has_file_) return Refuse("other content is on its way to the node through a file");
    Track(transport_->Call(request_.node, kFileCallEndpoint, "",
                           absl::Now() + request_.timeouts.stall, Then(&Call::SendFile)));
  }
  void SendFile(CallResult result) {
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
  void CallWithFile(CallResult result) {
    if (result.status != CallStatus::kOk) return Lose(std::move(result));
    Track(transport_->Call(request_.node, kFileCallEndpoint,
                           EncodeFileCall({file_, request_.endpoint, request_.bytes}),
                           absl::Now() + request_.timeouts.finish, Then(&Call::End)));
  }

  void Refuse(absl::string_view reason) {
    CallResult result;
    result.status = CallStatus::kNotSent;
    result.text = reason;
    End(std::move(result));
  }
  // Ends the call with an error of the transfer.
  void Lose(CallResult result) {
    content_lost_ = true;
    End(std::move(result));
  }
  void End(CallResult result) {
    if (has_file_) caller_->EndFile(request_.node);
    caller_->Forget(id_);
    request_.content.reset();
    std::move(request_.done)(result, content_lost_);
  }

  ContentCaller* const caller_;
  Transport* const transport_;
  const CallId id_;
  const std::weak_ptr<ConfirmedReader> confirmed_;
  Request request_;
  std::atomic<CallId> current_{0};
  std::atomic<bool> cancelled_{false};
  bool accepted_ = false;               // The peer has accepted the stream.
  std::optional<std::string> outcome_;  // The content of the peer, once it is complete.
  bool has_file_ = false;               // BeginFile has returned true.
  uint64_t file_ = 0;                   // The number of the file.
  bool content_lost_ = false;
};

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

bool ContentCaller::BeginFile(NodeId node) {
  MutexLock lock(&mu_);
  return file_receivers_.insert(node).second;
}

void ContentCaller::EndFile(NodeId node) {
  MutexLock lock(&mu_);
  file_receivers_.erase(node);
}

}  // namespace hawser
