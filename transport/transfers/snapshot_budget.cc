#include "transport/transfers/snapshot_budget.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/algorithm/container.h"
#include "base/clock.h"
#include "base/erase_if.h"

namespace hawser {
namespace {

// A place that is kept stays free until its sender asks again, so that must not happen too often.
constexpr int64_t kSenderPatienceNs = 2000 * kMs;
// A sender that still waits asks at least twice in this time.
constexpr int64_t kWaiterSilentNsMax = 600 * kMs;
constexpr size_t kWaitersMax = 4096;

// Limits an announced size, so that sums cannot overflow.
uint64_t CountedBytes(const SnapshotClaim& claim) {
  if (claim.memory_bytes <= kSmallSnapshotBytesMax) return 0;
  return std::min(claim.memory_bytes, uint64_t{1} << 48);
}

int64_t DueNs(const SnapshotClaim& claim, int64_t now_ns) {
  return claim.can_wait ? now_ns + kSenderPatienceNs : now_ns;
}

}  // namespace

SnapshotBudget::Place SnapshotBudget::Take(const SnapshotClaim& claim, const Place& replaced,
                                           int64_t now_ns) {
  Prune(now_ns);
  const std::vector<Pool> pools = PoolsOf(claim);
  for (const Pool pool : pools) {
    Use use = TakenIn(pool, claim.queue, replaced);
    if (replaced == nullptr) {
      AddWaiters(pool, claim, now_ns, &use);
      use.places += PlacesOf(KeyOf(claim, pool));
    }
    if (!HasRoom(pool, use, claim)) continue;
    for (const Pool each : pools) waiters_.erase(KeyOf(claim, each));
    Place place = std::make_shared<char>();
    taken_.push_back({place, pool, claim});
    return place;
  }
  for (const Pool pool : pools) {
    const WaiterKey key = KeyOf(claim, pool);
    if (waiters_.size() >= kWaitersMax && waiters_.count(key) == 0) continue;
    Waiter& waiter = waiters_.try_emplace(key, Waiter{DueNs(claim, now_ns)}).first->second;
    waiter.asked_ns = now_ns;
    waiter.memory_bytes = CountedBytes(claim);
  }
  return nullptr;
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

void SnapshotBudget::Prune(int64_t now_ns) {
  EraseIf(&taken_, [](const Taken& each) { return each.place.expired(); });
  for (auto each = waiters_.begin(); each != waiters_.end();) {
    const bool has_gone = now_ns - each->second.asked_ns > kWaiterSilentNsMax;
    each = has_gone ? waiters_.erase(each) : std::next(each);
  }
}

SnapshotBudget::Use SnapshotBudget::TakenIn(Pool pool, int queue, const Place& except) const {
  Use use;
  for (const Taken& each : taken_) {
    if (each.pool != pool || each.place.lock() == except) continue;
    use.bytes += CountedBytes(each.claim);
    if (each.claim.queue != queue) continue;
    use.queue_bytes += CountedBytes(each.claim);
    ++use.places;
  }
  return use;
}

void SnapshotBudget::AddWaiters(Pool pool, const SnapshotClaim& claim, int64_t now_ns,
                                Use* use) const {
  const WaiterKey own_key = KeyOf(claim, pool);
  const auto own = waiters_.find(own_key);
  const auto own_rank =
      std::make_tuple(PlacesOf(own_key),
                      own != waiters_.end() ? own->second.due_ns : DueNs(claim, now_ns), own_key);
  const auto end = waiters_.upper_bound({claim.queue, pool, UINT64_MAX, UINT64_MAX});
  for (auto each = waiters_.lower_bound({claim.queue, pool, 0, 0}); each != end; ++each) {
    const auto& [key, waiter] = *each;
    if (waiter.due_ns > now_ns || std::make_tuple(PlacesOf(key), waiter.due_ns, key) >= own_rank) {
      continue;
    }
    ++use->places;
    use->queue_bytes += waiter.memory_bytes;
    use->bytes += waiter.memory_bytes;
  }
}

size_t SnapshotBudget::PlacesOf(const WaiterKey& key) const {
  return static_cast<size_t>(absl::c_count_if(
      taken_, [&key](const Taken& each) { return KeyOf(each.claim, each.pool) == key; }));
}

bool SnapshotBudget::HasRoom(Pool pool, const Use& use, const SnapshotClaim& claim) const {
  const size_t places = pool == Pool::kCommon ? places_ - places_ / 4 * 2 : places_ / 4;
  if (use.places >= std::max<size_t>(places / static_cast<size_t>(queues_), 1)) return false;
  const uint64_t bytes = CountedBytes(claim);
  // A snapshot above a limit is received alone.
  const auto fits = [bytes](uint64_t used, uint64_t limit) {
    return bytes == 0 || used == 0 || used + bytes <= limit;
  };
  return fits(use.bytes, pool_bytes_) &&
         fits(use.queue_bytes, queues_ > 1 ? pool_bytes_ / 2 : pool_bytes_);
}

}  // namespace hawser
