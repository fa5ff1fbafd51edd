#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_FAST_ELECTIONS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_FAST_ELECTIONS_H_

// Lets a replica take part in fast elections. The transport decides; these functions run on the
// replica's thread, in the order of its messages.

#include <cstdint>

#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/replica.h"
#include "codec/message_view.h"
#include "transport/election.h"

namespace hawser::raft_network_internal {

// Reports the leader if the Raft has just handled the first message of it, or has been elected.
// `message` has come from `node`.
void LookForLeader(const Context& context, Replica* replica, NodeId node,
                   const MessageView& message);

// Must follow each step on `thread`, which can have moved or removed the replica.
inline void AfterStep(const Context& context, int thread, Replica* replica, NodeId node,
                      const MessageView& message) {
  if (context.options.fast_election == FastElection::kOff || replica->thread() != thread) return;
  LookForLeader(context, replica, node, message);
}

void HandleLoss(const Context& context, Replica* replica, const LeaderLoss& loss);
void HandleCampaign(Replica* replica, uint64_t term);

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_FAST_ELECTIONS_H_
