#ifndef HAWSER_ADAPTERS_NURAFT_RESPONSES_H_
#define HAWSER_ADAPTERS_NURAFT_RESPONSES_H_

// Passes the results of this server's requests to NuRaft.

#include <exception>
#include <libnuraft/nuraft.hxx>
#include <string>

#include "absl/strings/str_cat.h"
#include "adapters/nuraft/appends.h"
#include "adapters/nuraft/messages.h"
#include "adapters/nuraft/metadata.h"
#include "base/log.h"
#include "transport/call.h"

namespace hawser {

// Returns why a call that has ended with `result` has no response for NuRaft.
inline std::string NuRaftErrorText(const CallResult& result) {
  if (result.status == CallStatus::kOk) return "the response is malformed";
  // Only NuRaftPeers::NextRound cancels calls.
  if (result.status == CallStatus::kCancelled) return "the server cannot be reached";
  return absl::StrCat(CallStatusName(result.status), ": ", result.text);
}

// Calls `when_done` with the response in `result`, or with an error. Logs exceptions.
inline void NuRaftFinish(const NuRaftMetadata& callbacks,
                         const ::nuraft::ptr<::nuraft::req_msg>& request,
                         const ::nuraft::rpc_handler& when_done, const CallResult& result) {
  ::nuraft::ptr<::nuraft::resp_msg> response;
  std::string why;
  try {
    std::string metadata;
    if (result.status == CallStatus::kOk) {
      response = result.message != nullptr ? DecodeNuRaftAppendResponse(*result.message, &metadata)
                                           : DecodeNuRaftResponse(result.response, &metadata);
    }
    if (response == nullptr) {
      why = NuRaftErrorText(result);
    } else if (!callbacks.Accepts(request.get(), response.get(), metadata)) {
      response = nullptr;
      why = "read_resp_meta_ has refused the response";
    }
  } catch (const std::exception& exception) {
    // NuRaft sends nothing more to a server until this request has ended.
    response = nullptr;
    why = absl::StrCat("the response cannot be read: ", exception.what());
  }
  try {
    ::nuraft::ptr<::nuraft::rpc_exception> error;
    if (response == nullptr) error = ::nuraft::cs_new<::nuraft::rpc_exception>(why, request);
    when_done(response, error);
  } catch (const std::exception& exception) {
    Log(LogLevel::kError, absl::StrCat("NuRaft cannot handle a response: ", exception.what()));
  }
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_RESPONSES_H_
