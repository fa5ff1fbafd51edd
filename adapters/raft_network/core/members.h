#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_MEMBERS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_MEMBERS_H_

// Follows the Raft's ConfState, and decides which members were removed.
//
// A removed member is told to shut down, so a wrong removal is much worse than a missed one.

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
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

struct MemberChange {
  std::vector<uint64_t> departed;  // These have left all lists.
  std::vector<uint64_t> returned;  // These are listed, although they have left before.
};

// Keeps the latest ConfState of one replica, and what its states prove. Not thread-safe.
//
// An id never returns to a group. So a replica was removed if the state at some index of the log
// lists it, and the state at a later index does not.
class Membership {
 public:
  explicit Membership(uint64_t self) : self_(self) {}

  // Takes the state at `index`, unless an earlier call had a higher index. A state that is not
  // whole has lists that Hawser cannot read, and so proves the absence of nobody.
  std::optional<MemberChange> Update(const Configuration& lists, uint64_t index) {
    if (index < index_) return std::nullopt;
    const uint64_t index_before = std::exchange(index_, index);
    lists_ = lists;
    const std::set<uint64_t> ids = IdsOf(lists);
    if (ids.count(self_) != 0) listed_index_ = index;
    MemberChange change;
    if (!lists.is_whole) return change;
    const std::set<uint64_t> before = std::exchange(whole_ids_, ids);
    // etcd-raft's Bootstrap writes an entry for each first member, and applies them one by one.
    // Only a joint change can take several members away.
    const bool loses_several = before.size() > 2 && lists.voters_outgoing.empty();
    const bool begins_log = ids.size() == 1 && (index == 1 || (index_before == 0 && loses_several));
    // A replica that is joining replays a history in which it had no part.
    if (index > index_before && !begins_log && !ids.empty() && before.count(self_) != 0) {
      absl::c_set_difference(before, ids, std::back_inserter(change.departed));
      departed_.insert(change.departed.begin(), change.departed.end());
    }
    const auto has_left = [this](uint64_t id) { return HasLeft(id); };
    absl::c_copy_if(ids, std::back_inserter(change.returned), has_left);
    return change;
  }

  const Configuration& lists() const { return lists_; }
  uint64_t index() const { return index_; }

  // Returns true if the latest state is whole and has members.
  bool IsKnown() const { return lists_.is_whole && !whole_ids_.empty(); }

  // Returns true if the latest state is known and lacks `id`, which a later one can still add.
  bool Lacks(uint64_t id) const { return IsKnown() && whole_ids_.count(id) == 0; }

  // Returns true if `id` has left between two states of this object.
  bool HasLeft(uint64_t id) const { return departed_.count(id) != 0; }

  // Returns true if this replica was removed, given that the state at `index` lacks it. The state
  // at the index 0 is no proof, because a replica that joins can begin with a state of the future.
  bool IsRemovedAt(uint64_t index) const { return listed_index_ != 0 && listed_index_ < index; }

 private:
  const uint64_t self_;
  Configuration lists_;
  uint64_t index_ = 0;
  std::set<uint64_t> whole_ids_;  // Those of the latest state that was whole.
  std::set<uint64_t> departed_;   // Can contain `self_`.
  uint64_t listed_index_ = 0;     // That of the latest state that has listed `self_`.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_MEMBERS_H_
