#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_REQUESTS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_REQUESTS_H_

// Passes requests of other servers to NuRaft, and sends its responses.

#include <atomic>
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
#include "adapters/nuraft/internal/appends.h"
#include "adapters/nuraft/internal/conflicts.h"
#include "adapters/nuraft/internal/forwards.h"
#include "adapters/nuraft/internal/loop.h"
#include "adapters/nuraft/internal/memory.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/metadata.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/refusals.h"
#include "adapters/nuraft/internal/sessions.h"
#include "adapters/nuraft/internal/timers.h"
#include "adapters/nuraft/internals.h"
#include "adapters/nuraft/voter.h"
#include "base/log.h"
#include "base/one_thread.h"
#include "transport/call.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// A raft_server, and the parts of the adapter that follow its leader. All are null before listen
// and after shutdown.
struct NuRaftReplica {
  ::nuraft::ptr<::nuraft::raft_server> server;
  std::shared_ptr<NuRaftVoter> voter;
  std::shared_ptr<NuRaftForwards> forwards;
};

// Handles the requests of other servers. Each raft_server has one instance.
//
// Threads: OnProgress can be called on any thread, and the other methods whose names begin with On
// only on the thread of the transport. Requests that can take long are handled on a thread of this
// object. Appends and votes are handled by the NuRaftLoop in group 0, and by a second thread in
// other groups, so that no group waits for the disk of another one. Forwarded writes have a third
// thread: each waits for the leader's disk, and NuRaft sends no heartbeat to a follower whose
// response waits behind them.
class NuRaftRequests final : private ::nuraft::raft_server_handler {
 public:
  static constexpr char kNoServer[] = "the server does not listen yet";

  // All pointers must outlive this object.
  NuRaftRequests(const Options* options, Transport* transport,
                 std::shared_ptr<const NuRaftMetadata> metadata, GroupId group, NuRaftLoop* loop)
      : options_(*options),
        transport_(transport),
        metadata_(std::move(metadata)),
        group_(group),
        loop_(*loop),
        refusals_(transport),
        worker_(std::make_unique<OneThread>()),
        appends_(std::make_unique<OneThread>()),
        writes_(std::make_unique<OneThread>()) {}

  // Ends the threads after all requests that were received have been handled. No request must be
  // received after this, and the NuRaftLoop must have stopped.
  void Stop() {
    appends_.reset();
    writes_.reset();
    worker_.reset();  // The other threads use it.
  }

  // Handles a request in the format of messages.h. If `term` is not 0, NuRaft executes a forwarded
  // write only in that term.
  void OnRequest(const NuRaftReplica& replica, NodeId from, absl::string_view bytes, uint64_t term,
                 CallResponder responder) {
    Try([&] {
      std::string metadata;
      Request request = DecodeNuRaftRequest(bytes, options_.checksums, &metadata);
      Receive(replica, from, metadata, {std::move(request), std::move(responder), false, term});
    });
  }
  // Handles a MsgApp in the format of appends.h.
  void OnAppend(const NuRaftReplica& replica, NodeId from, const MessageView& append,
                CallResponder responder) {
    Try([&] {
      std::string metadata;
      Request request = DecodeNuRaftAppend(append, options_.checksums, &metadata);
      Receive(replica, from, metadata, {std::move(request), std::move(responder), true});
    });
  }
  // Restarts the election timer of `server` if it is in `term`. It may not know its leader yet, but
  // no other server sends entries with that term: forwarded ones have the term 0.
  void OnProgress(const ::nuraft::ptr<::nuraft::raft_server>& server, uint64_t term) {
    OneThread* const thread = ThreadFor(::nuraft::append_entries_request);
    if (!Start(thread) || progress_waits_.exchange(true)) return;
    Enqueue(thread, [this, server, term] {
      progress_waits_ = false;
      if (term == 0 || server->get_term() != term) return;
      Try([&] { NuRaftInternals(server.get()).RestartElectionTimer(); });
    });
  }

  // Ends a request to a group that has no raft_server.
  static void FailWithoutServer(CallResponder responder) {
    std::move(responder).Fail(CallStatus::kServerError, kNoServer);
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
    bool is_message;    // True if the request was a MsgApp.
    uint64_t term = 0;  // See OnRequest.
    MemoryCharge share = nullptr;
    bool from_leader = false;  // The result of NuRaftVoter::OnReceived.
    NodeId from = 0;
    uint64_t append_number = 0;  // 0 if the request is not an append.
  };

  // Returns the thread for requests of `type`, or null for the NuRaftLoop. No append may come
  // between NuRaftVoter::Admit and the handling of a vote or a transfer, which is a notification.
  OneThread* ThreadFor(::nuraft::msg_type type) const {
    switch (type) {
      case ::nuraft::append_entries_request:
      case ::nuraft::request_vote_request:
      case ::nuraft::pre_vote_request:
      case ::nuraft::custom_notification_request:
        return group_ == 0 ? nullptr : appends_.get();
      case ::nuraft::client_request:
        return writes_.get();
      default:
        return worker_.get();
    }
  }

