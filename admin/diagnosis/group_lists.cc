#include "admin/diagnosis/group_lists.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace hawser::admin {
namespace {

void CutList(int groups_max, GroupList* list) {
  if (list->groups_size() <= groups_max) return;
  list->mutable_groups()->DeleteSubrange(groups_max, list->groups_size() - groups_max);
}

}  // namespace

GroupList& GroupLists::FindOrAdd(GroupCondition condition, uint64_t node, uint32_t thread) {
  GroupList& list = lists_[{condition, node, thread}];
  list.set_condition(condition);
  list.set_node(node);
  list.set_thread(thread);
  return list;
}

void GroupLists::Add(const GroupList& more) {
  if (more.groups().empty()) return;
  GroupList& list = FindOrAdd(more.condition(), more.node(), more.thread());
  list.set_count(list.count() + std::max<uint64_t>(more.count(), more.groups().size()));
  list.mutable_groups()->MergeFrom(more.groups());
}

google::protobuf::RepeatedPtrField<GroupList> GroupLists::Take() {
  google::protobuf::RepeatedPtrField<GroupList> all;
  for (auto& [key, list] : std::exchange(lists_, {})) {
    absl::c_sort(*list.mutable_groups(),
                 [](const ListedGroup& a, const ListedGroup& b) { return a.group() < b.group(); });
    // Around an election, the reports of two leaders can have the same group.
    auto& groups = *list.mutable_groups();
    const auto is_same = [](const auto& a, const auto& b) { return a.group() == b.group(); };
    const auto end = std::unique(groups.begin(), groups.end(), is_same);
    list.set_count(list.count() - static_cast<uint64_t>(groups.end() - end));
    groups.erase(end, groups.end());
    CutList(kListedGroupsMax, &list);
    *all.Add() = std::move(list);
  }
  return all;
}

void CutLists(int groups_max, GroupSummary* summary) {
  for (GroupList& list : *summary->mutable_lists()) CutList(groups_max, &list);
}

uint64_t CountOf(const GroupSummary& summary, GroupCondition condition) {
  uint64_t count = 0;
  for (const GroupList& list : summary.lists()) {
    if (list.condition() == condition) count += list.count();
  }
  return count;
}

std::set<uint64_t> GroupsInDoubt(const GroupSummary& summary) {
  constexpr size_t kGroupsMax = 8;
  std::set<uint64_t> groups;
  // Orphans come last, because a true one stays in doubt until it is deleted.
  for (const GroupCondition condition : {GROUP_NO_LEADER, GROUP_ORPHAN}) {
    for (const GroupList& list : summary.lists()) {
      if (list.condition() != condition) continue;
      for (const ListedGroup& listed : list.groups()) {
        if (groups.size() < kGroupsMax) groups.insert(listed.group());
      }
    }
  }
  return groups;
}

int SpareOf(const GroupQuorum& quorum) {
  return static_cast<int>(int64_t{quorum.working()} - (quorum.voters() / 2 + 1));
}

void OfferWeakest(const GroupQuorum& quorum, GroupSummary* summary) {
  const auto rank = [](const GroupQuorum& each) { return std::pair(SpareOf(each), each.group()); };
  if (quorum.voters() == 0) return;
  if (!summary->has_weakest() || rank(quorum) < rank(summary->weakest())) {
    *summary->mutable_weakest() = quorum;
  }
}

}  // namespace hawser::admin
