// The methods of Node for the members and the leaders of groups.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "transport/elections/local_voter.h"
#include "transport/node/node.h"
#include "transport/wire/clean_text.h"

namespace hawser {

absl::Status Node::SetMembers(GroupId group, std::vector<GroupMember> members) {
  std::sort(members.begin(), members.end(),
            [](const GroupMember& a, const GroupMember& b) { return a.node < b.node; });
  NodeId previous = 0;
  for (GroupMember& member : members) {
    if (member.node == 0) {
      return absl::InvalidArgumentError("node 0 cannot be a member: ids start at 1");
    }
    if (member.node == std::exchange(previous, member.node)) {
      return absl::InvalidArgumentError(
          absl::StrCat("node ", member.node, " is twice among the members of group ", group));
    }
    member.name = CleanText(member.name);
  }
  const bool posted =
      loop_.Post([this, group, members = std::move(members)] { core_.SetMembers(group, members); });
  return posted ? absl::OkStatus() : absl::FailedPreconditionError("the transport has stopped");
}

bool Node::ConfirmLoss(const LeaderLoss& loss, const VoterState& state) {
  loop_.Post([this, loss, state] { core_.elections()->ConfirmLoss(loss, state); });
  return LocalVoter::LeaseLeftNs(options_, loss.evidence, state) == 0;
}

void Node::ReportLeader(GroupId group, NodeId leader, uint64_t term) {
  loop_.Post([this, group, leader, term] { core_.elections()->ReportLeader(group, leader, term); });
}

void Node::Resign() {
  loop_.Post([this] { core_.Resign(); });
}

}  // namespace hawser
