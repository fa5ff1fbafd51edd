// Runs the recipes of docs/rocksdb.md under the real etcd-raft. The history compares each state.

#include <gtest/gtest.h>
#include <sys/wait.h>

#include <csignal>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/integration/etcd_raft/child_process.h"
#include "tests/integration/etcd_raft/cluster_fixture.h"
#include "tests/integration/etcd_raft/commands.h"
#include "tests/integration/etcd_raft/rocksdb_states.h"

namespace hawser::etcd_raft {
namespace {

namespace fs = std::filesystem;

// In a shared database, the keys of these shards are neighbors.
constexpr GroupId kShard = 1;
constexpr GroupId kNextShard = 10;

constexpr size_t kLargeBytes = example::SharedDatabaseShard::kIngestedBytesMin;

// Returns bytes that RocksDB cannot compress.
std::string Noise(size_t size) {
  std::mt19937 random(size);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return bytes;
}

std::set<std::string> NamesIn(const fs::path& directory) {
  std::set<std::string> names;
  for (const fs::path& path : fs::directory_iterator(directory)) names.insert(path.filename());
  return names;
}

class RocksDbFixture : public ClusterFixture {
 protected:
  // The leader changes only when a test asks for that, so it is known who sends a snapshot.
  RocksDbFixture() { settings_.raft.election_ticks = 1 << 20; }

  uint64_t SnapshotIndex(NodeId node) {
    return At(node, kShard).raft().Snapshot().metadata().index();
  }

  fs::path SnapshotPath(NodeId node) {
    return At(node, kShard).snapshots_directory() / absl::StrCat(SnapshotIndex(node));
  }

