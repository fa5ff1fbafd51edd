// Tests the snapshots of RaftGroups that lie on the disk, and when their results are reported.

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/raft_groups.h"
#include "tests/integration/groups_recorder.h"
#include "tests/support/test_directory.h"

namespace hawser::raft_recorder {
namespace {

constexpr GroupId kShard = 7;

class RaftSnapshotsTest : public ::testing::Test {
 protected:
  RaftSnapshotsTest() {
    std::filesystem::create_directories(source_.Path("tree/inner"));
    source_.Write("tree/inner/table", table_);
    source_.Write("tree/CURRENT", "table");
    sender_.find_snapshot = [this](const PlainMessage&) -> absl::StatusOr<SnapshotFiles> {
      const auto owner = std::make_shared<int>();
      owner_ = owner;
      return SnapshotFiles{source_.Path(name_), owner};
    };
    receiver_.snapshot_directory = target_.Path("");
    receiver_.step_snapshot = [this](PlainMessage message, std::string path,
                                     ContentWriter::Done done) {
      follower_.messages.push_back(std::move(message));
      path_ = std::filesystem::path(std::move(path)).filename();
      done_ = std::move(done);
    };
  }

  // A network that ends leaves no files that its Raft has not got.
  void TearDown() override {
    if (done_) std::move(done_)(absl::AbortedError("the test has ended"));
    a_.reset();
    b_.reset();
    EXPECT_TRUE(WaitUntil([&] { return target_.Names().empty() && owner_.expired(); }));
  }

  void Begin(uint64_t bytes_per_s = 0) {
    Options options = OptionsOf(1);
    options.content_bytes_per_s_max = bytes_per_s;
    a_ = std::make_unique<GroupsNode>(options);
    b_ = std::make_unique<GroupsNode>(OptionsOf(2), Groups::Settings{/*threads=*/2});
    ASSERT_TRUE(a_->network.AddGroup(kShard, 0, sender_).ok());
    ASSERT_TRUE(b_->network.AddGroup(kShard, 1, receiver_).ok());
    a_->ConnectTo(b_.get());
    snapshot_.snapshot = {{1, 2, 3}, {{{1, 2}, {3}}, 8, 9}};
    a_->network.Send(kShard, snapshot_);
  }

  bool Await(const std::function<bool()>& done) { return DeliverUntil({a_.get(), b_.get()}, done); }
  bool AwaitFiles() {
    return Await([&] { return done_ != nullptr; });
  }

  void ExpectFailureThatLeavesNothing() {
    EXPECT_TRUE(Await([&] { return !leader_.results.empty(); }));
    EXPECT_EQ(leader_.results, std::vector<bool>{false});
    EXPECT_TRUE(Await([&] { return target_.Names().empty() && owner_.expired(); }));
  }

