#include "tests/adapters/libraft/raft_cluster.h"

#include <cstdint>
#include <memory>
#include <string>

#include "gtest/gtest.h"
#include "tests/support/loopback_address.h"

namespace hawser::libraft {
namespace {

// Returns the members that the transport of `node` knows. Those without a vote are in parentheses.
std::string MembersOf(RaftNode* node) {
  std::string text;
  for (const GroupMember& member : TransportOf(node->io())->Describe().members) {
    text += member.votes ? absl::StrCat(member.node, " ") : absl::StrCat("(", member.node, ") ");
  }
  return text;
}

TEST_F(RaftClusterTest, ClusterElectsLeaderAndCommits) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 300);
  ExpectAllApplied();
  for (RaftNode* node : All()) {
    for (const PeerStatus& peer : TransportOf(node->io())->Describe().peers) {
      EXPECT_TRUE(peer.ledger.Balanced());
      EXPECT_EQ(peer.ledger.lost_total().messages, 0u);
    }
  }
}

TEST_F(RaftClusterTest, CommandsSurviveRestartOfAllServers) {
  MakeCluster({});
  RaftNode* leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 50);
  ExpectAllApplied();
  for (RaftNode* node : All()) node->Stop();
  for (RaftNode* node : All()) node->Start();
  leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  // Earlier entries are committed again only together with an entry of the new term.
  Commit(leader, 1);
  ExpectAllApplied();
}

#ifdef HAWSER_LIBRAFT_0_22
TEST_F(RaftClusterTest, OccasionalWritesAreSentWithoutWaitingForATick) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 1);
  const unsigned tick_ms = leader->server()->heartbeat_timeout;
  ASSERT_GT(tick_ms, 0u);
  const auto sent = [&] {
    return TransportOf(leader->io())->Describe().peers[0].ledger.accepted.bytes;
  };
  // A stall of the machine can end the pipeline too, but libraft alone delays every second write.
  const std::string command(1024, 'x');
  int in_a_row = 0;
  for (size_t applied = 1; applied <= 30 && in_a_row < 4; ++applied) {
    loop_.RunUntil([] { return false; }, absl::Milliseconds(2.3 * tick_ms));
    const uint64_t before = sent();
    ASSERT_TRUE(leader->Apply(command));
    uv_run(loop_.get(), UV_RUN_NOWAIT);
    in_a_row = sent() >= before + command.size() ? in_a_row + 1 : 0;
    ASSERT_TRUE(loop_.RunUntil([&] { return leader->applied().size() > applied; }));
  }
  EXPECT_EQ(in_a_row, 4);
}

TEST_F(RaftClusterTest, LeaderRefusesEntriesWhileMajorityHasFullDisks) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  // Proposes one command at a time, and returns true as soon as `wanted` is the outcome.
  const auto reaches = [&, open = std::make_shared<bool>(false)](bool wanted, absl::Duration time) {
    bool reached = false;
    const auto propose = [&] {
      if (reached || *open) return reached;
      *open = leader->Apply("12345678", [open](int) { *open = false; });
      return reached = *open == wanted;
    };
    return loop_.RunUntil(propose, time);
  };
  const auto set_threshold = [&](RaftNode* node, uint16_t kib) {
    raft_set_capacity_threshold(node->server(), kib);
  };
  RaftNode* const first = FollowerOf(leader);
  set_threshold(first, UINT16_MAX);  // No disk reserves that much.
  EXPECT_FALSE(reaches(/*wanted=*/false, absl::Seconds(2)));
  for (RaftNode* node : All()) {
    if (node != leader) set_threshold(node, UINT16_MAX);
  }
  EXPECT_TRUE(reaches(/*wanted=*/false, absl::Seconds(20)));
  EXPECT_TRUE(leader->leads());
  set_threshold(first, 1);
  EXPECT_TRUE(reaches(/*wanted=*/true, absl::Seconds(20)));
}

// With these segments, libraft's figure falls below its threshold although the disk has room.
class SegmentSizeTest : public RaftClusterTest {
 protected:
  void ExpectCommitsAfter(size_t segment_bytes, int commands, size_t command_bytes) {
    RaftNode::Settings settings;
    settings.segment_bytes = segment_bytes;
    MakeCluster(settings);
    RaftNode* const leader = AwaitLeader();
    ASSERT_NE(leader, nullptr);
    // A follower reports its disk after five ticks, and there is nothing to observe if it does not.
    const auto pass_ticks = [&] { loop_.RunUntil([] { return false; }, absl::Seconds(1)); };
    Commit(leader, 1);
    pass_ticks();
    for (int i = 0; i < commands && !HasFailure(); ++i) Commit(leader, 1, command_bytes);
    pass_ticks();
    EXPECT_LT(leader->server()->capacity, leader->server()->capacity_threshold);
    EXPECT_TRUE(leader->Apply("12345678"));
  }
};

