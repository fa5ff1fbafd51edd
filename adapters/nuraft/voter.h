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
#include "adapters/nuraft/internals.h"
#include "adapters/nuraft/lease.h"
#include "adapters/nuraft/peers.h"
#include "adapters/nuraft/timers.h"
#include "base/log.h"
#include "transport/election.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// Makes a raft_server forget its leader after evidence, and campaign when it is its turn. With
// Options::fast_election, each raft_server has one instance, which keeps it alive.
//
// Learners and new joiners take no part. Only the voters with the highest priority campaign, not
// counting the lost leader; if they are down or their logs are behind, NuRaft's timers decide. With
// custom quorum sizes, a majority of the voters must have lost the leader, and the candidate needs
// NuRaft's election quorum. NuRaft counts its lease from the arrival of a response, so a voter acts
// on silence only 1.2 leases after its last response.
//
// Threads: OnReceived and OnEvidence must be called on the thread of the transport, and every other
// method can be called on any thread. Only Admit waits for NuRaft's lock; all other work that needs
// this lock runs on the thread of the group's timers. NuRaft's lock is taken before mu_.
class NuRaftVoter : public std::enable_shared_from_this<NuRaftVoter> {
 public:
  // `options` and `transport` must outlive all calls and tasks. `timers` is used until Detach.
  NuRaftVoter(const Options* options, Transport* transport, GroupId group,
              ::nuraft::ptr<::nuraft::raft_server> server, NuRaftTimers* timers)
      : options_(*options),
        transport_(*transport),
        group_(group),
        server_(std::move(server)),
        timers_(timers) {}

  // Withdraws the server from fast elections.
  void Detach() {
    const std::lock_guard<std::mutex> lock(mu_);
    timers_ = nullptr;
    suspicion_.reset();
    EndLoss(/*leader=*/0, /*term=*/0);
  }

