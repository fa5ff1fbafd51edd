#include "transport/stream/member_table.h"

#include <iterator>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/base/attributes.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"

namespace hawser {

bool MemberTable::Set(GroupId group, absl::Span<const GroupMember> members) {
  List list;
  for (const GroupMember& member : members) {
    (member.votes ? list.voters : list.others).push_back(member.node);
    if (member.votes_outgoing) list.outgoing.push_back(member.node);
  }
  const bool changed = list.outgoing.empty() ? VotersOf(group) != absl::MakeConstSpan(list.voters)
                                             : !VotersOf(group).empty();
  auto old = lists_.end();
  uint32_t generation = ++generations_;
  if (const auto found = groups_.find(group); found != groups_.end()) {
    old = found->second.counted;
    generation = found->second.generation;
    groups_.erase(found);
  }
  if (!members.empty()) {
    const auto added = lists_.try_emplace(std::move(list), 0).first;
    if (added->second++ == 0) Count(added->first, 1);
    groups_.emplace(group, Group{added, generation});
    left_.erase(group);
    left_earlier_.erase(group);
  } else if (old != lists_.end()) {
    left_.insert(group);
    if (left_.size() == kLeftGroupsMin) left_earlier_ = std::exchange(left_, {});
  }
  if (old != lists_.end() && --old->second == 0) {
    Count(old->first, -1);
    lists_.erase(old);
  }
  for (const GroupMember& member : members) {
    if (member.name.empty()) continue;
    nodes_[member.node].name = member.name;
    if (member.node == self_) own_name_ = member.name;
  }
  ForgetRequests(group);
  return changed;
}

void MemberTable::ForgetRequests(GroupId group) {
  auto at = asked_ns_.lower_bound({group, 0});
  while (at != asked_ns_.end() && at->first.first == group) {
    at = Contains(group, at->first.second).value_or(false) ? std::next(at) : asked_ns_.erase(at);
  }
}

ABSL_ATTRIBUTE_NOINLINE void MemberTable::OnVoteRequest(GroupId group, NodeId node,
                                                        int64_t now_ns) {
  if (Contains(group, node).value_or(false)) asked_ns_[{group, node}] = now_ns;
}

void MemberTable::Count(const List& list, int64_t step) {
  const auto is_outgoing = [&](NodeId node) { return absl::c_binary_search(list.outgoing, node); };
  const bool self_votes = absl::c_binary_search(list.voters, self_) || is_outgoing(self_);
  const bool self_belongs = self_votes || absl::c_binary_search(list.others, self_);
  const auto count = [&](NodeId node, bool votes) {
    Membership& membership = nodes_[node];
    membership.lists += step;
    if (votes) membership.as_voter += step;
    if (node != self_ && self_belongs && (votes || self_votes)) membership.with_stream += step;
    if (membership.lists == 0) nodes_.erase(node);
  };
  for (const NodeId node : list.voters) count(node, true);
  for (const NodeId node : list.others) count(node, is_outgoing(node));
}

absl::Span<const NodeId> MemberTable::VotersOf(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !found->second.list().outgoing.empty()) return {};
  return found->second.list().voters;
}

bool MemberTable::Votes(GroupId group) const {
  return absl::c_linear_search(VotersOf(group), self_);
}

std::optional<bool> MemberTable::Contains(GroupId group, NodeId node) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return HasLeft(group) ? std::optional(false) : std::nullopt;
  const List& list = found->second.list();
  return absl::c_binary_search(list.voters, node) || absl::c_binary_search(list.others, node);
}

bool MemberTable::QuorumNeeds(GroupId group, NodeId node,
                              absl::FunctionRef<bool(NodeId)> is_ready) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return false;
  const auto needs = [&](const std::vector<NodeId>& voters) {
    if (!absl::c_binary_search(voters, node)) return false;
    const auto ready = absl::c_count_if(
        voters, [&](NodeId each) { return each != node && (each == self_ || is_ready(each)); });
    return static_cast<size_t>(ready) <= voters.size() / 2;
  };
  return needs(found->second.list().voters) || needs(found->second.list().outgoing);
}

bool MemberTable::NeedsStream(NodeId node) const {
  const auto found = nodes_.find(node);
  return found != nodes_.end() && found->second.with_stream > 0;
}

std::string MemberTable::NameOf(NodeId node) const {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? "" : found->second.name;
}

std::string MemberTable::NameOrId(NodeId node) const {
  std::string name = NameOf(node);
  return name.empty() ? absl::StrCat(node) : name;
}

void MemberTable::Describe(TransportStatus* status) const {
  for (const auto& [node, membership] : nodes_) {
    status->members.push_back({node, membership.as_voter > 0, membership.name});
  }
  status->replicas = groups_.size();
  if (groups_.size() != 1) return;
  const List& list = groups_.begin()->second.list();
  if (!list.voters.empty()) status->voter_sets.push_back({list.voters});
  if (!list.outgoing.empty() && list.outgoing != list.voters) {
    status->voter_sets.push_back({list.outgoing});
  }
}

std::vector<GroupState> MemberTable::DescribeGroups(GroupId first, size_t count,
                                                    int64_t now_ns) const {
  std::vector<GroupState> states;
  states.reserve(std::min(count, groups_.size()));
  for (auto at = groups_.lower_bound(first); at != groups_.end() && states.size() < count; ++at) {
    GroupState& state = states.emplace_back();
    state.group = at->first;
    state.generation = at->second.generation;
    const List& list = at->second.list();
    for (const std::vector<NodeId>* nodes : {&list.voters, &list.others}) {
      for (const NodeId node : *nodes) {
        MemberFacts& member = state.members.emplace_back();
        member.node = node;
        member.votes = nodes == &list.voters;
        member.votes_outgoing = absl::c_binary_search(list.outgoing, node);
        const auto asked = asked_ns_.find({state.group, node});
        if (asked != asked_ns_.end()) member.asked_ms = (now_ns - asked->second) / kMs;
      }
    }
    absl::c_sort(state.members, [](const auto& a, const auto& b) { return a.node < b.node; });
  }
  return states;
}

}  // namespace hawser
