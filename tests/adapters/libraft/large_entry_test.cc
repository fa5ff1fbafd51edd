// Tests clusters of the real libraft with entries and appends above the limits of a server.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"

namespace hawser::libraft {
namespace {

constexpr size_t kLimit = 256 * 1024;

class LargeEntryTest : public RaftClusterTest {
 protected:
  LargeEntryTest() { settings_.io.transport.cluster_id = "cluster-test"; }

  // Starts servers 1 and 2 with `settings_`. Server 3 has the options `third`, and does not run.
  void StartTwo(const Options& third) {
    for (raft_id id = 1; id <= 3; ++id) {
      if (id == 3) settings_.io.transport = third;
      nodes_.push_back(std::make_unique<RaftNode>(&loop_, id, settings_));
    }
    nodes_[0]->Start(All());
    nodes_[1]->Start(All());
  }
  // Proposes commands of these sizes at once, and waits until all running servers have applied
  // them.
  void Write(RaftNode* leader, const std::vector<size_t>& sizes) {
    for (const size_t bytes : sizes) {
      std::string command(bytes, '\0');
      for (size_t i = 0; i < bytes; ++i) command[i] = static_cast<char>(i % 251 + commands_.size());
      ASSERT_TRUE(leader->Apply(command));
      commands_.push_back(std::move(command));
    }
    AwaitApplied();
  }
  void AwaitApplied() {
    for (RaftNode* node : All()) {
      if (!node->running()) continue;
      ASSERT_TRUE(loop_.RunUntil([&] { return node->applied().size() == commands_.size(); }))
          << node->id() << " has " << node->applied().size() << " commands\n"
          << Streams();
      ASSERT_TRUE(node->applied() == commands_);
    }
  }
  // Starts server 3, and expects that it gets all commands without a campaign.
  void StartThird() {
    RaftNode* const third = nodes_[2].get();
    third->Start(All());
    ASSERT_TRUE(loop_.RunUntil([&] { return third->leader() != 0; }));
    EXPECT_TRUE(loop_.RunUntil(
        [&] { return third->leader() == 0 || third->applied().size() == commands_.size(); }));
    EXPECT_TRUE(third->applied() == commands_) << Streams();
  }
  static std::vector<PeerStatus> PeersOf(RaftNode* node) {
    return TransportOf(node->io())->Describe().peers;
  }

  RaftNode::Settings settings_;
};

// The transfers take longer than an election timeout, in which libraft repeats the entry 20 times.
TEST_F(LargeEntryTest, SlowEntryOfTwiceTheLimitIsSentOnceAndCausesNoElection) {
  constexpr size_t kEntryBytes = 8 * kLimit;
  settings_.io.transport.message_bytes_max = kEntryBytes / 2;
  settings_.io.transport.peer_content_bytes_per_s_max = kEntryBytes / 3;
  MakeCluster(settings_);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24});
  const raft_term term = leader->server()->current_term;
  Write(leader, {24, 24, kEntryBytes, 24, 24});
  Write(leader, {24});
  EXPECT_TRUE(leader->leads());
  EXPECT_EQ(leader->server()->current_term, term);
  for (const PeerStatus& peer : PeersOf(leader)) {
    EXPECT_LT(peer.ledger.accepted.bytes, kEntryBytes * 3 / 2);
  }
}

TEST_F(LargeEntryTest, ConsecutiveEntriesNearTheLimitCommit) {
  settings_.io.transport.message_bytes_max = kLimit;
  MakeCluster(settings_);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24});
  Write(leader, {kLimit - 272});
  for (const PeerStatus& peer : PeersOf(leader)) {
    EXPECT_EQ(peer.calls_done[0], 0u) << "this entry fits into a message";
  }
  Write(leader, {kLimit - 264, kLimit - 272, kLimit - 8, kLimit, kLimit + 8, 2 * kLimit, 8});
}

TEST_F(LargeEntryTest, EntriesThatWereLoadedFromTheDiskReachNewFollower) {
  settings_.io.transport.message_bytes_max = kLimit;
  StartTwo(settings_.io.transport);
  RaftNode* leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24, 2 * kLimit, 2 * kLimit, 24});
  for (RaftNode* node : All()) node->Stop();
  nodes_[0]->Start();
  nodes_[1]->Start();
  leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24});
  StartThird();
}

TEST_F(LargeEntryTest, EntryAboveTheLimitOfOneFollowerReachesIt) {
  Options third = settings_.io.transport;
  third.message_bytes_max = kLimit;
  StartTwo(third);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24});
  StartThird();
  const raft_term term = leader->server()->current_term;
  Write(leader, {24, 2 * kLimit, 24});
  EXPECT_EQ(leader->server()->current_term, term);
}

TEST_F(LargeEntryTest, AppendWithTooManyBytesForOneFollowerIsCut) {
  Options third = settings_.io.transport;
  third.message_bytes_max = 64 * 1024;
  StartTwo(third);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, std::vector<size_t>(40, 24 * 1024));
  StartThird();
}

TEST_F(LargeEntryTest, AppendWithTooManyEntriesForOneFollowerIsCut) {
  Options third = settings_.io.transport;
  third.message_entries_max = 1;
  StartTwo(third);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, std::vector<size_t>(30, 1024));
  StartThird();
}

}  // namespace
}  // namespace hawser::libraft
