#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_ROSTER_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_ROSTER_H_

// The nodes of a group, and the entries that change them. Each change is a joint one.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "hawser/transport/types.h"
#include "tests/situations/raft_network/messages.h"

namespace hawser::situations {

// Each two groups share the ids of their replicas, so that a message for the wrong group can reach
// a Raft. Those of group 0 are the ids of the nodes.
constexpr uint64_t kReplicaStep = 1000;
inline uint64_t ReplicaOf(GroupId group, NodeId node) { return group / 2 * kReplicaStep + node; }
inline NodeId NodeOf(uint64_t replica) { return replica % kReplicaStep; }

// Is part of the replicated state, and only grows.
struct Roster {
  // The data of an entry is "add NODE ADDRESS", "remove NODE", or this text.
  static constexpr char kLeaveJoint[] = "leave";

  static Roster Parse(const std::string& text) {
    Roster roster;
    std::istringstream words(text);
    NodeId node = 0;
    for (bool has_left = false; words >> node && words >> roster.addresses[node] >> has_left;) {
      if (has_left) roster.departed.insert(node);
    }
    return roster;
  }

  // Returns one line, without its end.
  std::string Text() const {
    std::string text;
    for (const auto& [node, address] : addresses) {
      absl::StrAppend(&text, node, " ", address, " ", departed.count(node), " ");
    }
    return text;
  }

  // Applies the data of an entry, and returns the members that follow `members`.
  ConfState Apply(GroupId group, const std::string& change, const ConfState& members) {
    ConfState next = {members.voters, {}};
    if (change == kLeaveJoint) {
      for (const uint64_t id : members.voters_outgoing) {
        if (VotersOf(next).count(id) == 0) departed.insert(NodeOf(id));
      }
      return next;
    }
    std::istringstream words(change);
    std::string verb;
    NodeId node = 0;
    words >> verb >> node;
    next.voters_outgoing = members.voters;
    if (verb == "add") {
      words >> addresses[node];
      next.voters.push_back(ReplicaOf(group, node));
    } else {
      next.voters.erase(std::remove(next.voters.begin(), next.voters.end(), ReplicaOf(group, node)),
                        next.voters.end());
    }
    return next;
  }

  // Returns a change that `goal` has had and this roster lacks.
  std::optional<std::string> ChangeToward(const Roster& goal) const {
    for (const auto& [node, address] : goal.addresses) {
      if (addresses.count(node) != 0 || goal.departed.count(node) != 0) continue;
      return absl::StrCat("add ", node, " ", address);
    }
    for (const NodeId node : goal.departed) {
      if (addresses.count(node) != 0 && departed.count(node) == 0) {
        return absl::StrCat("remove ", node);
      }
    }
    return std::nullopt;
  }

  std::map<NodeId, std::string> addresses;  // Also of the nodes that have departed.
  std::set<NodeId> departed;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_ROSTER_H_
