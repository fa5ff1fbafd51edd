#ifndef HAWSER_TRANSPORT_LINK_RDMA_LOCK_BUDGET_H_
#define HAWSER_TRANSPORT_LINK_RDMA_LOCK_BUDGET_H_

// LockBudget divides the memory that a process may lock among the RDMA links of a node.

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "transport/link/rdma/verbs.h"
#include "transport/options.h"

namespace hawser {

// Decides how large a link is made, and whether memory that only saves copies is registered.
//
// A link keeps its size, so memory must be left for later links: the peers without a link get equal
// shares, and there is always room for the smallest links to kPeersMin peers.
//
// Each RdmaConnector owns one instance. Thread-safe.
class LockBudget {
 public:
  // The receive slots of the smallest link.
  static constexpr uint32_t kSlotsMin = 64;
  // The peers of a member of a cluster of seven, which may be added one after the other.
  static constexpr size_t kPeersMin = 6;

  LockBudget(const Options& options, Verbs* verbs)
      : slot_bytes_(options.rdma_slot_bytes), slots_(options.rdma_receive_slots), verbs_(verbs) {}
  LockBudget(const LockBudget&) = delete;
  LockBudget& operator=(const LockBudget&) = delete;

  void set_peers(size_t peers) { peers_.store(peers, std::memory_order_relaxed); }
  // Sets the number of links whose memory is registered.
  void set_links(size_t links) { links_.store(links, std::memory_order_relaxed); }

  // Returns the number of receive slots for the next link, from kSlotsMin to rdma_receive_slots.
  uint32_t SlotsOfNextLink() const;
  // Returns true if `bytes` bytes can be registered without taking the memory that links need.
  bool HasRoomFor(uint64_t bytes) const;

 private:
  // Returns how much memory a link locks for each receive slot.
  uint64_t BytesPerSlot() const;
  // Returns the number of links that `peers` peers still need.
  uint64_t LinksMissing(size_t peers) const;
  // Returns the number of links for which room is kept.
  uint64_t LinksExpected() const;

  const uint32_t slot_bytes_;
  const uint32_t slots_;
  Verbs* const verbs_;
  std::atomic<size_t> peers_{0};
  std::atomic<size_t> links_{0};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_LOCK_BUDGET_H_
