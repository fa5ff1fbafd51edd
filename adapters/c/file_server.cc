// The methods of ContentServer for content that arrives through a file (file_call.h).

#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "adapters/c/content_server.h"
#include "adapters/c/file_call.h"

namespace hawser {

absl::Status ContentServer::RegisterFileCalls(EndpointOptions options, Transport* transport) {
  writer_->DivertSnapshots(kFileCallGroup,
                           [this](NodeId from, uint64_t index, const std::string& path) {
                             KeepFile(from, index, path);
                           });
  const auto handle = [this](const Caller& caller, absl::string_view request,
                             const Lease& /*lease*/, CallResponder responder) {
    OnFileCall(caller, request, std::move(responder));
  };
  options.provisional = !joining_endpoints_.empty();  // OnFileCall checks the name of each call.
  return transport->RegisterEndpoint(kFileCallEndpoint, handle, options);
}

void ContentServer::KeepFile(NodeId from, uint64_t number, const std::string& path) {
  File file = {number, ContentDescriptor::TakeFile(path)};
  MutexLock lock(&mu_);
  std::swap(files_[from], file);
}

ContentDescriptor ContentServer::TakeFile(NodeId from, uint64_t number) {
  MutexLock lock(&mu_);
  const auto found = files_.find(from);
  if (found == files_.end() || found->second.number != number) return {};
  return std::move(files_.extract(found).mapped().content);
}

void ContentServer::OnFileCall(const Caller& caller, absl::string_view bytes,
                               CallResponder responder) {
  FileCall call;
  ContentDescriptor content;
  if (DecodeFileCall(bytes, &call)) content = TakeFile(caller.node, call.number);
  if (content.empty()) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the data of the call is missing");
  }
  const auto covers = [&call](const std::vector<std::string>& names) {
    return absl::c_linear_search(names, kFileCallEndpoint) ||
           absl::c_linear_search(names, call.endpoint);
  };
  if (!covers(endpoints_)) {
    return std::move(responder).Fail(CallStatus::kUnknownEndpoint, "there is no such endpoint");
  }
  if (caller.provisional && !covers(joining_endpoints_)) {
    return std::move(responder).Fail(CallStatus::kPermissionDenied,
                                     "only peers may call this endpoint");
  }
  if (writer_->limited()) {
    return std::move(responder).Fail(CallStatus::kServerError, "the node is stopping");
  }
  AddCall(caller.node, call.endpoint, call.request, std::move(content), std::move(responder));
}

}  // namespace hawser
