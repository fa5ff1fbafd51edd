#include "codec/slot_table.h"

#include <gtest/gtest.h>

#include <random>
#include <utility>
#include <vector>

namespace hawser {
namespace {

// The slots and the index of an encoder.
struct Groups {
  void Add(uint64_t group) {
    ASSERT_EQ(index.Find(group), GroupIndex::kNotFound);
    index.Add(group, slots.size());
    slots.Open(group);
  }

  SlotTable slots;
  GroupIndex index{&slots};
};

void ExpectEachFound(const std::vector<uint64_t>& numbers) {
  Groups groups;
  for (const uint64_t group : numbers) groups.Add(group);
  for (uint32_t slot = 0; slot < numbers.size(); ++slot) {
    ASSERT_EQ(groups.index.Find(numbers[slot]), slot) << "group " << numbers[slot];
  }
}

TEST(GroupIndexTest, EmptyIndexFindsNothing) {
  Groups groups;
  EXPECT_EQ(groups.index.Find(0), GroupIndex::kNotFound);
  EXPECT_EQ(groups.index.Find(7), GroupIndex::kNotFound);
}

TEST(GroupIndexTest, MaximumNumberOfGroupsIsFound) {
  std::vector<uint64_t> numbers(kSlotsMax);
  for (uint64_t i = 0; i < kSlotsMax; ++i) numbers[i] = i;
  ExpectEachFound(numbers);
}

TEST(GroupIndexTest, GroupsWithEqualLowBitsAreFound) {
  std::vector<uint64_t> numbers(5000);
  for (unsigned shift : {16, 32, 48}) {
    for (uint64_t i = 0; i < numbers.size(); ++i) numbers[i] = i << shift | 5;
    ExpectEachFound(numbers);
  }
}

TEST(GroupIndexTest, ReassignedSlotsAreFoundUnderTheirNewGroups) {
  // Three quarters of the cells are used, so many groups are not in their first cell.
  std::vector<uint64_t> numbers(48);
  std::mt19937_64 random(1);
  Groups groups;
  for (uint64_t& group : numbers) groups.Add(group = random());
  for (int round = 0; round < 2000; ++round) {
    const auto changed = static_cast<uint32_t>(random() % numbers.size());
    const uint64_t gone = std::exchange(numbers[changed], random());
    groups.index.Reassign(changed, numbers[changed]);
    groups.slots.Reopen(changed, numbers[changed]);
    ASSERT_EQ(groups.index.Find(gone), GroupIndex::kNotFound);
    for (uint32_t slot = 0; slot < numbers.size(); ++slot) {
      ASSERT_EQ(groups.index.Find(numbers[slot]), slot);
    }
  }
}

TEST(GroupIndexTest, ClearRemovesAllGroups) {
  Groups groups;
  for (uint64_t group = 0; group < 100; ++group) groups.Add(group);
  groups.slots.Clear();
  groups.index.Clear();
  EXPECT_EQ(groups.index.Find(50), GroupIndex::kNotFound);
  groups.Add(50);
  EXPECT_EQ(groups.index.Find(50), 0u);
}

}  // namespace
}  // namespace hawser
