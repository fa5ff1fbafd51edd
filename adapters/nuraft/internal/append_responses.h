#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_APPEND_RESPONSES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_APPEND_RESPONSES_H_

// Compares the responses to appends with the present state of the server that has sent the appends.

#include <atomic>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <optional>
#include <utility>

#include "adapters/nuraft/internal/conflicts.h"
#include "adapters/nuraft/internals.h"

namespace hawser {

// Lets an acknowledgement count only in its own term, and follows the hints of conflicts.h. NuRaft
// would count an old acknowledgement for the entries that have its indexes now, even as a follower.
// Each raft_server has one instance from listen to shutdown. Open appends keep neither alive.
//
// Threads: Guard and its handlers can be called on any thread. They take NuRaft's lock, which
// NuRaft holds when it sends an append, and takes for each response anyway.
class NuRaftAppendResponses : public std::enable_shared_from_this<NuRaftAppendResponses> {
 public:
  explicit NuRaftAppendResponses(::nuraft::ptr<::nuraft::raft_server> server)
      : server_(std::move(server)) {}

  // Returns the handler for `append`, which the server is about to send.
  ::nuraft::rpc_handler Guard(const ::nuraft::req_msg& append, ::nuraft::rpc_handler when_done) {
    const uint64_t term = append.get_term();
    if (term > led_term_) {
      NuRaftInternals(server_.get()).ForgetMatches();
      led_term_ = term;
    }
    return [weak = weak_from_this(), term, index = append.get_last_log_idx(),
            when_done = std::move(when_done)](Response& response,
                                              ::nuraft::ptr<::nuraft::rpc_exception>& error) {
      const auto self = response == nullptr ? nullptr : weak.lock();
      if (self == nullptr) return when_done(response, error);
      // No other thread may change the term or send an append until NuRaft has the response.
      NuRaftInternals raft(self->server_.get());
      if (self->server_->get_term() > term) {
        response = self->WithoutAcknowledgement(*response);
      } else {
        self->FollowHint(&raft, index, response.get());
      }
      when_done(response, error);
    };
  }

 private:
  using Response = ::nuraft::ptr<::nuraft::resp_msg>;

  // A leader gets a ping_response, which leaves its position in the log alone. A former leader gets
  // a rejection, with which it still finishes a server's removal. An error would drop the client.
  Response WithoutAcknowledgement(const ::nuraft::resp_msg& late) const {
    const bool leads = server_->get_leader() == server_->get_id();
    const auto type = leads ? ::nuraft::ping_response : ::nuraft::append_entries_response;
    return std::make_shared<::nuraft::resp_msg>(late.get_term(), type, late.get_src(),
                                                late.get_dst(), late.get_next_idx(),
                                                /*accepted=*/false);
  }

  // Takes the hint, if any, out of the `response` to the append after `index`.
  void FollowHint(NuRaftInternals* raft, uint64_t index, ::nuraft::resp_msg* response) const {
    std::optional<NuRaftConflict> conflict = NuRaftConflict::Of(*response);
    if (!conflict.has_value()) return;
    response->set_ctx(nullptr);
    if (conflict->last_index >= index || NuRaftInternals::HasEnded(*server_)) return;
    conflict->Narrow(server_->get_log_store().get());
    raft->SkipBack(response->get_src(), index, conflict->last_index);
  }

  const ::nuraft::ptr<::nuraft::raft_server> server_;
  std::atomic<uint64_t> led_term_{0};
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_APPEND_RESPONSES_H_
