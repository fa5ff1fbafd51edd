#ifndef HAWSER_ADAPTERS_NURAFT_REQUESTS_H_
#define HAWSER_ADAPTERS_NURAFT_REQUESTS_H_

// Passes requests of other servers to NuRaft, and sends its responses.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <libnuraft/nuraft.hxx>
#include <libnuraft/raft_server_handler.hxx>
#include <memory>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/nuraft/appends.h"
#include "adapters/nuraft/messages.h"
#include "adapters/nuraft/metadata.h"
#include "adapters/nuraft/peers.h"
#include "adapters/nuraft/refusals.h"
#include "adapters/nuraft/sessions.h"
#include "adapters/nuraft/voter.h"
#include "base/log.h"
#include "base/one_thread.h"
#include "transport/call.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// Handles the requests of other servers. Each raft_server has one instance.
//
// Threads: OnRequest, OnAppend and OnClosed must be called on the thread of the transport. Requests
// that can take long are handled on a thread of this object. While the log store is slow, appends
// and votes are handled on another one, so that the transport continues to work.
class NuRaftRequests final : private ::nuraft::raft_server_handler {
 public:
  // `options` and `transport` must outlive this object. With `share`, other raft_servers use the
  // same transport. Appends and votes then always have their own thread, so that no group waits for
  // the disk of another one.
  NuRaftRequests(const Options* options, Transport* transport,
                 std::shared_ptr<const NuRaftMetadata> metadata, bool share)
      : options_(*options),
        metadata_(std::move(metadata)),
        share_(share),
        refusals_(transport),
        worker_(std::make_unique<OneThread>()),
        appends_(std::make_unique<OneThread>()) {}

  // Ends the threads after all requests that were received have been handled. No request must be
  // received after this.
  void Stop() {
    appends_.reset();  // Uses worker_.
    worker_.reset();
  }

  // Handles a request in the format of messages.h. `server` is null before listen and after
  // shutdown. `voter` is null without fast elections.
  void OnRequest(const ::nuraft::ptr<::nuraft::raft_server>& server,
                 const std::shared_ptr<NuRaftVoter>& voter, NodeId from, absl::string_view bytes,
                 CallResponder responder) {
    std::string metadata;
    Request request = DecodeNuRaftRequest(bytes, options_.checksums, &metadata);
    Receive(server, from, metadata, {std::move(request), std::move(responder), false, voter});
  }
  // Handles a MsgApp in the format of appends.h. `server` and `voter` may be null.
  void OnAppend(const ::nuraft::ptr<::nuraft::raft_server>& server,
                const std::shared_ptr<NuRaftVoter>& voter, NodeId from, const MessageView& append,
                CallResponder responder) {
    std::string metadata;
    Request request = DecodeNuRaftAppend(append, options_.checksums, &metadata);
    Receive(server, from, metadata, {std::move(request), std::move(responder), true, voter});
  }

  // Ends a request to a group that has no raft_server.
  static void FailWithoutServer(CallResponder responder) {
    std::move(responder).Fail(CallStatus::kServerError, "the server does not listen yet");
  }

  // Must be called when the connection to `node` is closed. `server` may be null.
  void OnClosed(const ::nuraft::ptr<::nuraft::raft_server>& server, NodeId node) {
    Try([&] { sessions_.OnClosed(server.get(), node); });
  }

 private:
  using Request = ::nuraft::ptr<::nuraft::req_msg>;
  using Response = ::nuraft::ptr<::nuraft::resp_msg>;

  // A request that needs a response.
  struct OpenRequest {
    void Fail(CallStatus status, absl::string_view text) {
      std::move(responder).Fail(status, text);
    }

    Request request;  // Null if it is malformed.
    CallResponder responder;
    bool is_message;                     // True if the request was a MsgApp.
    std::shared_ptr<NuRaftVoter> voter;  // Null without fast elections, and after Handle.
    bool from_leader = false;            // The result of NuRaftVoter::OnReceived.
    NodeId from = 0;
    uint64_t append_number = 0;  // 0 if the request is not an append.
  };

  // The log store is slow if an append takes this long, and until so many appends in a row have
  // been faster. The two context switches for another thread cost about a hundredth of this time.
  static constexpr std::chrono::milliseconds kSlowAppend{10};
  static constexpr int kFastAppendsMin = 16;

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

