#include "transport/transfers/snapshot_budget.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/algorithm/container.h"
#include "base/erase_if.h"

namespace hawser {
namespace {

// A place that is kept stays free until its sender asks again, so that must not happen too often.
constexpr int64_t kSenderPatienceNs = 2000 * kMs;
// A sender that still waits asks at least twice in this time.
constexpr int64_t kWaiterSilentNsMax = 600 * kMs;
constexpr size_t kWaitersMax = 4096;
// A thread is late if a snapshot has waited this long for its answer or its installation.
constexpr int64_t kLatePlaceNs = 2000 * kMs;

// Limits an announced size, so that sums cannot overflow.
uint64_t CountedBytes(const SnapshotClaim& claim) {
  if (claim.memory_bytes <= kSmallSnapshotBytesMax) return 0;
  return std::min(claim.memory_bytes, uint64_t{1} << 48);
}

int64_t DueNs(const SnapshotClaim& claim, int64_t now_ns) {
  return claim.can_wait ? now_ns + kSenderPatienceNs : now_ns;
}

bool IsSameTransfer(const SnapshotClaim& a, const SnapshotClaim& b) {
  return a.sender == b.sender && a.transfer == b.transfer;
}

template <typename Waiters>
void EraseSilent(Waiters* waiters, int64_t now_ns) {
  for (auto each = waiters->begin(); each != waiters->end();) {
    const bool has_gone = now_ns - each->second.asked_ns > kWaiterSilentNsMax;
    each = has_gone ? waiters->erase(each) : std::next(each);
  }
}

}  // namespace

SnapshotBudget::Place SnapshotBudget::Take(const SnapshotClaim& claim, const Place& replaced,
                                           int64_t now_ns) {
  EraseIf(&taken_, [](const Taken& each) { return each.place.expired(); });
  EraseSilent(&waiters_, now_ns);
  EraseSilent(&memory_waiters_, now_ns);
  const std::vector<Pool> pools = PoolsOf(claim);
  for (const Pool pool : pools) {
    if (!HasPlace(pool, claim, replaced, now_ns) || !HasMemory(pool, claim, replaced, now_ns)) {
      continue;
    }
    waiters_.erase(KeyOf(claim, pool));
    const auto kept = memory_waiters_.find(pool);
    if (kept != memory_waiters_.end() && IsSameTransfer(kept->second.claim, claim)) {
      memory_waiters_.erase(kept);
    }
    Place place = std::make_shared<Occupant>();
    taken_.push_back({place, pool, claim});
    return place;
  }
  for (const Pool pool : pools) Wait(pool, claim, HasPlace(pool, claim, replaced, now_ns), now_ns);
  return nullptr;
}

void SnapshotBudget::Wait(Pool pool, const SnapshotClaim& claim, bool lacks_only_memory,
                          int64_t now_ns) {
  const Waiter waiter = {DueNs(claim, now_ns), now_ns};
  const WaiterKey key = KeyOf(claim, pool);
  if (waiters_.size() < kWaitersMax || waiters_.count(key) != 0) {
    waiters_.try_emplace(key, waiter).first->second.asked_ns = now_ns;
  }
  const auto kept = memory_waiters_.find(pool);
  if (kept == memory_waiters_.end() || !Competes(kept->second.claim, claim, now_ns)) {
    if (lacks_only_memory) memory_waiters_[pool] = {waiter, claim};
  } else if (IsSameTransfer(kept->second.claim, claim)) {
    kept->second.asked_ns = now_ns;
  } else if (lacks_only_memory && !HasPlace(pool, kept->second.claim, nullptr, now_ns)) {
    kept->second = {waiter, claim};
  }
}

std::vector<SnapshotBudget::Pool> SnapshotBudget::PoolsOf(const SnapshotClaim& claim) {
  std::vector<Pool> pools;
  if (claim.is_small) pools.push_back(Pool::kSmall);
  if (claim.is_needed) pools.push_back(Pool::kNeeded);
  pools.push_back(Pool::kCommon);
  return pools;
}

SnapshotBudget::WaiterKey SnapshotBudget::KeyOf(const SnapshotClaim& claim, Pool pool) {
  return {claim.queue, pool, claim.sender, claim.can_wait ? 0 : claim.transfer};
}

bool SnapshotBudget::HasPlace(Pool pool, const SnapshotClaim& claim, const Place& replaced,
                              int64_t now_ns) const {
  auto used = static_cast<size_t>(absl::c_count_if(taken_, [&](const Taken& each) {
    return each.pool == pool && each.claim.queue == claim.queue && each.place.lock() != replaced;
  }));
  if (replaced == nullptr) {
    used += WaitersBefore(pool, claim, now_ns) + PlacesOf(KeyOf(claim, pool));
  }
  const size_t places = pool == Pool::kCommon ? places_ - places_ / 4 * 2 : places_ / 4;
  return used < std::max<size_t>(places / static_cast<size_t>(queues_), 1);
}

size_t SnapshotBudget::WaitersBefore(Pool pool, const SnapshotClaim& claim, int64_t now_ns) const {
  // The waiters before it can be waiting for the memory that is kept for it.
  const auto kept = memory_waiters_.find(pool);
  if (kept != memory_waiters_.end() && kept->second.due_ns <= now_ns &&
      IsSameTransfer(kept->second.claim, claim)) {
    return 0;
  }
  const WaiterKey own_key = KeyOf(claim, pool);
  const auto own = waiters_.find(own_key);
  const auto own_rank =
      std::make_tuple(PlacesOf(own_key),
                      own != waiters_.end() ? own->second.due_ns : DueNs(claim, now_ns), own_key);
  const auto comes_first = [&](const auto& entry) {
    const auto& [key, waiter] = entry;
    return waiter.due_ns <= now_ns && std::make_tuple(PlacesOf(key), waiter.due_ns, key) < own_rank;
  };
  return static_cast<size_t>(std::count_if(
      waiters_.lower_bound({claim.queue, pool, 0, 0}),
      waiters_.upper_bound({claim.queue, pool, UINT64_MAX, UINT64_MAX}), comes_first));
}

size_t SnapshotBudget::PlacesOf(const WaiterKey& key) const {
  return static_cast<size_t>(absl::c_count_if(
      taken_, [&key](const Taken& each) { return KeyOf(each.claim, each.pool) == key; }));
}

bool SnapshotBudget::HasMemory(Pool pool, const SnapshotClaim& claim, const Place& replaced,
                               int64_t now_ns) const {
  uint64_t used = 0;
  const auto kept = memory_waiters_.find(pool);
  if (replaced == nullptr && kept != memory_waiters_.end() && kept->second.due_ns <= now_ns &&
      !IsSameTransfer(kept->second.claim, claim)) {
    const SnapshotClaim& first = kept->second.claim;
    // Its sender's other snapshots would take its place, and so end its claim to the memory.
    if (KeyOf(first, pool) == KeyOf(claim, pool)) return false;
    if (Competes(first, claim, now_ns) && HasPlace(pool, first, /*replaced=*/nullptr, now_ns)) {
      used = CountedBytes(first);
    }
  }
  if (CountedBytes(claim) == 0) return true;
  for (const Taken& each : taken_) {
    if (each.pool == pool && each.place.lock() != replaced && Competes(each.claim, claim, now_ns)) {
      used += CountedBytes(each.claim);
    }
  }
  // A snapshot above the limit is received alone.
  return used == 0 || used + CountedBytes(claim) <= pool_bytes_;
}

bool SnapshotBudget::Competes(const SnapshotClaim& other, const SnapshotClaim& claim,
                              int64_t now_ns) const {
  return other.queue == claim.queue || absl::c_none_of(taken_, [&](const Taken& each) {
           const Place place = each.place.lock();
           return each.claim.queue == other.queue && place != nullptr &&
                  place->handed_ns <= now_ns - kLatePlaceNs;
         });
}

}  // namespace hawser
