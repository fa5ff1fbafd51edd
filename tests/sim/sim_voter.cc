#include "tests/sim/sim_voter.h"

#include <algorithm>
#include <functional>

#include "base/check.h"

namespace hawser {
namespace {

constexpr int64_t kVoterHeartbeatNs = 70 * kMs;
constexpr int64_t kVoterTimeoutNs = 1000 * kMs;

FakeNodeParts WithHandler(FakeNodeParts parts, RaftHandler* handler) {
  parts.handler = handler;
  return parts;
}

int64_t LongestLeaseNs(Options options) {
  options.fast_election = FastElection::kOn;
  uint32_t lease_ms = options.peer_suspect_ms;
  while (!options.ValidateLease(lease_ms).ok()) lease_ms -= 10;
  return lease_ms * kMs;
}

}  // namespace

SimVoter::SimVoter(FakeNetwork* network, ElectionOracle* oracle, VoterMachine* machine,
                   uint64_t incarnation, uint64_t seed)
    : oracle_(oracle),
      machine_(machine),
      incarnation_(incarnation),
      lease_ns_(LongestLeaseNs(machine->options)),
      random_(seed),
      node_(network, machine->options, incarnation, WithHandler(machine->parts, this)) {
  oracle_->trace().Line("node ", node_.id(), " starts as process ", incarnation_);
  oracle_->OnStart(incarnation_);
  std::vector<GroupMember> members;
  for (const NodeId voter : machine_->voters) {
    if (voter != node_.id()) node_.AddPeer(voter);
    members.push_back({voter, /*votes=*/true, ""});
  }
  HAWSER_CHECK(node_.node()->SetMembers(0, members).ok());
  node_.Start();
  RestartTimer();
  // An earlier process of this voter may have renewed a lease.
  if (machine_->term == 0) {
    timer_ns_ -= kVoterTimeoutNs;
  } else {
    loyal_until_ns_ = now_ns() + machine_->options.peer_suspect_ms * kMs;
  }
}

SimVoter::~SimVoter() {
  if (node_.running()) node_.Kill();
  oracle_->OnEnd(incarnation_);
}

void SimVoter::Stop() {
  Follow(machine_->term);
  node_.node()->Resign();
  node_.Stop();
}

int64_t SimVoter::NextTurnNs() const {
  const int64_t timer_ns = node_.clock().ToNetworkNs(std::max(timer_ns_, now_ns()));
  return std::min(node_.NextTurnNs(), timer_ns);
}

void SimVoter::Turn() {
  node_.Turn();
  if (now_ns() < timer_ns_) return;
  if (!leads()) return Campaign(Role::kPreCandidate);
  // A leader steps down if no majority responds.
  if (now_ns() >= loyal_until_ns_) return Follow(machine_->term);
  SendHeartbeats();
}

// --- What an adapter does ---

void SimVoter::OnLeaderLost(const LeaderLoss& loss) {
  if (loss.term != machine_->term) return;
  const auto [log_term, log_index] = machine_->last_entry;
  if (!node_.node()->ConfirmLoss(loss, {log_term, log_index, {}})) return;
  loyal_until_ns_ = 0;
  has_forgotten_ = true;
  oracle_->OnLostLeader(node_.id(), machine_->term);
}

void SimVoter::OnCampaign(GroupId group, uint64_t term) {
  oracle_->OnCampaign(node_.id(), term);
  if (!has_forgotten_ || term != machine_->term) return;
  Campaign(machine_->skips_pre_vote ? Role::kCandidate : Role::kPreCandidate);
}

void SimVoter::SetLeader(NodeId leader) {
  leader_ = leader;
  loyal_until_ns_ = now_ns() + kVoterTimeoutNs;
  const bool is_new = std::exchange(reported_term_, machine_->term) != machine_->term;
  if (std::exchange(has_forgotten_, false) || is_new) {
    node_.node()->ReportLeader(0, leader, machine_->term);
  }
}

// --- What the oracle needs ---

void SimVoter::OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) {
  const int64_t silent_since_ns = now_ns() - machine_->options.peer_suspect_ms * kMs;
  if (evidence == Evidence::kHeard) oracle_->OnHeard(incarnation_, node, incarnation);
  oracle_->OnEvidence(incarnation_, incarnation, evidence,
                      node_.clock().ToNetworkNs(silent_since_ns));
}

void SimVoter::OnUnwatched(NodeId node, uint64_t incarnation) {
  oracle_->OnUnwatched(incarnation_, incarnation);
}

// --- What a Raft does ---

