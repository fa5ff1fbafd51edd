#include "adapters/raft_network/core/arrivals.h"

#include <algorithm>

#include "transport/memory/message_pool.h"
#include "transport/memory/receive_memory.h"

namespace hawser::raft_network_internal {

Lease CopyToBlock(MessageView* view) {
  const size_t struct_bytes = StructBytes(*view);
  ReceiveBlock* const block = ReceiveBlock::Make(struct_bytes + PayloadBytes(*view));
  if (block != nullptr) CopyContent(block->data(), block->data() + struct_bytes, view);
  return Lease(block);
}

size_t Arrivals::MoveTo(Replica* replica, Arrivals* other) {
  for (indexed_ = std::max(indexed_, next_); indexed_ < arrivals_.size(); ++indexed_) {
    positions_[arrivals_[indexed_].to].push_back(static_cast<uint32_t>(indexed_));
  }
  const auto found = positions_.extract(replica);
  if (found.empty()) return 0;
  const size_t before = other->size();
  for (const uint32_t position : found.mapped()) {
    if (position < next_) continue;
    Arrival& arrival = arrivals_[position];
    Parcel& parcel = ParcelOf(arrival);
    if (arrival.head.record == nullptr) {
      other->AddParcel(std::move(parcel));
    } else {
      other->AddParcel(parcel.from, /*of_group=*/0, MessageView(), parcel.lease.Share());
    }
    other->Add(replica, arrival.head);
    arrival.has_moved = true;
  }
  return other->size() - before;
}

void Arrivals::Clear() {
  constexpr size_t kKeptPlaces = 32768;
  arrivals_.clear();
  parcels_.clear();
  kept_.clear();
  if (arrivals_.capacity() > kKeptPlaces) {
    arrivals_.shrink_to_fit();
    parcels_.shrink_to_fit();
  }
  if (indexed_ != 0) positions_ = decltype(positions_)();
  next_ = indexed_ = 0;
}

}  // namespace hawser::raft_network_internal
