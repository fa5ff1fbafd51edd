#include "admin/diagnosis/group_history.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "admin/diagnosis/group_lists.h"

namespace hawser::admin {
namespace {

// A voter that has asked for votes asks again within this time, or it has found a leader. Within
// these limits, the time is three times the longest pause so far.
constexpr int64_t kAsksAgainMsMin = 5000;
constexpr int64_t kAsksAgainMsMax = 45000;
// Requests that are closer together belong to one round.
constexpr int64_t kRoundMs = 200;
// The other voters usually tell a removed replica of its removal before this time.
constexpr int64_t kAloneMs = 30000;

GroupQuorum CountVoters(const GroupState& group, bool MemberFacts::*votes,
                        absl::FunctionRef<bool(const MemberFacts&)> works) {
  GroupQuorum quorum;
  quorum.set_group(group.group);
  for (const MemberFacts& member : group.members) {
    if (!(member.*votes)) continue;
    quorum.set_voters(quorum.voters() + 1);
    if (works(member)) quorum.set_working(quorum.working() + 1);
  }
  return quorum;
}

}  // namespace

GroupQuorum QuorumOf(const GroupState& group, absl::FunctionRef<bool(const MemberFacts&)> works) {
  const GroupQuorum incoming = CountVoters(group, &MemberFacts::votes, works);
  const GroupQuorum outgoing = CountVoters(group, &MemberFacts::votes_outgoing, works);
  return outgoing.voters() > 0 && SpareOf(outgoing) < SpareOf(incoming) ? outgoing : incoming;
}

void GroupHistory::Update(const GroupState& group, const Surroundings& around, int64_t now_ms) {
  if (group.generation != generation_) *this = GroupHistory();
  generation_ = group.generation;
  now_ms_ = now_ms;
  UpdateLeader(group, around.self());
  UpdateRequests(group);
  UpdateLeaderless(group, around);
  if (leader_ == around.self()) UpdateFollowers(group, around);
}

// The streams forget a group with each epoch, and one that sleeps does not remind them.
void GroupHistory::UpdateLeader(const GroupState& group, NodeId self) {
  if (group.term > term_) {
    term_ = group.term;
    leader_ = last_index_ = 0;
    followers_.clear();
  }
  if (group.leader != 0 && group.leader_term == term_) {
    if (std::exchange(leader_, group.leader) != group.leader) {
      elected_ms_ = now_ms_;
      leaderless_ = Leaderless::kNobody;
    }
    last_index_ = std::max(last_index_, group.last_index);
  }
  // The only member sends no messages.
  if (group.members.size() == 1 && group.members[0].node == self && group.members[0].votes) {
    leader_ = self;
  }
}

bool GroupHistory::AsksForVotes(const MemberFacts& member) const {
  const int64_t patience_ms = pause_ms_ == 0
                                  ? kAsksAgainMsMax
                                  : std::clamp(3 * pause_ms_, kAsksAgainMsMin, kAsksAgainMsMax);
  return member.asked_ms.has_value() && *member.asked_ms < patience_ms &&
         (!elected_ms_.has_value() || now_ms_ - *member.asked_ms > *elected_ms_ + kRoundMs);
}

void GroupHistory::UpdateRequests(const GroupState& group) {
  std::optional<int64_t> asked_ms;
  for (const MemberFacts& member : group.members) {
    if (AsksForVotes(member)) asked_ms = std::max(asked_ms, {now_ms_ - *member.asked_ms});
  }
  if (asked_ms.has_value() && asked_ms_.has_value() && *asked_ms - *asked_ms_ >= kRoundMs) {
    pause_ms_ = std::max(pause_ms_, *asked_ms - *asked_ms_);
  }
  // The pauses of one election also tell when the requests of the next one have ended.
  asked_ms_ = asked_ms;
}

void GroupHistory::UpdateLeaderless(const GroupState& group, const Surroundings& around) {
  const GroupQuorum may_follow = QuorumOf(group, [&](const MemberFacts& member) {
    return !around.Of(member.node).is_absent && !AsksForVotes(member);
  });
  bool has_lost_leader = false;
  bool asks = false;
  for (const MemberFacts& member : group.members) {
    if (member.node == leader_) has_lost_leader = around.Of(leader_).is_absent;
    if (member.node == around.self()) asks = AsksForVotes(member);
  }
  has_lost_leader = has_lost_leader && !around.uses_stock();
  Leaderless found = Leaderless::kNobody;
  if (has_lost_leader || (asked_ms_.has_value() && SpareOf(may_follow) < 0)) {
    found = Leaderless::kGroup;
  } else if (asks && (leader_ == 0 || around.Of(leader_).responds)) {
    found = Leaderless::kThisReplica;
  }
  if (std::exchange(leaderless_, found) != found) leaderless_ms_ = now_ms_;
  const int64_t patience_ms = found == Leaderless::kGroup ? kPatienceMs : kAloneMs;
  // A single round of requests can have ended with the old leader, in the old term.
  const bool goes_on = has_lost_leader || asked_ms_ >= leaderless_ms_ + patience_ms / 2;
  is_lasting_ = goes_on && now_ms_ - leaderless_ms_ >= patience_ms;
}

const GroupHistory::Follower* GroupHistory::FindFollower(NodeId node) const {
  const auto found =
      absl::c_find_if(followers_, [node](const Follower& each) { return each.node == node; });
  return found == followers_.end() ? nullptr : &*found;
}

void GroupHistory::UpdateFollowers(const GroupState& group, const Surroundings& around) {
  std::vector<Follower> followers;
  for (const MemberFacts& member : group.members) {
    if (member.node == around.self()) continue;
    const Surroundings::Other& other = around.Of(member.node);
    const Follower* const before = FindFollower(member.node);
    Follower& follower = followers.emplace_back(
        before != nullptr ? *before
                          : Follower{member.node, other.epochs, last_index_, 0, 0, now_ms_});
    UpdatePosition(member, other, &follower);
    const Transfer* const snapshot = around.SnapshotTo(member.node, group.group);
    if (snapshot != nullptr && snapshot->bytes_sent() > 0) follower.moved_ms = now_ms_;
    const bool is_behind = follower.lacks_index != 0 && now_ms_ - follower.lacks_ms >= kPatienceMs;
    const bool moves = now_ms_ - follower.moved_ms < kPatienceMs || other.gets_installation;
    if (!other.responds) {
      follower.progress = Progress::kUnknown;
    } else if (snapshot != nullptr || member.awaits_snapshot) {
      follower.progress = Progress::kCatchesUp;
    } else if (is_behind && other.confirms) {
      follower.progress = moves ? Progress::kCatchesUp : Progress::kStuck;
    } else {
      follower.progress = other.confirms ? Progress::kKeepsUp : Progress::kUnknown;
    }
  }
  followers_ = std::move(followers);
}

void GroupHistory::UpdatePosition(const MemberFacts& member, const Surroundings::Other& other,
                                  Follower* follower) const {
  const bool is_confirmed = member.confirmed_term == term_ && term_ != 0;
  const bool is_new_epoch = std::exchange(follower->epochs, other.epochs) != other.epochs;
  const bool was_confirmed = std::exchange(follower->is_confirmed, is_confirmed);
  if (is_new_epoch || !other.responds) follower->moved_ms = now_ms_;
  if (is_confirmed) {
    if (member.confirmed_index > follower->position || !was_confirmed) follower->moved_ms = now_ms_;
    follower->position = member.confirmed_index;
  } else if (is_new_epoch || was_confirmed) {
    // It can have confirmed all entries just before the stream forgot that.
    follower->position = last_index_;
  }
  const bool lacks = follower->position < last_index_ || (!is_confirmed && member.ignores_appends);
  // A follower that has just returned keeps what it has lacked until it has had time to respond.
  const bool has_caught_up = is_confirmed ? follower->position >= follower->lacks_index
                                          : !lacks && now_ms_ - follower->moved_ms >= kPatienceMs;
  if (has_caught_up) follower->lacks_index = 0;
  if (lacks && follower->lacks_index == 0) {
    follower->lacks_index = last_index_;
    follower->lacks_ms = now_ms_;
  }
}

}  // namespace hawser::admin
