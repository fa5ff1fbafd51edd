#ifndef HAWSER_ADAPTERS_NURAFT_INTERNALS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNALS_H_

// Contains every use of protected members of nuraft::raft_server. No public method lets a follower
// grant or request a pre-vote before its election timeout, or reaches a leader's record of a
// follower, or does the work of its threads. voter_test.cc, large_test.cc, conflicts_test.cc,
// empty_appends_test.cc, term_guard_test.cc and manager_test.cc in tests/adapters/nuraft check
// their effects.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <libnuraft/peer.hxx>
#include <mutex>
#include <utility>

namespace hawser {

// Holds the lock of a raft_server, under which NuRaft handles requests, responses and timers, and
// changes the state of its elections and snapshots. Instances are local variables. The constructor
// can wait for the log store.
class NuRaftInternals {
 public:
  explicit NuRaftInternals(::nuraft::raft_server* server)
      : server_(*server), lock_(server_.*&Access::lock_) {}

  // True if raft_server::shutdown was called. Does not need the lock.
  static bool HasEnded(const ::nuraft::raft_server& server) { return server.*&Access::stopping_; }

  // Makes the server refuse requests, as raft_server::shutdown does.
  void MarkEnded() { (server_.*&Access::stopping_).store(true); }

  static ::nuraft::context& ContextOf(::nuraft::raft_server* server) {
    return *(server->*&Access::ctx_);
  }

  // Makes `server` use `timers`. Takes its lock only if its context names other timers. A heartbeat
  // that is already scheduled there runs once more on those.
  static void UseTimers(::nuraft::raft_server* server,
                        const ::nuraft::ptr<::nuraft::delayed_task_scheduler>& timers) {
    ::nuraft::context& context = ContextOf(server);
    {
      const std::lock_guard<std::mutex> lock(context.ctx_lock_);
      if (context.scheduler_ == timers || HasEnded(*server)) return;
    }
    const NuRaftInternals locked(server);
    {
      // NuRaft reads the member under either lock, and takes the two in this order.
      const std::lock_guard<std::mutex> lock(context.ctx_lock_);
      if (context.scheduler_ == timers || HasEnded(*server)) return;
      context.scheduler_ = timers;
    }
    const auto former = std::exchange(server->*&Access::scheduler_, timers);
    auto& election = server->*&Access::election_task_;
    if (election == nullptr) return;
    if (former != nullptr) former->cancel(election);
    server->restart_election_timer();
  }

  // Does the work of NuRaft's thread for appends once. The caller must not hold the lock.
  static void SendAppends(::nuraft::raft_server* server) {
    (server->*&Access::append_entries_in_bg_exec)();
  }

  // Does the work of NuRaft's thread for commits once. Returns false if entries are left, as while
  // another thread creates a snapshot. The caller must not hold the lock.
  static bool Commit(::nuraft::raft_server* server) {
    // While a snapshot is installed, the call would report its index as applied.
    const auto& is_paused = server->*&Access::sm_commit_paused_;
    if (!is_paused) (server->*&Access::commit_in_bg_exec)(/*timeout_ms=*/0);
    Access::ReportAppliedByPeers<Access>(server, /*preferred=*/0);
    const uint64_t applied = server->get_committed_log_idx();
    return applied >= server->get_target_committed_log_idx() ||
           applied >= server->get_last_log_idx() || is_paused;
  }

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

