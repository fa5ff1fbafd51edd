#include "adapters/raft_network/internal/members.h"

#include <gtest/gtest.h>

#include <vector>

namespace hawser::raft_network_internal {
namespace {

using Ids = std::vector<NodeId>;

Configuration Voters(const Ids& voters) { return {voters, {}, {}, {}}; }

// Returns the ids that the node `self` removes while it gets these configurations.
Ids RemovedBy(NodeId self, const std::vector<Configuration>& history) {
  Departures departures;
  Ids removed;
  for (const Configuration& each : history) {
    for (const NodeId node : departures.Update(self, each)) removed.push_back(node);
  }
  return removed;
}

TEST(DeparturesTest, MemberIsRemovedWhenItHasLeftAllLists) {
  const Configuration joint = {{1, 5}, {4}, {1, 2, 3}, {3}};
  EXPECT_EQ(RemovedBy(1, {{{1, 2, 3}, {4}, {}, {}}, joint}), Ids{});
  EXPECT_EQ(RemovedBy(1, {joint, {{1, 5}, {3, 4}, {}, {}}}), Ids{2});
  EXPECT_EQ(RemovedBy(4, {{{1}, {4}, {}, {}}, Voters({1})}), Ids{4});
}

TEST(DeparturesTest, ClusterCanShrinkToOneMember) {
  EXPECT_EQ(RemovedBy(1, {Voters({1, 2, 3}), Voters({1, 2}), Voters({1})}), (Ids{3, 2}));
  EXPECT_EQ(RemovedBy(1, {{{1}, {}, {1, 2, 3}, {}}, Voters({1})}), (Ids{2, 3}));
}

TEST(DeparturesTest, OnlyVoterRemovesSeveralLearnersWhenAJointChangeBegins) {
  EXPECT_EQ(RemovedBy(1, {{{1}, {2, 3}, {}, {}}, {{1}, {}, {1}, {}}}), (Ids{2, 3}));
}

TEST(MajorityKnowsTest, OnlyTheOtherVotersCount) {
  EXPECT_FALSE(MajorityKnows({1, 4, 5}, /*self=*/2, {2, 3, 4}));
  EXPECT_TRUE(MajorityKnows({1, 4, 5}, /*self=*/2, {4, 5}));
  EXPECT_FALSE(MajorityKnows({1, 2, 3}, /*self=*/3, {1, 3}));
  EXPECT_FALSE(MajorityKnows({}, /*self=*/3, {1}));
}

TEST(DeparturesTest, SnapshotCanSkipSeveralChanges) {
  EXPECT_EQ(RemovedBy(1, {Voters({1, 2, 3}), Voters({1, 4})}), (Ids{2, 3}));
}

TEST(DeparturesTest, ReplayFromTheFirstEntryRemovesNobody) {
  for (const NodeId self : {1, 3}) {
    for (const Ids& first : {Ids{}, Ids{1, 2, 3}}) {
      EXPECT_EQ(RemovedBy(self, {Voters(first), Voters({1}), Voters({1, 2}), Voters({1, 2, 3})}),
                Ids{});
    }
  }
  EXPECT_EQ(RemovedBy(3, {Voters({1, 2}), Voters({1}), Voters({1, 2}), Voters({1, 2, 3})}), Ids{});
  EXPECT_EQ(RemovedBy(1, {Voters({1, 2}), Voters({})}), Ids{});
}

}  // namespace
}  // namespace hawser::raft_network_internal