TEST_F(SegmentSizeTest, SmallSegmentsAreNoFullDisk) { ExpectCommitsAfter(1536 << 10, 1, 1 << 20); }

TEST_F(SegmentSizeTest, LargeSegmentsAreNoFullDisk) { ExpectCommitsAfter(32 << 20, 29, 1 << 20); }
#else  // A leader of libraft 0.22 cannot continue after the refusal.
TEST_F(RaftClusterTest, CommandOfOddLengthIsRefusedAndTheLogStaysReadable) {
  MakeCluster({});
  RaftNode* leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 3);
  const raft_index last_index = raft_last_index(leader->server());
  static struct raft_apply request;  // libraft keeps it if it accepts the command.
  const raft_buffer buffer = {raft_calloc(1, 13), 13};
  ASSERT_EQ(raft_apply(leader->server(), &request, &buffer, 1, nullptr), RAFT_INVALID);
  raft_free(buffer.base);
  EXPECT_NE(std::string(raft_errmsg(leader->server())).find("13 bytes"), std::string::npos);
  EXPECT_EQ(raft_last_index(leader->server()), last_index);
  Commit(leader, 3);
  ExpectAllApplied();
  for (RaftNode* node : All()) node->Stop();
  for (RaftNode* node : All()) node->Start();
  leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 1);
  ExpectAllApplied();
}
#endif

// libraft fails if two disk writes are canceled, so the adapter must wait for outstanding writes.
// The leader is not started again, because libraft 0.15 would count the entries that only it has as
// replicated by the next leader.
TEST_F(RaftClusterTest, LeaderClosesWithOutstandingProposals) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  int failed = 0;
  for (int i = 0; i < 20; ++i) {
    EXPECT_TRUE(leader->Apply("not awaited yet!", [&](int status) { failed += status != 0; }));
  }
  leader->Stop();
  EXPECT_EQ(failed, 20);
}

// The leader sends the entries that a follower lacks in several messages of limited size.
TEST_F(RaftClusterTest, RestartedFollowerCatchesUp) {
  RaftNode::Settings settings;
  settings.io.append_bytes_max = 64 * 1024;
  settings.io.append_queue_bytes_max = 256 * 1024;
  MakeCluster(settings);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  RaftNode* const follower = FollowerOf(leader);
  Commit(leader, 10);
  follower->Stop();
  Commit(leader, 300, 10 * 1024);
  follower->Start();
  ExpectAllApplied();
  EXPECT_EQ(follower->snapshots_restored(), 0);
}

TEST_F(RaftClusterTest, NewLeaderIsElectedWhenLeaderStops) {
  MakeCluster({});
  RaftNode* const first = AwaitLeader();
  ASSERT_NE(first, nullptr);
  Commit(first, 20);
  first->Stop();
  RaftNode* const second = AwaitLeader();
  ASSERT_NE(second, nullptr);
  EXPECT_NE(second, first);
  Commit(second, 20);
  first->Start();
  ExpectAllApplied();
}

// A transfer sends TimeoutNow and vote requests that make a live leader step down.
TEST_F(RaftClusterTest, LeadershipIsTransferred) {
  MakeCluster({});
  RaftNode* const first = AwaitLeader();
  ASSERT_NE(first, nullptr);
  Commit(first, 5);
  ExpectAllApplied();
  RaftNode* const target = FollowerOf(first);
  struct raft_transfer transfer {};
  bool ended = false;
  transfer.data = &ended;
  ASSERT_EQ(raft_transfer(first->server(), &transfer, target->id(),
                          [](struct raft_transfer* t) { *static_cast<bool*>(t->data) = true; }),
            0);
  EXPECT_TRUE(loop_.RunUntil([&] { return ended && target->leads(); }));
  ASSERT_EQ(AwaitLeader(), target);
  Commit(target, 5);
  ExpectAllApplied();
}

// TimeoutNow could overtake the second entry.
TEST_F(RaftClusterTest, TransferRightAfterAWriteSucceeds) {
  MakeCluster({});
  for (const size_t bytes : {64, 2 << 20}) {
    RaftNode* const leader = AwaitLeader();
    ASSERT_NE(leader, nullptr);
    Commit(leader, 5);
    ExpectAllApplied();
    RaftNode* const target = FollowerOf(leader);
    ASSERT_TRUE(leader->Apply(commands_.emplace_back(bytes, 'x')));
    struct raft_transfer transfer {};
    ASSERT_EQ(raft_transfer(leader->server(), &transfer, target->id(), nullptr), 0);
    ASSERT_TRUE(loop_.RunUntil([&] { return leader->server()->transfer == nullptr; }));
    ASSERT_EQ(AwaitLeader(), target) << bytes;
    Commit(target, 1);
    ExpectAllApplied();
  }
}

