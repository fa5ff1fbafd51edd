// The methods of ContentServer for content that arrives through a file (compat_file_call.h).

#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "adapters/c/compat_file_call.h"
#include "adapters/c/content_server.h"

namespace hawser {

absl::Status ContentServer::RegisterFileCalls(const EndpointOptions& for_all,
                                              Transport* transport) {
  writer_->DivertSnapshots(kFileCallGroup,
                           [this](NodeId from, uint64_t index, const std::string& path) {
                             KeepFile(from, index, path);
                           });
  const auto handle = [this](const Caller& caller, absl::string_view request,
                             const Lease& /*lease*/, CallResponder responder) {
    OnFileCall(caller.node, request, std::move(responder));
  };
  return transport->RegisterEndpoint(kFileCallEndpoint, handle, for_all);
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

void ContentServer::OnFileCall(NodeId from, absl::string_view bytes, CallResponder responder) {
  FileCall call;
  ContentDescriptor content;
  if (DecodeFileCall(bytes, &call)) content = TakeFile(from, call.number);
  if (content.empty()) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the data of the call is missing");
  }
  const bool takes_all = absl::c_linear_search(endpoints_, kFileCallEndpoint);
  if (!takes_all && !absl::c_linear_search(endpoints_, call.endpoint)) {
    return std::move(responder).Fail(CallStatus::kUnknownEndpoint, "there is no such endpoint");
  }
  if (writer_->limited()) {
    return std::move(responder).Fail(CallStatus::kServerError, "the node is stopping");
  }
  AddCall(from, call.endpoint, call.request, std::move(content), std::move(responder));
}

}  // namespace hawser
