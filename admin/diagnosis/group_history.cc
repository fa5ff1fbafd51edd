#include "admin/diagnosis/group_history.h"

#include <algorithm>
#include <limits>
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
// A follower that gets so many snapshots in a row, and confirms none, is stuck.
constexpr uint32_t kSnapshotsMax = 3;

bool HasLackedForLong(const GroupHistory::Follower& follower, int64_t now_ms) {
  return follower.lacks_index != 0 && now_ms - follower.lacks_ms >= GroupHistory::kPatienceMs;
}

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
  self_ = around.self();
  term_elsewhere_ = std::max(term_elsewhere_, around.TermLedElsewhere(group.group));
  UpdateLeader(group);
  UpdateRequests(group, around);
  UpdateLeaderless(group, around);
  if (leader_ == around.self()) UpdateFollowers(group, around);
}

// The streams forget a group with each epoch, and one that sleeps does not remind them.
void GroupHistory::UpdateLeader(const GroupState& group) {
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
  if (group.members.size() == 1 && group.members[0].node == self_ && group.members[0].votes) {
    leader_ = self_;
  }
}

bool GroupHistory::HasAskedLately(const MemberFacts& member) const {
  if (!member.asked_ms.has_value() || (member.node == self_ ? follows_ : member.has_responded)) {
    return false;
  }
  if (pause_ms_ == 0) return *member.asked_ms < kAsksAgainMsMax;
  return *member.asked_ms < std::clamp(3 * pause_ms_, kAsksAgainMsMin, kAsksAgainMsMax);
}

bool GroupHistory::AsksForVotes(const MemberFacts& member) const {
  return HasAskedLately(member) &&
         (!elected_ms_.has_value() || now_ms_ - *member.asked_ms > *elected_ms_ + kRoundMs);
}

void GroupHistory::UpdateRequests(const GroupState& group, const Surroundings& around) {
  follows_ = false;
  std::optional<int64_t> last_ms;
  for (const MemberFacts& member : group.members) {
    // A request for a leader that is down has not been sent.
    if (member.node == leader_) follows_ = member.was_answered && around.Of(leader_).responds;
    if (member.asked_ms.has_value()) last_ms = std::max(last_ms, {now_ms_ - *member.asked_ms});
  }
  const int64_t pause_ms = last_ms.has_value() && asked_ms_.has_value() ? *last_ms - *asked_ms_ : 0;
  if (pause_ms >= kRoundMs && pause_ms < kAsksAgainMsMax) pause_ms_ = std::max(pause_ms_, pause_ms);
  asked_ms_ = last_ms;
  std::vector<std::pair<NodeId, int64_t>> askers;
  for (const MemberFacts& member : group.members) {
    if (member.node == leader_ || !HasAskedLately(member)) continue;
    askers.emplace_back(member.node, AsksSinceMs(member));
  }
  askers_ = std::move(askers);
}

int64_t GroupHistory::AsksSinceMs(const MemberFacts& member) const {
  for (const auto& [node, since_ms] : askers_) {
    if (node == member.node) return since_ms;
  }
  return now_ms_ - *member.asked_ms;
}

void GroupHistory::UpdateLeaderless(const GroupState& group, const Surroundings& around) {
  // Returns who lacks a leader according to the requests from `from_ms` on.
  const auto find = [&](int64_t from_ms) {
    const auto asks = [&](const MemberFacts& member) {
      return AsksForVotes(member) && now_ms_ - *member.asked_ms >= from_ms;
    };
    bool has_lost_leader = false;
    bool asks_itself = false;
    for (const MemberFacts& member : group.members) {
      if (member.node == leader_) has_lost_leader = around.Of(leader_).is_absent;
      if (member.node == self_) asks_itself = asks(member);
    }
    if (has_lost_leader && !around.uses_stock()) return Leaderless::kGroup;
    if (absl::c_none_of(group.members, asks)) return Leaderless::kNobody;
    const GroupQuorum may_follow = QuorumOf(group, [&](const MemberFacts& member) {
      return !around.Of(member.node).is_absent && !asks(member);
    });
    // A successor of this node would have shown its term, unless this node has left the group.
    const auto responds = [&](const MemberFacts& member) {
      return around.Of(member.node).responds;
    };
    const bool has_stepped_down = asks_itself && leader_ == self_ && !around.uses_stock() &&
                                  term_elsewhere_ <= term_ &&
                                  absl::c_all_of(group.members, responds);
    if (has_stepped_down || SpareOf(may_follow) < 0) return Leaderless::kGroup;
    const bool is_alone = asks_itself && (leader_ == 0 || around.Of(leader_).responds);
    return is_alone ? Leaderless::kThisReplica : Leaderless::kNobody;
  };
  const Leaderless found = find(std::numeric_limits<int64_t>::min());
  if (std::exchange(leaderless_, found) != found) leaderless_ms_ = now_ms_;
  const int64_t patience_ms = found == Leaderless::kGroup ? kPatienceMs : kAloneMs;
  // Only the leader sees that another follower has found it again, so the requests must go on.
  is_lasting_ = found != Leaderless::kNobody && now_ms_ - leaderless_ms_ >= patience_ms &&
                find(leaderless_ms_ + patience_ms / 2) == found;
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
        before != nullptr
            ? *before
            : Follower{member.node, other.incarnation, other.epochs, last_index_, 0, 0, now_ms_});
    UpdatePosition(member, other, &follower);
    follower.progress =
        ProgressOf(member, other, around.SnapshotTo(member.node, group.group), &follower);
  }
  followers_ = std::move(followers);
}

