// Tests that GroupLoad finds the busiest groups among many, and invents none.

#include "transport/stream/group_load.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <vector>

namespace hawser {
namespace {

// Sends `messages` single messages of 10 bytes from the groups first, ..., first + groups - 1.
void TakeTurns(GroupId first, uint64_t groups, uint64_t messages, GroupLoad* load) {
  for (uint64_t i = 0; i < messages; ++i) load->Count(first + i % groups, {1, 10});
}

std::set<GroupId> Listed(const GroupLoad& load) {
  std::set<GroupId> groups;
  for (const GroupStatus& group : load.Busiest()) groups.insert(group.group);
  return groups;
}

TEST(GroupLoadTest, FewGroupsAreCountedExactly) {
  GroupLoad load;
  load.Count(0, {1, 7});
  TakeTurns(1, 31, 31 * 5000, &load);
  load.Count(9, {60000, 3});
  const std::vector<GroupStatus> groups = load.Busiest();
  ASSERT_EQ(groups.size(), GroupLoad::kGroupsMax);
  EXPECT_EQ(groups[0].group, 9u);
  EXPECT_EQ(groups[0].messages, 65000u);
  EXPECT_EQ(groups[0].bytes, 50003u);
  EXPECT_EQ(groups[1].messages, 5000u);
  EXPECT_EQ(groups.back().group, 0u);
  EXPECT_EQ(groups.back().messages, 1u);
}

TEST(GroupLoadTest, ManyGroupsWithTheSameLoadAreNeverListed) {
  for (const uint64_t groups : {1000, 10000, 100000}) {
    GroupLoad load;
    for (int scrape = 0; scrape < 4; ++scrape) {
      TakeTurns(0, groups, 100000, &load);
      EXPECT_EQ(Listed(load), std::set<GroupId>()) << groups;
    }
  }
}

TEST(GroupLoadTest, BusyGroupsAreFoundAmongManyWithNoMoreThanTheyHaveSent) {
  GroupLoad load;
  constexpr uint64_t kRounds = 5000;
  for (uint64_t round = 0; round < kRounds; ++round) {
    // Group 1 has a quarter of the messages, and group 2 has 1 %.
    for (int i = 0; i < 25; ++i) load.Count(1, {1, 1000});
    load.Count(2, {1, 10});
    TakeTurns(10 + round * 74 % 100000, 74, 74, &load);
  }
  const std::vector<GroupStatus> groups = load.Busiest();
  ASSERT_EQ(Listed(load), (std::set<GroupId>{1, 2}));
  EXPECT_LE(groups[0].messages, 25 * kRounds);
  EXPECT_GT(groups[0].messages, 24 * kRounds);
  EXPECT_EQ(groups[0].bytes, 1000 * groups[0].messages);
  EXPECT_LE(groups[1].messages, kRounds);
  EXPECT_GT(groups[1].messages, kRounds / 2);
}

TEST(GroupLoadTest, GroupThatIsListedStartsAtZero) {
  GroupLoad load;
  TakeTurns(100, 1000, 1000, &load);
  for (int i = 0; i < 10000 && !load.IsListed(7); ++i) load.Count(7, {1, 10});
  load.Count(7, {3, 30});
  ASSERT_EQ(Listed(load), std::set<GroupId>{7});
  EXPECT_EQ(load.Busiest()[0].messages, 3u);
}

TEST(GroupLoadTest, ListStaysTheSameIfMoreGroupsAreEquallyBusy) {
  GroupLoad load;
  TakeTurns(0, 50, 100000, &load);
  const std::set<GroupId> listed = Listed(load);
  EXPECT_EQ(listed.size(), GroupLoad::kGroupsMax);
  TakeTurns(0, 50, 400000, &load);
  EXPECT_EQ(Listed(load), listed);
}

TEST(GroupLoadTest, BusyGroupsReplaceThoseThatHaveStopped) {
  GroupLoad load;
  TakeTurns(0, 32, 100000, &load);
  TakeTurns(100, 32, 400000, &load);
  ASSERT_EQ(Listed(load).size(), GroupLoad::kGroupsMax);
  EXPECT_EQ(*Listed(load).begin(), 100u);
}

TEST(GroupLoadTest, GroupLeavesTheListOnlyAfterALongQuietTime) {
  GroupLoad load;
  load.Count(1, {5000, 0});
  const auto others = [&load](GroupId first, uint64_t runs) {
    for (uint64_t i = 0; i < runs; ++i) load.Count(first + i, {100, 0});
  };
  others(100, 10000);
  EXPECT_TRUE(load.IsListed(1));
  others(100000, 20000);
  EXPECT_FALSE(load.IsListed(1));
}

}  // namespace
}  // namespace hawser
