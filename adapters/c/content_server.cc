#include "adapters/c/content_server.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "adapters/c/content_protocol.h"
#include "adapters/c/file_call.h"

namespace hawser {
namespace {

// The maximum number of calls with content that wait for a response. Each of them has descriptors.
constexpr size_t kContentCallsMax = 256;

// Brings the response of the program to the transfer, which sends it as content. Thread-safe.
class Outcome final : public CallResponder::Sink {
 public:
  void Answer(uint64_t /*call*/, CallStatus status, absl::string_view bytes,
              const MessageView* /*message*/, Hold /*hold*/) override {
    if (bytes.size() > kStreamedCallBytesMax) {
      status = CallStatus::kServerError;
      bytes = "the response to a call with content has more than 1 MiB";
    }
    {
      MutexLock lock(&mu_);
      unread_ = absl::StrCat(std::string(1, static_cast<char>(status)), bytes);
    }
    if (ContentReader::Done done = TakeWaiting()) Read(std::move(done));
  }

  // Passes the response to `done` as soon as there is one, and the end of the content after it.
  void Read(ContentReader::Done done) {
    std::string bytes;
    {
      MutexLock lock(&mu_);
      if (!unread_.has_value()) {
        waiting_ = std::move(done);
        return;
      }
      bytes.swap(*unread_);
    }
    std::move(done)(SegmentOf(std::move(bytes)));
  }

  // Returns the argument of the Read that waits, or nullptr.
  ContentReader::Done TakeWaiting() {
    MutexLock lock(&mu_);
    return std::exchange(waiting_, nullptr);
  }

 private:
  Mutex mu_;
  std::optional<std::string> unread_ ABSL_GUARDED_BY(mu_);
  ContentReader::Done waiting_ ABSL_GUARDED_BY(mu_);
};

class OutcomeReader final : public ContentReader {
 public:
  OutcomeReader(std::shared_ptr<Outcome> outcome, std::shared_ptr<ContentEnd> end)
      : outcome_(std::move(outcome)), end_(std::move(end)) {}
  // Ends with the transfer, whereas the writer of the content can still wait for the program.
  ~OutcomeReader() override { end_->Fail(); }

  void Read(Done done) override { outcome_->Read(std::move(done)); }
  void OnTransferEnded() override { outcome_->TakeWaiting(); }

 private:
  const std::shared_ptr<Outcome> outcome_;
  const std::shared_ptr<ContentEnd> end_;
};

// Collects the request at the beginning of a stream, and passes the rest to another writer.
class RequestWriter final : public ContentWriter {
 public:
  // Returns the writer for the rest. Called on the thread of the event loop.
  using Open = std::function<absl::StatusOr<std::unique_ptr<ContentWriter>>(absl::string_view)>;

  RequestWriter(size_t request_bytes, Open open)
      : missing_(request_bytes), open_(std::move(open)) {}

  // Takes bytes of the request from the beginning of `bytes`, and calls `open` if it is complete.
  absl::Status Collect(absl::string_view* bytes) {
    const size_t count = std::min(missing_, bytes->size());
    request_.append(bytes->data(), count);
    bytes->remove_prefix(count);
    missing_ -= count;
    if (missing_ > 0 || rest_ != nullptr) return absl::OkStatus();
    absl::StatusOr<std::unique_ptr<ContentWriter>> rest = open_(std::exchange(request_, ""));
    if (!rest.ok()) return rest.status();
    rest_ = *std::move(rest);
    return absl::OkStatus();
  }

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    absl::Status collected = Collect(&bytes);
    if (!collected.ok() || bytes.empty()) return std::move(done)(std::move(collected));
    rest_->Write(bytes, std::move(lease), std::move(done));
  }
  void Finish(Done done) override {
    if (rest_ == nullptr) return std::move(done)(absl::DataLossError("the request is incomplete"));
    rest_->Finish(std::move(done));
  }

 private:
  size_t missing_;
  const Open open_;
  std::string request_;
  std::unique_ptr<ContentWriter> rest_;  // Null until the request is complete.
};

}  // namespace

absl::Status ContentServer::Register(const NodeOptions& options, Transport* transport) {
  endpoints_ = options.endpoints;
  joining_endpoints_ = options.joining_endpoints;
  for (const std::string& name : options.content_endpoints) {
    const auto handle = [this, name](const Caller& caller, absl::string_view header) {
      return OnStream(caller.node, name, header);
    };
    absl::Status status =
        transport->RegisterContentEndpoint(name, handle, options.OptionsOfEndpoint(name));
    if (!status.ok()) return status;
    endpoints_.push_back(name);
  }
  return RegisterFileCalls(options.OptionsOfEndpoint(kFileCallEndpoint), transport);
}

absl::StatusOr<CallContent> ContentServer::OnStream(NodeId from, const std::string& endpoint,
                                                    absl::string_view header) {
  size_t request_bytes = 0;
  if (!absl::SimpleAtoi(header, &request_bytes) || request_bytes > kStreamedCallBytesMax) {
    return absl::InvalidArgumentError("the call does not begin with the size of its request");
  }
  const auto outcome = std::make_shared<Outcome>();
  const auto end = std::make_shared<ContentEnd>();
  const auto open =
      [this, from, endpoint, end,
       outcome](absl::string_view request) -> absl::StatusOr<std::unique_ptr<ContentWriter>> {
    if (writer_->limited()) return absl::UnavailableError("the node is stopping");
    if (calls_->content_count() >= kContentCallsMax) {
      return absl::ResourceExhaustedError("too many calls with content wait for a response");
    }
    ContentDescriptor content;
    absl::StatusOr<std::unique_ptr<ContentWriter>> writer = WriteToSocket(end, &content);
    if (writer.ok()) AddCall(from, endpoint, request, std::move(content), {outcome, /*call=*/0});
    return writer;
  };
  auto writer = std::make_unique<RequestWriter>(request_bytes, open);
  // An empty request is complete already.
  absl::string_view nothing = "";
  if (absl::Status status = writer->Collect(&nothing); !status.ok()) return status;
  return CallContent{std::make_unique<OutcomeReader>(outcome, end), std::move(writer)};
}

void ContentServer::AddCall(NodeId from, absl::string_view endpoint, absl::string_view request,
                            ContentDescriptor content, CallResponder responder) {
  CallView call;
  call.header.record.kind = HAWSER_CONTENT_CALL;
  call.header.record.node = from;
  call.header.id = calls_->AddReceived(std::move(responder), std::move(content));
  call.endpoint = endpoint;
  call.data = request;
  if (writer_->AddCall(call)) return;
  if (std::optional<CallResponder> failed = calls_->TakeReceived(call.header.id)) {
    std::move(*failed).Fail(CallStatus::kServerError, "there is no memory for the request");
  }
}

}  // namespace hawser
