#include "adapters/raft_network/core/members.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

namespace hawser::raft_network_internal {
namespace {

using Ids = std::vector<NodeId>;
using History = std::vector<std::pair<uint64_t, Configuration>>;

Configuration Voters(const Ids& voters) { return {voters, {}, {}, {}}; }

// Returns the ids that the node `self` removes while it gets these states with their indexes.
Ids RemovedAt(NodeId self, const History& history) {
  Membership members(self);
  Ids removed;
  for (const auto& [index, lists] : history) {
    const MemberChange change = members.Update(lists, index).value_or(MemberChange());
    removed.insert(removed.end(), change.departed.begin(), change.departed.end());
  }
  return removed;
}

// Like RemovedAt, for states in the order of the log.
Ids RemovedBy(NodeId self, const std::vector<Configuration>& states) {
  History history;
  for (const Configuration& each : states) history.emplace_back(10 + history.size(), each);
  return RemovedAt(self, history);
}

TEST(MembershipTest, MemberIsRemovedWhenItHasLeftAllLists) {
  const Configuration joint = {{1, 5}, {4}, {1, 2, 3}, {3}};
  EXPECT_EQ(RemovedBy(1, {{{1, 2, 3}, {4}, {}, {}}, joint}), Ids{});
  EXPECT_EQ(RemovedBy(1, {joint, {{1, 5}, {3, 4}, {}, {}}}), Ids{2});
  EXPECT_EQ(RemovedBy(4, {{{1}, {4}, {}, {}}, Voters({1})}), Ids{4});
}

TEST(MembershipTest, ClusterCanShrinkToOneMember) {
  EXPECT_EQ(RemovedBy(1, {Voters({1, 2, 3}), Voters({1, 2}), Voters({1})}), (Ids{3, 2}));
  EXPECT_EQ(RemovedBy(1, {{{1}, {}, {1, 2, 3}, {}}, Voters({1})}), (Ids{2, 3}));
}

TEST(MembershipTest, OnlyVoterRemovesSeveralLearnersWhenAJointChangeBegins) {
  EXPECT_EQ(RemovedBy(1, {{{1}, {2, 3}, {}, {}}, {{1}, {}, {1}, {}}}), (Ids{2, 3}));
}

TEST(MajorityKnowsTest, OnlyTheOtherVotersCount) {
  EXPECT_FALSE(MajorityKnows({1, 4, 5}, /*self=*/2, {2, 3, 4}));
  EXPECT_TRUE(MajorityKnows({1, 4, 5}, /*self=*/2, {4, 5}));
  EXPECT_FALSE(MajorityKnows({1, 2, 3}, /*self=*/3, {1, 3}));
  EXPECT_FALSE(MajorityKnows({}, /*self=*/3, {1}));
}

TEST(MembershipTest, SnapshotCanSkipSeveralChanges) {
  EXPECT_EQ(RemovedBy(1, {Voters({1, 2, 3}), Voters({1, 4})}), (Ids{2, 3}));
}

TEST(MembershipTest, ReplayFromTheFirstEntryRemovesNobody) {
  const History firsts = {
      {0, Voters({})}, {0, Voters({1, 2})}, {0, Voters({1, 2, 3})}, {3, Voters({1, 2, 3})}};
  for (const NodeId self : {1, 2, 3}) {
    for (const auto& first : firsts) {
      const History history = {
          first, {1, Voters({1})}, {2, Voters({1, 2})}, {3, Voters({1, 2, 3})}};
      EXPECT_EQ(RemovedAt(self, history), Ids{});
    }
  }
  EXPECT_EQ(RemovedAt(1, {{0, Voters({1, 2, 3})}, {2, Voters({1})}}), Ids{});
  EXPECT_EQ(RemovedBy(1, {Voters({1, 2}), Voters({})}), Ids{});
}

TEST(MembershipTest, StatesBeforeTheLatestOneAreIgnored) {
  Membership members(/*self=*/1);
  ASSERT_TRUE(members.Update(Voters({1, 2, 3, 4, 5}), 9).has_value());
  EXPECT_FALSE(members.Update(Voters({1, 2, 3, 4}), 8).has_value());
  EXPECT_FALSE(members.Lacks(5));
  EXPECT_EQ(members.Update(Voters({1, 2, 3, 4, 5}), 9).value().returned, Ids{});
  EXPECT_EQ(members.Update(Voters({1, 2, 3, 5}), 10).value().departed, Ids{4});
}

TEST(MembershipTest, StateWithTheSameIndexRemovesNobody) {
  EXPECT_EQ(RemovedAt(1, {{7, Voters({1, 2, 3})}, {7, Voters({1, 2})}}), Ids{});
}

TEST(MembershipTest, OnlyAStateAfterOneThatHasListedTheReplicaProvesItsRemoval) {
  Membership members(/*self=*/3);
  members.Update(Voters({1, 2, 3}), 0);
  EXPECT_FALSE(members.IsRemovedAt(100));
  members.Update(Voters({1, 2, 3}), 20);
  members.Update(Voters({1, 2}), 30);
  EXPECT_FALSE(members.IsRemovedAt(20));
  EXPECT_TRUE(members.IsRemovedAt(21));
}

TEST(MembershipTest, EmptyStateAndOneWithUnknownListsLackNobody) {
  Membership members(/*self=*/1);
  EXPECT_FALSE(members.Lacks(3));
  members.Update(Voters({1, 2}), 5);
  EXPECT_TRUE(members.Lacks(3));
  Configuration partial = Voters({1, 2});
  partial.is_whole = false;
  members.Update(partial, 6);
  EXPECT_FALSE(members.Lacks(3));
}

}  // namespace
}  // namespace hawser::raft_network_internal
