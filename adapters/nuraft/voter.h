#ifndef HAWSER_ADAPTERS_NURAFT_VOTER_H_
#define HAWSER_ADAPTERS_NURAFT_VOTER_H_

// Lets a raft_server take part in fast elections (docs/elections.md).

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/members.h"
#include "adapters/nuraft/internal/occurrences.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/timers.h"
#include "adapters/nuraft/internals.h"
#include "adapters/nuraft/lease.h"
#include "base/log.h"
#include "transport/election.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// Reports the members and the leader of a raft_server to the transport. Makes the server forget a
// lost leader, and campaign when it is its turn. If the parameters define a lease (lease.h), keeps
// the server from voting within it, also without Options::fast_election. Each raft_server has one
// instance, which keeps it alive.
//
// NuRaft's default election timeout of 250 to 500 ms is shorter than peer_suspect_ms, so NuRaft
// notices a silent leader before Hawser does. With fast elections, you can raise that timeout, so
// that a brief outage does not replace the leader.
//
// Learners and new joiners take no part. Only the voters with the highest priority campaign, not
// counting the lost leader; if they are down or their logs are behind, NuRaft's timers decide. With
// custom quorum sizes, a majority of the voters must have lost the leader, and the candidate needs
// NuRaft's election quorum.
//
// Threads: OnReceived and OnLeaderLost must be called on the thread of the transport, and every
// other method can be called on any thread. Only Admit and BeforeResponse wait for NuRaft's lock;
// all other work that needs this lock runs on the thread of the group's timers. NuRaft's lock is
// taken before mu_.
class NuRaftVoter : public std::enable_shared_from_this<NuRaftVoter> {
 public:
  // `options` and `transport` must outlive all calls and tasks. `timers` is used until Detach.
  NuRaftVoter(const Options* options, Transport* transport, GroupId group,
              ::nuraft::ptr<::nuraft::raft_server> server, NuRaftTimers* timers)
      : options_(*options),
        transport_(*transport),
        group_(group),
        server_(std::move(server)),
        timers_(timers) {
    // An earlier process of this server may have renewed a lease.
    if (server_->get_term() > 0) responded_ = Clock::now();
  }

  // Reports that this node has left the group.
  void Detach() {
    const std::lock_guard<std::mutex> lock(mu_);
    timers_ = nullptr;
    loss_.reset();
    transport_.SetMembers(group_, {}).IgnoreError();  // Fails if the transport has stopped.
  }

  // Reports the members if the configuration has changed. NuRaft has no event for a transport.
  void FollowConfiguration() {
    const std::lock_guard<std::mutex> lock(mu_);
    ::nuraft::ptr<::nuraft::cluster_config> config = server_->get_config();
    if (timers_ == nullptr || config == config_) return;
    if (config_ != nullptr) Schedule(&NuRaftVoter::FinishRemoval, 0);
    config_ = std::move(config);
    const bool is_member = config_->get_server(server_->get_id()) != nullptr;
    if (!is_member) leader_ = 0;  // The transport forgets it as well.
    transport_.SetMembers(group_, NuRaftMembers(*config_, server_->get_id())).IgnoreError();
  }

