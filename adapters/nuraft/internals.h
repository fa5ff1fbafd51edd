#ifndef HAWSER_ADAPTERS_NURAFT_INTERNALS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNALS_H_

// Contains every use of protected members of nuraft::raft_server. Only fast elections and leases
// need them: no public method lets a follower grant or request a pre-vote before its election
// timeout. tests/adapters/nuraft/voter_test.cc checks their effects.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <libnuraft/peer.hxx>
#include <mutex>

namespace hawser {

// Holds the lock of a raft_server, under which NuRaft handles requests, responses and timers, and
// changes the state of its elections. Instances are local variables. The constructor can wait for
// the log store.
class NuRaftInternals {
 public:
  explicit NuRaftInternals(::nuraft::raft_server* server)
      : server_(*server), lock_(server_.*&Access::lock_) {}

  // True if raft_server::shutdown was called. Does not need the lock.
  static bool HasEnded(const ::nuraft::raft_server& server) { return server.*&Access::stopping_; }

  // Returns the term of an entry, which can be the last one of the snapshot.
  uint64_t TermAt(uint64_t index) const { return (server_.*&Access::term_for_log)(index); }

  // Makes the server grant pre-votes, and votes for candidates with at least `priority`.
  void ForgetLeader(int32_t priority) {
    server_.*& Access::hb_alive_ = false;
    server_.*& Access::leader_ = -1;
    int32_t& target = server_.*&Access::target_priority_;
    target = std::min(target, priority);
  }

  // Takes back ForgetLeader, and discards the pre-votes that the server has collected. After
  // Campaign, NuRaft would do this only at the second append of `leader`.
  void RestoreLeader(int32_t leader) {
    (server_.*&Access::update_target_priority)();
    server_.*& Access::leader_ = leader;
  }

  // True if NuRaft would let this voter request pre-votes after ForgetLeader(priority) and an
  // election timeout.
  bool MayCampaign(int32_t priority = INT32_MAX) const {
    if (HasEnded(server_) || server_.*&Access::steps_to_down_ > 0) return false;
    if (server_.is_catching_up() || server_.is_receiving_snapshot()) return false;
    if (server_.*&Access::out_of_log_range_) return false;
    return server_.*&Access::my_priority_ >= std::min(priority, server_.*&Access::target_priority_);
  }

  // Requests pre-votes, and restarts the election timer as NuRaft does. Does nothing if open
  // requests, such as the pre-votes of that timer, leave too few voters to ask: NuRaft counts such
  // attempts, never resets the count, and calls state_mgr::system_exit above 20.
  void Campaign() {
    int32_t free_voters = 0;
    for (const auto& [id, peer] : server_.*&Access::peers_) {
      if ((server_.*&Access::is_regular_member)(peer) && !peer->is_busy()) ++free_voters;
    }
    // This quorum does not include the server itself.
    if (free_voters < (server_.*&Access::get_quorum_for_election)()) return;
    (server_.*&Access::request_prevote)();
    server_.restart_election_timer();
  }

  // Makes a leader step down if its leadership has expired.
  void CheckLeadership() { (server_.*&Access::check_leadership_validity)(); }

  // Makes a leader step down if no quorum has responded for `expiry_ms`. Like NuRaft, leaves a
  // leader alone that cannot be replaced without its vote.
  void StepDownWithoutQuorum(uint64_t expiry_ms) {
    const int64_t spare_voters = (server_.*&Access::get_num_voting_members)() -
                                 (server_.*&Access::get_quorum_for_commit)() - 1;
    const size_t silent = CountSilent(&Access::get_not_responding_peers_count, expiry_ms);
    if (spare_voters > 0 && static_cast<int64_t>(silent) > spare_voters) {
      server_.yield_leadership(/*immediate_yield=*/true);
    }
  }

 private:
  // Has no instances. Pointers to these members apply to any raft_server.
  struct Access : ::nuraft::raft_server {
    using raft_server::check_leadership_validity;
    using raft_server::get_not_responding_peers_count;
    using raft_server::get_num_voting_members;
    using raft_server::get_quorum_for_commit;
    using raft_server::get_quorum_for_election;
    using raft_server::hb_alive_;
    using raft_server::is_regular_member;
    using raft_server::leader_;
    using raft_server::lock_;
    using raft_server::my_priority_;
    using raft_server::out_of_log_range_;
    using raft_server::peers_;
    using raft_server::request_prevote;
    using raft_server::steps_to_down_;
    using raft_server::stopping_;
    using raft_server::target_priority_;
    using raft_server::term_for_log;
    using raft_server::update_target_priority;
  };

  // A pointer to a method has no default arguments, and NuRaft 3.0.0 lacks the second parameter.
  template <typename Ms, typename... Rest>
  size_t CountSilent(size_t (::nuraft::raft_server::*count)(Ms, Rest...), uint64_t expiry_ms) {
    return (server_.*count)(static_cast<Ms>(expiry_ms), Rest{}...);
  }

  ::nuraft::raft_server& server_;
  const std::lock_guard<decltype(Access::lock_)> lock_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNALS_H_
