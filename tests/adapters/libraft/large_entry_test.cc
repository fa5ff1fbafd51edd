// Tests clusters of the real libraft with large entries, and with appends above a limit.

#include <sys/socket.h>

#include <cstdint>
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
TEST_F(LargeEntryTest, SlowEntryIsSentOnceAndCausesNoElection) {
  constexpr size_t kEntryBytes = 12 << 20;
  settings_.io.transport.link_policy = LinkPolicy::kGrpc;
  MakeCluster(settings_);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24});
  const raft_term term = leader->server()->current_term;
  const uint32_t bytes_per_s = kEntryBytes / 4;
  for (int socket = 0; socket < 1024; ++socket) {
    setsockopt(socket, SOL_SOCKET, SO_MAX_PACING_RATE, &bytes_per_s, sizeof bytes_per_s);
  }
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
  Write(leader, {kLimit - 272, kLimit - 272, 8, kLimit - 272});
}

TEST_F(LargeEntryTest, EntriesThatWereLoadedFromTheDiskReachNewFollower) {
  settings_.io.append_bytes_max = kLimit;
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

TEST_F(LargeEntryTest, FollowerWithTooLowALimitKeepsItsLeaderAndCatchesUpBySnapshot) {
  settings_.snapshot_threshold = 32;
  settings_.snapshot_trailing = 4;
  Options third = settings_.io.transport;
  third.message_bytes_max = kLimit;
  StartTwo(third);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Write(leader, {24});
  StartThird();
  const raft_term term = leader->server()->current_term;
  RaftNode* const limited = nodes_[2].get();
  for (const size_t bytes : {size_t{24}, 2 * kLimit, size_t{24}}) {
    ASSERT_TRUE(leader->Apply(commands_.emplace_back(bytes, 'x')));
  }
  ASSERT_TRUE(loop_.RunUntil([&] { return leader->applied() == commands_; }));
  EXPECT_FALSE(loop_.RunUntil([&] { return limited->leader() == 0; }, absl::Seconds(3)));
  EXPECT_EQ(limited->applied().size(), 2u);
  Write(leader, std::vector<size_t>(40, 24));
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