  // Notes a request before it is queued. Returns true if it comes from the leader. OnHandled must
  // then be called when NuRaft has handled it.
  bool OnReceived(const ::nuraft::req_msg& request) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!IsFromLeader(request)) return false;
    Follow(NuRaftNode(request.get_src()), request.get_term());
    ++unhandled_;
    return true;
  }

  // Prepares the server for `request`, for which OnReceived has returned `from_leader`. Returns
  // false if NuRaft must not handle the request.
  bool Admit(::nuraft::req_msg* request, bool from_leader) {
    if (from_leader) Regain(*request);
    // NuRaft obeys a transfer of an earlier term, whose votes would ignore the present lease.
    if (request->get_type() == ::nuraft::custom_notification_request) return !IsOutdated(*request);
    return request->get_type() != ::nuraft::request_vote_request || MayVote(request);
  }

  // Returns false if the server must neither grant nor send `request` for a vote. A candidate votes
  // for itself, and late pre-votes can make it one after it has renewed a lease.
  bool MayVote(::nuraft::req_msg* request) {
    // Only the successor of a leader that has stepped down requests votes with an entry.
    return !request->log_entries().empty() || !HasRenewedLease();
  }

  // Must be called when NuRaft has handled `request` of the leader. Its election timer can have
  // ended since Admit. Returns false if the server must not accept an append any more, because that
  // would renew the lease of a leader that it is about to replace.
  bool BeforeResponse(const ::nuraft::req_msg& request) {
    Regain(request);
    // If another thread starts an election, MayVote sees this time, or IsOutdated sees the term.
    const std::lock_guard<std::mutex> lock(mu_);
    responded_ = Clock::now();
    return !IsOutdated(request);
  }

  void OnHandled() {
    FollowConfiguration();
    const std::lock_guard<std::mutex> lock(mu_);
    responded_ = Clock::now();
    if (--unhandled_ == 0 && loss_.has_value()) Schedule(&NuRaftVoter::Forget, 0);
  }

  // Notes that the server sends an append as the leader of `term`.
  void OnLeads(uint64_t term) {
    FollowConfiguration();
    const std::lock_guard<std::mutex> lock(mu_);
    if (term <= term_) return;
    Follow(options_.node_id, term);
    forgotten_ = false;
    if (options_.fast_election == FastElection::kOff) return;
    Schedule(&NuRaftVoter::WatchLease, server_->get_current_params().heart_beat_interval_);
  }

  void OnLeaderLost(const LeaderLoss& loss) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (loss.term != term_) return;
    loss_ = loss;
    Schedule(&NuRaftVoter::Forget, 0);
  }

  void OnCampaign(uint64_t term) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (term == term_ && loss_.has_value()) Schedule(&NuRaftVoter::Campaign, 0);
  }

 private:
  using Clock = std::chrono::steady_clock;

  // True if the response to `request` can renew the lease of the latest leader. Requires mu_.
  bool IsFromLeader(const ::nuraft::req_msg& request) const {
    if (request.get_term() < std::max<uint64_t>(term_, server_->get_term())) return false;
    switch (request.get_type()) {
      case ::nuraft::append_entries_request:
      case ::nuraft::install_snapshot_request:
        return true;
      case ::nuraft::custom_notification_request:
      case ::nuraft::priority_change_request:
        return request.get_term() == term_ && NuRaftNode(request.get_src()) == leader_;
      default:
        return false;
    }
  }

  // True if the parameters define a lease, and NuRaft has a later term than `request`.
  bool IsOutdated(const ::nuraft::req_msg& request) const {
    return request.get_term() < server_->get_term() &&
           NuRaftLeaseMs(server_->get_current_params()) > 0;
  }

  // Ends the loss, and reports `leader` unless the transport already knows it. Requires mu_.
  void Follow(NodeId leader, uint64_t term) {
    if (leader == leader_ && term == term_ && !loss_.has_value()) return;
    leader_ = leader;
    term_ = term;
    loss_.reset();
    if (timers_ != nullptr) transport_.ReportLeader(group_, leader, term);
  }

  // Calls `method` with the present value of term_ on the thread of the timers. Requires mu_.
  void Schedule(void (NuRaftVoter::*method)(uint64_t), int64_t delay_ms) {
    if (timers_ == nullptr) return;
    ::nuraft::ptr<::nuraft::delayed_task> task =
        std::make_shared<NuRaftTask>([weak = weak_from_this(), method, term = term_] {
          if (const std::shared_ptr<NuRaftVoter> self = weak.lock()) (*self.*method)(term);
        });
    timers_->schedule(task, static_cast<int32_t>(delay_ms));
  }

  void FinishRemoval(uint64_t /*term*/) { NuRaftInternals(server_.get()).FinishRemoval(); }

  // Returns the time since the last response to a leader, if that can have renewed a lease.
  // Requires mu_.
  std::optional<uint64_t> SinceResponseMs(const ::nuraft::raft_params& params) const {
    if (!responded_.has_value() || NuRaftLeaseMs(params) == 0) return std::nullopt;
    return (std::chrono::steady_clock::now() - *responded_) / std::chrono::milliseconds(1);
  }

  // True if a leader can rely on the last response. NuRaft asks for a live leader only in the
  // pre-vote, which the server may have granted before that response.
  bool HasRenewedLease() {
    const ::nuraft::raft_params params = server_->get_current_params();
    // After the election timeout, NuRaft grants pre-votes without any evidence.
    const uint64_t limit_ms =
        std::min<int64_t>(NuRaftLeaseMs(params) * 6 / 5, params.election_timeout_lower_bound_);
    const std::lock_guard<std::mutex> lock(mu_);
    return !forgotten_ && SinceResponseMs(params).value_or(limit_ms) < limit_ms;
  }

  // Returns false, and logs the reason, if update_params has made the lease too long.
  bool CheckLease(const ::nuraft::raft_params& params, const char* consequence) {
    const absl::Status status = NuRaftCheckFastElection(options_, params);
    if (status.ok()) return true;
    const LogScope scope(options_.node_id, &options_.log_sink);
    if (long_leases_.Count(absl::StrCat(consequence, status.message()))) {
      Log(LogLevel::kError, absl::StrCat("group ", group_, consequence, status.message()));
    }
    return false;
  }

  // Confirms the loss of the leader of `term` and forgets that leader, if the loss still holds.
  void Forget(uint64_t term) {
    NuRaftInternals raft(server_.get());
    if (NuRaftInternals::HasEnded(*server_) || server_->get_term() != term) return;
    const ::nuraft::raft_params params = server_->get_current_params();
    if (!CheckLease(params, " does not use fast_election: ")) return;
    FollowConfiguration();
    const uint64_t last_index = server_->get_last_log_idx();
    const uint64_t last_term = raft.TermAt(last_index);  // Can wait for the log store.

    const std::lock_guard<std::mutex> lock(mu_);
    if (!loss_.has_value() || loss_->term != term || unhandled_ > 0) return;
    const int32_t priority = NuRaftHighestPriority(*config_, /*except=*/loss_->leader);
    // NuRaft counts its lease from the arrival of a response, which a slow log store delays.
    VoterState state = {0, 0, SinceResponseMs(params)};
    if (raft.MayCampaign(priority)) state = {last_term, last_index, state.since_response_ms};
    if (!transport_.ConfirmLoss(*loss_, state)) return;
    forgotten_ = true;
    raft.ForgetLeader(priority);
  }

  // Restores the leader that has sent `request`, unless NuRaft has a later term. A server that has
  // begun a pre-vote by itself would otherwise go on with it, although it renews the lease.
  void Regain(const ::nuraft::req_msg& request) {
    const auto has_timed_out = [&] {
      return !server_->is_leader_alive() && request.get_term() == server_->get_term() &&
             request.get_type() == ::nuraft::append_entries_request && !server_->is_leader() &&
             NuRaftLeaseMs(server_->get_current_params()) > 0;
    };
    if (!forgotten_ && !has_timed_out()) return;
    NuRaftInternals raft(server_.get());
    if (request.get_term() < server_->get_term()) return;
    raft.RestoreLeader(request.get_src());
    const std::lock_guard<std::mutex> lock(mu_);
    responded_ = Clock::now();
    forgotten_ = false;
  }

  void Campaign(uint64_t term) {
    NuRaftInternals raft(server_.get());
    if (forgotten_ && server_->get_term() == term && raft.MayCampaign()) raft.Campaign();
  }

  // Checks the lease in each heartbeat interval while the server leads in `term`. NuRaft checks it
  // before heartbeats, but delays those by up to an election timeout after failed requests.
  void WatchLease(uint64_t term) {
    const ::nuraft::raft_params params = server_->get_current_params();
    int64_t interval_ms = params.heart_beat_interval_;
    if (NuRaftLeaseMs(params) > 0) {
      NuRaftInternals raft(server_.get());
      if (NuRaftInternals::HasEnded(*server_) || server_->get_term() != term) return;
      raft.CheckLeadership();
      if (!CheckLease(params, " has a leader that steps down before its lease ends: ")) {
        // The sum of the two times is the longest lease that Options::ValidateLease allows.
        const int64_t sixth_ms = options_.peer_suspect_ms / 6;
        interval_ms = std::min(interval_ms, sixth_ms);
        raft.StepDownWithoutQuorum(/*expiry_ms=*/5 * sixth_ms - interval_ms);
      }
    }
    const std::lock_guard<std::mutex> lock(mu_);
    if (term == term_) Schedule(&NuRaftVoter::WatchLease, interval_ms);
  }

  const Options& options_;
  Transport& transport_;
  const GroupId group_;
  const ::nuraft::ptr<::nuraft::raft_server> server_;
  // True from Forget until the server has a leader again. Changes only under mu_.
  std::atomic<bool> forgotten_{false};
  NuRaftOccurrences long_leases_;  // Used on the thread of the timers.

  std::mutex mu_;                                   // Guards the members below.
  NuRaftTimers* timers_;                            // Null after Detach.
  ::nuraft::ptr<::nuraft::cluster_config> config_;  // The one that the transport knows.
  NodeId leader_ = 0;  // The latest leader. NuRaft may not have handled its requests yet.
  uint64_t term_ = 0;  // The term of leader_.
  std::optional<LeaderLoss> loss_;  // Lasts until the next request of a leader.
  int unhandled_ = 0;               // The requests of leaders that NuRaft has not finished.
  std::optional<Clock::time_point> responded_;  // When NuRaft has last finished such a request.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_VOTER_H_