  // Restarts the election timer, unless raft_server::shutdown may be dropping the scheduler.
  void RestartElectionTimer() {
    if (!HasEnded(server_)) server_.restart_election_timer();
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

  // Makes a leader step down. Unlike yield_leadership, cannot be refused.
  void StepDown() {
    server_.*& Access::leader_ = -1;
    (server_.*&Access::become_follower)();
    server_.*& Access::hb_alive_ = false;
  }

  // True if the server is a learner in the configuration that it has applied.
  bool IsLearner() const { return server_.*&Access::im_learner_; }

  // True if a leader has committed a configuration after `index` that will make it a learner.
  bool IsDemotedAfter(uint64_t index) const {
    if (!(server_.*&Access::config_changing_) || HasEnded(server_)) return false;
    for (uint64_t at = server_.get_target_committed_log_idx(); at > index; --at) {
      const auto entry = server_.get_log_store()->entry_at(at);
      if (entry == nullptr || entry->get_val_type() != ::nuraft::conf) continue;
      const auto bytes = ::nuraft::buffer::clone(entry->get_buf());
      const auto own = ::nuraft::cluster_config::deserialize(*bytes)->get_server(server_.get_id());
      return own != nullptr && own->is_learner();
    }
    return false;
  }

  // If a leader yields to a server that is no voter, chooses the responding voter with the highest
  // priority instead, if there is one.
  void YieldOnlyToVoter() {
    auto& successor = server_.*&Access::next_leader_candidate_;
    const ::nuraft::peer* const chosen = FindPeer(successor);
    if (!(server_.*&Access::write_paused_) || chosen == nullptr) return;
    if (!chosen->is_learner() && !chosen->is_new_joiner()) return;
    const uint64_t silence_us = uint64_t{2000} * server_.get_current_params().heart_beat_interval_;
    int32_t priority = 0;
    for (const auto& [id, peer] : server_.*&Access::peers_) {
      const bool responds = peer->get_matched_idx() > 0 && peer->get_resp_timer_us() <= silence_us;
      if (!responds || !(server_.*&Access::is_regular_member)(peer)) continue;
      if (peer->get_config().get_priority() <= priority) continue;
      priority = peer->get_config().get_priority();
      successor = id;
    }
    if (priority > 0) SendAppend(successor);
  }

  // Postpones the transfer of leadership_transfer_min_wait_time_ if the servers with a higher
  // priority than the leader are no voters. Each of its successors would yield again.
  void TransferOnlyToVoter() {
    bool is_outranked = false;
    for (const auto& [id, peer] : server_.*&Access::peers_) {
      if (peer->get_config().get_priority() <= server_.*&Access::my_priority_) continue;
      if ((server_.*&Access::is_regular_member)(peer)) return;
      is_outranked = true;
    }
    if (is_outranked) (server_.*&Access::status_check_timer_).reset();
  }

  // Leaves stream mode until `follower` accepts an append. A snapshot does not advance the position
  // in the stream, so the leader would repeat it for ever.
  void EndStream(int32_t follower) {
    if (::nuraft::peer* const peer = FindPeer(follower)) peer->reset_stream();
  }

  // Makes a new leader forget how far its followers matched when it last led. NuRaft would count
  // that toward commits, although another leader can have replaced those entries.
  void ForgetMatches() {
    for (const auto& [id, peer] : server_.*&Access::peers_) peer->set_matched_idx(0);
  }

  // Takes the position and the size of the next append from `acknowledgement`. Unlike NuRaft, does
  // not count its entries toward a commit.
  void ContinueAfter(const ::nuraft::resp_msg& acknowledgement) {
    ::nuraft::peer* const peer = FindPeer(acknowledgement.get_src());
    if (peer == nullptr) return;
    const std::lock_guard<std::mutex> lock(peer->get_lock());
    peer->set_next_log_idx(acknowledgement.get_next_idx());
    peer->set_next_batch_size_hint_in_bytes(acknowledgement.get_next_batch_size_hint_in_bytes());
  }

  // Sends the next append to `follower`, unless it is busy.
  void SendAppend(int32_t follower) {
    const auto& peers = server_.*&Access::peers_;
    using ToPeer = bool (::nuraft::raft_server::*)(::nuraft::ptr<::nuraft::peer>);
    if (peers.count(follower) == 0) return;
    (server_.*static_cast<ToPeer>(&Access::request_append_entries))(peers.at(follower));
  }

  // True if this server has begun to remove the server `id`, in any term.
  bool WasAskedToLeave(int32_t id) const {
    const ::nuraft::peer* const peer = FindPeer(id);
    return peer != nullptr && peer->is_leave_flag_set();
  }

  // Forgets the server that this one has removed as a leader, if a later configuration has dropped
  // its peer. NuRaft would never count that server's votes, even if the server is added again.
  void FinishRemoval() {
    if (HasEnded(server_)) return;
    const ::nuraft::peer* const leaving = (server_.*&Access::srv_to_leave_).get();
    if (leaving != nullptr && leaving != FindPeer(leaving->get_id())) {
      (server_.*&Access::reset_srv_to_leave)();
    }
  }

  // Makes the next append to `follower` begin after `index`. NuRaft must then handle the rejection
  // of the append after `rejected`, and take the last step. Ignores an outdated rejection.
  void SkipBack(int32_t follower, uint64_t rejected, uint64_t index) {
    ::nuraft::peer* const peer = FindPeer(follower);
    if (peer == nullptr || index >= rejected) return;
    const std::lock_guard<std::mutex> lock(peer->get_lock());
    const uint64_t next = peer->get_next_log_idx();
    if (peer->get_matched_idx() > index || next <= index || next > rejected + 1) return;
    peer->set_next_log_idx(index + 2);
  }

  // Takes back an empty `append` that NuRaft is passing to a client, as peer::send_req does without
  // a client. Returns false if the follower lacks entries, or if NuRaft relies on the append.
  bool Withdraw(const ::nuraft::req_msg& append) {
    ::nuraft::peer* const peer = FindPeer(append.get_dst());
    if (peer == nullptr || append.get_last_log_idx() < server_.*&Access::precommit_index_) {
      return false;
    }
    // A leaving server counts as notified from here on. A leader that yields would resign as soon
    // as its successor is free, and cancel the writes that it has just committed.
    if (server_.*&Access::srv_to_leave_ != nullptr || server_.*&Access::write_paused_) return false;
    // If the leader alone is a quorum, SendAppends announces only the commits that it causes.
    if ((server_.*&Access::get_quorum_for_commit)() == 0) return false;
    // In stream mode, only another request can have made the peer busy.
    if (peer->get_last_streamed_log_idx() > 0) return !peer->is_busy();
    peer->set_free();
    return true;
  }

  // Drops the snapshot, if any, that this server was sending to `follower`.
  void DropSnapshot(int32_t follower) {
    ::nuraft::peer* const peer = FindPeer(follower);
    if (peer == nullptr || HasEnded(server_)) return;
    const std::lock_guard<std::mutex> lock(peer->get_lock());
    (server_.*&Access::clear_snapshot_sync_ctx)(*peer);
  }

  // Drops a snapshot of which `follower` has confirmed nothing. If appends make it needless, NuRaft
  // would keep its cursor open, and could exclude the follower from quorums for the whole term.
  void DropUnstartedSnapshot(int32_t follower) {
    ::nuraft::peer* const peer = FindPeer(follower);
    if (peer == nullptr) return;
    const std::lock_guard<std::mutex> lock(peer->get_lock());
    const auto snapshot = peer->get_snapshot_sync_ctx();
    if (snapshot != nullptr && snapshot->get_offset() == 0) {
      (server_.*&Access::clear_snapshot_sync_ctx)(*peer);
    }
  }

 private:
  // Has no instances. Pointers to these members apply to any raft_server.
  struct Access : ::nuraft::raft_server {
    using raft_server::append_entries_in_bg_exec;
    using raft_server::become_follower;
    using raft_server::check_leadership_validity;
    using raft_server::clear_snapshot_sync_ctx;
    using raft_server::commit_in_bg_exec;
    using raft_server::config_changing_;
    using raft_server::ctx_;
    using raft_server::election_task_;
    using raft_server::get_not_responding_peers_count;
    using raft_server::get_num_voting_members;
    using raft_server::get_quorum_for_commit;
    using raft_server::get_quorum_for_election;
    using raft_server::hb_alive_;
    using raft_server::im_learner_;
    using raft_server::is_regular_member;
    using raft_server::leader_;
    using raft_server::lock_;
    using raft_server::my_priority_;
    using raft_server::next_leader_candidate_;
    using raft_server::out_of_log_range_;
    using raft_server::peers_;
    using raft_server::precommit_index_;
    using raft_server::request_append_entries;
    using raft_server::request_prevote;
    using raft_server::reset_srv_to_leave;
    using raft_server::scheduler_;
    using raft_server::sm_commit_paused_;
    using raft_server::srv_to_leave_;
    using raft_server::status_check_timer_;
    using raft_server::steps_to_down_;
    using raft_server::stopping_;
    using raft_server::target_priority_;
    using raft_server::term_for_log;
    using raft_server::update_target_priority;
    using raft_server::write_paused_;

    // Completes the writes that track_peers_sm_commit_idx_ holds back. NuRaft 3.0.0 lacks it.
    template <typename Self, typename = decltype(&Self::scan_sm_commit_and_notify)>
    static void ReportAppliedByPeers(raft_server* server, int /*preferred*/) {
      const uint64_t index = server->*&Self::sm_commit_notifier_target_idx_;
      if (index > server->*&Self::sm_commit_notifier_notified_idx_) {
        (server->*&Self::scan_sm_commit_and_notify)(index);
      }
    }
    template <typename Self>
    static void ReportAppliedByPeers(raft_server* /*server*/, int64_t /*preferred*/) {}
  };

  // Returns null for a server that is not a member, such as one that is joining.
  ::nuraft::peer* FindPeer(int32_t id) const {
    const auto& peers = server_.*&Access::peers_;
    const auto found = peers.find(id);
    return found == peers.end() ? nullptr : found->second.get();
  }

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
