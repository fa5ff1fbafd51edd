#include "adapters/libraft/leader_watch.h"

#include <utility>

namespace hawser::libraft {
namespace {

// Returns the leader that `server` knows, or 0.
NodeId KnownLeaderOf(const raft& server) {
  if (server.state == RAFT_LEADER) return server.id;
  return server.state == RAFT_FOLLOWER ? server.follower_state.current_leader.id : 0;
}

// Returns the term of the last entry. Both versions keep the terms in a circular buffer.
raft_term LastLogTermOf(const raft& server) {
#ifdef HAWSER_LIBRAFT_0_22
  const raft_trail& trail = server.trail;
  if (trail.front == trail.back) return trail.snapshot.term;
  return trail.records[(trail.back + trail.size - 1) % trail.size].term;
#else
  const raft_log& log = server.log;
  if (log.front == log.back) return log.snapshot.last_term;
  return log.entries[(log.back + log.size - 1) % log.size].term;
#endif
}

// Returns true if `server` has stored all entries and snapshots that it has
// received. Before that, libraft 0.22 does not campaign. libraft 0.15 would ignore a configuration
// in those entries as a candidate, and would confirm them to server 0 as a follower.
bool IsReadyToElect(raft* server) {
  return server->state != RAFT_UNAVAILABLE && server->last_stored >= raft_last_index(server);
}

// Ends the election timeout of a follower or candidate. Its next tick chooses a new timeout.
void ExpireElectionTimer(raft* server) {
  if (server->state == RAFT_FOLLOWER) {
    server->follower_state.randomized_election_timeout = 0;
  } else {
    server->candidate_state.randomized_election_timeout = 0;
  }
}

}  // namespace

void ForgetLeader(raft* follower) {
  auto& leader = follower->follower_state.current_leader;
  leader.id = 0;
  if (leader.address != nullptr) raft_free(std::exchange(leader.address, nullptr));
}

void LeaderWatch::OnCampaign(uint64_t term) {
  if (loss_.has_value() && loss_->of_leader.term == term) loss_->stage = Stage::kChosen;
}

void LeaderWatch::OnAppend(Transport* transport, NodeId from, raft_term term) {
  if (term == server()->current_term && from == KnownLeaderOf(*server())) Follow(transport, from);
}

void LeaderWatch::Follow(Transport* transport, NodeId leader) {
  const std::pair<NodeId, raft_term> lead(leader, server()->current_term);
  if (lead == reported_ && !loss_.has_value()) return;
  if (loss_.has_value() && leader == server()->id) elected_ms_ = io_->time(io_);
  loss_.reset();
  reported_ = lead;
  transport->ReportLeader(group_, leader, lead.second);
}

void LeaderWatch::Advance(Transport* transport, raft_io_tick_cb tick) {
  if (server()->state == RAFT_LEADER) return Follow(transport, server()->id);
  if (!loss_.has_value() || loss_->of_leader.term != server()->current_term) return;
  if (!IsReadyToElect(server())) return;
  // A snapshot that has waited for libraft restores a leader that was already forgotten.
  const bool has_leader = KnownLeaderOf(*server()) != 0;
  if (has_leader || loss_->stage == Stage::kFound) {
    VoterState state;  // libraft has no lease, so the time of the last response does not matter.
    state.last_log_term = LastLogTermOf(*server());
    state.last_log_index = raft_last_index(server());
    if (!transport->ConfirmLoss(loss_->of_leader, state)) return;
    if (has_leader) ForgetLeader(server());
  }
  if (std::exchange(loss_->stage, Stage::kConfirmed) == Stage::kChosen) {
    ExpireElectionTimer(server());
    tick(io_);
    transport->Wake();  // The requests for votes must not wait while the loop sleeps.
  }
}

void LeaderWatch::PassRejection(raft_io_recv_cb receive, raft_message* message) {
  const bool just_elected =
      elected_ms_.has_value() && io_->time(io_) - *elected_ms_ < server()->election_timeout;
  if (!just_elected && !loss_.has_value()) return receive(io_, message);
  // libraft probes a follower at most once in this interval.
  const unsigned heartbeat_ms = server()->heartbeat_timeout;
  raft_set_heartbeat_timeout(server(), 0);
  receive(io_, message);
  raft_set_heartbeat_timeout(server(), heartbeat_ms);
}

}  // namespace hawser::libraft
