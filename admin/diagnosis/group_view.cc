#include "admin/diagnosis/group_view.h"

#include <map>
#include <tuple>
#include <utility>

#include "absl/algorithm/container.h"
#include "admin/diagnosis/group_lists.h"

namespace hawser::admin {
namespace {

// REQUIRES: `view` is that of one node.
auto RankOf(const GroupView& view) {
  return std::tuple(view.term(), view.leader() == view.seen_by(0), view.leader() != 0,
                    view.replicas_size());
}

// Adds what the node of `view` knows about its own replica.
void AddOwnReplica(const GroupView& view, std::map<uint64_t, Replica>* replicas) {
  const uint64_t node = view.seen_by(0);
  const auto own =
      absl::c_find_if(view.replicas(), [node](const Replica& each) { return each.node() == node; });
  if (own == view.replicas().end()) {
    if (replicas->count(node) != 0) (*replicas)[node].set_state("missing");
    return;
  }
  const auto [entry, is_new] = replicas->try_emplace(node, *own);
  Replica& replica = entry->second;
  if (is_new) replica.set_role("not a member");
  if (is_new && replica.state() == "follower") replica.clear_state();
  if (own->has_thread()) *replica.mutable_thread() = own->thread();
}

// Adds the lists among `all` that have `group`, unless `lists` has them already.
void AddLists(uint64_t group, const google::protobuf::RepeatedPtrField<GroupList>& all,
              GroupLists* lists) {
  for (const GroupList& list : all) {
    for (const ListedGroup& listed : list.groups()) {
      if (listed.group() != group) continue;
      GroupList& own = lists->FindOrAdd(list.condition(), list.node(), list.thread());
      if (own.groups().empty()) *own.add_groups() = listed;
      own.set_count(1);
    }
  }
}

}  // namespace

GroupView JoinViews(uint64_t group, const std::vector<GroupView>& views, const Cluster& cluster) {
  std::map<uint64_t, const GroupView*> by_node;
  const GroupView* best = nullptr;
  for (const GroupView& view : views) {
    if (view.group() != group || view.seen_by_size() != 1) continue;
    if (!by_node.emplace(view.seen_by(0), &view).second) continue;
    if (best == nullptr || RankOf(view) > RankOf(*best)) best = &view;
  }
  GroupView joined = best == nullptr ? GroupView() : *best;
  std::map<uint64_t, Replica> replicas;
  for (const Replica& replica : joined.replicas()) replicas[replica.node()] = replica;
  joined.set_group(group);
  joined.clear_seen_by();
  joined.clear_replicas();
  GroupLists lists;
  for (const auto& [node, view] : by_node) {
    joined.add_seen_by(node);
    AddOwnReplica(*view, &replicas);
    // A node that is cut off from the others finds no quorum, although they have one.
    const bool is_cut_off =
        view != best && !view->lists().empty() && view->lists(0).condition() == GROUP_NO_QUORUM;
    if (!is_cut_off) AddLists(group, view->lists(), &lists);
  }
  AddLists(group, cluster.groups().lists(), &lists);
  *joined.mutable_lists() = lists.Take();
  for (auto& [node, replica] : replicas) *joined.add_replicas() = std::move(replica);
  return joined;
}

}  // namespace hawser::admin