  // Checks a request, and passes it to the thread that must handle it.
  void Receive(const ::nuraft::ptr<::nuraft::raft_server>& server, NodeId from,
               const std::string& metadata, OpenRequest open) {
    ::nuraft::req_msg* const request = open.request.get();
    if (request == nullptr) return open.Fail(CallStatus::kRequestError, "the request is malformed");
    if (request->get_src() != 0 && NuRaftNode(request->get_src()) != from) {
      return open.Fail(CallStatus::kPermissionDenied,
                       "the request names another server as its source");
    }
    if (server == nullptr) return FailWithoutServer(std::move(open.responder));
    open.from = from;
    if (request->get_type() == ::nuraft::append_entries_request) {
      open.append_number = refusals_.OnReceived();
    }
    Try([&] {
      sessions_.OnRequest(server.get(), from, request->get_type());
      if (!metadata_->Accepts(request, /*response=*/nullptr, metadata)) {
        return open.Fail(CallStatus::kPermissionDenied, "read_req_meta_ has refused the request");
      }
      open.from_leader = open.voter != nullptr && open.voter->OnReceived(*request);
      if (!IsFast(request->get_type())) {
        worker_->executor()([this, server, open = std::move(open)]() mutable {
          Try([&] { Handle(server, std::move(open)); });
        });
      } else if (share_ || waiting_ > 0 || fast_appends_due_ > 0) {
        ++waiting_;
        appends_->executor()([this, server, open = std::move(open)]() mutable {
          Try([&] { Handle(server, std::move(open)); });
          --waiting_;
        });
      } else {
        Handle(server, std::move(open));
      }
    });
  }

  // Lets NuRaft handle `request`, and notes whether its log store was slow.
  Response Process(::nuraft::raft_server* server, ::nuraft::req_msg* request) {
    if (request->get_type() != ::nuraft::append_entries_request || request->log_entries().empty()) {
      return process_req(server, *request);
    }
    const auto begin = std::chrono::steady_clock::now();
    Response response = process_req(server, *request);
    if (std::chrono::steady_clock::now() - begin >= kSlowAppend) {
      fast_appends_due_ = kFastAppendsMin;
    } else if (fast_appends_due_ > 0) {
      --fast_appends_due_;
    }
    return response;
  }

  void Handle(const ::nuraft::ptr<::nuraft::raft_server>& server, OpenRequest open) {
    // NuRaft can keep `open`, which must not keep NuRaft alive in turn.
    const std::shared_ptr<NuRaftVoter> voter = std::move(open.voter);
    const absl::Cleanup handled = [&voter, from_leader = open.from_leader] {
      if (from_leader) voter->OnHandled();
    };
    const bool is_append = open.append_number != 0;
    if (is_append && refusals_.Covers(open.from, open.append_number)) {
      return open.Fail(CallStatus::kServerError, "NuRaft has refused an earlier append");
    }
    Response response;
    try {
      if (voter != nullptr && !voter->Admit(open.request.get(), open.from_leader)) {
        return open.Fail(CallStatus::kServerError, "the leader has returned since the pre-vote");
      }
      response = Process(server.get(), open.request.get());
    } catch (const std::exception& exception) {
      LogException(exception);
      return open.Fail(CallStatus::kServerError, exception.what());
    }
    if (response == nullptr) {
      if (is_append) refusals_.OnRefused(open.from);
      open.Fail(CallStatus::kServerError, "NuRaft has refused the request");
    } else if (response->has_async_cb()) {
      RespondWhenCommitted(metadata_, response, std::move(open));
    } else if (response->has_cb()) {
      worker_->executor()([this, response, open = std::move(open)]() mutable {
        Try([&] {
          response = response->call_cb(response);  // Waits until the request is committed.
          Respond(*metadata_, response, std::move(open));
        });
      });
    } else {
      Respond(*metadata_, response, std::move(open));
    }
  }

  static void Respond(const NuRaftMetadata& callbacks, const Response& response, OpenRequest open) {
    const std::string metadata = callbacks.Write(open.request.get(), response.get());
    if (!open.is_message) {
      return std::move(open.responder).Reply(EncodeNuRaftResponse(*response, metadata));
    }
    std::string context;
    std::move(open.responder)
        .Reply(EncodeNuRaftAppendResponse(*open.request, *response, metadata, &context));
  }

  // NuRaft can commit the request when this object does not exist any more.
  static void RespondWhenCommitted(const std::shared_ptr<const NuRaftMetadata>& metadata,
                                   const Response& response, OpenRequest open) {
    using Result = ::nuraft::cmd_result<::nuraft::ptr<::nuraft::buffer>>;
    const auto shared = std::make_shared<OpenRequest>(std::move(open));
    const ::nuraft::ptr<Result> result = response->call_async_cb();
    response->set_async_cb(nullptr);  // `response` must not own `result`, which will own `respond`.
    const Result::handler_type2 respond = [metadata, response, shared](
                                              Result& committed, ::nuraft::ptr<std::exception>&) {
      response->set_ctx(committed.get());
      response->set_result_code(committed.get_result_code());
      Respond(*metadata, response, std::move(*shared));
    };
    result->when_ready(respond);
  }

  const Options& options_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  const bool share_;
  NuRaftRefusals refusals_;
  NuRaftSessions sessions_;
  std::atomic<int> waiting_{0};           // The requests that appends_ has not finished.
  std::atomic<int> fast_appends_due_{0};  // Positive while the log store counts as slow.
  std::unique_ptr<OneThread> worker_;
  std::unique_ptr<OneThread> appends_;  // Its thread starts with its first request.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_REQUESTS_H_