  bool HasOnlyCurrentSnapshot(NodeId node) {
    return NamesIn(At(node, kShard).snapshots_directory()) ==
           std::set<std::string>{absl::StrCat(SnapshotIndex(node))};
  }
};

// The parameters are a recipe, and the size of a value that the shard has.
class RocksDbRecipeTest : public RocksDbFixture,
                          public ::testing::WithParamInterface<std::tuple<std::string, size_t>> {
 protected:
  RocksDbRecipeTest() { open_state_ = StatesOf(recipe()); }

  static const std::string& recipe() { return std::get<0>(GetParam()); }

  // Starts two shards with some keys on each node.
  void Begin(const std::vector<NodeId>& nodes) {
    Start(nodes);
    for (const GroupId group : {kShard, kNextShard}) CreateGroup(group, nodes);
    Write(kShard, Append('a', Noise(std::get<1>(GetParam()))));
    Write(kShard, Append('b', "first"));
    Write(kNextShard, Append('c', "of the next shard"));
    for (const GroupId group : {kShard, kNextShard}) ExpectEqualStates(group);
  }

  // Compares the states of both shards after a further write.
  void ExpectBothShardsToWork() {
    for (const GroupId group : {kShard, kNextShard}) {
      Write(group, Append('d', "+"));
      ExpectEqualStates(group);
    }
  }

  // Runs node 3 in a process of its own, until that ends. Returns the status of waitpid.
  int InstallAndKill(int step) {
    ChildProcess child({"tests/integration/etcd_raft/killed_node", recipe(), DirectoryOf(3),
                        options_.cluster_id, absl::StrCat(step),
                        nodes_.at(1)->transport()->listen_address(),
                        nodes_.at(2)->transport()->listen_address()});
    const std::string address = child.ReadLine();
    for (const auto& [id, node] : nodes_) node->SetAddress(3, address);
    EXPECT_TRUE(RunUntil([&] { return child.ExitStatus().has_value(); }));
    return child.ExitStatus().value_or(0);
  }
};

// If replica 4 sent its database, replica 5 would install a later state than the snapshot names.
TEST_P(RocksDbRecipeTest, ReplicaSendsTheSnapshotThatItHasInstalled) {
  Begin({1, 2, 3, 4, 5});
  for (const NodeId node : {4, 5}) StopAndDropMessages(node);
  Write(kShard, Erase('b'));
  Write(kShard, Append('c', "before the snapshot"));
  CompactLogs(kShard);
  const uint64_t index = SnapshotIndex(1);
  Start({4});
  for (int i = 0; i < 10; ++i) Write(kShard, Append('c', "after the snapshot"));
  ExpectEqualStates(kShard);
  ASSERT_EQ(SnapshotIndex(4), index);

  Lead(kShard, 4);
  Start({5});
  ASSERT_TRUE(RunUntil([&] { return SnapshotIndex(5) == index; }));
  ASSERT_TRUE(RunUntil([&] { return !At(4, kShard).snapshot_results().empty(); }));
  EXPECT_EQ(At(4, kShard).snapshot_results(), std::vector<bool>{true});
  ExpectBothShardsToWork();
  Lead(kShard, 1);
  Restart({4, 5});
  ExpectBothShardsToWork();
}

TEST_P(RocksDbRecipeTest, SnapshotOfAnEmptyShardDeletesAllKeys) {
  Begin({1, 2, 3});
  StopAndDropMessages(3);
  for (const char key : {'a', 'b'}) Write(kShard, Erase(key));
  CompactLogs(kShard);
  Start({3});
  ExpectEqualStates(kShard);
  EXPECT_GE(history_.Of(kShard).installations, 1);
  EXPECT_EQ(At(3, kShard).state().Get("a"), std::nullopt);
  EXPECT_EQ(At(3, kShard).state().Get("b"), std::nullopt);
  ExpectBothShardsToWork();
}

TEST_P(RocksDbRecipeTest, RemovedShardLeavesNoKeysAndCanReturn) {
  Begin({1, 2, 3});
  Change(kShard, Remove(3));
  ASSERT_TRUE(RunUntil([&] { return Find(3, kShard) == nullptr; }));
  EXPECT_EQ(open_state_(DirectoryOf(3), kShard)->applied_index(), 0);
  EXPECT_EQ(open_state_(DirectoryOf(3), kShard)->Get("b"), std::nullopt);
  Change(kShard, AddLearner(ReplicaId(3, /*generation=*/1)));
  ExpectBothShardsToWork();
}

TEST_P(RocksDbRecipeTest, ReplicaRecoversFromAKillAtEachStepOfAnInstallation) {
  Begin({1, 2, 3});
  int kills_before_the_log = 0;
  int kills_after_the_log = 0;
  for (int step = 1, status = -1; status != 0 && !HasFailure(); ++step) {
    SCOPED_TRACE(absl::StrCat("step ", step));
    StopAndDropMessages(3);
    Write(kShard, step % 2 == 1 ? Erase('b') : Append('b', "again"));
    Write(kShard, Append('c', "before the snapshot"));
    CompactLogs(kShard);
    Write(kShard, Append('c', "after the snapshot"));
    status = InstallAndKill(step);
    ASSERT_TRUE(status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL)) << status;

    const std::set<std::string> leftovers = NamesIn(DirectoryOf(3) / "incoming");
    Start({3});
    const bool is_in_log = SnapshotIndex(3) == SnapshotIndex(1);
    if (status != 0) ++(is_in_log ? kills_after_the_log : kills_before_the_log);
    EXPECT_GE(At(3, kShard).state().applied_index(), SnapshotIndex(3));
    EXPECT_TRUE(HasOnlyCurrentSnapshot(3));
    EXPECT_TRUE(step > 1 || !leftovers.empty());
    for (const std::string& name : leftovers) {
      EXPECT_FALSE(fs::exists(DirectoryOf(3) / "incoming" / name));
    }
    ExpectBothShardsToWork();
  }
  EXPECT_GE(kills_before_the_log, 2);
  EXPECT_GE(kills_after_the_log, 1);
  RecordProperty("kills", kills_before_the_log + kills_after_the_log);
}

INSTANTIATE_TEST_SUITE_P(Recipes, RocksDbRecipeTest,
                         ::testing::Values(std::tuple(kOwnDatabase, 100),
                                           std::tuple(kSharedDatabase, 100),
                                           std::tuple(kSharedDatabase, kLargeBytes)),
                         [](const auto& info) {
                           return absl::StrCat(std::get<0>(info.param), std::get<1>(info.param));
                         });

// Replica 3 is down, and needs a checkpoint of replica 1, which has two tables.
class RocksDbCheckpointTest : public RocksDbFixture {
 protected:
  void Begin(size_t table_bytes) {
    open_state_ = OwnDatabases();
    Start({1, 2, 3});
    CreateGroup(kShard, {1, 2, 3});
    StopAndDropMessages(3);
    for (const char key : {'a', 'b'}) {
      Write(kShard, Append(key, Noise(table_bytes)));
      example::Check(LeaderDatabase()->Flush(rocksdb::FlushOptions()));
    }
    CompactLogs(kShard);
  }

