#include "admin/diagnosis/surroundings.h"

#include <algorithm>
#include <tuple>

#include "absl/algorithm/container.h"
#include "absl/hash/hash.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/reports.h"
#include "admin/diagnosis/verdict.h"

namespace hawser::admin {
namespace {

bool HasResponses(const Traffic& traffic) {
  return absl::c_any_of(traffic.kinds(),
                        [](const MessageKind& kind) { return kind.type() == "MsgAppResp"; });
}

void AddStream(const Stream& stream, Surroundings::Other* other) {
  other->responds = Responds(stream);
  other->incarnation = stream.incarnation();
  other->confirms = HasResponses(stream.received());
  other->gets_installation = stream.behind().gets_snapshot();
  const std::tuple epochs(stream.incarnation(), stream.send_epoch(), stream.receive_epoch());
  other->epochs = absl::Hash<std::tuple<uint64_t, uint32_t, uint32_t>>()(epochs);
}

// `stream` can be nullptr.
bool Judges(const Member& member, const Stream* stream) {
  if (member.report().replicas() > 0) return true;
  // The first report of a peer takes some seconds.
  return stream != nullptr && stream->state_age_ms() < kReportDelayMs;
}

}  // namespace

Surroundings::Surroundings(const StreamList& list, const Cluster& cluster)
    : self_(list.node().node()) {
  for (const ListedMember& member : list.node().members()) {
    nodes_[member.node()].name = member.name();
    uses_stock_ = uses_stock_ || member.stock() != ListedMember::STOCK_UNUSED;
  }
  // All members have the same Raft, but one that is migrating can respond over its stock transport.
  const bool all_confirm = !uses_stock_ && absl::c_any_of(list.streams(), [](const Stream& stream) {
    return HasResponses(stream.received()) || HasResponses(stream.sent());
  });
  for (const Stream& stream : list.streams()) {
    AddStream(stream, &nodes_[stream.node()]);
    if (all_confirm) nodes_[stream.node()].confirms = true;
  }
  for (const Member& member : cluster.members()) {
    if (member.node() == self_) continue;
    if (member.state() != kMemberDown) AddViews(member);
    Other& other = nodes_[member.node()];
    other.is_absent =
        !other.responds && (member.state() == kMemberDown || member.state() == kMemberDrained);
    other.judges = !other.is_absent && Judges(member, StreamTo(list, member.node()));
  }
  nodes_[self_].responds = true;
  for (const Transfer& transfer : list.node().transfers()) {
    if (transfer.call() == 0 || transfer.name() != "snapshot") continue;
    snapshots_[{transfer.node(), transfer.group()}] = transfer;
    nodes_[transfer.node()].gets_installation = false;
  }
}

void Surroundings::AddViews(const Member& member) {
  ++others_;
  for (const GroupView& view : member.report().views()) {
    Views& views = views_[view.group()];
    ++views.count;
    if (view.leader() == member.node()) {
      views.led_term = std::max({views.led_term, view.term(), uint64_t{1}});
    }
  }
}

bool Surroundings::NobodyLeads(GroupId group) const {
  const auto found = views_.find(group);
  return found != views_.end() && found->second.count == others_ && found->second.led_term == 0;
}

uint64_t Surroundings::TermLedElsewhere(GroupId group) const {
  const auto found = views_.find(group);
  return found == views_.end() ? 0 : found->second.led_term;
}

const Surroundings::Other& Surroundings::Of(NodeId node) const {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? unknown_ : found->second;
}

std::string Surroundings::NameOf(NodeId node) const { return NameOrId(Of(node).name, node); }

const Transfer* Surroundings::SnapshotTo(NodeId node, GroupId group) const {
  const auto found = snapshots_.find(std::pair(node, group));
  return found == snapshots_.end() ? nullptr : &found->second;
}

}  // namespace hawser::admin
