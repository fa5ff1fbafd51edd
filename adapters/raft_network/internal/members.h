#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_MEMBERS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_MEMBERS_H_

// Follows the Raft's ConfState, and decides which members were removed.
//
// A removed member is told to shut down, so a wrong removal is much worse than a missed one.

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "transport/election.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// Returns the ids in all lists.
inline std::set<uint64_t> IdsOf(const Configuration& lists) {
  std::set<uint64_t> ids;
  for (const auto* list :
       {&lists.voters, &lists.learners, &lists.voters_outgoing, &lists.learners_next}) {
    ids.insert(list->begin(), list->end());
  }
  return ids;
}

// Returns the nodes of the members, without those for which `node_of` returns 0.
inline std::vector<GroupMember> MembersOf(const Configuration& lists,
                                          absl::FunctionRef<NodeId(uint64_t)> node_of) {
  std::map<NodeId, GroupMember> nodes;
  for (const uint64_t id : IdsOf(lists)) {
    const NodeId node = node_of(id);
    if (node == 0) continue;
    GroupMember& member = nodes.try_emplace(node, GroupMember{node, /*votes=*/false}).first->second;
    member.votes |= std::count(lists.voters.begin(), lists.voters.end(), id) > 0;
    member.votes_outgoing |=
        std::count(lists.voters_outgoing.begin(), lists.voters_outgoing.end(), id) > 0;
  }
  std::vector<GroupMember> members;
  for (const auto& [node, member] : nodes) members.push_back(member);
  return members;
}

// Returns true if `knowing` has a majority of the `voters` other than `self`. These voters can then
// elect a leader without `self`.
inline bool MajorityKnows(const std::vector<uint64_t>& voters, uint64_t self,
                          const std::set<uint64_t>& knowing) {
  std::set<uint64_t> remaining(voters.begin(), voters.end());
  remaining.erase(self);
  const auto knows = [&](uint64_t voter) { return knowing.count(voter) != 0; };
  return 2 * static_cast<size_t>(std::count_if(remaining.begin(), remaining.end(), knows)) >
         remaining.size();
}

// Compares each ConfState of a replica with the previous one. Not thread-safe.
class Departures {
 public:
  // Takes the next ConfState of the replica `self`, and returns the ids that have left all its
  // lists.
  std::vector<uint64_t> Update(uint64_t self, const Configuration& lists) {
    const std::set<uint64_t> before = std::exchange(members_, IdsOf(lists));
    const bool was_joint = std::exchange(joint_, !lists.voters_outgoing.empty());
    // A replica that is joining replays a history in which it had no part.
    if (before.count(self) == 0) return {};
    // No change leaves no member, and only a joint one takes several away: learners when it begins,
    // and voters when it ends. A snapshot has at least its sender and its receiver. So the Raft has
    // gone back to the beginning of its log.
    const bool loses_several = members_.size() == 1 && before.size() > 2;
    if (members_.empty() || (loses_several && !was_joint && !joint_)) return {};
    std::vector<uint64_t> departed;
    for (const uint64_t id : before) {
      if (members_.count(id) == 0) departed.push_back(id);
    }
    return departed;
  }

 private:
  std::set<uint64_t> members_;
  bool joint_ = false;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_MEMBERS_H_
