#include "admin/diagnosis/group_verdict.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"

namespace hawser::admin {
namespace {

using Reporters = std::vector<const NodeReport*>;

bool AreConnected(const NodeReport& a, const NodeReport& b) {
  return absl::c_linear_search(a.connected(), b.node()) &&
         absl::c_linear_search(b.connected(), a.node());
}

// Returns the sets of nodes that reach each other, the largest first.
std::vector<Reporters> PartsOf(Reporters others) {
  std::vector<Reporters> parts;
  while (!others.empty()) {
    Reporters& part = parts.emplace_back(1, others.front());
    others.erase(others.begin());
    for (size_t i = 0; i < part.size(); ++i) {
      const auto joined = absl::c_stable_partition(
          others, [&](const NodeReport* each) { return !AreConnected(*part[i], *each); });
      part.insert(part.end(), joined, others.end());
      others.erase(joined, others.end());
    }
  }
  absl::c_stable_sort(parts, [](const auto& a, const auto& b) { return a.size() > b.size(); });
  return parts;
}

// Two parts that share a group take each other for absent, and would both count it.
Reporters WithoutOverlaps(const Reporters& all) {
  Reporters kept;
  const auto is_kept = [&](const ListedMember& member) {
    return absl::c_any_of(kept,
                          [&](const NodeReport* each) { return each->node() == member.node(); });
  };
  const auto overlaps = [&](const NodeReport* each) {
    return absl::c_any_of(each->members(), is_kept);
  };
  for (const Reporters& part : PartsOf(all)) {
    if (absl::c_none_of(part, overlaps)) kept.insert(kept.end(), part.begin(), part.end());
  }
  return kept;
}

// Returns "1 of 9 groups has " or "2 of 9 groups have ".
std::string GroupsHave(uint64_t count, uint64_t all) {
  return absl::StrCat(count, " of ", Counted(all, "group"), count == 1 ? " has " : " have ");
}

// Returns "" if no group has lost its quorum or its leader.
std::string StoppedText(const GroupSummary& groups) {
  const uint64_t no_quorum = CountOf(groups, GROUP_NO_QUORUM);
  const uint64_t no_leader = CountOf(groups, GROUP_NO_LEADER);
  const uint64_t all = std::max(groups.groups(), no_quorum + no_leader);
  std::string text;
  if (no_quorum > 0) {
    const GroupQuorum& weakest = groups.weakest();
    text = absl::StrCat(GroupsHave(no_quorum, all), "no quorum. In group ", weakest.group(), ", ",
                        HealthyText(weakest.working(), weakest.voters()), ", but a quorum needs ",
                        weakest.voters() / 2 + 1, ".");
  }
  for (const GroupList& list : groups.lists()) {
    if (list.condition() != GROUP_NO_LEADER) continue;
    absl::StrAppend(&text, text.empty() ? "" : " ", GroupsHave(no_leader, all), "no leader",
                    no_leader == 1 ? ":" : ", such as", " group ", list.groups(0).group(), ".");
  }
  return text;
}

bool HasCut(const Cluster& cluster) {
  return absl::c_any_of(cluster.members(), [&](const Member& from) {
    return Responds(from) && absl::c_any_of(cluster.members(), [&](const Member& to) {
             return Responds(to) && HasLost(from, to);
           });
  });
}

std::string WorkingText(const Cluster& cluster) {
  const GroupSummary& groups = cluster.groups();
  const std::string all = GroupsHave(groups.groups(), groups.groups()) + "a quorum";
  const int spare = SpareOf(groups.weakest());
  if (spare <= 0) {
    const bool is_one = groups.fragile() <= 1;
    return absl::StrCat(all, ", but ", is_one ? 1 : groups.fragile(),
                        is_one ? " tolerates no failure:" : " tolerate no failure, such as",
                        " group ", groups.weakest().group(), ".");
  }
  if (HasCut(cluster)) return all + ", but not all nodes are connected; one failure can break one.";
  return absl::StrCat(all, "; each tolerates ", Counted(spare, "failure"), ".");
}

// Returns a sentence about the members whose groups may be missing, or "".
std::string MissingText(const Cluster& cluster) {
  std::vector<const Member*> silent;
  uint32_t absent = 0;
  for (const Member& member : cluster.members()) {
    if (!Responds(member) && member.state() != kMemberUnknown) {
      ++absent;
    } else if (!member.report().has_groups()) {
      silent.push_back(&member);
    }
  }
  if (!silent.empty()) {
    return absl::StrCat(" This omits what only ", NodesText(silent), " can see.");
  }
  if (absent < cluster.groups().weakest().voters()) return "";
  return " This omits the groups that have only absent nodes.";
}

}  // namespace

bool HasManyGroups(const Cluster& cluster) {
  return absl::c_any_of(cluster.members(),
                        [](const Member& member) { return member.report().replicas() > 1; });
}

Node WithAllMembers(const Node& own, const NodeReports& reports) {
  std::map<uint64_t, ListedMember> all;
  std::vector<uint64_t> unread;
  for (const ListedMember& member : own.members()) {
    all[member.node()] = member;
    unread.push_back(member.node());
  }
  // hawserctl can have asked nodes that share no group with the others.
  for (const auto& [node, report] : reports) {
    const bool has_groups = report.replicas() > 0 || !report.groups().lists().empty();
    if (!IsFresh(report) || !has_groups || all.count(node) != 0) continue;
    all[node].set_node(node);
    unread.push_back(node);
  }
  while (!unread.empty()) {
    const auto report = reports.find(unread.back());
    unread.pop_back();
    if (report == reports.end()) continue;
    for (const ListedMember& member : report->second.members()) {
      const auto [entry, is_new] = all.try_emplace(member.node(), member);
      if (member.votes()) entry->second.set_votes(true);
      if (entry->second.name().empty()) entry->second.set_name(member.name());
      if (!is_new) continue;
      entry->second.clear_stock();  // Only the reporting node has this contact.
      unread.push_back(member.node());
    }
  }
  Node node;
  for (auto& [id, member] : all) *node.add_members() = std::move(member);
  return node;
}

std::optional<GroupSummary> SumOfGroups(const Cluster& cluster) {
  Reporters reporters;
  for (const Member& member : cluster.members()) {
    if (Responds(member) && member.has_report()) reporters.push_back(&member.report());
  }
  std::optional<GroupSummary> sum;
  GroupLists lists;
  for (const NodeReport* const report : WithoutOverlaps(reporters)) {
    if (!report->has_groups()) continue;
    if (!sum.has_value()) sum.emplace();
    const GroupSummary& more = report->groups();
    sum->set_groups(sum->groups() + more.groups());
    sum->set_leads(sum->leads() + more.leads());
    sum->set_fragile(sum->fragile() + more.fragile());
    OfferWeakest(more.weakest(), &*sum);
    for (const GroupList& list : more.lists()) lists.Add(list);
  }
  if (!sum.has_value()) return sum;
  *sum->mutable_lists() = lists.Take();
  // The node that should count all groups can have lost its replicas.
  if (sum->groups() == 0) sum->set_groups(sum->leads());
  return sum;
}

Verdict GroupVerdictOf(const Cluster& cluster) {
  if (!cluster.groups().has_weakest() || cluster.groups().groups() == 0) {
    return {0, 0, 0, false, "There is no verdict yet: the nodes are looking at their groups."};
  }
  const GroupQuorum& weakest = cluster.groups().weakest();
  std::string text = StoppedText(cluster.groups());
  if (text.empty()) text = WorkingText(cluster);
  if (const uint64_t alone = CountOf(cluster.groups(), GROUP_ORPHAN); alone > 0) {
    absl::StrAppend(&text, " This omits ", Counted(alone, "replica"), " without a leader.");
  }
  if (const uint64_t late = CountOf(cluster.groups(), GROUP_LATE_THREAD); late > 0) {
    absl::StrAppend(&text, " Late threads hold up ", Counted(late, "replica"), ".");
  }
  return {weakest.voters(), weakest.working(), weakest.voters() / 2 + 1, /*split=*/false,
          text + MissingText(cluster)};
}

}  // namespace hawser::admin
