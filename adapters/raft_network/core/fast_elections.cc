#include "adapters/raft_network/core/fast_elections.h"

#include "absl/base/attributes.h"

namespace hawser::raft_network_internal {

ABSL_ATTRIBUTE_NOINLINE void LookForLeader(const Context& context, Replica* replica, NodeId node,
                                           const MessageView& message) {
  WatchedLeader& leader = replica->leader();
  if (leader.is_reported && message.term <= leader.term) return;
  const RaftState state = replica->callbacks().state();
  if (state.term > leader.term) leader = {state.term, /*is_reported=*/false};
  const bool leads = state.leader == replica->id();
  const bool is_from_leader = state.leader == message.from && state.term == message.term;
  if (leader.is_reported || state.leader == 0 || !(leads || is_from_leader)) return;
  leader.is_reported = true;
  context.node->ReportLeader(replica->group(), leads ? context.options.node_id : node, state.term);
}

void HandleLoss(const Context& context, Replica* replica, const LeaderLoss& loss) {
  const RaftState state = replica->callbacks().state();
  if (state.term != loss.term) return;
  replica->leader().is_reported = false;
  const bool is_joint = replica->WithMembers(
      [](MemberState& members) { return !members.membership.lists().voters_outgoing.empty(); });
  if (!is_joint && context.node->ConfirmLoss(loss, {state.last_log_term, state.last_log_index})) {
    replica->callbacks().forget_leader();
  }
}

void HandleCampaign(Replica* replica, uint64_t term) {
  const RaftState state = replica->callbacks().state();
  if (state.term == term && state.leader == 0) replica->callbacks().campaign();
}

}  // namespace hawser::raft_network_internal
