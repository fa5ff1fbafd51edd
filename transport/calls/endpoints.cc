#include "transport/calls/endpoints.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/called_once.h"
#include "base/clean_text.h"
#include "base/log.h"
#include "base/released_by_call.h"
#include "transport/calls/call_message.h"

namespace hawser {
namespace {

// Handlers that take longer on the loop thread count as slow.
constexpr int64_t kSlowNs = kMs;
constexpr char kMustNotCall[] = "this node must not call the endpoint";

}  // namespace

absl::Status Endpoints::Add(absl::string_view name, Handler handler, EndpointOptions options) {
  if (!IsEndpointName(name)) {
    return absl::InvalidArgumentError(absl::StrCat("the name of an endpoint must have 1 to ",
                                                   kEndpointNameBytesMax, " bytes, but has ",
                                                   name.size()));
  }
  if (!IsCleanText(name)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the name of endpoint \"", CleanText(name, name.size()),
                     "\" contains a control character or invalid UTF-8"));
  }
  if (absl::StartsWith(name, kTransferPrefix)) {
    return absl::InvalidArgumentError(
        absl::StrCat("names that start with ", kTransferPrefix, " are reserved"));
  }
  std::shared_ptr<Endpoint>& endpoint = endpoints_[std::string(name)];
  if (endpoint != nullptr) {
    return absl::AlreadyExistsError(absl::StrCat("endpoint ", name, " is registered already"));
  }
  endpoint = std::make_shared<Endpoint>();
  endpoint->status.name = std::string(name);
  endpoint->handler = std::move(handler);
  endpoint->options = std::move(options);
  return absl::OkStatus();
}

bool Endpoints::Admit(Endpoint* endpoint, const Caller& caller) {
  const std::vector<NodeId>& callers = endpoint->options.callers;
  const bool listed =
      callers.empty() || std::find(callers.begin(), callers.end(), caller.node) != callers.end();
  if (listed && (!caller.provisional || endpoint->options.provisional)) {
    ++endpoint->status.calls;
    return true;
  }
  EndpointStatus& status = endpoint->status;
  if (LogThis(++status.refused)) {
    Log(LogLevel::kWarning,
        absl::StrCat("endpoint ", status.name, ": node ", caller.node,
                     " must not call it (refused so far: ", status.refused, ")"));
  }
  return false;
}

void Endpoints::Open(const Caller& caller, absl::string_view name, absl::string_view request,
                     Opened opened) {
  const auto found = endpoints_.find(name);
  if (found == endpoints_.end()) return opened(absl::NotFoundError(kNoSuchEndpoint));
  const std::shared_ptr<Endpoint>& endpoint = found->second;
  if (!Admit(endpoint.get(), caller)) {
    return opened(absl::PermissionDeniedError(kMustNotCall));
  }
  const ContentHandler* const handler = std::get_if<ContentHandler>(&endpoint->handler);
  if (handler == nullptr) {
    return opened(absl::InvalidArgumentError("calls to this endpoint have no content"));
  }
  if (!endpoint->options.executor) return opened((*handler)(caller, request));
  auto work =
      [endpoint, handler, caller, request = std::string(request),
       opened = CalledOnce<absl::StatusOr<CallContent>>(
           std::move(opened), absl::InternalError("the executor has dropped the call"))]() mutable {
        std::move(opened)((*handler)(caller, request));
      };
  endpoint->options.executor(ReleasedByCall(std::move(work)));
}

void Endpoints::Run(const Caller& caller, absl::string_view name, absl::string_view request,
                    Lease lease, int64_t deadline_ns, CallResponder responder) {
  if (name == kStatusEndpoint && !caller.provisional) return std::move(responder).Reply(status_);
  if (absl::StartsWith(name, kTransferPrefix)) {
    return transfers_(caller, name, request, std::move(lease), std::move(responder));
  }
  const auto found = endpoints_.find(name);
  if (found == endpoints_.end()) {
    return std::move(responder).Fail(CallStatus::kUnknownEndpoint, kNoSuchEndpoint);
  }
  const std::shared_ptr<Endpoint>& endpoint = found->second;
  if (!Admit(endpoint.get(), caller)) {
    return std::move(responder).Fail(CallStatus::kPermissionDenied, kMustNotCall);
  }
  const EndpointHandler* const handler = std::get_if<EndpointHandler>(&endpoint->handler);
  if (handler == nullptr) {
    return std::move(responder).Fail(CallStatus::kRequestError,
                                     "calls to this endpoint have content");
  }
  if (!endpoint->options.executor) {
    const int64_t begin_ns = clock_->NowNs();
    (*handler)(caller, request, std::move(lease), std::move(responder));
    return CheckTime(endpoint.get(), clock_->NowNs() - begin_ns);
  }
  auto work = [endpoint, handler, caller, request, lease = std::move(lease), deadline_ns,
               clock = clock_, responder = std::move(responder)]() mutable {
    if (clock->NowNs() > deadline_ns) {
      endpoint->expired.fetch_add(1, std::memory_order_relaxed);
      return std::move(responder).Fail(CallStatus::kServerError, "the deadline has passed");
    }
    (*handler)(caller, request, std::move(lease), std::move(responder));
  };
  endpoint->options.executor(ReleasedByCall(std::move(work)));
}

void Endpoints::CheckTime(Endpoint* endpoint, int64_t took_ns) {
  if (took_ns <= kSlowNs) return;
  EndpointStatus* const status = &endpoint->status;
  const int64_t took_us = took_ns / 1000;
  status->slowest_us = std::max(status->slowest_us, took_us);
  if (LogThis(++status->slow) && endpoint->options.log_slow_calls) {
    Log(LogLevel::kWarning,
        absl::StrCat("endpoint ", status->name, ": the handler has blocked the event loop for ",
                     took_us, " us (", status->slow,
                     " so far over 1 ms); do long work on another thread"));
  }
}

std::vector<EndpointStatus> Endpoints::Describe() const {
  std::vector<EndpointStatus> all;
  for (const auto& entry : endpoints_) {
    all.push_back(entry.second->status);
    all.back().expired = entry.second->expired.load(std::memory_order_relaxed);
  }
  return all;
}

}  // namespace hawser
