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
// Threads: Guard and its handlers can be called on any thread. They take NuRaft's lock, as
// NuRaft does for each append and each response.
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
      if (self->server_->get_term() <= term) {
        self->FollowHint(&raft, index, response.get());
        return when_done(response, error);
      }
      // This only ends the request. After an error, NuRaft would drop the client. After a rejection
      // by a joining server, even a follower would add a configuration to its log.
      auto ping = std::make_shared<::nuraft::resp_msg>(
          response->get_term(), ::nuraft::ping_response, response->get_src(), response->get_dst());
      when_done(ping, error);
    };
  }

 private:
  using Response = ::nuraft::ptr<::nuraft::resp_msg>;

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