  rocksdb::DB* LeaderDatabase() {
    return static_cast<example::RocksDbShard&>(At(1, kShard).state()).database();
  }
};

// RocksDB starts a new log without syncing the former one, so a power loss could leave a hole.
TEST(RocksDbShardTest, EntriesBypassTheLogOfRocksDb) {
  const TestDirectory directory;
  example::OwnDatabaseShard shard(directory.Path("shard"));
  shard.Apply(1, {{"key", "value"}});
  rocksdb::VectorLogPtr logs;
  ASSERT_TRUE(shard.database()->GetSortedWalFiles(logs).ok());
  EXPECT_TRUE(logs.empty());
  EXPECT_EQ(shard.Get("key"), "value");
}

TEST_F(RocksDbCheckpointTest, OpenedCheckpointIsRefusedWithTheRemedy) {
  Begin(/*table_bytes=*/100);
  const std::unique_ptr<rocksdb::DB> opened = example::OpenDatabase(SnapshotPath(1));
  Start({3});
  ASSERT_TRUE(RunUntil([&] { return !At(1, kShard).snapshot_results().empty(); }));
  EXPECT_FALSE(At(1, kShard).snapshot_results().front());
  EXPECT_GE(LogLinesWith("send a checkpoint"), 1);
  EXPECT_EQ(history_.Of(kShard).installations, 0);
}

TEST_F(RocksDbCheckpointTest, FollowerGetsAWholeCheckpointIfTheLeaderChangesDuringTheTransfer) {
  options_.content_bytes_per_s_max = 2 << 20;
  Begin(/*table_bytes=*/3 << 20);
  Start({3});
  ASSERT_TRUE(RunUntil([&] { return !nodes_.at(3)->transport()->Describe().transfers.empty(); }));
  Lead(kShard, 2);
  ASSERT_EQ(history_.Of(kShard).installations, 0);
  Write(kShard, Append('a', "in the next term"));
  ExpectEqualStates(kShard);
  EXPECT_GE(history_.Of(kShard).installations, 1);
}

TEST_F(RocksDbCheckpointTest, TransferSurvivesACompactionAndALaterSnapshot) {
  // The sender reads 4 MiB ahead, so it needs a second to reach the end of the second table.
  options_.content_bytes_per_s_max = 2 << 20;
  Begin(/*table_bytes=*/3 << 20);
  Replica& leader = At(1, kShard);
  const fs::path sent = SnapshotPath(1);
  const uint64_t index = SnapshotIndex(1);
  const auto links = [&] {
    uintmax_t count = 0;
    for (const fs::path& file : fs::directory_iterator(sent)) count += fs::hard_link_count(file);
    return count;
  };
  Start({3});
  ASSERT_TRUE(RunUntil([&] { return !nodes_.at(3)->transport()->Describe().transfers.empty(); }));

  // The next checkpoint adds hard links to the tables, and the compaction removes others.
  paused_.insert(3);
  Write(kShard, Append('a', "during the transfer"));
  const uintmax_t before = links();
  leader.TakeSnapshot(/*compacts=*/false);
  const uintmax_t with_checkpoint = links();
  EXPECT_GT(with_checkpoint, before);
  example::Check(LeaderDatabase()->CompactRange(rocksdb::CompactRangeOptions(), nullptr, nullptr));
  ASSERT_TRUE(RunUntil([&] { return links() < with_checkpoint; }));
  RunTicks(2);  // Each tick deletes the snapshots that no transfer reads.
  EXPECT_TRUE(fs::exists(sent));
  paused_.clear();

  ASSERT_TRUE(RunUntil([&] { return !leader.snapshot_results().empty(); }));
  EXPECT_EQ(leader.snapshot_results(), std::vector<bool>{true});
  EXPECT_EQ(SnapshotIndex(3), index);
  ExpectEqualStates(kShard);
  EXPECT_TRUE(RunUntil([&] { return HasOnlyCurrentSnapshot(1); }));
}

}  // namespace
}  // namespace hawser::etcd_raft
