// Tests which snapshots SnapshotBudget admits.

#include "transport/transfers/snapshot_budget.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <list>
#include <random>
#include <utility>
#include <vector>

namespace hawser {
namespace {

SnapshotClaim ClaimOf(NodeId sender, int queue, uint64_t memory_bytes = 0) {
  SnapshotClaim claim;
  claim.sender = sender;
  claim.queue = queue;
  claim.memory_bytes = memory_bytes;
  claim.can_wait = true;
  return claim;
}

TEST(SnapshotBudgetTest, LateQueuesLeavePlacesAndMemoryForAnother) {
  SnapshotBudget budget(/*places=*/16, /*memory_bytes=*/128 << 20, /*queues=*/4);
  std::vector<SnapshotBudget::Place> kept;
  for (int i = 0; i < 100; ++i) {
    const SnapshotClaim claim = i % 3 == 0 ? ClaimOf(i, 0, 30 << 20) : ClaimOf(i, i % 3);
    if (auto place = budget.Take(claim, nullptr, 0)) kept.push_back(std::move(place));
  }
  EXPECT_EQ(kept.size(), 2u + 2 + 2);
  for (const SnapshotBudget::Place& place : kept) place->handed_ns = 0;
  EXPECT_EQ(budget.Take(ClaimOf(2, 3, 30 << 20), nullptr, 1000 * kMs), nullptr);
  EXPECT_NE(budget.Take(ClaimOf(2, 3, 30 << 20), nullptr, 2000 * kMs), nullptr);
}

TEST(SnapshotBudgetTest, SnapshotTakesThePlaceOfTheOneThatItEnds) {
  SnapshotBudget budget(/*places=*/4, /*memory_bytes=*/128 << 20, /*queues=*/2);
  const SnapshotBudget::Place place = budget.Take(ClaimOf(2, 0), nullptr, 0);
  EXPECT_EQ(budget.Take(ClaimOf(3, 0), nullptr, 0), nullptr);
  EXPECT_NE(budget.Take(ClaimOf(4, 0), place, 0), nullptr);
}

TEST(SnapshotBudgetTest, SenderThatCannotWaitComesFirstAndInOrder) {
  SnapshotBudget budget(/*places=*/4, /*memory_bytes=*/128 << 20, /*queues=*/2);
  SnapshotBudget::Place place = budget.Take(ClaimOf(2, 0), nullptr, 0);
  SnapshotClaim older = ClaimOf(3, 0);
  older.can_wait = false;
  SnapshotClaim newer = older;
  newer.transfer = 1;
  EXPECT_EQ(budget.Take(older, nullptr, 1), nullptr);
  place = nullptr;
  EXPECT_EQ(budget.Take(ClaimOf(2, 0), nullptr, 2), nullptr);
  EXPECT_EQ(budget.Take(newer, nullptr, 3), nullptr);
  EXPECT_NE(budget.Take(older, nullptr, 4), nullptr);
  // A sender that no longer asks keeps no place.
  EXPECT_NE(budget.Take(ClaimOf(2, 0), nullptr, 1000 * kMs), nullptr);
}

TEST(SnapshotBudgetTest, NoMemoryIsKeptForASnapshotThatHasNoPlace) {
  SnapshotBudget budget(/*places=*/16, /*memory_bytes=*/64 << 20, /*queues=*/4);
  SnapshotBudget::Place memory = budget.Take(ClaimOf(2, 1, 20 << 20), nullptr, 0);
  SnapshotClaim large = ClaimOf(3, 0, 31 << 20);
  large.transfer = 1;
  ASSERT_EQ(budget.Take(large, nullptr, 0), nullptr);
  const SnapshotBudget::Place file = budget.Take(ClaimOf(3, 0), nullptr, 0);
  ASSERT_NE(file, nullptr);
  memory = nullptr;
  for (int64_t ms = 100; ms < 3000; ms += 100) {
    ASSERT_EQ(budget.Take(large, nullptr, ms * kMs), nullptr);
  }
  EXPECT_NE(budget.Take(ClaimOf(4, 2, 2 << 20), nullptr, 3000 * kMs), nullptr);
}

TEST(SnapshotBudgetTest, SnapshotThatWaitsForMemoryDoesNotLoseItsPlaceToItsSendersFiles) {
  SnapshotBudget budget(/*places=*/16, /*memory_bytes=*/64 << 20, /*queues=*/4);
  SnapshotBudget::Place memory = budget.Take(ClaimOf(2, 1, 20 << 20), nullptr, 0);
  SnapshotClaim large = ClaimOf(3, 0, 31 << 20);
  large.transfer = 1;
  for (int64_t ms = 0; ms < 3000; ms += 100) {
    ASSERT_EQ(budget.Take(large, nullptr, ms * kMs), nullptr);
  }
  EXPECT_EQ(budget.Take(ClaimOf(3, 0), nullptr, 3000 * kMs), nullptr);
  memory = nullptr;
  EXPECT_EQ(budget.Take(ClaimOf(2, 1, 20 << 20), nullptr, 3000 * kMs), nullptr);
  EXPECT_NE(budget.Take(large, nullptr, 3000 * kMs), nullptr);
}

// Returns how many of 60 random snapshots find no place in ten minutes. All ask ten times a second.
size_t CountStarved(uint32_t seed) {
  struct Snapshot {
    SnapshotClaim claim;
    int64_t left_ns = 0;  // How much longer it needs its place.
    SnapshotBudget::Place place = nullptr;
  };
  std::mt19937 random(seed);
  const int queues = 1 << (seed % 4);
  const NodeId senders = 1 + random() % 20;
  SnapshotBudget budget(/*places=*/16, /*memory_bytes=*/64 << 20, queues);
  std::list<Snapshot> snapshots;
  for (uint64_t transfer = 1; transfer <= 60; ++transfer) {
    SnapshotClaim claim = ClaimOf(random() % senders, static_cast<int>(random() % queues));
    claim.transfer = transfer;
    claim.memory_bytes = random() % 4 == 0 ? 0 : random() % (40 << 20);
    claim.is_needed = random() % 4 == 0;
    claim.can_wait = claim.sender != 1;
    snapshots.push_back({claim, static_cast<int64_t>(random() % 4000) * kMs});
  }
  for (int64_t now_ns = 0; now_ns < 600000 * kMs && !snapshots.empty(); now_ns += 100 * kMs) {
    snapshots.remove_if([&](Snapshot& each) {
      if (each.place != nullptr) return (each.left_ns -= 100 * kMs) < 0;
      each.place = budget.Take(each.claim, nullptr, now_ns);
      if (each.place != nullptr && random() % 2 == 0) each.place->handed_ns = now_ns;
      return false;
    });
  }
  return snapshots.size();
}

TEST(SnapshotBudgetTest, EverySnapshotOfARandomRebalancingGetsAPlace) {
  for (uint32_t seed = 0; seed < 24; ++seed) EXPECT_EQ(CountStarved(seed), 0u) << seed;
}

}  // namespace
}  // namespace hawser
