#include "adapters/libraft/leader_watch.h"

#include <utility>
#include <vector>

#include "absl/algorithm/container.h"

namespace hawser::libraft {
namespace {

// Returns the leader that `server` knows, or 0.
NodeId KnownLeaderOf(const raft& server) {
  if (server.state == RAFT_LEADER) return server.id;
  return server.state == RAFT_FOLLOWER ? server.follower_state.current_leader.id : 0;
}

std::vector<NodeId> VotersOf(const raft& server) {
  std::vector<NodeId> voters;
  for (unsigned i = 0; i < server.configuration.n; ++i) {
    const raft_server& member = server.configuration.servers[i];
    if (member.role == RAFT_VOTER) voters.push_back(member.id);
  }
  return voters;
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

// Returns true if `server` is a voter that has stored all entries and snapshots that it has
// received. Before that, libraft 0.22 does not campaign. libraft 0.15 would ignore a configuration
// in those entries as a candidate, and would confirm them to server 0 as a follower.
bool IsReadyToElect(raft* server) {
  return server->state != RAFT_UNAVAILABLE && server->last_stored >= raft_last_index(server) &&
         absl::c_linear_search(VotersOf(*server), server->id);
}

void ForgetLeader(raft* follower) {
  auto& leader = follower->follower_state.current_leader;
  leader.id = 0;
  if (leader.address != nullptr) raft_free(std::exchange(leader.address, nullptr));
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

void LeaderWatch::OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) {
  const raft_term term = server()->current_term;
  const bool heard = evidence == Evidence::kHeard;
  if (loss_.has_value() && loss_->leader == node && loss_->term == term) {
    if (incarnation != loss_->incarnation) return;  // Only one process has led in this term.
    if (heard) {
      loss_->stage = Stage::kTakenBack;
    } else if (loss_->stage != Stage::kChosen) {
      loss_->stage = Stage::kFound;
    }
  } else if (!heard && node == KnownLeaderOf(*server())) {
    loss_ = Loss{node, incarnation, term, Stage::kFound};
  }
}

void LeaderWatch::OnCampaign(uint64_t term) {
  if (loss_.has_value() && loss_->term == term && loss_->stage != Stage::kTakenBack) {
    loss_->stage = Stage::kChosen;
  }
}

void LeaderWatch::Advance(Transport* transport, raft_io_tick_cb tick) {
  if (!loss_.has_value()) return;
  const NodeId leader = KnownLeaderOf(*server());
  const raft_term term = server()->current_term;
  // The only voter of a configuration becomes its leader without a new term.
  if (loss_->stage == Stage::kTakenBack || term != loss_->term || leader == server()->id) {
    if (leader == 0) return;
    transport->ReportLeader(group_, leader, term);
    if (leader == server()->id) elected_ms_ = io_->time(io_);
    loss_.reset();
    return;
  }
  if (!IsReadyToElect(server())) return;
  // A snapshot that has waited for libraft restores a leader that was already forgotten.
  if (leader != 0) ForgetLeader(server());
  if (leader != 0 || loss_->stage == Stage::kFound) transport->ReportLostLeader(Report());
  if (std::exchange(loss_->stage, Stage::kReported) == Stage::kChosen) {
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

LostLeader LeaderWatch::Report() const {
  LostLeader lost;
  lost.group = group_;
  lost.leader = loss_->leader;
  lost.incarnation = loss_->incarnation;
  lost.term = loss_->term;
  lost.last_log_term = LastLogTermOf(*server());
  lost.last_log_index = raft_last_index(server());
  lost.voters = VotersOf(*server());
  return lost;
}

}  // namespace hawser::libraft
