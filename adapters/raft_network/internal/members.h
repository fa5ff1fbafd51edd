#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_MEMBERS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_MEMBERS_H_

// Follows the Raft's ConfState, and decides which members were removed.
//
// A removed member is told to shut down, so a wrong removal is much worse than a missed one.

#include <map>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "adapters/raft_network/internal/conf_state.h"
#include "transport/election.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

inline constexpr GroupId kGroup = 0;
// A joint configuration needs a majority of each set of voters. The verdict judges each group by
// itself, so the outgoing voters are a group of their own, which has no messages.
inline constexpr GroupId kOutgoingGroup = 1;

// Returns the members of kGroup.
inline std::vector<GroupMember> MembersOf(const Configuration& lists) {
  std::map<NodeId, bool> votes;
  for (const auto* list : {&lists.learners, &lists.voters_outgoing, &lists.learners_next}) {
    for (const NodeId node : *list) votes[node] = false;
  }
  for (const NodeId node : lists.voters) votes[node] = true;
  std::vector<GroupMember> members;
  for (const auto& [node, is_voter] : votes) members.push_back({node, is_voter});
  return members;
}

// Compares each ConfState with the previous one.
//
// Each RaftNetwork owns one. Must be used on the Raft's thread.
class Departures {
 public:
  // Takes the next ConfState of the node `self`, and returns the ids that have left all its lists.
  std::vector<NodeId> Update(NodeId self, const Configuration& lists) {
    std::set<NodeId> members;
    for (const GroupMember& member : MembersOf(lists)) members.insert(member.node);
    const std::set<NodeId> before = std::exchange(members_, members);
    const bool was_joint = std::exchange(joint_, !lists.voters_outgoing.empty());
    // A node that is joining replays a history in which it had no part.
    if (before.count(self) == 0) return {};
    // No change leaves no member, and only a joint one takes several away. A snapshot has at least
    // its sender and its receiver. So the Raft has gone back to the beginning of its log.
    if (members.empty() || (members.size() == 1 && before.size() > 2 && !was_joint)) return {};
    std::vector<NodeId> departed;
    for (const NodeId node : before) {
      if (members.count(node) == 0) departed.push_back(node);
    }
    return departed;
  }

 private:
  std::set<NodeId> members_;
  bool joint_ = false;
};

// The ids whose connections are refused. Each RaftNetwork owns one. Thread-safe.
class RemovedIds {
 public:
  enum class Cause {
    kRestored,  // The application has passed the id to Start.
    kDeparted,  // The id has left the ConfState.
  };

  void Add(NodeId node, Cause cause) {
    const std::lock_guard<std::mutex> lock(mutex_);
    causes_.emplace(node, cause);
  }

  bool Contains(NodeId node) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return causes_.count(node) != 0;
  }

  bool HasCause(NodeId node, Cause cause) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = causes_.find(node);
    return found != causes_.end() && found->second == cause;
  }

  std::set<NodeId> All() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::set<NodeId> nodes;
    for (const auto& [node, cause] : causes_) nodes.insert(node);
    return nodes;
  }

 private:
  mutable std::mutex mutex_;
  std::map<NodeId, Cause> causes_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_MEMBERS_H_