GroupHistory::Progress GroupHistory::ProgressOf(const MemberFacts& member,
                                                const Surroundings::Other& other,
                                                const Transfer* snapshot,
                                                Follower* follower) const {
  if (!other.responds) return Progress::kUnknown;
  // Each election that such a follower causes restarts the other timers.
  follower->keeps_asking =
      HasAskedLately(member) && now_ms_ - *member.asked_ms - AsksSinceMs(member) >= kAloneMs;
  if (follower->keeps_asking) return Progress::kStuck;
  if (snapshot != nullptr &&
      std::exchange(follower->snapshot_call, snapshot->call()) != snapshot->call()) {
    ++follower->snapshots;
  }
  const bool may_succeed = follower->snapshots <= kSnapshotsMax;
  const bool sends = other.gets_installation || (snapshot != nullptr && snapshot->bytes_sent() > 0);
  if (may_succeed && sends) follower->moved_ms = now_ms_;
  if (may_succeed && (snapshot != nullptr || member.awaits_snapshot)) return Progress::kCatchesUp;
  if (!other.confirms) return Progress::kUnknown;
  if (!HasLackedForLong(*follower, now_ms_)) return Progress::kKeepsUp;
  return now_ms_ - follower->moved_ms < kPatienceMs ? Progress::kCatchesUp : Progress::kStuck;
}

void GroupHistory::BeginEpoch(const Surroundings::Other& other, Follower* follower) const {
  const bool has_restarted =
      std::exchange(follower->incarnation, other.incarnation) != other.incarnation;
  if (has_restarted) follower->snapshots = 0;
  // A change of the link repairs no replica.
  if (follower->progress == Progress::kStuck && !has_restarted) return;
  if (has_restarted || follower->progress == Progress::kUnknown) {
    follower->has_returned = follower->has_returned || follower->position < last_index_;
  }
  // It can have confirmed all entries just before the stream forgot that.
  follower->position = last_index_;
  follower->moved_ms = now_ms_;
  if (!HasLackedForLong(*follower, now_ms_)) follower->lacks_index = 0;
}

void GroupHistory::UpdatePosition(const MemberFacts& member, const Surroundings::Other& other,
                                  Follower* follower) const {
  const bool is_confirmed = member.confirmed_term == term_ && term_ != 0;
  const bool is_new_epoch = std::exchange(follower->epochs, other.epochs) != other.epochs;
  const bool was_confirmed = std::exchange(follower->is_confirmed, is_confirmed);
  if (is_new_epoch || (was_confirmed && !is_confirmed)) BeginEpoch(other, follower);
  if (!other.responds) follower->moved_ms = now_ms_;
  if (is_confirmed) {
    if (member.confirmed_index > follower->position || !was_confirmed) {
      follower->moved_ms = now_ms_;
      follower->snapshots = 0;
    }
    follower->position = member.confirmed_index;
  }
  const bool lacks = follower->position < last_index_ || (!is_confirmed && member.ignores_appends);
  // A follower that has just returned keeps what it has lacked until it has had time to respond.
  const bool has_had_time = now_ms_ - follower->moved_ms >= kPatienceMs;
  if (is_confirmed || has_had_time) follower->has_returned = false;
  if (is_confirmed ? follower->position >= follower->lacks_index : !lacks && has_had_time) {
    follower->lacks_index = 0;
  }
  if (lacks && follower->lacks_index == 0) {
    follower->lacks_index = last_index_;
    follower->lacks_ms = now_ms_;
  }
}

}  // namespace hawser::admin
