#include "admin/server/raft_view.h"

#include <map>

#include "absl/algorithm/container.h"
#include "admin/diagnosis/members.h"
#include "transport/wire/clean_text.h"

namespace hawser::admin {
namespace {

void ReplaceMembers(const RaftView& view, StreamList* list) {
  std::map<NodeId, const RaftView::Member*> ordered;
  for (const RaftView::Member& each : view.members) ordered.emplace(each.member.node, &each);
  Node* const node = list->mutable_node();
  node->clear_members();
  node->clear_voter_sets();
  VoterSet voters;
  for (const auto& [id, each] : ordered) {
    ListedMember* const listed = node->add_members();
    listed->set_node(id);
    listed->set_name(CleanText(each->member.name));
    listed->set_votes(each->member.votes);
    if (listed->votes()) voters.add_voters(id);
    // Entries take a link for as long as it is up, even if it is silent.
    const Stream* const stream = StreamTo(*list, id);
    if (id == node->node() || (stream != nullptr && stream->state() == "up")) continue;
    listed->set_stock(static_cast<ListedMember::Stock>(each->contact));
  }
  if (!voters.voters().empty()) *node->add_voter_sets() = voters;
}

}  // namespace

void ApplyRaftView(const RaftView& view, StreamList* list) {
  Node* const node = list->mutable_node();
  node->set_alarm(CleanText(view.alarm));
  if (node->replicas() > 1) return;
  if (!view.members.empty()) ReplaceMembers(view, list);
  const bool deposed = node->leads() && view.role == RaftRole::kFollower;
  if (view.role != RaftRole::kUnknown) node->set_leads(view.role == RaftRole::kLeader);
  // The appends of a later term can take the stock transport.
  const bool uses_stock = absl::c_any_of(node->members(), [node](const ListedMember& member) {
    return MayUseStock(*node, member.node());
  });
  const bool knows_other = !node->leaders().empty() && node->leaders(0).node() != node->node();
  if (view.role == RaftRole::kLeader && knows_other && uses_stock) node->clear_leaders();
  for (Stream& stream : *list->mutable_streams()) {
    if (!deposed && !MayUseStock(*node, stream.node())) continue;
    stream.mutable_delay()->Clear();
    stream.mutable_behind()->Clear();
    stream.mutable_behind()->set_unknown(true);
  }
}

}  // namespace hawser::admin
