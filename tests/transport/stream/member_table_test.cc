#include "transport/stream/member_table.h"

#include <gtest/gtest.h>

#include <map>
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

}  // namespace
}  // namespace hawser