  // Returns false if `thread`, a result of ThreadFor, cannot be started.
  static bool Start(OneThread* thread) { return thread == nullptr || thread->Start(); }
  void Enqueue(OneThread* thread, NuRaftWork work) {
    thread == nullptr ? loop_.Enqueue(std::move(work)) : thread->executor()(std::move(work));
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
  void Receive(const NuRaftReplica& replica, NodeId from, const std::string& metadata,
               OpenRequest open) {
    ::nuraft::raft_server* const server = replica.server.get();
    ::nuraft::req_msg* const request = open.request.get();
    if (request == nullptr) return open.Fail(CallStatus::kRequestError, "the request is malformed");
    if (request->get_src() != 0 && NuRaftNode(request->get_src()) != from) {
      return open.Fail(CallStatus::kPermissionDenied,
                       "the request names another server as its source");
    }
    if (server == nullptr) return FailWithoutServer(std::move(open.responder));
    // NuRaft counts a response for the server that it names.
    if (NuRaftNode(server->get_id()) != options_.node_id) {
      return open.Fail(CallStatus::kServerError, "the id of the server differs between its groups");
    }
    open.from = from;
    if (request->get_type() == ::nuraft::append_entries_request) {
      open.append_number = refusals_.OnReceived();
    }
    sessions_.OnRequest(server, from, request->get_type());
    if (!metadata_->Accepts(request, /*response=*/nullptr, metadata)) {
      return open.Fail(CallStatus::kPermissionDenied, "read_req_meta_ has refused the request");
    }
    auto share = NuRaftCharge(transport_, NuRaftDirection::kReceived, from, group_,
                              NuRaftEntryBytes(*request));
    if (!share.has_value()) return open.Fail(CallStatus::kServerError, kNuRaftNoRoom);
    open.share = *std::move(share);
    OneThread* const thread = ThreadFor(request->get_type());
    if (!Start(thread)) return open.Fail(CallStatus::kServerError, kNuRaftNoThread);
    open.from_leader = replica.voter->OnReceived(*request);
    Enqueue(thread, [this, replica, open = std::move(open)]() mutable {
      Try([&] { Handle(replica, std::move(open)); });
    });
  }

  // True if a follower has rejected its leader's append for its place in the log. Its other reasons
  // come with a context.
  static bool IsMismatch(const ::nuraft::req_msg& append, const ::nuraft::resp_msg& response) {
    return !response.get_accepted() && response.get_term() == append.get_term() &&
           response.get_ctx() == nullptr;
  }

  // Returns NuRaft's response, or null if it refuses the request.
  static Response Process(const NuRaftReplica& replica, const OpenRequest& open) {
    ::nuraft::raft_server::req_ext_params parameters;
    parameters.expected_term_ = open.term;
    Response response = process_req(replica.server.get(), *open.request, parameters);
    if (response == nullptr) return nullptr;
    if (open.term != 0 && response->get_result_code() == ::nuraft::TERM_MISMATCH) {
      response->set_result_code(::nuraft::NOT_LEADER);  // The application has named no term.
    }
    if (!open.from_leader) return response;
    const bool may_accept = replica.voter->BeforeResponse(*open.request);
    if (open.append_number == 0) return response;
    replica.forwards->OnAppend(*open.request, response->get_accepted());
    if (IsMismatch(*open.request, *response)) {
      response->set_ctx(NuRaftDescribeConflict(replica.server.get(), *open.request));
      // NuRaft lets the timer run while the leader searches for the last common entry. If that
      // takes longer than a timeout, each election begins the search again.
      NuRaftInternals(replica.server.get()).RestartElectionTimer();
    }
    return may_accept || !response->get_accepted() ? response : nullptr;
  }

  // NuRaft can keep `open`, which must not keep NuRaft alive in turn.
  void Handle(const NuRaftReplica& replica, OpenRequest open) {
    const absl::Cleanup handled = [&replica, from_leader = open.from_leader] {
      if (from_leader) replica.voter->OnHandled();
    };
    const bool is_append = open.append_number != 0;
    if (is_append && refusals_.Covers(open.from, open.append_number)) {
      return open.Fail(CallStatus::kServerError, "NuRaft has refused an earlier append");
    }
    Response response;
    try {
      if (!replica.voter->Admit(open.request.get(), open.from_leader)) {
        return open.Fail(CallStatus::kServerError, "the leader can still have its lease");
      }
      response = Process(replica, open);
    } catch (const std::exception& exception) {
      LogException(exception);
      return open.Fail(CallStatus::kServerError, exception.what());
    }
    open.share = nullptr;  // The response makes the sender send its next request.
    if (response == nullptr) {
      if (is_append) refusals_.OnRefused(open.from);
      open.Fail(CallStatus::kServerError, "NuRaft has refused the request");
    } else if (response->has_async_cb()) {
      RespondWhenCommitted(metadata_, response, std::move(open));
    } else if (response->has_cb()) {
      if (!worker_->Start()) return open.Fail(CallStatus::kServerError, kNuRaftNoThread);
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
  Transport* const transport_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  const GroupId group_;
  NuRaftLoop& loop_;
  NuRaftRefusals refusals_;
  NuRaftSessions sessions_;
  std::atomic<bool> progress_waits_{false};  // Bounds the work behind a stalled log store.
  // Each thread starts with its first request.
  std::unique_ptr<OneThread> worker_;
  std::unique_ptr<OneThread> appends_;
  std::unique_ptr<OneThread> writes_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_REQUESTS_H_
