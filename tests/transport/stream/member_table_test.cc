#include "transport/stream/member_table.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

namespace hawser {
namespace {

using Sets = std::vector<std::vector<NodeId>>;

Sets VoterSetsOf(const MemberTable& table) {
  TransportStatus status;
  table.Describe(&status);
  Sets sets;
  for (const VoterSet& set : status.voter_sets) sets.push_back(set.voters);
  return sets;
}

TEST(MemberTableTest, RequestsForVotesAreKeptOnlyForMembers) {
  MemberTable table(/*self=*/1);
  table.Set(5, {{1}, {2, false}, {3}});
  for (const NodeId node : {3, 4}) table.OnVoteRequest(5, node, /*now_ns=*/0);
  table.Set(5, {{1}, {2, false}, {3}, {4}});
  const GroupState before = table.DescribeGroups(0, 9, /*now_ns=*/7'000'000).at(0);
  EXPECT_EQ(before.members.at(2).asked_ms, 7);
  EXPECT_EQ(before.members.at(3).asked_ms, std::nullopt);
  table.Set(5, {});
  table.Set(5, {{1}, {3}});
  const GroupState after = table.DescribeGroups(0, 9, /*now_ns=*/0).at(0);
  EXPECT_EQ(after.members.at(1).asked_ms, std::nullopt);
  EXPECT_NE(after.generation, before.generation);
}

TEST(MemberTableTest, JointConfigurationHasTwoSetsOfVotersAndNoSingleMajority) {
  MemberTable table(/*self=*/1);
  table.Set(5, {{1}, {2}, {3}});
  table.Set(6, {{1}, {2}, {3}});
  EXPECT_TRUE(table.Set(5, {{1, false, "", true}, {2, true, "", true}, {3, false, "", true}, {4}}));
  EXPECT_TRUE(VoterSetsOf(table).empty());
  EXPECT_TRUE(table.VotersOf(5).empty());
  table.Set(6, {});
  EXPECT_EQ(VoterSetsOf(table), (Sets{{2, 4}, {1, 2, 3}}));
  EXPECT_TRUE(table.NeedsStream(3));
  EXPECT_TRUE(table.Set(5, {{2}, {4}}));
  EXPECT_EQ(VoterSetsOf(table), (Sets{{2, 4}}));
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
