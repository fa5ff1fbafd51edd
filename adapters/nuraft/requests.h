#ifndef HAWSER_ADAPTERS_NURAFT_REQUESTS_H_
#define HAWSER_ADAPTERS_NURAFT_REQUESTS_H_

// Passes requests of other servers to NuRaft, and sends its responses.

#include <exception>
#include <libnuraft/nuraft.hxx>
#include <libnuraft/raft_server_handler.hxx>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/nuraft/messages.h"
#include "adapters/nuraft/metadata.h"
#include "adapters/nuraft/peers.h"
#include "adapters/nuraft/sessions.h"
#include "base/log.h"
#include "base/one_thread.h"
#include "transport/call.h"
#include "transport/options.h"

namespace hawser {

// Handles the requests of other servers. Each raft_server has one instance.
//
// Threads: OnRequest and OnClosed must be called on the thread of the transport. Requests that can
// take long are handled on a thread of this object.
class NuRaftRequests final : private ::nuraft::raft_server_handler {
 public:
  // `options` must outlive this object. With `share`, other raft_servers use the same transport.
  // Appends and votes then have a thread of their own as well, because the log store can wait for
  // its disk.
  NuRaftRequests(const Options* options, std::shared_ptr<const NuRaftMetadata> metadata, bool share)
      : options_(*options),
        metadata_(std::move(metadata)),
        worker_(std::make_unique<OneThread>()),
        appends_(share ? std::make_unique<OneThread>() : nullptr) {}

  // Ends the threads after all requests that were received have been handled. No request must be
  // received after this.
  void Stop() {
    appends_.reset();  // Uses worker_.
    worker_.reset();
  }

  // Handles a request. `server` is null before listen and after shutdown.
  void OnRequest(const ::nuraft::ptr<::nuraft::raft_server>& server, const Caller& caller,
                 absl::string_view bytes, CallResponder responder) {
    std::string metadata;
    const Request request = DecodeNuRaftRequest(bytes, options_.checksums, &metadata);
    if (request == nullptr) {
      return std::move(responder).Fail(CallStatus::kRequestError, "the request is malformed");
    }
    if (request->get_src() != 0 && NuRaftNode(request->get_src()) != caller.node) {
      return std::move(responder).Fail(CallStatus::kPermissionDenied,
                                       "the request names another server as its source");
    }
    if (server == nullptr) {
      return std::move(responder).Fail(CallStatus::kServerError, "the server does not listen yet");
    }
    Try([&] {
      sessions_.OnRequest(server.get(), caller.node, request->get_type());
      if (!metadata_->Accepts(request.get(), /*response=*/nullptr, metadata)) {
        std::move(responder).Fail(CallStatus::kPermissionDenied,
                                  "read_req_meta_ has refused the request");
      } else if (IsFast(request->get_type()) && appends_ == nullptr) {
        Handle(server, request, std::move(responder));
      } else {
        OneThread* const thread = IsFast(request->get_type()) ? appends_.get() : worker_.get();
        thread->executor()([this, server, request, responder = std::move(responder)]() mutable {
          Try([&] { Handle(server, request, std::move(responder)); });
        });
      }
    });
  }

  // Must be called when the connection to `node` is closed. `server` may be null.
  void OnClosed(const ::nuraft::ptr<::nuraft::raft_server>& server, NodeId node) {
    Try([&] { sessions_.OnClosed(server.get(), node); });
  }

 private:
  using Request = ::nuraft::ptr<::nuraft::req_msg>;
  using Response = ::nuraft::ptr<::nuraft::resp_msg>;

  // Returns true if NuRaft handles such requests without waiting for disks or other servers,
  // provided that its log store does.
  static bool IsFast(::nuraft::msg_type type) {
    return type == ::nuraft::append_entries_request || type == ::nuraft::request_vote_request ||
           type == ::nuraft::pre_vote_request || type == ::nuraft::client_request;
  }

  // Calls `function`, and logs exceptions. If `function` does not use a CallResponder because of an
  // exception, its destructor reports an error to the caller.
  void Try(absl::FunctionRef<void()> function) const {
    try {
      function();
    } catch (const std::exception& exception) {
      LogException(exception);
    }
  }
  void LogException(const std::exception& exception) const {
    const LogScope scope(options_.node_id, &options_.log_sink);
    Log(LogLevel::kError, absl::StrCat("NuRaft cannot handle a request: ", exception.what()));
  }

  void Handle(const ::nuraft::ptr<::nuraft::raft_server>& server, const Request& request,
              CallResponder responder) {
    Response response;
    try {
      response = process_req(server.get(), *request);
    } catch (const std::exception& exception) {
      LogException(exception);
      return std::move(responder).Fail(CallStatus::kServerError, exception.what());
    }
    if (response == nullptr) {
      std::move(responder).Fail(CallStatus::kServerError, "NuRaft has refused the request");
    } else if (response->has_async_cb()) {
      RespondWhenCommitted(metadata_, request, response, std::move(responder));
    } else if (response->has_cb()) {
      worker_->executor()([this, request, response, responder = std::move(responder)]() mutable {
        Try([&] {
          response = response->call_cb(response);  // Waits until the request is committed.
          Respond(*metadata_, request, response, std::move(responder));
        });
      });
    } else {
      Respond(*metadata_, request, response, std::move(responder));
    }
  }

  static void Respond(const NuRaftMetadata& metadata, const Request& request,
                      const Response& response, CallResponder responder) {
    std::move(responder).Reply(
        EncodeNuRaftResponse(*response, metadata.Write(request.get(), response.get())));
  }

  // NuRaft can commit the request when this object does not exist any more.
  static void RespondWhenCommitted(const std::shared_ptr<const NuRaftMetadata>& metadata,
                                   const Request& request, const Response& response,
                                   CallResponder responder) {
    using Result = ::nuraft::cmd_result<::nuraft::ptr<::nuraft::buffer>>;
    const auto shared = std::make_shared<CallResponder>(std::move(responder));
    const ::nuraft::ptr<Result> result = response->call_async_cb();
    response->set_async_cb(nullptr);  // `response` must not own `result`, which will own `respond`.
    const Result::handler_type2 respond = [metadata, request, response, shared](
                                              Result& committed, ::nuraft::ptr<std::exception>&) {
      response->set_ctx(committed.get());
      response->set_result_code(committed.get_result_code());
      Respond(*metadata, request, response, std::move(*shared));
    };
    result->when_ready(respond);
  }

  const Options& options_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  NuRaftSessions sessions_;
  std::unique_ptr<OneThread> worker_;
  std::unique_ptr<OneThread> appends_;  // Null if the thread of the transport handles appends.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_REQUESTS_H_
