#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_RESPONSES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_RESPONSES_H_

// Passes the results of this server's requests to NuRaft.

#include <condition_variable>
#include <cstddef>
#include <exception>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/appends.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/metadata.h"
#include "adapters/nuraft/internal/timers.h"
#include "base/log.h"
#include "transport/call.h"
#include "transport/options.h"

namespace hawser {

// Returns why a call that has ended with `result` has no response for NuRaft.
inline std::string NuRaftErrorText(const CallResult& result) {
  if (result.status == CallStatus::kOk) return "the response is malformed";
  // NuRaftPeers::NextRound has cancelled the call. NuRaftForwards reports another status.
  if (result.status == CallStatus::kCancelled) return "the server cannot be reached";
  return absl::StrCat(CallStatusName(result.status), ": ", result.text);
}

// Runs work on the thread that handles the responses of one raft_server, in order.
using NuRaftExecutor = std::function<void(NuRaftWork)>;

// Calls the handlers of requests. A leader's handler waits for NuRaft's lock, and reads old entries
// or the next object of a snapshot, so it must not run on the thread of the transport. Each
// NuRaftTransport owns one instance.
//
// Threads: every method can be called on any thread.
class NuRaftResponses {
 public:
  // `options` must outlive this object.
  NuRaftResponses(const Options* options, std::shared_ptr<const NuRaftMetadata> metadata)
      : options_(*options), metadata_(std::move(metadata)) {}

  // Calls `when_done` with the response in `result`, or with an error. Logs exceptions.
  void Finish(const ::nuraft::ptr<::nuraft::req_msg>& request,
              const ::nuraft::rpc_handler& when_done, const CallResult& result) const {
    Report(request, when_done, Read(result));
  }

  // Calls `when_done` with the response of a server that does not lead.
  void FinishWithoutLeader(const ::nuraft::ptr<::nuraft::req_msg>& request,
                           const ::nuraft::rpc_handler& when_done) const {
    auto response =
        std::make_shared<::nuraft::resp_msg>(0, ::nuraft::append_entries_response, 0, 0);
    response->set_result_code(::nuraft::NOT_LEADER);
    Deliver(request, when_done, {std::move(response), "", ""});
  }

  // Like Finish, but `executor` calls `when_done`.
  void FinishOn(const NuRaftExecutor& executor, ::nuraft::ptr<::nuraft::req_msg> request,
                ::nuraft::rpc_handler when_done, const CallResult& result) {
    {
      const std::lock_guard<std::mutex> lock(mu_);
      ++unfinished_;
    }
    executor([this, request = std::move(request), when_done = std::move(when_done),
              outcome = Read(result)]() mutable {
      Report(request, when_done, std::move(outcome));
      // The executor can keep this function after the call.
      when_done = nullptr;
      request = nullptr;
      const std::lock_guard<std::mutex> lock(mu_);
      if (--unfinished_ == 0) finished_.notify_all();
    });
  }

  // Returns when the executors have called all handlers.
  void Wait() {
    std::unique_lock<std::mutex> lock(mu_);
    finished_.wait(lock, [this] { return unfinished_ == 0; });
  }

 private:
  // A CallResult that does not refer to memory of the transport.
  struct Outcome {
    ::nuraft::ptr<::nuraft::resp_msg> response;
    std::string metadata;
    std::string error;  // Why `response` is null.
  };

  // NuRaft sends nothing more to a server until its request has ended, so no exception may be lost.
  static Outcome Unreadable(const std::exception& exception) {
    return {nullptr, "", absl::StrCat("the response cannot be read: ", exception.what())};
  }

  static Outcome Read(const CallResult& result) {
    Outcome outcome;
    try {
      if (result.status == CallStatus::kOk) {
        outcome.response = result.message != nullptr
                               ? DecodeNuRaftAppendResponse(*result.message, &outcome.metadata)
                               : DecodeNuRaftResponse(result.response, &outcome.metadata);
      }
    } catch (const std::exception& exception) {
      return Unreadable(exception);
    }
    if (outcome.response == nullptr) outcome.error = NuRaftErrorText(result);
    return outcome;
  }

  void Report(const ::nuraft::ptr<::nuraft::req_msg>& request,
              const ::nuraft::rpc_handler& when_done, Outcome outcome) const {
    const LogScope scope(options_.node_id, &options_.log_sink);
    try {
      if (outcome.response != nullptr &&
          !metadata_->Accepts(request.get(), outcome.response.get(), outcome.metadata)) {
        outcome = {nullptr, "", "read_resp_meta_ has refused the response"};
      }
    } catch (const std::exception& exception) {
      outcome = Unreadable(exception);
    }
    Deliver(request, when_done, std::move(outcome));
  }

  void Deliver(const ::nuraft::ptr<::nuraft::req_msg>& request,
               const ::nuraft::rpc_handler& when_done, Outcome outcome) const {
    const LogScope scope(options_.node_id, &options_.log_sink);
    try {
      ::nuraft::ptr<::nuraft::rpc_exception> error;
      if (outcome.response == nullptr) {
        error = ::nuraft::cs_new<::nuraft::rpc_exception>(outcome.error, request);
      }
      when_done(outcome.response, error);
    } catch (const std::exception& exception) {
      Log(LogLevel::kError, absl::StrCat("NuRaft cannot handle a response: ", exception.what()));
    }
  }

  const Options& options_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  std::mutex mu_;
  std::condition_variable finished_;
  size_t unfinished_ = 0;  // Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_RESPONSES_H_