void SimVoter::OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) {
  if (machine_->options.fast_election != FastElection::kOff) {
    oracle_->OnMessage(incarnation_, message.vote);
  }
  const uint64_t term = machine_->term;
  switch (message.type) {
    case MessageType::kHeartbeat:
      return OnHeartbeat(from, message);
    case MessageType::kHeartbeatResp:
      if (message.term > term) return Follow(message.term);
      if (message.term == term && leads()) {
        OnHeartbeatResponse(from, static_cast<int64_t>(message.commit));
      }
      return;
    case MessageType::kPreVoteResp:
      if (role_ == Role::kPreCandidate && message.term == term + 1) OnVote(from);
      return;
    case MessageType::kVoteResp:
      if (role_ == Role::kCandidate && message.term == term) OnVote(from);
      return;
    default:
      return OnVoteRequest(from, message);
  }
}

void SimVoter::OnHeartbeat(NodeId from, const MessageView& heartbeat) {
  if (heartbeat.term < machine_->term) {
    return Send(from, MessageType::kHeartbeatResp, machine_->term);
  }
  Follow(heartbeat.term);
  SetLeader(from);
  machine_->last_entry = {heartbeat.log_term, heartbeat.index};
  Send(from, MessageType::kHeartbeatResp, machine_->term, static_cast<int64_t>(heartbeat.commit));
}

void SimVoter::OnHeartbeatResponse(NodeId from, int64_t sent_ns) {
  confirmed_ns_[from] = std::max(confirmed_ns_[from], sent_ns);
  const size_t needed = machine_->voters.size() / 2;
  if (confirmed_ns_.size() < needed) return;
  std::vector<int64_t> times_ns;
  times_ns.reserve(confirmed_ns_.size());
  for (const auto& [voter, time_ns] : confirmed_ns_) times_ns.push_back(time_ns);
  std::sort(times_ns.begin(), times_ns.end(), std::greater<>());
  const int64_t majority_ns = times_ns[needed - 1];
  loyal_until_ns_ = std::max(loyal_until_ns_, majority_ns + kVoterTimeoutNs);
  oracle_->OnLease(incarnation_, node_.clock().ToNetworkNs(majority_ns + lease_ns_));
}

void SimVoter::OnVoteRequest(NodeId from, const MessageView& request) {
  if (leads() || now_ns() < loyal_until_ns_) return;
  const bool is_pre_vote = request.type == MessageType::kPreVote;
  if (request.term < machine_->term + (is_pre_vote ? 1 : 0)) {
    return Send(from, MessageType::kHeartbeatResp, machine_->term);
  }
  if (!is_pre_vote && request.term > machine_->term) Follow(request.term);
  if (std::make_pair(request.log_term, request.index) < machine_->last_entry) return;
  if (is_pre_vote) return Send(from, MessageType::kPreVoteResp, request.term);
  if (machine_->voted_for != 0) return;
  machine_->voted_for = from;
  Send(from, MessageType::kVoteResp, request.term);
}

void SimVoter::OnVote(NodeId from) {
  votes_.insert(from);
  if (2 * votes_.size() <= machine_->voters.size()) return;
  if (role_ == Role::kPreCandidate) return Campaign(Role::kCandidate);
  oracle_->trace().Line("node ", node_.id(), " leads term ", machine_->term);
  role_ = Role::kLeader;
  confirmed_ns_.clear();
  SetLeader(node_.id());
  SendHeartbeats();
}

void SimVoter::Follow(uint64_t term) {
  HAWSER_CHECK(term >= machine_->term);
  if (leads()) oracle_->OnStepDown(incarnation_);
  if (std::exchange(machine_->term, term) != term) machine_->voted_for = 0;
  role_ = Role::kFollower;
  leader_ = 0;
  RestartTimer();
}

void SimVoter::Campaign(Role role) {
  const uint64_t term = machine_->term + 1;
  if (role == Role::kCandidate) {
    Follow(term);
    machine_->voted_for = node_.id();
  }
  role_ = role;
  votes_ = {node_.id()};
  RestartTimer();
  for (const NodeId voter : machine_->voters) {
    Send(voter, role == Role::kCandidate ? MessageType::kVote : MessageType::kPreVote, term);
  }
}

void SimVoter::SendHeartbeats() {
  machine_->last_entry = {machine_->term, machine_->last_entry.second + 1};
  for (const NodeId voter : machine_->voters) {
    Send(voter, MessageType::kHeartbeat, machine_->term, now_ns());
  }
  timer_ns_ = now_ns() + kVoterHeartbeatNs;
}

void SimVoter::RestartTimer() {
  timer_ns_ = now_ns() + random_.Between(kVoterTimeoutNs, 2 * kVoterTimeoutNs);
}

void SimVoter::Send(NodeId to, MessageType type, uint64_t term, int64_t sent_ns) {
  if (to == node_.id()) return;
  MessageView message;
  message.type = type;
  message.from = node_.id();
  message.to = to;
  message.term = term;
  message.log_term = machine_->last_entry.first;
  message.index = machine_->last_entry.second;
  message.commit = static_cast<uint64_t>(sent_ns);
  message.vote = incarnation_;
  node_.Send(to, 0, message);
}

}  // namespace hawser
