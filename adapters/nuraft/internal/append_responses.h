#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_APPEND_RESPONSES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_APPEND_RESPONSES_H_

// Compares the response to an append with the present state of its sender, before NuRaft gets it.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <optional>
#include <utility>

#include "adapters/nuraft/internal/conflicts.h"
#include "adapters/nuraft/internals.h"

namespace hawser {

// The rpc_handler of one append. Waits for NuRaft's lock, as NuRaft's own handler does.
class NuRaftAppendHandler {
 public:
  NuRaftAppendHandler(std::weak_ptr<::nuraft::raft_server> leader, const ::nuraft::req_msg& append,
                      ::nuraft::rpc_handler when_done)
      : leader_(std::move(leader)),
        term_(append.get_term()),
        index_(append.get_last_log_idx()),
        when_done_(std::move(when_done)) {}

  void operator()(::nuraft::ptr<::nuraft::resp_msg>& response,
                  ::nuraft::ptr<::nuraft::rpc_exception>& error) const {
    const auto server = response == nullptr ? nullptr : leader_.lock();
    if (server == nullptr || NuRaftInternals::HasEnded(*server)) return when_done_(response, error);
    // Until NuRaft has handled the response, no other thread may change the term or send an append.
    NuRaftInternals raft(server.get());
    if (server->get_term() > term_) {
      // NuRaft would count it for the entries that have these indexes now, even as a follower. A
      // ping_response only ends the request and reports the term. An error would drop the client.
      response = std::make_shared<::nuraft::resp_msg>(response->get_term(), ::nuraft::ping_response,
                                                      response->get_src(), response->get_dst());
    } else if (std::optional<NuRaftConflict> conflict = NuRaftConflict::Of(*response)) {
      response->set_ctx(nullptr);
      if (conflict->last_index < index_) {
        conflict->Narrow(server->get_log_store().get());
        raft.SkipBack(response->get_src(), index_, conflict->last_index);
      }
    }
    when_done_(response, error);
  }

 private:
  std::weak_ptr<::nuraft::raft_server> leader_;
  uint64_t term_;
  uint64_t index_;  // Of the entry before those of the append.
  ::nuraft::rpc_handler when_done_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_APPEND_RESPONSES_H_
