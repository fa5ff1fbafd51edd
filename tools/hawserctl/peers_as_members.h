#ifndef HAWSER_TOOLS_HAWSERCTL_PEERS_AS_MEMBERS_H_
#define HAWSER_TOOLS_HAWSERCTL_PEERS_AS_MEMBERS_H_

// If a program sets no members, the JSON output and the exit code of the command cluster take the
// peers of one node for the members.

#include <cstdint>

#include "admin/admin.pb.h"
#include "tools/hawserctl/cluster_text.h"

namespace hawser::ctl {

// Returns the node whose peers count as the members: `first`, or the leader if it has other peers.
// With some Rafts, a follower has only the peers to which it has sent a request.
uint64_t NodeWithAllPeers(uint64_t first, const Responses& responses);

// Makes `cluster` unhealthy if no member is known to lead, and a node talks to the node of `list`
// without being its peer.
void CheckForUnknownLeader(const admin::StreamList& list, admin::Cluster* cluster);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_PEERS_AS_MEMBERS_H_
