#ifndef HAWSER_TRANSPORT_TRANSFERS_SNAPSHOT_BUDGET_H_
#define HAWSER_TRANSPORT_TRANSFERS_SNAPSHOT_BUDGET_H_

// SnapshotBudget decides which snapshots a node receives now.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <tuple>
#include <vector>

#include "base/clock.h"
#include "transport/types.h"

namespace hawser {

// A snapshot of at most this size is small, and its memory does not count.
inline constexpr uint64_t kSmallSnapshotBytesMax = 1 << 20;

// Returns true if `bytes`, which is 0 if unknown, is the size of a small snapshot.
inline bool IsSmallSnapshot(uint64_t bytes) {
  return bytes != 0 && bytes <= kSmallSnapshotBytesMax;
}

// What a snapshot asks of its receiver.
struct SnapshotClaim {
  NodeId sender = 0;
  uint64_t transfer = 0;
  int queue = 0;  // The thread that will install it.
  uint64_t memory_bytes = 0;
  bool is_small = false;
  bool is_needed = false;  // Its group has no quorum without it.
  bool can_wait = false;   // False if its sender gives up after some time.
};

// Divides the places and the memory for snapshots among all senders.
//
// A quarter of the places is kept for needed snapshots, and a quarter for small ones, so that
// neither waits behind a rebalancing. Each queue has its own part of the places of each pool, and
// the memory of a queue whose thread is late does not count against the others, so a thread that
// hangs blocks no other one. A sender must leave as many places free as it has, so that a slow one
// blocks no other sender.
//
// A snapshot without a place waits at its sender, which asks again. The sender that has just freed
// a place asks first, so places are kept for the senders that have been refused for some time.
// Memory is kept for one such snapshot at a time, which smaller ones would otherwise overtake.
//
// Each TransferTable has one instance. Performs no I/O and reads no clock.
class SnapshotBudget {
 public:
  struct Occupant {
    int64_t handed_ns = kNever;  // Since when the snapshot waits for its thread, if it does.
  };
  // A place is taken for as long as a copy of it exists.
  using Place = std::shared_ptr<Occupant>;

  // `memory_bytes` is for all snapshots. The needed ones have half of it.
  SnapshotBudget(size_t places, uint64_t memory_bytes, int queues)
      : places_(places), pool_bytes_(memory_bytes / 2), queues_(queues) {}

  // Returns a place, or null if the snapshot must wait. `replaced` is null, or the place of the
  // snapshot that this one ends.
  Place Take(const SnapshotClaim& claim, const Place& replaced, int64_t now_ns);

 private:
  enum class Pool : uint8_t { kNeeded, kSmall, kCommon };

  struct Taken {
    std::weak_ptr<Occupant> place;
    Pool pool;
    SnapshotClaim claim;
  };
  // Ends with the sender, and with the transfer if that cannot wait.
  using WaiterKey = std::tuple<int, Pool, NodeId, uint64_t>;
  struct Waiter {
    int64_t due_ns = 0;  // From this time on, a place or memory is kept.
    int64_t asked_ns = 0;
  };
  struct MemoryWaiter : Waiter {
    SnapshotClaim claim;
  };

  static std::vector<Pool> PoolsOf(const SnapshotClaim& claim);
  static WaiterKey KeyOf(const SnapshotClaim& claim, Pool pool);
  bool HasPlace(Pool pool, const SnapshotClaim& claim, const Place& replaced, int64_t now_ns) const;
  // Returns how many waiters come before `claim`.
  size_t WaitersBefore(Pool pool, const SnapshotClaim& claim, int64_t now_ns) const;
  // Returns how many places count against a waiter.
  size_t PlacesOf(const WaiterKey& key) const;
  bool HasMemory(Pool pool, const SnapshotClaim& claim, const Place& replaced,
                 int64_t now_ns) const;
  // Returns true if the memory of `other` counts against `claim`.
  bool Competes(const SnapshotClaim& other, const SnapshotClaim& claim, int64_t now_ns) const;
  void Wait(Pool pool, const SnapshotClaim& claim, bool lacks_only_memory, int64_t now_ns);

  size_t places_;
  uint64_t pool_bytes_;
  int queues_;
  std::vector<Taken> taken_;
  std::map<WaiterKey, Waiter> waiters_;
  std::map<Pool, MemoryWaiter> memory_waiters_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_SNAPSHOT_BUDGET_H_
