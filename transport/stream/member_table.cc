#include "transport/stream/member_table.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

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
  if (const auto found = groups_.find(group); found != groups_.end()) {
    old = found->second;
    groups_.erase(found);
  }
  if (!members.empty()) {
    const auto added = lists_.try_emplace(std::move(list), 0).first;
    if (added->second++ == 0) Count(added->first, 1);
    groups_.emplace(group, added);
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
  return changed;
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
  if (found == groups_.end() || !found->second->first.outgoing.empty()) return {};
  return found->second->first.voters;
}

bool MemberTable::Votes(GroupId group) const {
  return absl::c_linear_search(VotersOf(group), self_);
}

std::optional<bool> MemberTable::Contains(GroupId group, NodeId node) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return HasLeft(group) ? std::optional(false) : std::nullopt;
  const List& list = found->second->first;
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
  return needs(found->second->first.voters) || needs(found->second->first.outgoing);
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
  std::map<std::vector<NodeId>, uint64_t> sets;
  for (const auto& [list, groups] : lists_) {
    sets[list.voters] += static_cast<uint64_t>(groups);
    if (list.outgoing != list.voters) sets[list.outgoing] += static_cast<uint64_t>(groups);
  }
  for (const auto& [voters, groups] : sets) {
    if (!voters.empty()) status->voter_sets.push_back({voters, groups});
  }
}

}  // namespace hawser
