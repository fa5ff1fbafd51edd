// Runs the recipe of docs/many_groups.md for splits with the real etcd-raft.

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/integration/etcd_raft/range_store.h"
#include "tests/integration/in_process.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser::etcd_raft {
namespace {

using Data = std::map<std::string, std::string>;

constexpr GroupId kParent = 1;
constexpr GroupId kChild = 2;

// Three nodes with one shard, which node 1 leads. Only leaders tick, so no timer starts an
// election.
class SplitsTest : public testing::Test {
 protected:
  void SetUp() override {
    raftpb::ConfState members;
    for (const NodeId id : {1, 2, 3}) members.add_voters(id);
    for (const NodeId id : members.voters()) {
      RangeStore::Network::Settings settings;
      settings.on_unknown_replica = [this, id](GroupId group, NodeId, const raftpb::Message&) {
        if (id != down_) stores_.at(id).OnUnknownReplica(group);
      };
      RangeStore::Network* const network = &networks_.try_emplace(id, settings).first->second;
      ASSERT_TRUE(CreateInProcess(networks_, id).ok());
      stores_.try_emplace(id, id, directory_.Path(absl::StrCat(id, "-")), network);
      stores_.at(id).StartShard(kParent, {"a", "z"}, members);
    }
    for (auto& [id, network] : networks_) ASSERT_TRUE(network.Start(ThreeAddresses()).ok());
    ASSERT_TRUE(WaitUntil([&] { return Settle(networks_); }));
    shard(1, kParent).raft.Campaign();
    ASSERT_TRUE(RunUntil([&] { return LeaderOf(3, kParent) == 1; }));
  }

  void TearDown() override {
    for (auto& [id, network] : networks_) network.transport()->Stop(absl::ZeroDuration());
  }

  RangeStore::Shard& shard(NodeId id, GroupId group) { return stores_.at(id).shards().at(group); }
  bool Has(NodeId id, GroupId group) { return stores_.at(id).shards().count(group) != 0; }
  uint64_t LeaderOf(NodeId id, GroupId group) {
    return Has(id, group) ? shard(id, group).raft.Status().leader : 0;
  }

  void RunRound() {
    for (auto& [id, store] : stores_) {
      networks_.at(id).Deliver(0);
      for (auto& [group, each] : store.shards()) {
        if (LeaderOf(id, group) == id) each.raft.Tick();
      }
      store.HandleReadies();
    }
    ASSERT_TRUE(WaitUntil([&] { return Settle(networks_); }));
  }

  bool RunUntil(const std::function<bool()>& done) {
    return WaitUntil([&] {
      RunRound();
      return done();
    });
  }

  // Writes x=old, splits the shard on the nodes 1 and 2, and writes x=new to the new shard.
  void SplitWithoutNode3() {
    shard(1, kParent).raft.Propose("put x old");
    shard(1, kParent).raft.Propose(absl::StrCat("split m ", kChild));
    ASSERT_TRUE(RunUntil([&] {
      // The first request expires if the machine is very busy.
      if (Has(2, kChild) && LeaderOf(1, kChild) == 0 && ++rounds_ % 10 == 0) {
        shard(1, kChild).raft.Campaign();
      }
      return LeaderOf(down_ == 3 ? 2 : 3, kChild) == 1;
    }));
    shard(1, kChild).raft.Propose("put x new");
    ASSERT_TRUE(RunUntil([&] { return stores_.at(2).data() == Data{{"x", "new"}}; }));
  }

