#include "transport/link/rdma/lock_budget.h"

#include <algorithm>

namespace hawser {

uint64_t LockBudget::BytesPerSlot() const {
  // The queues of a card are locked memory, too. This is an estimate of their share.
  constexpr uint64_t kQueueBytesPerSlot = 512;
  // See RdmaLinkOptions for the spare slots and the send slots.
  return slot_bytes_ + slot_bytes_ / 8 + slot_bytes_ / 4 + kQueueBytesPerSlot;
}

uint64_t LockBudget::LinksMissing(size_t peers) const {
  return peers - std::min(peers, links_.load(std::memory_order_relaxed));
}

uint64_t LockBudget::LinksExpected() const {
  return LinksMissing(std::max(peers_.load(std::memory_order_relaxed), kPeersMin));
}

uint32_t LockBudget::SlotsOfNextLink() const {
  const uint64_t left = verbs_->LockableBytes() / BytesPerSlot();
  const uint64_t missing = LinksMissing(peers_.load(std::memory_order_relaxed));
  const uint64_t share = left / std::max<uint64_t>(missing, 1);
  const uint64_t kept = kSlotsMin * (std::max<uint64_t>(LinksExpected(), 1) - 1);
  const uint64_t slots = std::min(share, left - std::min(left, kept));
  if (slots >= slots_) return slots_;
  return std::max(static_cast<uint32_t>(slots / 8 * 8), kSlotsMin);
}

bool LockBudget::HasRoomFor(uint64_t bytes) const {
  return verbs_->LockableBytes() >= bytes + LinksExpected() * kSlotsMin * BytesPerSlot();
}

}  // namespace hawser