  // Notes a request before it is queued. Returns true if it comes from the leader. OnHandled must
  // then be called when NuRaft has handled it.
  bool OnReceived(const ::nuraft::req_msg& request) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!IsFromLeader(request)) return false;
    leader_ = NuRaftNode(request.get_src());
    term_ = request.get_term();
    suspicion_.reset();
    ++unhandled_;
    return true;
  }

  // Prepares the server for `request`, for which OnReceived has returned `from_leader`. Returns
  // false if NuRaft must not handle the request.
  bool Admit(::nuraft::req_msg* request, bool from_leader) {
    if (from_leader && lost_) Regain(request->get_src(), request->get_term());
    // Only the successor of a leader that has stepped down requests votes with an entry.
    const bool is_vote =
        request->get_type() == ::nuraft::request_vote_request && request->log_entries().empty();
    return !is_vote || !HasRenewedLease();
  }

  void OnHandled() {
    const std::lock_guard<std::mutex> lock(mu_);
    responded_ = std::chrono::steady_clock::now();
    --unhandled_;
    if (unhandled_ == 0 && suspicion_.has_value()) Schedule(&NuRaftVoter::Forget, 0);
  }

  // Notes that the server sends an append as the leader of `term`.
  void OnLeads(uint64_t term) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (term <= term_) return;
    leader_ = options_.node_id;
    term_ = term;
    suspicion_.reset();
    EndLoss(leader_, term);
    Schedule(&NuRaftVoter::WatchLease, server_->get_current_params().heart_beat_interval_);
  }

  void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (node != leader_) return;
    if (evidence != Evidence::kHeard) {
      suspicion_ = Suspicion{evidence, incarnation};
      Schedule(&NuRaftVoter::Forget, 0);
    } else if (suspicion_.has_value() && suspicion_->incarnation == incarnation) {
      suspicion_.reset();
    }
  }

  void OnCampaign(uint64_t term) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (term == term_) Schedule(&NuRaftVoter::Campaign, 0);
  }

 private:
  // Evidence about the leader that no request of a leader has followed.
  struct Suspicion {
    Evidence evidence;
    uint64_t incarnation;
  };

  static bool Votes(const ::nuraft::srv_config& server) {
    return !server.is_learner() && !server.is_new_joiner();
  }

  // Returns false, and logs the reason, if update_params has made the lease too long.
  bool CheckLease() const {
    const absl::Status status = NuRaftCheckFastElection(options_, server_->get_current_params());
    if (status.ok()) return true;
    const LogScope scope(options_.node_id, &options_.log_sink);
    Log(LogLevel::kError,
        absl::StrCat("group ", group_, " does not use fast_election: ", status.message()));
    return false;
  }

  // True if the response to `request` can renew the lease of the latest leader. Requires mu_.
  bool IsFromLeader(const ::nuraft::req_msg& request) const {
    switch (request.get_type()) {
      case ::nuraft::append_entries_request:
      case ::nuraft::install_snapshot_request:
        return request.get_term() >= term_;
      case ::nuraft::custom_notification_request:
      case ::nuraft::priority_change_request:
        return request.get_term() == term_ && NuRaftNode(request.get_src()) == leader_;
      default:
        return false;
    }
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

  // Returns the time since the last response to a leader. Requires mu_.
  int64_t SinceResponseMs() const {
    return (std::chrono::steady_clock::now() - responded_) / std::chrono::milliseconds(1);
  }

  // Returns how long the last response can still count for the leader's lease, with the margin of
  // Options::ValidateLease. NuRaft counts from the arrival of a response, which a slow log store
  // delays. Requires mu_.
  int64_t LeaseLeftMs() const {
    const int64_t lease_ms = NuRaftLeaseMs(server_->get_current_params()) * 6 / 5;
    return lease_ms - SinceResponseMs();
  }

  // True if the server has lost its leader, but has renewed the lease since. NuRaft asks for a live
  // leader only in the pre-vote, which the server may have granted in the meantime.
  bool HasRenewedLease() {
    const std::lock_guard<std::mutex> lock(mu_);
    if (regained_term_ != server_->get_term() || !server_->is_leader_alive()) return false;
    // After this time, NuRaft grants pre-votes without any evidence.
    const int64_t timeout_ms = server_->get_current_params().election_timeout_lower_bound_;
    return LeaseLeftMs() > 0 && SinceResponseMs() < timeout_ms;
  }

  // Returns the report about the leader of `term`, without the log, if it is time to forget that
  // leader. Sets lost_ in the same step, so that Admit sees it for each later request.
  std::optional<LostLeader> BeginLoss(uint64_t term) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!suspicion_.has_value() || term != term_ || unhandled_ > 0) return std::nullopt;
    const int64_t wait_ms = suspicion_->evidence == Evidence::kSilent ? LeaseLeftMs() : 0;
    if (wait_ms > 0) {
      Schedule(&NuRaftVoter::Forget, wait_ms);
      return std::nullopt;
    }
    lost_ = true;
    forgotten_term_ = term;
    LostLeader lost;
    lost.group = group_;
    lost.leader = leader_;
    lost.incarnation = suspicion_->incarnation;
    lost.term = term;
    return lost;
  }

  // Ends the report of Forget, if there is one. Requires mu_.
  void EndLoss(NodeId leader, uint64_t term) {
    if (lost_.exchange(false)) transport_.ReportLeader(group_, leader, term);
  }

  // Forgets the leader of `term` and reports that, if the evidence still holds.
  void Forget(uint64_t term) {
    NuRaftInternals raft(server_.get());
    if (NuRaftInternals::HasEnded(*server_) || server_->get_term() != term) return;
    const ::nuraft::ptr<::nuraft::cluster_config> config = server_->get_config();
    const ::nuraft::ptr<::nuraft::srv_config> self = config->get_server(server_->get_id());
    if (self == nullptr || !Votes(*self) || !CheckLease()) return;
    std::optional<LostLeader> lost = BeginLoss(term);
    if (!lost.has_value()) return;

    int32_t priority = 1;  // The highest of the voters that are left. 0 forbids to campaign.
    for (const auto& member : config->get_servers()) {
      if (!Votes(*member)) continue;
      const NodeId node = NuRaftNode(member->get_id());
      lost->voters.push_back(node);
      if (node != lost->leader) priority = std::max(priority, member->get_priority());
    }
    raft.ForgetLeader(priority);
    // A voter that cannot campaign reports an empty log, so that no candidate waits for its turn.
    if (raft.MayCampaign()) {
      lost->last_log_index = server_->get_last_log_idx();
      lost->last_log_term = raft.TermAt(lost->last_log_index);
    }
    transport_.ReportLostLeader(*std::move(lost));
  }

  // Ends the loss before NuRaft handles a request of `leader`, unless NuRaft has a later term.
  void Regain(int32_t leader, uint64_t term) {
    NuRaftInternals raft(server_.get());
    if (term < server_->get_term()) return;
    raft.RestoreLeader(leader);
    const std::lock_guard<std::mutex> lock(mu_);
    if (term == forgotten_term_) {
      regained_term_ = term;
      responded_ = std::chrono::steady_clock::now();
    }
    EndLoss(NuRaftNode(leader), term);
  }

  void Campaign(uint64_t term) {
    NuRaftInternals raft(server_.get());
    if (lost_ && server_->get_term() == term && raft.MayCampaign()) raft.Campaign();
  }

  // Checks the lease in each heartbeat interval while the server leads in `term`. NuRaft checks it
  // before heartbeats, but delays those by up to an election timeout after failed requests.
  void WatchLease(uint64_t term) {
    const ::nuraft::raft_params params = server_->get_current_params();
    if (NuRaftLeaseMs(params) > 0) {
      NuRaftInternals raft(server_.get());
      if (!NuRaftInternals::HasEnded(*server_)) raft.CheckLeadership();
    }
    const std::lock_guard<std::mutex> lock(mu_);
    if (term == term_) Schedule(&NuRaftVoter::WatchLease, params.heart_beat_interval_);
  }

  const Options& options_;
  Transport& transport_;
  const GroupId group_;
  const ::nuraft::ptr<::nuraft::raft_server> server_;
  // True from Forget until the server has a leader again. Changes only under mu_.
  std::atomic<bool> lost_{false};

  std::mutex mu_;         // Guards the members below.
  NuRaftTimers* timers_;  // Null after Detach.
  NodeId leader_ = 0;     // The latest leader. NuRaft may not have handled its requests yet.
  uint64_t term_ = 0;     // The term of leader_.
  std::optional<Suspicion> suspicion_;
  int unhandled_ = 0;  // The requests of leaders that NuRaft has not finished.
  std::chrono::steady_clock::time_point
      responded_;                          // When NuRaft has last finished a request of a leader.
  uint64_t forgotten_term_ = 0;            // The last term whose leader was forgotten.
  std::optional<uint64_t> regained_term_;  // The last term whose forgotten leader has returned.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_VOTER_H_
