#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_ELECTIONS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_ELECTIONS_H_

// Lets a replica take part in fast elections. The transport decides; these functions run on the
// replica's thread, in the order of its messages.

#include <cstdint>

#include "adapters/raft_network/internal/replica.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "transport/election.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

// Reports the leader if the Raft has just handled the first message of it, or has been elected.
// `message` has come from `node`, and `self` is this node.
template <typename Message>
void LookForLeader(Transport* transport, NodeId self, Replica<Message>* replica, NodeId node,
                   const MessageView& message) {
  if (replica->leader.is_reported && message.term <= replica->leader.term) return;
  const RaftState state = replica->raft().state();
  if (state.term > replica->leader.term) replica->leader = {state.term, /*is_reported=*/false};
  const bool leads = state.leader == replica->id();
  const bool is_from_leader = state.leader == message.from && state.term == message.term;
  if (replica->leader.is_reported || state.leader == 0 || !(leads || is_from_leader)) return;
  replica->leader.is_reported = true;
  transport->ReportLeader(replica->group(), leads ? self : node, state.term);
}

template <typename Message>
void HandleLoss(Transport* transport, Replica<Message>* replica, const LeaderLoss& loss) {
  const RaftState state = replica->raft().state();
  if (state.term != loss.term) return;
  replica->leader.is_reported = false;
  const bool is_joint = replica->With(
      [](SharedState& shared) { return !shared.members.lists().voters_outgoing.empty(); });
  if (!is_joint && transport->ConfirmLoss(loss, {state.last_log_term, state.last_log_index})) {
    replica->raft().forget_leader();
  }
}

template <typename Message>
void HandleCampaign(Replica<Message>* replica, uint64_t term) {
  const RaftState state = replica->raft().state();
  if (state.term == term && state.leader == 0) replica->raft().campaign();
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_ELECTIONS_H_
