#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_TERM_GUARD_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_TERM_GUARD_H_

// Compares the result of each request with the present term and role of the server that sent it.

#include <atomic>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <optional>
#include <utility>

#include "adapters/nuraft/internal/conflicts.h"
#include "adapters/nuraft/internal/empty_appends.h"
#include "adapters/nuraft/internals.h"

namespace hawser {

// Lets a response or an error count only in the term and the role in which its request was sent,
// and follows the hints of conflicts.h. NuRaft would count an old acknowledgement for the entries
// that have its indexes now. Even as a follower, it would add a configuration to its log for a
// joining or leaving server, and then skip its leader's entry at that index.
// Also lets a leader commit only up to an entry of its own term, and lets only voters lead.
//
// Each raft_server has one instance from listen to shutdown. Open requests keep neither alive.
//
// Threads: Guard and its handlers can be called on any thread. They take NuRaft's lock, as
// NuRaft does for each append, response and error.
class NuRaftTermGuard {
 public:
  explicit NuRaftTermGuard(::nuraft::ptr<::nuraft::raft_server> server)
      : server_(std::move(server)) {}

  // Returns the handler for `request`, which the server is about to send.
  ::nuraft::rpc_handler Guard(const ::nuraft::req_msg& request, ::nuraft::rpc_handler when_done) {
    // A forwarded request has no term, and its handler must not wait for NuRaft's lock.
    if (request.get_src() == 0) return when_done;
    const Sent sent = {request.get_type(), request.get_dst(), request.get_term(),
                       request.get_last_log_idx()};
    if (sent.type == ::nuraft::append_entries_request && sent.term > led_term_) {
      NuRaftInternals(server_.get()).ForgetMatches();
      led_term_ = sent.term;
    }
    return [weak = std::weak_ptr<::nuraft::raft_server>(server_), sent,
            when_done = std::move(when_done)](Response& response, Error& error) {
      const ::nuraft::ptr<::nuraft::raft_server> server = weak.lock();
      // raft_server::shutdown can wait for this handler while it blocks the holder of the lock.
      if (server == nullptr || NuRaftInternals::HasEnded(*server)) {
        return EndRequest(when_done, response, error);
      }
      // No other thread may change the term or send an append until NuRaft has the result.
      NuRaftInternals raft(server.get());
      // It can have been elected before it applied the configuration.
      if (raft.IsLearner() && Leads(*server)) raft.StepDown();
      if (Counts(*server, raft, sent, /*failed=*/response == nullptr)) {
        if (response != nullptr) FollowHint(*server, &raft, sent, response.get());
        if (EndsInEarlierTerm(*server, raft, sent, response)) {
          return ContinueWithoutCommit(&raft, when_done, response);
        }
        if (response == nullptr || sent.type != ::nuraft::append_entries_request) {
          return when_done(response, error);
        }
        return CountAppend(server.get(), &raft, when_done, response);
      }
      // NuRaft would keep the cursor of the snapshot open until the server leads again. The cursor
      // stays open if its receiver is still joining.
      if (sent.type == ::nuraft::install_snapshot_request && !Leads(*server)) {
        raft.DropSnapshot(sent.peer);
      }
      EndRequest(when_done, response, error);
    };
  }

 private:
  using Response = ::nuraft::ptr<::nuraft::resp_msg>;
  using Error = ::nuraft::ptr<::nuraft::rpc_exception>;
  using Occasion = NuRaftEmptyAppends::Occasion;

  struct Sent {
    ::nuraft::msg_type type;
    int32_t peer;
    uint64_t term;
    uint64_t last_index;
  };

  // Unlike is_leader, includes a new leader that waits for its state machine.
  static bool Leads(const ::nuraft::raft_server& server) {
    return server.get_leader() == server.get_id();
  }

  // True if `response` accepts an append and has no context. In a context, a follower reports its
  // state machine, which NuRaft polls with empty appends.
  static bool OnlyAcknowledges(const Response& response) {
    return response != nullptr && response->get_type() == ::nuraft::append_entries_response &&
           response->get_accepted() && response->get_ctx() == nullptr;
  }

  // True if `response` confirms an append whose last entry is of an earlier term, and is not
  // committed. NuRaft would commit it, although a later leader can still replace it.
  static bool EndsInEarlierTerm(const ::nuraft::raft_server& server, const NuRaftInternals& raft,
                                const Sent& sent, const Response& response) {
    if (response == nullptr || sent.type != ::nuraft::append_entries_request) return false;
    const uint64_t last = response->get_next_idx() - 1;
    return response->get_accepted() && last > server.get_target_committed_log_idx() &&
           raft.TermAt(last) != sent.term;
  }

