#include "admin/diagnosis/group_judge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/wording.h"

namespace hawser::admin {
namespace {

using Leaderless = GroupHistory::Leaderless;
using Progress = GroupHistory::Progress;

// A leader sends heartbeats to a new replica long before this time.
constexpr int64_t kEmptyMs = 30000;

bool HasVote(const MemberFacts& member) { return member.votes || member.votes_outgoing; }

std::string JoinClauses(std::vector<std::string> clauses) {
  clauses.erase(std::remove(clauses.begin(), clauses.end(), ""), clauses.end());
  return absl::StrJoin(clauses, "; ");
}

}  // namespace

GroupJudge::GroupJudge(const GroupState& group, const GroupHistory& history,
                       const Surroundings& around, const std::vector<RaftThread>& threads,
                       int64_t now_ms)
    : group_(group),
      history_(history),
      around_(around),
      threads_(threads),
      now_ms_(now_ms),
      running_(QuorumOf(group, [&](const auto& each) { return !around.Of(each.node).is_absent; })),
      working_(QuorumOf(
          group,
          [&](const auto& each) { return !around.Of(each.node).is_absent && !IsBehind(each); })),
      is_lowest_(LowestJudge([](const auto&) { return true; }) == around.self()) {}

NodeId GroupJudge::LowestJudge(Test test) const {
  for (const bool votes : {true, false}) {
    for (const MemberFacts& member : group_.members) {
      if (HasVote(member) == votes && around_.Of(member.node).judges && test(member)) {
        return member.node;
      }
    }
  }
  return 0;
}

const RaftThread* GroupJudge::Thread() const {
  const auto thread = static_cast<size_t>(group_.thread.value_or(-1));
  return thread < threads_.size() ? &threads_[thread] : nullptr;
}

bool GroupJudge::IsOrphan() const {
  // A replica hears nothing while its thread is late.
  if (Thread() != nullptr && Thread()->late_ms() > 0) return false;
  return group_.empty_ms >= kEmptyMs ||
         (history_.leaderless() == Leaderless::kThisReplica && !LacksLeader());
}

bool GroupJudge::LacksLeader() const {
  return history_.leaderless() == Leaderless::kGroup ||
         (history_.leaderless() == Leaderless::kThisReplica && around_.NobodyLeads(group_.group));
}

bool GroupJudge::IsBehind(const MemberFacts& member) const {
  const GroupHistory::Follower* const follower = history_.FindFollower(member.node);
  return Leads() && follower != nullptr && follower->progress >= Progress::kCatchesUp;
}

bool GroupJudge::Leads() const {
  return history_.leader() == around_.self() && history_.leaderless() == Leaderless::kNobody;
}

// --- Lists ---

void GroupJudge::Count(GroupSummary* summary, GroupLists* lists) const {
  ListOwnReplica(lists);
  if (IsOrphan() || running_.voters() == 0) return;
  if (is_lowest_) summary->set_groups(summary->groups() + 1);
  if (Leads() && SpareOf(working_) >= 0) summary->set_leads(summary->leads() + 1);
  if (is_lowest_ || Leads()) OfferWeakest(working_, summary);
  if (SpareOf(running_) == 0 ? is_lowest_ : SpareOf(working_) == 0) {
    summary->set_fragile(summary->fragile() + 1);
  }
  ListQuorum(lists);
  ListLeader(lists);
  if (!Leads()) return;
  ListFollowers(lists);
  for (const MemberFacts& member : group_.members) {
    const GroupHistory::Follower* const follower = history_.FindFollower(member.node);
    if (follower == nullptr || !HasVote(member) || follower->is_confirmed) continue;
    const bool lacks = follower->lacks_index != 0 && around_.Of(member.node).confirms;
    if (follower->has_returned || lacks) summary->set_unconfirmed(summary->unconfirmed() + 1);
  }
}

void GroupJudge::Add(GroupList* list, int64_t age_ms,
                     absl::FunctionRef<std::string()> detail) const {
  list->set_count(list->count() + 1);
  if (list->groups_size() == kListedGroupsMax) return;
  ListedGroup* const listed = list->add_groups();
  listed->set_group(group_.group);
  listed->set_age_ms(age_ms);
  listed->set_detail(detail());
}

void GroupJudge::ListQuorum(GroupLists* lists) const {
  if (SpareOf(running_) < 0 ? !is_lowest_ : SpareOf(working_) >= 0) return;
  Add(&lists->FindOrAdd(GROUP_NO_QUORUM, 0, 0), /*age_ms=*/0, [&] {
    const auto is_absent = [&](const auto& each) { return around_.Of(each.node).is_absent; };
    return JoinClauses(
        {VotersText(is_absent, "is down", "are down"),
         VotersText([&](const auto& each) { return IsBehind(each); }, "is behind", "are behind")});
  });
}

void GroupJudge::ListLeader(GroupLists* lists) const {
  if (!LacksLeader() || SpareOf(running_) < 0) return;
  const auto asks = [&](const MemberFacts& member) { return history_.AsksForVotes(member); };
  const NodeId lowest = LowestJudge(asks);
  if (lowest == 0 ? !is_lowest_ : lowest != around_.self()) return;
  Add(&lists->FindOrAdd(GROUP_NO_LEADER, 0, 0), now_ms_ - history_.leaderless_ms(), [&] {
    const auto is_absent = [&](const auto& each) { return around_.Of(each.node).is_absent; };
    return JoinClauses({VotersText(asks, "asks for votes", "ask for votes"),
                        VotersText(is_absent, "is down", "are down")});
  });
}

void GroupJudge::ListFollowers(GroupLists* lists) const {
  for (const MemberFacts& member : group_.members) {
    if (!IsBehind(member)) continue;
    const GroupHistory::Follower& follower = *history_.FindFollower(member.node);
    const GroupCondition catches_up =
        HasVote(member) ? GROUP_VOTER_CATCHES_UP : GROUP_LEARNER_CATCHES_UP;
    const GroupCondition condition =
        follower.progress == Progress::kStuck ? GROUP_STUCK_REPLICA : catches_up;
    const int64_t age_ms = follower.lacks_index == 0 ? 0 : now_ms_ - follower.lacks_ms;
    Add(&lists->FindOrAdd(condition, member.node, 0), age_ms,
        [&] { return LagText(member, follower); });
  }
}

void GroupJudge::ListOwnReplica(GroupLists* lists) const {
  const RaftThread* const thread = Thread();
  if (thread != nullptr && thread->late_ms() > 0) {
    Add(&lists->FindOrAdd(GROUP_LATE_THREAD, around_.self(), thread->thread()), thread->late_ms(),
        [&] { return absl::StrCat("thread ", thread->thread(), " does not call Deliver"); });
  }
  if (!IsOrphan()) return;
  const bool is_empty = group_.members.empty();
  Add(&lists->FindOrAdd(GROUP_ORPHAN, around_.self(), 0),
      is_empty ? group_.empty_ms : now_ms_ - history_.leaderless_ms(), [&] {
        return is_empty ? "is empty, and hears no leader"
                        : "asks for votes, while the other voters do not";
      });
}

// --- Texts ---

std::string GroupJudge::VotersText(Test test, const char* one, const char* several) const {
  std::vector<std::string> names;
  for (const MemberFacts& member : group_.members) {
    if (HasVote(member) && test(member)) names.push_back(around_.NameOf(member.node));
  }
  if (names.empty()) return "";
  return absl::StrCat(names.size() == 1 ? "node " : "nodes ", absl::StrJoin(names, ", "), " ",
                      names.size() == 1 ? one : several);
}

std::string GroupJudge::SnapshotText(const MemberFacts& member) const {
  const Transfer* const snapshot = around_.SnapshotTo(member.node, group_.group);
  if (member.awaits_snapshot) return "waiting";
  return snapshot == nullptr ? "" : ProgressText(*snapshot);
}

std::string GroupJudge::LagText(const MemberFacts& member,
                                const GroupHistory::Follower& follower) const {
  if (follower.keeps_asking) return "keeps asking for votes, and does not respond to its leader";
  const std::string progress = SnapshotText(member);
  std::string snapshot = progress.empty() ? "" : absl::StrCat("snapshot: ", progress);
  if (follower.progress == Progress::kStuck && follower.snapshots > 0) {
    return JoinClauses(
        {"has confirmed none of " + Counted(follower.snapshots, "snapshot"), snapshot});
  }
  if (!snapshot.empty()) return snapshot;
  if (!follower.is_confirmed) return "confirms no entry";
  const uint64_t last = std::max(history_.last_index(), follower.position);
  return absl::StrCat(Counted(last - follower.position, "entry"), " behind");
}

std::string GroupJudge::StateText(const MemberFacts& member) const {
  if (around_.Of(member.node).is_absent) return "down";
  if (history_.AsksForVotes(member)) return "asks for votes";
  if (IsBehind(member)) {
    return history_.FindFollower(member.node)->progress == Progress::kStuck ? "stuck"
                                                                            : "catching up";
  }
  if (history_.leader() == 0 || history_.leaderless() != Leaderless::kNobody) return "";
  return member.node == history_.leader() ? "leader" : "follower";
}

Replica GroupJudge::ReplicaOf(const MemberFacts& member) const {
  Replica replica;
  replica.set_node(member.node);
  replica.set_name(around_.Of(member.node).name);
  replica.set_role(member.votes ? "voter" : member.votes_outgoing ? "outgoing voter" : "learner");
  replica.set_state(StateText(member));
  replica.set_snapshot(SnapshotText(member));
  if (!Leads()) return replica;
  const GroupHistory::Follower* const follower = history_.FindFollower(member.node);
  replica.set_has_position(follower == nullptr ? history_.last_index() != 0
                                               : follower->is_confirmed);
  if (replica.has_position()) {
    replica.set_position(follower == nullptr ? history_.last_index() : follower->position);
  }
  if (follower != nullptr && follower->lacks_index != 0) {
    replica.set_behind_ms(now_ms_ - follower->lacks_ms);
  }
  return replica;
}

GroupView GroupJudge::View() const {
  GroupView view;
  view.set_group(group_.group);
  view.add_seen_by(around_.self());
  view.set_term(history_.term());
  if (history_.leaderless() == Leaderless::kNobody) view.set_leader(history_.leader());
  view.set_last_index(history_.last_index());
  Replica* own = nullptr;
  for (const MemberFacts& member : group_.members) {
    Replica* const replica = view.add_replicas();
    *replica = ReplicaOf(member);
    if (member.node == around_.self()) own = replica;
  }
  if (own == nullptr) {
    own = view.add_replicas();
    own->set_node(around_.self());
    own->set_name(around_.Of(around_.self()).name);
    own->set_role("not a member");
    if (group_.members.empty()) own->set_state("empty");
  }
  if (Thread() != nullptr) *own->mutable_thread() = *Thread();
  GroupSummary numbers;
  GroupLists lists;
  Count(&numbers, &lists);
  *view.mutable_lists() = lists.Take();
  return view;
}

}  // namespace hawser::admin
