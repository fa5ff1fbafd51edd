#include "adapters/raft_network/core/receiver.h"

#include <memory>
#include <utility>

#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/memory/receive_memory.h"

namespace hawser::raft_network_internal {
namespace {

// A message of this size has a block of its own, or fills most of its buffer.
constexpr size_t kAdoptedBytesMin = 256 << 10;
// Heartbeats and responses up to this size are kept even if their group has used up its memory.
constexpr size_t kUnchargedBytesMax = 256;

// Keeps a buffer from counting as a lease of its peer.
class NoAccount final : public ReceiveAccount {
 public:
  void Charge(uint64_t) override {}
  void Uncharge(uint64_t) override {}
};

void ReportNodes(Replica* replica, const std::set<NodeId>& nodes) {
  const int thread = replica->thread();
  for (const uint64_t id : replica->ReplicasOn(nodes)) {
    if (replica->thread() == thread) replica->callbacks().report_unreachable(id);
  }
}

}  // namespace

void Receiver::OnBundle(NodeId from, absl::Span<const BundledHead> records, const Lease& lease) {
  const std::vector<const BundledHead*> refused = inboxes_->PutBundle(from, records, lease);
  if (refused.empty()) return;
  BundleReader reader;
  for (const BundledHead* const head : refused) {
    if (!reader.ReadBody(*head)) return context_->node->ReportMalformedRecord(from);
    MessageView view = reader.message();
    Lease none;
    if (view.entries.empty() && view.context.data() == nullptr && view.unknown_fields.empty()) {
      view.entries = {};
      view.unknown_fields = {};
      inboxes_->Put(from, head->group, view, &none);
    } else {
      PutCharged(from, head->group, view, &none);
    }
  }
}

void Receiver::PutCharged(NodeId from, GroupId group, const MessageView& view, Lease* lease) {
  const size_t bytes = StructBytes(view) + PayloadBytes(view);
  const bool adopts = bytes >= kAdoptedBytesMin;
  const size_t held_bytes = adopts ? lease->held_bytes() + StructBytes(view) : bytes;
  MemoryCharge charge = context_->node->Charge(from, group, sizeof(Parcel) + held_bytes);
  if (charge == nullptr && bytes <= kUnchargedBytesMax && !IsRequest(view.type) &&
      LaneOfType(view.type) == Lane::kUrgent) {
    charge = std::make_shared<char>();
  }
  if (charge == nullptr) return context_->warnings.OfMemory(group, view.from);
  if (adopts) {
    lease->buffer()->ChargeTo(std::make_shared<NoAccount>());
    inboxes_->Put(from, group, view, lease, std::move(charge));
    return;
  }
  MessageView copy = view;
  Lease block = CopyToBlock(&copy);
  if (block.empty()) return context_->warnings.OfMemory(group, view.from);
  inboxes_->Put(from, group, copy, &block, std::move(charge));
}

void Receiver::OnUnreachable(NodeId node, const LossReport& report) {
  for (const GroupLoss& loss : report.groups) {
    if (const SharedReplica replica = inboxes_->Find(loss.group)) {
      inboxes_->Post(replica.get(), [node, to = replica.get()] { ReportNodes(to, {node}); });
    }
  }
  for (int thread = 0; report.groups.empty() && thread < inboxes_->threads(); ++thread) {
    {
      MutexLock lock(&mu_);
      lost_[thread].insert(node);
    }
    inboxes_->PostToThread(thread, [this, thread] { ReportLost(thread); });
  }
}

// The first call handles all nodes that were lost together, in one pass over the groups.
void Receiver::ReportLost(int thread) {
  std::set<NodeId> nodes;
  {
    MutexLock lock(&mu_);
    nodes.swap(lost_[thread]);
  }
  if (nodes.empty()) return;
  for (const SharedReplica& replica : inboxes_->ReplicasOf(thread)) {
    if (replica->thread() == thread) ReportNodes(replica.get(), nodes);
  }
}

}  // namespace hawser::raft_network_internal