  // Continues the replication after `response`, which NuRaft sees only as a sign of life. The first
  // entry of the leader's term commits the earlier ones. NuRaft has flushed that entry, so the
  // leader's own log counts for it even with parallel_log_appending_.
  static void ContinueWithoutCommit(NuRaftInternals* raft, const ::nuraft::rpc_handler& when_done,
                                    const Response& response) {
    raft->ContinueAfter(*response);
    Response ping = PingFor(*response);
    ping->accept(/*next_idx=*/0);
    Error no_error;
    when_done(ping, no_error);
    // A follower with a negative hint takes no entries now, and gets only heartbeats.
    if (response->get_next_batch_size_hint_in_bytes() >= 0) raft->SendAppend(response->get_src());
  }

  // Passes the `response` to an append to NuRaft. A leader that thereby commits its change to a
  // learner steps down before NuRaft applies it: it would still count itself, in a smaller quorum.
  static void CountAppend(::nuraft::raft_server* server, NuRaftInternals* raft,
                          const ::nuraft::rpc_handler& when_done, Response& response) {
    raft->TransferOnlyToVoter();
    raft->YieldOnlyToVoter();
    const uint64_t committed = server->get_target_committed_log_idx();
    std::optional<Occasion> occasion;
    if (OnlyAcknowledges(response)) occasion.emplace(server, Occasion::kAcknowledgement);
    Error no_error;
    when_done(response, no_error);
    occasion.reset();
    if (Leads(*server) && raft->IsDemotedAfter(committed)) raft->StepDown();
  }

  // Returns a response that has only the term and the servers of `response`.
  static Response PingFor(const ::nuraft::resp_msg& response) {
    return std::make_shared<::nuraft::resp_msg>(response.get_term(), ::nuraft::ping_response,
                                                response.get_src(), response.get_dst());
  }

  // Returns true if NuRaft may act on the result of `sent`.
  static bool Counts(const ::nuraft::raft_server& server, const NuRaftInternals& raft,
                     const Sent& sent, bool failed) {
    if (server.get_term() != sent.term) return false;
    if (Leads(server)) return true;
    switch (sent.type) {
      case ::nuraft::append_entries_request:
      case ::nuraft::install_snapshot_request:
      case ::nuraft::join_cluster_request:
      case ::nuraft::sync_log_request:
      case ::nuraft::leave_cluster_request:
        return false;  // The leader has stepped down within its term.
      default:
        // Any error continues the removal of an earlier term, even the error of a new pre-vote.
        return !failed || !raft.WasAskedToLeave(sent.peer);
    }
  }

  // Frees the peer for its next request. NuRaft still sees the term of a response, and replaces
  // its client after an error, but finds nothing else to act on. After a request to join or leave,
  // NuRaft logs the ping as unexpected.
  static void EndRequest(const ::nuraft::rpc_handler& when_done, Response response, Error error) {
    if (response != nullptr) {
      // Each election ends the term of its own pre-votes. The slower voters must count as alive,
      // or a winner with a larger quorum for commits would step down at its first heartbeat.
      const bool supports =
          response->get_type() == ::nuraft::pre_vote_response && response->get_accepted();
      response = PingFor(*response);
      if (supports) response->accept(/*next_idx=*/0);
    } else {
      auto to_nobody =
          std::make_shared<::nuraft::req_msg>(0, ::nuraft::ping_request, 0, 0, 0, 0, 0);
      error = std::make_shared<::nuraft::rpc_exception>(error->what(), std::move(to_nobody));
    }
    when_done(response, error);
  }

  // Takes the hint, if any, out of the `response` to an append.
  static void FollowHint(const ::nuraft::raft_server& server, NuRaftInternals* raft,
                         const Sent& sent, ::nuraft::resp_msg* response) {
    if (sent.type != ::nuraft::append_entries_request) return;
    std::optional<NuRaftConflict> conflict = NuRaftConflict::Of(*response);
    if (!conflict.has_value()) return;
    response->set_ctx(nullptr);
    if (conflict->last_index >= sent.last_index || NuRaftInternals::HasEnded(server)) return;
    conflict->Narrow(server.get_log_store().get());
    raft->SkipBack(response->get_src(), sent.last_index, conflict->last_index);
  }

  const ::nuraft::ptr<::nuraft::raft_server> server_;
  std::atomic<uint64_t> led_term_{0};
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_TERM_GUARD_H_
