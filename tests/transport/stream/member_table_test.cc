#include "transport/stream/member_table.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <vector>

namespace hawser {
namespace {

std::map<std::vector<NodeId>, uint64_t> VoterSetsOf(const MemberTable& table) {
  TransportStatus status;
  table.Describe(&status);
  std::map<std::vector<NodeId>, uint64_t> sets;
  for (const VoterSet& set : status.voter_sets) sets[set.voters] = set.groups;
  return sets;
}

TEST(MemberTableTest, JointConfigurationHasTwoSetsOfVotersAndNoSingleMajority) {
  using Sets = std::map<std::vector<NodeId>, uint64_t>;
  MemberTable table(/*self=*/1);
  table.Set(5, {{1}, {2}, {3}});
  table.Set(6, {{1}, {2}, {3}});
  EXPECT_TRUE(table.Set(5, {{1, false, "", true}, {2, true, "", true}, {3, false, "", true}, {4}}));
  EXPECT_EQ(VoterSetsOf(table), (Sets{{{1, 2, 3}, 2}, {{2, 4}, 1}}));
  EXPECT_TRUE(table.VotersOf(5).empty());
  table.Set(6, {});
  EXPECT_TRUE(table.NeedsStream(3));
  EXPECT_TRUE(table.Set(5, {{2}, {4}}));
  EXPECT_EQ(VoterSetsOf(table), (Sets{{{2, 4}, 1}}));
  EXPECT_FALSE(table.NeedsStream(3));
}

TEST(MemberTableTest, GroupWithoutListIsUnknownUnlessItWasLeftRecently) {
  MemberTable table(/*self=*/1);
  table.Set(0, {});
  EXPECT_EQ(table.Contains(0, 2), std::nullopt);
  table.Set(0, {{1}, {2, false}});
  EXPECT_EQ(table.Contains(0, 2), true);
  EXPECT_EQ(table.Contains(0, 3), false);
  for (GroupId group = 0; group < 2 * MemberTable::kLeftGroupsMin; ++group) {
    table.Set(group, {{1}, {2}});
    table.Set(group, {});
  }
  EXPECT_EQ(table.Contains(0, 2), std::nullopt);
  EXPECT_EQ(table.Contains(MemberTable::kLeftGroupsMin, 2), false);
  table.Set(MemberTable::kLeftGroupsMin, {{1}});
  EXPECT_FALSE(table.HasLeft(MemberTable::kLeftGroupsMin));
}

}  // namespace
}  // namespace hawser