// After the removal of the leader is committed, the other servers remove it as a peer and elect a
// new leader.
TEST_F(RaftClusterTest, RemovedLeaderIsNoLongerPeer) {
  MakeCluster({});
  RaftNode* const first = AwaitLeader();
  ASSERT_NE(first, nullptr);
  Commit(first, 5);
  raft_change change{};
  int status = -1;
  change.data = &status;
  ASSERT_EQ(raft_remove(first->server(), &change, first->id(),
                        [](raft_change* c, int s) { *static_cast<int*>(c->data) = s; }),
            0);
  EXPECT_TRUE(loop_.RunUntil([&] { return status != -1; }));
  EXPECT_EQ(status, 0);
  RaftNode* const second = AwaitLeader(first);
  ASSERT_NE(second, nullptr);
  Commit(second, 5);
  ExpectAllApplied(first);
  EXPECT_EQ(MembersOf(first), "");
  for (RaftNode* node : All()) {
    if (node == first) continue;
    EXPECT_EQ(TransportOf(node->io())->Describe().members.size(), 2u);
    EXPECT_TRUE(
        loop_.RunUntil([&] { return TransportOf(node->io())->Describe().peers.size() == 1; }));
  }
}

// The removed server gets peer_removed when it connects. A server without a leader accepts it.
TEST_F(RaftClusterTest, RemovedServerIsRefusedWhileThereIsLeader) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  RaftNode* const removed = All()[leader == All()[0] ? 1 : 0];
  raft_change change{};
  int status = -1;
  change.data = &status;
  ASSERT_EQ(raft_remove(leader->server(), &change, removed->id(),
                        [](raft_change* c, int s) { *static_cast<int*>(c->data) = s; }),
            0);
  EXPECT_TRUE(loop_.RunUntil([&] { return status != -1; }));
  EXPECT_EQ(status, 0);
  const auto link_to_leader = [&] {
    for (const PeerStatus& peer : TransportOf(removed->io())->Describe().peers) {
      if (peer.node == leader->id()) return peer;
    }
    return PeerStatus{};
  };
  EXPECT_TRUE(loop_.RunUntil([&] { return link_to_leader().reason == CloseReason::kPeerRemoved; }));
  for (RaftNode* node : All()) {
    if (node != leader && node != removed) node->Stop();
  }
  // Without a majority the leader steps down and then knows no leader.
  EXPECT_TRUE(loop_.RunUntil([&] { return link_to_leader().state == PeerState::kUp; }));
}

// The added server has no configuration and learns the other servers when they connect to it.
TEST_F(RaftClusterTest, AddedServerAppliesAllCommands) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 50);
  RaftNode::Settings settings;
  settings.io.transport.cluster_id = "cluster-test";
  nodes_.push_back(std::make_unique<RaftNode>(&loop_, 4, settings));
  RaftNode* const added = nodes_.back().get();
  added->Start();
  raft_change change{};
  int status = -1;
  change.data = &status;
  const auto done = [](raft_change* c, int s) { *static_cast<int*>(c->data) = s; };
  ASSERT_EQ(raft_add(leader->server(), &change, 4, added->address().c_str(), done), 0);
  EXPECT_TRUE(loop_.RunUntil([&] { return status == 0; }));
  EXPECT_TRUE(loop_.RunUntil([&] { return MembersOf(leader) == "1 2 3 (4) "; }));
  EXPECT_EQ(MembersOf(added), "");  // A spare server gets no entries.
  status = -1;
  ASSERT_EQ(raft_assign(leader->server(), &change, 4, RAFT_VOTER, done), 0);
  EXPECT_TRUE(loop_.RunUntil([&] { return status == 0; }));
  for (RaftNode* node : All()) {
    EXPECT_TRUE(loop_.RunUntil([&] { return MembersOf(node) == "1 2 3 4 "; })) << node->id();
  }
  Commit(leader, 5);
  ExpectAllApplied();
}

class MemberChangeTest : public RaftClusterTest {
 protected:
  void TearDown() override { nodes_.clear(); }  // libraft may still hold the requests.

  void BeginAddingSpare(RaftNode* leader, raft_id id) {
    change_ = {};
    const auto done = [](raft_change* ended, int status) {
      if (status == 0) ended->data = ended;
    };
    ASSERT_EQ(raft_add(leader->server(), &change_, id, NewLoopbackAddress().c_str(), done), 0);
  }
  void AddSpare(RaftNode* leader, raft_id id) {
    ASSERT_NO_FATAL_FAILURE(BeginAddingSpare(leader, id));
    ASSERT_TRUE(loop_.RunUntil([&] { return change_.data != nullptr; }));
  }

