#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_MEMBERS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_MEMBERS_H_

// Reads the members and their roles from NuRaft's configuration.

#include <algorithm>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <string>
#include <vector>

#include "adapters/nuraft/internal/peers.h"
#include "transport/election.h"

namespace hawser {

inline bool NuRaftVotes(const ::nuraft::srv_config& server) {
  return !server.is_learner() && !server.is_new_joiner();
}

// Returns the argument for Transport::SetMembers, which is empty if `self` is no member. Only a
// negative id differs from its node id, and so becomes a name.
inline std::vector<GroupMember> NuRaftMembers(const ::nuraft::cluster_config& config,
                                              int32_t self) {
  std::vector<GroupMember> members;
  if (config.get_server(self) == nullptr) return members;
  for (const auto& server : config.get_servers()) {
    const int32_t id = server->get_id();
    members.push_back({NuRaftNode(id), NuRaftVotes(*server), id < 0 ? std::to_string(id) : ""});
  }
  return members;
}

// Returns the highest priority of the voters other than `except`, and at least 1: the priority 0
// forbids to campaign.
inline int32_t NuRaftHighestPriority(const ::nuraft::cluster_config& config, NodeId except) {
  int32_t priority = 1;
  for (const auto& server : config.get_servers()) {
    if (!NuRaftVotes(*server) || NuRaftNode(server->get_id()) == except) continue;
    priority = std::max(priority, server->get_priority());
  }
  return priority;
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_MEMBERS_H_
