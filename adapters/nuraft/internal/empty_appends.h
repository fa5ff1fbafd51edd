#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_EMPTY_APPENDS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_EMPTY_APPENDS_H_

// Withdraws the needless empty appends of a leader that uses NuRaftTransport::manager.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <utility>

#include "adapters/nuraft/internals.h"

namespace hawser {

// Remembers the last append to one follower. While a leader syncs its log, NuRaft repeats an empty
// append after each acknowledgement. It also announces each commit at once, so that the next write
// waits for that round trip. This class drops the repetitions, and leaves the announcement to the
// manager, which sends it after quick commits, with the writes that they have caused.
// Dropping is safe, because each write requests its own append after its sync, the heartbeat timer
// is independent of other appends, and only an append that was sent renews a lease.
// Neither change applies while the follower lacks entries, a server leaves, the leader yields or is
// a quorum by itself, or after a response that reports a state machine for
// track_peers_sm_commit_idx_.
// Each client has one instance, so the first append after an error is always sent.
//
// Threads: NuRaft's lock, under which it sends each append, guards an instance.
class NuRaftEmptyAppends {
 public:
  // Names the reason for which this thread calls a server. Instances are local variables. An append
  // without an Occasion, such as a heartbeat or the probe after a rejection, is always sent.
  class Occasion {
   public:
    enum Kind { kAcknowledgement, kManager };

    Occasion(const ::nuraft::raft_server* server, Kind kind)
        : server_(server), kind_(kind), outer_(std::exchange(current_, this)) {}
    ~Occasion() { current_ = outer_; }
    Occasion(const Occasion&) = delete;
    Occasion& operator=(const Occasion&) = delete;

   private:
    friend class NuRaftEmptyAppends;

    static inline thread_local const Occasion* current_ = nullptr;

    const ::nuraft::raft_server* const server_;
    const Kind kind_;
    const Occasion* const outer_;
  };

  // Must be called for each `append` of `server`, which uses `manager`. Returns true if the append
  // must not be sent, and needs no result.
  bool Withdraws(const ::nuraft::ptr<::nuraft::raft_server>& server, ::nuraft::global_mgr* manager,
                 ::nuraft::req_msg* append) {
    const Append next = {append->get_term(),
                         append->get_last_log_idx() + append->log_entries().size(),
                         append->get_commit_idx()};
    if (append->log_entries().empty() && IsNeedless(server.get(), next) &&
        NuRaftInternals(server.get()).Withdraw(*append)) {
      if (next.commit != sent_.commit) manager->request_append(server);
      return true;
    }
    sent_ = next;
    return false;
  }

 private:
  struct Append {
    uint64_t term = 0;
    uint64_t end = 0;  // The index up to which the append confirms the follower's log.
    uint64_t commit = 0;
  };

  // True if the append `empty` contains nothing new, or only a commit that the manager can send.
  bool IsNeedless(const ::nuraft::raft_server* server, const Append& empty) const {
    const Occasion* const occasion = Occasion::current_;
    if (occasion == nullptr || occasion->server_ != server) return false;
    if (empty.term != sent_.term || empty.end != sent_.end) return false;
    return empty.commit == sent_.commit || occasion->kind_ == Occasion::kAcknowledgement;
  }

  Append sent_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_EMPTY_APPENDS_H_
