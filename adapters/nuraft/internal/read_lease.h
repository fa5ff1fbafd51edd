#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_READ_LEASE_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_READ_LEASE_H_

// Implements NuRaftTransport::HasLease.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "adapters/nuraft/internal/members.h"
#include "adapters/nuraft/internals.h"
#include "adapters/nuraft/lease.h"
#include "base/log.h"
#include "transport/options.h"

namespace hawser {

// Knows until when each follower votes for no other leader. The time counts from the sending of an
// append that the follower has accepted, so no delay extends it. Each raft_server has one instance.
//
// Threads: every method can be called on any thread, and none waits for NuRaft's lock.
class NuRaftReadLease : public std::enable_shared_from_this<NuRaftReadLease> {
 public:
  // `options` must outlive all calls.
  explicit NuRaftReadLease(const Options* options) : options_(*options) {}

  // Returns the handler for `append`, which a leader with `params` is about to send.
  ::nuraft::rpc_handler Watch(const ::nuraft::raft_params& params, const ::nuraft::req_msg& append,
                              ::nuraft::rpc_handler when_done) {
    const int64_t length_ms = LengthMs(params);
    if (length_ms == 0) return when_done;
    const Promise promise = {append.get_term(),
                             Clock::now() + std::chrono::milliseconds(length_ms)};
    return [self = shared_from_this(), follower = append.get_dst(), promise,
            when_done = std::move(when_done)](::nuraft::ptr<::nuraft::resp_msg>& response,
                                              ::nuraft::ptr<::nuraft::rpc_exception>& error) {
      if (response != nullptr && response->get_accepted()) self->Record(follower, promise);
      when_done(response, error);
    };
  }

  // Returns true if `server` leads, has applied the entries of earlier terms, and cannot have a
  // successor yet.
  bool Holds(const ::nuraft::raft_server& server) {
    const ::nuraft::raft_params params = server.get_current_params();
    if (NuRaftLeaseMs(params) == 0 && !warned_.exchange(true)) {
      const LogScope scope(options_.node_id, &options_.log_sink);
      Log(LogLevel::kError,
          "HasLease is always false, because the parameters define no lease; set "
          "leadership_expiry_ to at most election_timeout_lower_bound_ on all servers");
    }
    const uint64_t term = server.get_term();
    const uint64_t first_index = server.get_log_idx_at_becoming_leader();
    if (first_index == 0 || server.get_committed_log_idx() < first_index) return false;
    return LengthMs(params) > 0 && HasQuorum(server, params, term) && server.is_leader() &&
           server.get_term() == term && !NuRaftInternals::HasEnded(server);
  }

 private:
  using Clock = std::chrono::steady_clock;

  struct Promise {
    uint64_t term = 0;
    Clock::time_point until;
  };

  // Returns 0 if there is no lease. The margin is that of Options::ValidateLease.
  int64_t LengthMs(const ::nuraft::raft_params& params) const {
    if (NuRaftLeaseMs(params) == 0) return 0;
    int64_t limit_ms = params.election_timeout_lower_bound_;
    if (options_.fast_election != FastElection::kOff) {
      limit_ms = std::min<int64_t>(limit_ms, options_.peer_suspect_ms);
    }
    return std::min(NuRaftLeaseMs(params) - params.heart_beat_interval_, limit_ms * 5 / 6);
  }

  void Record(int32_t follower, const Promise& promise) {
    const std::lock_guard<std::mutex> lock(mu_);
    Promise& known = promises_[follower];
    if (promise.until > known.until || promise.term > known.term) known = promise;
  }

  // True if each set of voters that can elect a leader contains `server` or a promise for `term`.
  bool HasQuorum(const ::nuraft::raft_server& server, const ::nuraft::raft_params& params,
                 uint64_t term) {
    const ::nuraft::ptr<::nuraft::cluster_config> config = server.get_config();
    int32_t voters = 0;
    int32_t supporters = 0;
    const std::lock_guard<std::mutex> lock(mu_);
    const auto now = std::chrono::steady_clock::now();
    for (const auto& member : config->get_servers()) {
      if (!NuRaftVotes(*member)) continue;
      ++voters;
      const auto found = promises_.find(member->get_id());
      const bool has_promised =
          found != promises_.end() && found->second.term == term && now < found->second.until;
      if (has_promised || member->get_id() == server.get_id()) ++supporters;
    }
    const int32_t custom = params.custom_election_quorum_size_;
    return 2 * supporters > voters && (custom <= 0 || voters - supporters < custom);
  }

  const Options& options_;
  std::atomic<bool> warned_{false};
  std::mutex mu_;
  std::map<int32_t, Promise> promises_;  // By follower. Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_READ_LEASE_H_