  const std::string table_ = Numbered(3 << 20);
  TestDirectory source_;
  TestDirectory target_;
  std::string name_ = "tree";
  std::weak_ptr<int> owner_;
  PlainMessage snapshot_ = Plain(MessageType::kSnap, 1, 2);
  Replica leader_;
  Replica follower_;
  Groups::Raft sender_ = leader_.Callbacks();
  Groups::Raft receiver_ = follower_.Callbacks();
  std::unique_ptr<GroupsNode> a_;
  std::unique_ptr<GroupsNode> b_;
  std::string path_;
  ContentWriter::Done done_;
};

TEST_F(RaftSnapshotsTest, DirectoryArrivesWithItsMessageAndSucceedsAfterItsInstallation) {
  Begin();
  ASSERT_TRUE(AwaitFiles());
  EXPECT_EQ(follower_.messages.at(0).Fields(), snapshot_.Fields());
  EXPECT_TRUE(follower_.messages[0].entries.empty());
  EXPECT_TRUE(target_.Read(path_ + "/inner/table") == table_);
  EXPECT_EQ(target_.Read(path_ + "/CURRENT"), "table");
  b_->network.Send(kShard, Plain(MessageType::kHeartbeatResp, 2, 1));
  ASSERT_TRUE(Await([&] { return !leader_.messages.empty(); }));
  EXPECT_TRUE(leader_.results.empty());
  std::exchange(done_, nullptr)(absl::OkStatus());
  EXPECT_TRUE(
      Await([&] { return leader_.results == std::vector<bool>{true} && owner_.expired(); }));
  EXPECT_EQ(std::filesystem::remove_all(target_.Path(path_)), 4);
}

TEST_F(RaftSnapshotsTest, RefusedSnapshotSendsNoFileAndItsLeaderHearsWhy) {
  std::vector<std::pair<std::string, uint64_t>> offers;
  absl::Status answer = absl::UnavailableError("it overlaps a shard");
  receiver_.accept_snapshot = [&](const PlainMessage& snap, uint64_t bytes) {
    offers.emplace_back(absl::StrCat(snap.snapshot.metadata.index, ",", snap.snapshot.data.size()),
                        bytes);
    return answer;
  };
  std::vector<std::string> reasons;
  sender_.report_snapshot_error = [&](uint64_t replica, const std::string& reason) {
    reasons.push_back(absl::StrCat(replica, ",", leader_.results.size(), ",", reason));
  };
  Begin();
  ExpectFailureThatLeavesNothing();
  EXPECT_EQ(reasons, std::vector<std::string>{
                         "2,0,the application refuses the snapshot: it overlaps a shard"});
  ASSERT_EQ(offers.size(), 1u);
  EXPECT_EQ(offers[0], std::pair(std::string("8,0"), uint64_t{3 + table_.size() + 5}));
  EXPECT_LT(a_->network.transport()->Describe().peers.at(0).frame_bytes_sent, 100000u);
  answer = absl::OkStatus();
  a_->network.Send(kShard, snapshot_);
  EXPECT_TRUE(AwaitFiles());
}

TEST_F(RaftSnapshotsTest, ThreadThatHangsBlocksNoSnapshotOfAnotherAndGetsItsOwnLater) {
  constexpr GroupId kHungGroups = 200;
  a_ = std::make_unique<GroupsNode>(OptionsOf(1));
  b_ = std::make_unique<GroupsNode>(OptionsOf(2), Groups::Settings{/*threads=*/2});
  for (GroupId group = 0; group <= kHungGroups; ++group) {
    ASSERT_TRUE(a_->network.AddGroup(group, 0, leader_.Callbacks()).ok());
    ASSERT_TRUE(b_->network.AddGroup(group, group < kHungGroups, follower_.Callbacks()).ok());
  }
  a_->ConnectTo(b_.get());
  snapshot_.snapshot = {{1, 2, 3}, {{{1, 2}, {3}}, 8, 9}};
  for (GroupId group = 0; group <= kHungGroups; ++group) a_->network.Send(group, snapshot_);
  ASSERT_TRUE(WaitUntil([&] {
    a_->network.Deliver(0);
    b_->network.Deliver(0);
    return !leader_.results.empty();
  }));
  EXPECT_EQ(follower_.messages.size(), 1u);
  ASSERT_TRUE(Await([&] { return leader_.results.size() > kHungGroups; }));
  EXPECT_EQ(leader_.results, std::vector<bool>(kHungGroups + 1, true));
}

// Otherwise, a program with one variable for the path could install the files of the second
// snapshot, which its Raft ignores, under the index of the first.
TEST_F(RaftSnapshotsTest, NextSnapshotWaitsUntilDoneIsCalledOrDropped) {
  Begin();
  ASSERT_TRUE(AwaitFiles());
  for (const bool drops : {false, true}) {
    const std::string first = path_;
    const size_t steps = follower_.messages.size();
    const uint64_t index = --snapshot_.snapshot.metadata.index;
    a_->network.Send(kShard, snapshot_);
    const auto is_other = [&](const std::string& name) {
      return name != first && absl::StartsWith(name, "hawser-snapshot-");
    };
    ASSERT_TRUE(Await([&] { return absl::c_any_of(target_.Names(), is_other); }));
    for (size_t beats = 1; beats <= 20; ++beats) {
      a_->network.Send(kShard, Plain(MessageType::kHeartbeat, 1, 2));
      ASSERT_TRUE(Await([&] { return follower_.messages.size() >= steps + beats; }));
    }
    ASSERT_EQ(path_, first);
    ContentWriter::Done done = std::exchange(done_, nullptr);
    if (drops) {
      done = nullptr;
    } else {
      std::move(done)(absl::AbortedError("the log is ahead"));
    }
    ASSERT_TRUE(AwaitFiles());
    EXPECT_EQ(follower_.messages.back().snapshot.metadata.index, index);
    EXPECT_TRUE(Await([&] { return target_.Names().size() == 1; }));
  }
}

TEST_F(RaftSnapshotsTest, FileThatTheRaftIgnoresIsRemoved) {
  name_ = "tree/inner/table";
  Begin();
  ASSERT_TRUE(AwaitFiles());
  EXPECT_TRUE(target_.Read(path_) == table_);
  std::exchange(done_, nullptr)(absl::AbortedError("the log is ahead"));
  ExpectFailureThatLeavesNothing();
}

TEST_F(RaftSnapshotsTest, DirectoryWhoseDoneIsDroppedIsRemoved) {
  Begin();
  ASSERT_TRUE(AwaitFiles());
  done_ = nullptr;
  ExpectFailureThatLeavesNothing();
}

TEST_F(RaftSnapshotsTest, DirectoryThatChangesWhileItsFollowerIsAwayFails) {
  a_ = std::make_unique<GroupsNode>(OptionsOf(1));
  b_ = std::make_unique<GroupsNode>(OptionsOf(2));
  ASSERT_TRUE(a_->network.AddGroup(kShard, 0, sender_).ok());
  ASSERT_TRUE(b_->network.AddGroup(kShard, 0, receiver_).ok());
  ASSERT_TRUE(a_->network.transport()->SetPeerOnDemand(2, {}).ok());
  a_->network.Send(kShard, snapshot_);
  source_.Write("tree/CURRENT", "later");
  a_->ConnectTo(b_.get());
  ExpectFailureThatLeavesNothing();
  EXPECT_TRUE(follower_.messages.empty());
}

TEST_F(RaftSnapshotsTest, DirectoryContinuesAfterTheStreamWasLost) {
  Begin(/*bytes_per_s=*/2 << 20);
  Transport* const transport = a_->network.transport();
  ASSERT_TRUE(Await([&] {
    const auto transfers = b_->network.transport()->Describe().transfers;
    return !target_.Names().empty() && !transfers.empty() && transfers[0].bytes_received >= 1 << 20;
  }));
  const std::set<std::string> begun = target_.Names();
  ASSERT_TRUE(transport->RemovePeer(2).ok());
  ASSERT_TRUE(Await([&] { return leader_.results == std::vector<bool>{false}; }));
  a_->ConnectTo(b_.get());
  a_->network.Send(kShard, snapshot_);
  ASSERT_TRUE(AwaitFiles());
  EXPECT_EQ(begun, std::set<std::string>{path_ + ".partial-hawser"});
  EXPECT_TRUE(target_.Read(path_ + "/inner/table") == table_);
}

TEST_F(RaftSnapshotsTest, InstallationThatHangsIsReported) {
  sender_.snapshot_timeouts = {absl::Seconds(60), absl::Milliseconds(100)};
  Begin();
  EXPECT_TRUE(DeliverUntil({a_.get()}, [&] { return leader_.results == std::vector{false}; }));
}

TEST_F(RaftSnapshotsTest, FilesFailIfTheReceiverHasNoDirectory) {
  receiver_ = follower_.Callbacks();
  Begin();
  ExpectFailureThatLeavesNothing();
  EXPECT_TRUE(follower_.messages.empty());
}

TEST_F(RaftSnapshotsTest, MissingFilesFail) {
  name_ = "missing";
  Begin();
  ExpectFailureThatLeavesNothing();
  EXPECT_TRUE(follower_.messages.empty());
}

TEST_F(RaftSnapshotsTest, TransferToARemovedGroupEnds) {
  Begin(/*bytes_per_s=*/2 << 20);
  ASSERT_TRUE(Await([&] { return !target_.Names().empty(); }));
  b_->network.RemoveGroup(kShard);
  ExpectFailureThatLeavesNothing();
  EXPECT_TRUE(follower_.messages.empty());
}

TEST_F(RaftSnapshotsTest, RemovedGroupReleasesItsFilesWithoutAReport) {
  Begin(/*bytes_per_s=*/1024);
  ASSERT_TRUE(Await([&] { return !b_->network.transport()->Describe().transfers.empty(); }));
  a_->network.RemoveGroup(kShard);
  EXPECT_TRUE(Await([&] { return owner_.expired(); }));
  EXPECT_TRUE(leader_.results.empty());
}

TEST_F(RaftSnapshotsTest, SnapshotInItsMessageHasNoSpareMemoryAndSucceedsWithTheNextDeliver) {
  sender_ = leader_.Callbacks();
  receiver_ = follower_.Callbacks();
  Begin();
  ASSERT_TRUE(Await([&] { return leader_.results.size() == 1; }));
  snapshot_.snapshot = {std::vector<uint8_t>((5 << 20) + 1, 7), {{{1, 2}, {}}, 10, 9}};
  a_->network.Send(kShard, snapshot_);
  ASSERT_TRUE(Await([&] { return follower_.messages.size() == 2; }));
  EXPECT_EQ(follower_.messages[1].snapshot.data.capacity(), snapshot_.snapshot.data.size());
  b_->network.Send(kShard, Plain(MessageType::kHeartbeatResp, 2, 1));
  ASSERT_TRUE(DeliverUntil({a_.get()}, [&] { return !leader_.messages.empty(); }));
  EXPECT_EQ(leader_.results.size(), 1);
  EXPECT_TRUE(Await([&] { return leader_.results == std::vector{true, true}; }));
}

}  // namespace
}  // namespace hawser::raft_recorder