  NodeId down_ = 0;  // This node adds no unknown replica.
  int rounds_ = 0;
  TestDirectory directory_;
  std::map<NodeId, RangeStore::Network> networks_;
  std::map<NodeId, RangeStore> stores_;
};

TEST_F(SplitsTest, ShardThatSplitsFirstIsElectedWithItsFirstRequests) {
  bool is_elected = false;
  // A request can expire on a very busy machine. The next attempt splits off further keys.
  for (GroupId child = kChild; !is_elected && child < 20; ++child) {
    for (const NodeId id : {2, 3}) shard(id, kParent).is_slow = true;
    shard(1, kParent).raft.Propose(absl::StrCat("split m", 99 - child, " ", child));
    ASSERT_TRUE(RunUntil([&] { return Has(1, child); }));
    for (int round = 0; round < 2; ++round) RunRound();
    ASSERT_FALSE(Has(2, child) || Has(3, child));
    for (const NodeId id : {2, 3}) shard(id, kParent).is_slow = false;
    for (int round = 0; round < 10; ++round) RunRound();
    is_elected = LeaderOf(2, child) == 1 && LeaderOf(3, child) == 1;
  }
  EXPECT_TRUE(is_elected);
}

TEST_F(SplitsTest, SplitKeepsTheVoteOfAnEmptyReplica) {
  shard(3, kParent).is_slow = true;
  SplitWithoutNode3();
  shard(1, kChild).raft.TransferLeader(2);
  ASSERT_TRUE(RunUntil([&] { return LeaderOf(3, kChild) == 2; }));
  const raftpb::HardState before = shard(3, kChild).raft.HardState();
  ASSERT_EQ(before.vote(), 2);
  ASSERT_EQ(before.commit(), 0);
  shard(3, kParent).is_slow = false;
  stores_.at(3).HandleReadies();
  const raftpb::HardState after = shard(3, kChild).raft.HardState();
  EXPECT_EQ(after.commit(), RangeStore::kFirstIndex);
  EXPECT_EQ(after.term(), before.term());
  EXPECT_EQ(after.vote(), 2);
  EXPECT_TRUE(RunUntil([&] { return stores_.at(3).data() == Data{{"x", "new"}}; }));
}

TEST_F(SplitsTest, SnapshotThatOverlapsTheUnsplitParentIsRefused) {
  shard(3, kParent).is_slow = true;
  SplitWithoutNode3();
  stores_.at(1).Compact(kChild);
  const int failures = shard(1, kChild).failed_snapshots;
  ASSERT_TRUE(RunUntil([&] { return shard(1, kChild).failed_snapshots > failures + 1; }));
  EXPECT_EQ(stores_.at(3).data(), Data());
  // The parent now writes x=old, which would have replaced the value of the snapshot.
  shard(3, kParent).is_slow = false;
  EXPECT_TRUE(RunUntil([&] { return stores_.at(3).data() == Data{{"x", "new"}}; }));
}

TEST_F(SplitsTest, NodeThatMissesTheSplitGetsBothShardsFromSnapshots) {
  shard(3, kParent).is_cut_off = true;
  SplitWithoutNode3();
  shard(1, kParent).raft.Propose("put b left");
  ASSERT_TRUE(RunUntil([&] { return stores_.at(1).data().size() == 2; }));
  stores_.at(1).Compact(kParent);
  shard(3, kParent).is_cut_off = false;
  EXPECT_TRUE(RunUntil([&] { return stores_.at(3).data() == stores_.at(1).data(); }));
  EXPECT_EQ(shard(3, kParent).range.end, "m");
  EXPECT_EQ(shard(3, kChild).range.begin, "m");
}

// Node 3 is down during the split. Node 2 fails before node 3 returns.
TEST_F(SplitsTest, ChildElectsALeaderWithTwoOfThreeNodes) {
  shard(3, kParent).is_cut_off = true;
  down_ = 3;
  SplitWithoutNode3();
  shard(1, kParent).raft.Propose("put b left");
  ASSERT_TRUE(RunUntil([&] { return stores_.at(2).data().size() == 2; }));
  stores_.at(1).Compact(kParent);
  shard(2, kParent).is_cut_off = shard(2, kChild).is_cut_off = true;
  ASSERT_TRUE(RunUntil([&] { return LeaderOf(1, kChild) == 0 && LeaderOf(1, kParent) == 0; }));
  for (int i = 0; i < 3; ++i) RunRound();
  down_ = 0;
  shard(3, kParent).is_cut_off = false;
  EXPECT_TRUE(RunUntil([&] {
    for (const NodeId id : {1, 3}) {
      for (auto& [group, each] : stores_.at(id).shards()) {
        if (LeaderOf(id, group) != id) each.raft.Tick();
      }
    }
    return stores_.at(3).data() == stores_.at(1).data();
  }));
  EXPECT_EQ(LeaderOf(3, kChild), 1);
}

// Node 3 misses two splits, and gets the snapshot of the last shard first.
TEST_F(SplitsTest, SnapshotFromBeforeASplitIsNotRefusedForEver) {
  shard(3, kParent).is_cut_off = true;
  SplitWithoutNode3();
  shard(3, kChild).is_cut_off = true;
  for (int i = 0; i < 20; ++i) RunRound();
  shard(1, kChild).raft.Propose("put n kept");
  shard(1, kChild).raft.Propose("split s 3");
  ASSERT_TRUE(RunUntil([&] { return LeaderOf(3, 3) == 1; }));
  stores_.at(1).Compact(kParent);
  shard(3, kParent).is_cut_off = false;
  ASSERT_TRUE(RunUntil([&] { return shard(3, 3).range.begin == "s"; }));
  shard(3, kChild).is_cut_off = false;
  EXPECT_TRUE(RunUntil([&] { return stores_.at(3).data() == stores_.at(1).data(); }));
}

TEST_F(SplitsTest, SnapshotOfTheParentDoesNotReviveADeletedShard) {
  SplitWithoutNode3();
  shard(1, kChild).is_cut_off = shard(2, kChild).is_cut_off = true;
  stores_.at(3).DeleteShard(kChild);
  shard(3, kParent).is_cut_off = true;
  shard(1, kParent).raft.Propose("put b left");
  ASSERT_TRUE(RunUntil([&] { return stores_.at(1).data().count("b") != 0; }));
  stores_.at(1).Compact(kParent);
  shard(3, kParent).is_cut_off = false;
  ASSERT_TRUE(RunUntil([&] { return stores_.at(3).data() == Data{{"b", "left"}}; }));
  EXPECT_FALSE(Has(3, kChild));
}

TEST_F(SplitsTest, SplitsAndWritesOutsideTheParentsRangeChangeNothing) {
  SplitWithoutNode3();
  for (const char* entry : {"split m 2", "split t 3", "put x late", "put b left"}) {
    shard(1, kParent).raft.Propose(entry);
  }
  const Data expected = {{"b", "left"}, {"x", "new"}};
  ASSERT_TRUE(RunUntil([&] { return stores_.at(3).data() == expected; }));
  EXPECT_EQ(shard(3, kParent).range.end, "m");
  EXPECT_EQ(shard(3, kChild).range.end, "z");
  EXPECT_FALSE(Has(3, 3));
}

TEST_F(SplitsTest, LateSplitDoesNotReviveADeletedShard) {
  shard(3, kParent).is_slow = true;
  SplitWithoutNode3();
  stores_.at(3).DeleteShard(kChild);
  shard(3, kParent).is_slow = false;
  ASSERT_TRUE(RunUntil([&] { return shard(3, kParent).range.end == "m"; }));
  EXPECT_FALSE(Has(3, kChild));
  EXPECT_EQ(stores_.at(3).data(), Data());
}

}  // namespace
}  // namespace hawser::etcd_raft