  raft_change change_ = {};
  struct raft_transfer transfer_ = {};
};

// The follower gets two changes of members in the middle of the append with which it catches up.
TEST_F(MemberChangeTest, ServerThatHasCaughtUpOnChangesCanMakeOne) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  RaftNode* const follower = FollowerOf(leader);
  follower->Stop();
  for (const raft_id id : {4, 5}) {
    Commit(leader, 2);
    ASSERT_NO_FATAL_FAILURE(AddSpare(leader, id));
  }
  leader->Stop();  // Its queue has the appends one by one.
  follower->Start();
  RaftNode* const third = AwaitLeader();
  ASSERT_NE(third, nullptr);
  Commit(third, 1);
  ExpectAllApplied();
#ifdef HAWSER_LIBRAFT_0_22
  EXPECT_EQ(follower->server()->configuration_committed.n, 5u);  // Its snapshots get these members.
#endif
  const auto done = [](struct raft_transfer* ended) { ended->data = ended; };
  ASSERT_EQ(raft_transfer(third->server(), &transfer_, follower->id(), done), 0);
  ASSERT_TRUE(loop_.RunUntil([&] { return transfer_.data != nullptr && follower->leads(); }));
  Commit(follower, 1);
  AddSpare(follower, 6);
}

#ifdef HAWSER_LIBRAFT_0_22
// The append with the second change is the first one to tell that the first change is committed.
TEST_F(MemberChangeTest, FollowerSeesAChangeCommittedBeforeTheNextOne) {
  MakeCluster({});
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  Commit(leader, 1);
  ExpectAllApplied();
  ASSERT_NO_FATAL_FAILURE(AddSpare(leader, 4));
  ASSERT_NO_FATAL_FAILURE(BeginAddingSpare(leader, 5));
  const raft* const follower = FollowerOf(leader)->server();
  ASSERT_TRUE(loop_.RunUntil([&] { return follower->configuration.n == 5; }));
  EXPECT_GE(follower->configuration_committed.n, 4u);
}
#endif

// A follower that lost its data, and needs entries that the leader has deleted, gets a snapshot of
// several megabytes. Heartbeats overtake the snapshot, and the follower rejects them.
TEST_F(RaftClusterTest, WipedFollowerGetsSnapshot) {
  RaftNode::Settings settings;
  settings.snapshot_threshold = 16;
  settings.snapshot_trailing = 4;
  MakeCluster(settings);
  RaftNode* const leader = AwaitLeader();
  ASSERT_NE(leader, nullptr);
  RaftNode* const follower = FollowerOf(leader);
  Commit(leader, 5);
  follower->Stop();
  follower->Wipe();
  Commit(leader, 120, 64 * 1024);
  follower->Start();
  ExpectAllApplied();
  EXPECT_GE(follower->snapshots_restored(), 1);
  Commit(leader, 5);
  ExpectAllApplied();
}

// raft_init describes the invalid option and leaves no handle on the loop.
TEST_F(RaftClusterTest, InitReportsInvalidOptions) {
  const auto init = [&](const RaftIoOptions& options, const std::string& directory) {
    raft_io io{};
    raft server{};
    raft_fsm fsm{};
    fsm.version = 1;
    EXPECT_EQ(InitRaftIo(&io, loop_.get(), directory.c_str(), options), 0);
    EXPECT_NE(raft_init(&server, &io, &fsm, 1, "127.0.0.1:0"), 0);
    CloseRaftIo(&io);
    return std::string(raft_errmsg(&server));
  };
  RaftIoOptions options;
  EXPECT_NE(init(options, testing::TempDir()).find("cluster_id"), std::string::npos);
  options.transport.cluster_id = "cluster-test";
  EXPECT_NE(init(options, "/nowhere/at/all").find("/nowhere/at/all"), std::string::npos);
}

TEST_F(RaftClusterTest, ServerClosesWithoutStart) {
  RaftIoOptions options;
  options.transport.cluster_id = "cluster-test";
  raft_io io{};
  raft server{};
  raft_fsm fsm{};
  fsm.version = 1;
  ASSERT_EQ(InitRaftIo(&io, loop_.get(), testing::TempDir().c_str(), options), 0);
  ASSERT_EQ(raft_init(&server, &io, &fsm, 1, "127.0.0.1:0"), 0) << io.errmsg;
  bool closed = false;
  server.data = &closed;
  raft_close(&server, [](raft* r) { *static_cast<bool*>(r->data) = true; });
  EXPECT_TRUE(loop_.RunUntil([&] { return closed; }));
  CloseRaftIo(&io);
}

}  // namespace
}  // namespace hawser::libraft
