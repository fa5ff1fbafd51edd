#include "admin/diagnosis/group_wording.h"

#include <algorithm>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/diagnosis/advice.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

struct Words {
  GroupCondition condition;
  ProblemKind kind;
  const char* name;
  const char* of_node;  // Stands between the node and the number of groups.
};

constexpr Words kWords[] = {
    {GROUP_FINE, PROBLEM_NONE, "another condition", "reports a condition of a later version in"},
    {GROUP_NO_QUORUM, PROBLEM_NO_QUORUM, "no quorum", nullptr},
    {GROUP_NO_LEADER, PROBLEM_NO_LEADER, "no leader", nullptr},
    {GROUP_LATE_THREAD, PROBLEM_LATE_THREAD, "late thread", ""},
    {GROUP_STUCK_REPLICA, PROBLEM_STUCK_REPLICA, "stuck replica", "has a stuck replica in"},
    {GROUP_ORPHAN, PROBLEM_ORPHAN, "orphan", "has a replica that hears no leader in"},
    {GROUP_VOTER_CATCHES_UP, PROBLEM_CATCHING_UP, "voter catches up", "is catching up in"},
    {GROUP_LEARNER_CATCHES_UP, PROBLEM_NONE, "learner catches up",
     "is catching up as a learner in"},
};

const Words& WordsFor(GroupCondition condition) {
  for (const Words& words : kWords) {
    if (words.condition == condition) return words;
  }
  return kWords[0];
}

// Returns what precedes the ids of the groups in a sentence about `list`.
std::string HeadText(const GroupList& list, const Cluster& cluster) {
  const Words& words = WordsFor(list.condition());
  const std::string groups = Counted(list.count(), "group");
  if (words.of_node == nullptr) {
    return absl::StrCat(groups, list.count() == 1 ? " has " : " have ", words.name);
  }
  if (list.condition() == GROUP_LATE_THREAD) {
    return absl::StrCat("Thread ", list.thread(), " of node ", NodeText(list, cluster),
                        " has not called Deliver for ", AgeText(list.groups(0).age_ms()),
                        ", and has ", groups);
  }
  return absl::StrCat("Node ", NodeText(list, cluster), " ", words.of_node, " ", groups);
}

std::string NameIn(const GroupView& view, uint64_t node) {
  for (const Replica& replica : view.replicas()) {
    if (replica.node() == node) return NameOrId(replica.name(), node);
  }
  return absl::StrCat(node);
}

}  // namespace

const char* ConditionName(GroupCondition condition) { return WordsFor(condition).name; }

Problem ProblemOf(const GroupList& list, const Cluster& cluster) {
  Problem problem;
  problem.set_kind(WordsFor(list.condition()).kind);
  problem.set_node(list.node());
  for (int i = 0; i < std::min(list.groups_size(), kNamedGroupsMax); ++i) {
    problem.add_groups(list.groups(i).group());
  }
  const std::string more = MoreText(list, problem.groups_size());
  problem.set_text(absl::StrCat(HeadText(list, cluster), ": ",
                                absl::StrJoin(problem.groups(), ", "), more.empty() ? "" : " ",
                                more));
  return problem;
}

Problem AdvisedProblemOf(const GroupList& list, const Cluster& cluster) {
  Problem problem = ProblemOf(list, cluster);
  problem.mutable_text()->push_back('.');
  if (problem.kind() != PROBLEM_NONE) Advise(cluster, &problem);
  return problem;
}

std::string ConditionText(const GroupList& list, const Cluster& cluster) {
  const ListedGroup& listed = list.groups(0);
  std::string text = ConditionName(list.condition());
  text[0] = absl::ascii_toupper(text[0]);
  if (list.node() != 0) absl::StrAppend(&text, " on node ", NodeText(list, cluster));
  if (listed.age_ms() != 0) absl::StrAppend(&text, " for ", AgeText(listed.age_ms()));
  return absl::StrCat(text, ": ", listed.detail(), ".");
}

std::string NoListsText(const Cluster& cluster) {
  return cluster.groups().has_weakest()
             ? "No group has a problem."
             : "No node has reported a group with members. Version 0.4.0 reports none.";
}

std::string NodeText(const GroupList& list, const Cluster& cluster) {
  if (list.node() == 0) return kNoValue;
  const Member* const member = FindMember(cluster, list.node());
  return member == nullptr ? absl::StrCat(list.node()) : NameOf(*member);
}

std::string MoreText(const GroupList& list, int shown) {
  const auto listed = static_cast<uint64_t>(shown);
  return list.count() <= listed ? "" : absl::StrCat("and ", list.count() - listed, " more");
}

std::string LeaderText(const GroupView& view) {
  if (view.replicas().empty() && view.seen_by_size() == 1) {
    return absl::StrCat("Node ", view.seen_by(0),
                        " has no replica of this group, and no other node has responded yet.");
  }
  if (view.replicas().empty()) return "No node that has responded has a replica of this group.";
  if (view.term() == 0 && view.leader() == 0) return "No message has shown a leader or a term.";
  std::string text = view.leader() == 0
                         ? "No leader is known"
                         : absl::StrCat("Node ", NameIn(view, view.leader()), " leads");
  if (view.term() != 0) absl::StrAppend(&text, " in term ", view.term());
  if (view.leader() != 0 && view.last_index() != 0) {
    absl::StrAppend(&text, ", and has sent the entries up to ", view.last_index());
  }
  return text + ".";
}

std::string UnseenText(const GroupView& view) {
  std::vector<std::string> names;
  for (const Replica& replica : view.replicas()) {
    if (absl::c_linear_search(view.seen_by(), replica.node())) continue;
    names.push_back(NameOrId(replica.name(), replica.node()));
  }
  if (names.empty()) return "";
  return absl::StrCat("This lacks what ", names.size() == 1 ? "node " : "nodes ",
                      absl::StrJoin(names, ", "), names.size() == 1 ? " sees." : " see.");
}

std::string PositionText(const GroupView& view, const Replica& replica) {
  // Entries that were just sent are not worth mentioning.
  const std::string age =
      replica.behind_ms() < 2000 ? "" : absl::StrCat(" for ", AgeText(replica.behind_ms()));
  if (!replica.has_position()) return age.empty() ? kNoValue : absl::StrCat("behind", age);
  if (age.empty() || replica.position() >= view.last_index()) {
    return absl::StrCat(replica.position());
  }
  return absl::StrCat(replica.position(), " (", view.last_index() - replica.position(), " behind",
                      age, ")");
}

std::string ThreadText(const Replica& replica) {
  if (!replica.has_thread()) return kNoValue;
  const int64_t late_ms = replica.thread().late_ms();
  return absl::StrCat(replica.thread().thread(), late_ms == 0 ? "" : ", late for ",
                      late_ms == 0 ? "" : AgeText(late_ms));
}

}  // namespace hawser::admin
