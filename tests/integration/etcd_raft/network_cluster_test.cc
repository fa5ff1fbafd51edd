// Tests RaftNetwork with clusters of the real etcd-raft.

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tests/integration/etcd_raft/conf_changes.h"
#include "tests/integration/etcd_raft/member.h"
#include "tests/integration/raft_recorder.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser::etcd_raft {
namespace {

using raft_recorder::Connect;
using raft_recorder::kMessageBytesMax;
using raft_recorder::Numbered;
using raft_recorder::OptionsOf;
using raft_recorder::PeerOf;

// Returns the settings of a Raft that campaigns only when a test asks it to. Most ports have the
// flow control of version 3.5, which these tests stress: a response to a heartbeat opens a full
// window, and the response to a snapshot can cause the next one before the first result.
RaftConfig WithoutElectionTimer() {
  RaftConfig config;
  config.version = "3_5";
  config.election_ticks = 1 << 20;
  config.check_quorum = false;
  return config;
}

// A cluster of the voters 1 to 3, which all run on the thread of the test.
class RaftNetworkClusterTest : public ::testing::Test {
 protected:
  // Nodes above 3 join, and know no members at first. A node that has run before keeps its log.
  std::unique_ptr<Member> NewMember(const Options& options, const std::set<NodeId>& removed = {}) {
    const std::string log = directory_.Path(absl::StrCat(options.node_id));
    const Ids voters = options.node_id <= 3 ? Ids{1, 2, 3} : Ids{};
    return std::make_unique<Member>(options, log, config_, voters, removed);
  }

  void Start(NodeId node) { Start(OptionsOf(node)); }

  void Start(const Options& options, const std::set<NodeId>& removed = {}) {
    const NodeId node = options.node_id;
    std::unique_ptr<Member> started = NewMember(options, removed);
    for (const auto& [id, other] : members_) {
      Connect(&other->network(), id, &started->network(), node);
    }
    members_[node] = std::move(started);
  }

  // Gives `outsider` and all members each other's addresses, without waiting for connections.
  void Introduce(Member* outsider, NodeId node) {
    for (const auto& [id, each] : members_) {
      outsider->network().SetAddress(id, each->network().transport()->listen_address());
      each->network().SetAddress(node, outsider->network().transport()->listen_address());
    }
  }

  Member& member(NodeId node) { return *members_.at(node); }
  Member& leader() { return member(leader_); }

  // Runs all members except `paused` until `done`. No member runs after that.
  bool RunUntil(const std::function<bool()>& done, NodeId paused = 0) {
    return WaitUntil([&] {
      if (absl::Now() > heartbeat_due_) {
        heartbeat_due_ = absl::Now() + absl::Milliseconds(20);
        leader().raft().Tick();
      }
      for (const auto& [id, each] : members_) {
        if (id != paused) each->Turn();
        if (done()) return true;
      }
      return false;
    });
  }

  void Elect(NodeId node) {
    leader_ = node;
    // A leader ignores Campaign, so a response with a later term deposes it first.
    if (leader().Leads()) {
      leader().StepResponse(raftpb::MsgHeartbeatResp, 2, leader().raft().Status().term + 1);
    }
    leader().raft().Campaign();
    ASSERT_TRUE(RunUntil([&] { return leader().Leads() && leader().HasAppliedAll(); }));
  }

  void Commit(const std::string& data, NodeId paused = 0) {
    leader().raft().Propose(data);
    ASSERT_TRUE(RunUntil([&] { return leader().HasAppliedAll(); }, paused));
  }

  void ExpectEqualStates() {
    for (const auto& each : members_) {
      const Member& other = *each.second;
      EXPECT_TRUE(RunUntil([&] { return other.applied_index() == leader().applied_index(); }))
          << each.first;
      EXPECT_TRUE(other.state() == leader().state()) << each.first;
    }
  }

  // Starts member 3 when the leader has only a snapshot of at least `bytes` for it.
  void BeginSnapshot(size_t bytes, uint64_t content_bytes_per_s = 0) {
    Options options = OptionsOf(1);
    options.content_bytes_per_s_max = content_bytes_per_s;
    Start(options);
    Start(2);
    Elect(1);
    while (leader().state().size() < bytes && !HasFailure()) Commit(Numbered(200000));
    leader().Compact();
    Start(3);
    ASSERT_TRUE(RunUntil([&] { return leader().events().snapshots_sent == 1; }));
  }

  void Change(const raftpb::ConfChangeV2& change, NodeId paused = 0) {
    leader().raft().ProposeConfChange(change);
    ASSERT_TRUE(RunUntil([&] { return leader().HasAppliedAll(); }, paused));
  }

  void ExpectRemoved(NodeId node) {
    EXPECT_TRUE(RunUntil([&] { return member(node).events().removals > 0; })) << node;
    member(node).Turn();
    EXPECT_EQ(member(node).events().removals, 1);
    members_.erase(node);
  }

  // Returns the sets of voters by which the verdict of `node` judges the cluster.
  std::set<std::vector<NodeId>> VoterSetsOf(NodeId node) {
    std::set<std::vector<NodeId>> sets;
    for (const VoterSet& set : member(node).network().transport()->Describe().voter_sets) {
      sets.insert(set.voters);
    }
    return sets;
  }

  void ExpectVoterSets(NodeId node, const std::set<std::vector<NodeId>>& sets) {
    EXPECT_TRUE(RunUntil([&] { return VoterSetsOf(node) == sets; })) << node;
  }

  const TestDirectory directory_;
  RaftConfig config_ = WithoutElectionTimer();
  std::map<NodeId, std::unique_ptr<Member>> members_;
  NodeId leader_ = 1;
  absl::Time heartbeat_due_;
};

TEST_F(RaftNetworkClusterTest, EachLeaderReplicatesAndItsSteadyAppendsArePredicted) {
  for (const NodeId node : {1, 2, 3}) Start(node);
  for (const NodeId node : {1, 2}) {
    Elect(node);
    ExpectEqualStates();
    for (int size = 0; size < 100; ++size) Commit(Numbered(size));
    Commit("last");
    ExpectEqualStates();
    const CodecTally appends =
        PeerOf(leader().network().transport(), 3).codec_sent[static_cast<int>(MessageType::kApp)];
    EXPECT_GE(appends.predicted, 95);
  }
  EXPECT_TRUE(absl::StrContains(member(3).state(), Numbered(99)));
}

TEST_F(RaftNetworkClusterTest, RefusalAndLostConnectionAreReported) {
  Start(1);
  Start(2);
  Elect(1);  // The messages for member 3 are refused, because it has no address.
  EXPECT_EQ(leader().events().unreachable, std::set<uint64_t>{3});
  Start(3);
  ExpectEqualStates();
  members_.erase(2);
  EXPECT_TRUE(RunUntil([&] { return member(3).events().unreachable.count(2) == 1; }));
}

TEST_F(RaftNetworkClusterTest, AppendAboveTheLimitsArrivesInParts) {
  Start(1);
  Start(2);
  Elect(1);
  for (int i = 0; i < 3; ++i) Commit(Numbered(200000));
  for (int i = 0; i < 250; ++i) leader().raft().Propose(absl::StrCat(i));
  Commit("last");
  Start(3);
  ExpectEqualStates();
}

TEST_F(RaftNetworkClusterTest, SnapshotAboveTheLimitOfMessagesArrives) {
  BeginSnapshot(4 * kMessageBytesMax);
  ExpectEqualStates();
  EXPECT_TRUE(
      RunUntil([&] { return leader().events().snapshot_results == std::vector<bool>{true}; }));
  Commit("after the snapshot");
  ExpectEqualStates();
  EXPECT_EQ(leader().events().snapshots_sent, 1);
}

// The response to the first snapshot causes a second one, and arrives before the first result.
TEST_F(RaftNetworkClusterTest, CompactionDuringSnapshotCausesOnlyOneMore) {
  BeginSnapshot(2 * kMessageBytesMax);
  Commit("during the snapshot", /*paused=*/3);
  leader().Compact();
  bool installed = false;
  member(3).AfterSnapshot([&] {
    installed = RunUntil([&] { return leader().events().snapshots_sent == 2; }, /*paused=*/3);
  });
  ASSERT_TRUE(RunUntil([&] { return installed; }));
  ExpectEqualStates();
  ASSERT_TRUE(RunUntil([&] { return !leader().events().snapshot_results.empty(); }));
  Commit("after the results");
  ExpectEqualStates();
  EXPECT_EQ(leader().events().snapshot_results, std::vector<bool>{true});
  EXPECT_EQ(leader().events().snapshots_sent, 2);
}

// The second snapshot makes the first one fail.
TEST_F(RaftNetworkClusterTest, ElectionDuringSnapshotCausesOnlyOneMore) {
  BeginSnapshot(2 << 20, /*content_bytes_per_s=*/2 << 20);
  Elect(1);
  ASSERT_TRUE(RunUntil([&] {
    leader().raft().Propose("writes continue");
    return !member(3).state().empty();
  }));
  Commit("last");
  ExpectEqualStates();
  EXPECT_LE(leader().events().snapshots_sent, 2);
}

TEST_F(RaftNetworkClusterTest, RemovedMemberLearnsOfItAndIsNoVoter) {
  for (const NodeId node : {1, 2, 3}) Start(node);
  Elect(1);
  Change(Remove(3), /*paused=*/3);
  ExpectRemoved(3);
  Commit("without member 3");
  ExpectEqualStates();
  for (const NodeId node : {1, 2}) {
    ExpectVoterSets(node, {{1, 2}});
    EXPECT_EQ(member(node).network().transport()->Describe().peers.size(), 1);
    EXPECT_EQ(member(node).network().removed(), std::set<NodeId>{3});
    EXPECT_EQ(member(node).events().removals, 0);
  }
}

TEST_F(RaftNetworkClusterTest, JointChangeKeepsTheOutgoingVotersUntilItEnds) {
  for (const NodeId node : {1, 2, 3, 4, 5}) Start(node);
  Elect(1);
  Change(EnterJoint({AddVoter(4), AddVoter(5), Remove(2), Remove(3)}));
  Commit("needs member 2 or 3");
  ExpectEqualStates();
  for (const NodeId node : {1, 2, 4}) ExpectVoterSets(node, {{1, 4, 5}, {1, 2, 3}});
  EXPECT_EQ(member(2).events().removals + member(3).events().removals, 0);
  Change(LeaveJoint());
  for (const NodeId node : {2, 3}) ExpectRemoved(node);
  Commit("needs member 4 or 5");
  ExpectEqualStates();
  for (const NodeId node : {1, 4, 5}) {
    ExpectVoterSets(node, {{1, 4, 5}});
    EXPECT_EQ(member(node).network().removed(), (std::set<NodeId>{2, 3}));
  }
}

TEST_F(RaftNetworkClusterTest, LeaderLeavesAndDemotedVoterStaysAfterAJointSnapshot) {
  for (const NodeId node : {1, 2, 3}) Start(node);
  Elect(1);
  Change(EnterJoint({AddVoter(4), Remove(1), AddLearner(3)}));
  leader().Compact();
  Start(4);
  ExpectEqualStates();
  EXPECT_GE(leader().events().snapshots_sent, 1);
  ExpectVoterSets(4, {{2, 4}, {1, 2, 3}});
  Change(LeaveJoint());
  leader().Turn();
  EXPECT_EQ(leader().events().removals, 0);  // The others can still need its vote.
  leader_ = 2;
  ExpectRemoved(1);
  // Member 3 learns of the commit only from the next leader if its response came too late.
  Elect(2);
  ASSERT_TRUE(RunUntil([&] { return member(3).members().voters_outgoing().empty(); }));
  Commit("with a learner");
  ExpectEqualStates();
  EXPECT_EQ(member(3).network().removed(), std::set<NodeId>{1});
}

TEST_F(RaftNetworkClusterTest, SnapshotThatSkipsAChangeRemovesTheMember) {
  Start(1);
  Start(2);
  Elect(1);
  Change(Remove(2));
  members_.erase(2);
  leader().Compact();
  Start(3);
  ExpectEqualStates();
  EXPECT_EQ(member(3).network().removed(), std::set<NodeId>{2});
}

// The others restart with the ConfState of the time before the removal, and replay their logs.
TEST_F(RaftNetworkClusterTest, MemberThatWasDownDuringItsRemovalLearnsOfItAfterRestarts) {
  Start(1);
  Start(2);
  Elect(1);
  Change(Remove(3));
  ExpectEqualStates();
  const std::set<NodeId> removed = member(2).network().removed();
  members_.clear();
  const std::unique_ptr<Member> three = NewMember(OptionsOf(3));
  for (const NodeId node : {1, 2}) Start(OptionsOf(node), removed);
  Introduce(three.get(), 3);
  EXPECT_TRUE(WaitUntil([&] {
    three->Turn();
    return three->events().removals == 1;
  }));
  EXPECT_EQ(member(2).network().transport()->Describe().peers.size(), 1);
}

// Member 3 hears nothing of its removal, and still forwards proposals to member 1.
TEST_F(RaftNetworkClusterTest, ProposalOfAFormerMemberIsDroppedAfterARestartWithoutRemoved) {
  for (const NodeId node : {1, 2, 3}) Start(node);
  Elect(1);
  ExpectEqualStates();
  const std::unique_ptr<Member> former = std::move(members_.extract(3).mapped());
  Change(Remove(3));
  ExpectEqualStates();
  for (const NodeId node : {1, 2}) member(node).Compact();
  members_.clear();
  for (const NodeId node : {1, 2}) Start(node);
  Elect(1);
  Introduce(former.get(), 3);

  const auto arrived = [&] {
    return PeerOf(former->network().transport(), 1).ledger.acknowledged.messages;
  };
  ASSERT_TRUE(
      RunUntil([&] { return PeerOf(leader().network().transport(), 3).state == PeerState::kUp; }));
  const uint64_t before = arrived();
  ASSERT_TRUE(RunUntil([&] {
    former->raft().Propose("of the former member");
    former->HandleReadies();
    return arrived() >= before + 10;
  }));
  Commit("of the leader");
  EXPECT_EQ(leader().state(), "13:of the leader");
}

// Member 3 returns with a backlog that exceeds the leader's queue, and takes it slowly.
class RaftNetworkBacklogTest : public RaftNetworkClusterTest {
 protected:
  static constexpr size_t kEntryBytes = 32 << 10;

  // `limit` makes the queues of members 1 and 2 small.
  void Begin(int window, const std::function<void(Options*)>& limit,
             size_t append_bytes_max = kEntryBytes) {
    config_.window = window;
    config_.append_bytes_max = append_bytes_max;
    for (const NodeId node : {1, 2}) {
      Options options = OptionsOf(node);
      limit(&options);
      Start(options);
    }
    Elect(1);
    for (int i = 1; i <= 600 && !HasFailure(); ++i) {
      Write();
      if (i % 10 == 0) Commit("");
    }
    Options options = OptionsOf(3);
    // Otherwise, the link could take a whole window of appends out of the queue.
    options.receive_window_bytes = 2 * kMessageBytesMax;
    options.leased_bytes_max = 2 * kMessageBytesMax;
    Start(options);
  }

  static void LimitQueue(Options* options) { options->append_queue_bytes_max = 1 << 20; }

  void Write() { leader().raft().Propose(absl::StrCat(++writes_, data_)); }

  uint64_t Refusals() {
    const PeerStatus peer = PeerOf(leader().network().transport(), 3);
    static_assert(SendRefusal(1) == SendResult::kQueueMessages);
    static_assert(SendRefusal(2) == SendResult::kQueueBytes);
    return peer.refused[1] + peer.refused[2];
  }

  void OpenGap() {
    ASSERT_TRUE(RunUntil([&] { return Refusals() > 0; }));
  }

  // Writes continue at half of the rate at which member 3 stores entries.
  void ExpectToCatchUp(int reads_per_round = 0) {
    ASSERT_TRUE(RunUntil([&] { return member(3).state().size() > 2 * kEntryBytes; }));
    const uint64_t term = leader().raft().Status().term;
    size_t written = member(3).state().size();
    EXPECT_TRUE(RunUntil([&] {
      for (; written + 2 * kEntryBytes < member(3).state().size(); written += 2 * kEntryBytes) {
        Write();
      }
      // Each read causes such a response, which overtakes the appends on a slow link.
      for (int i = 0; i < reads_per_round; ++i) {
        leader().StepResponse(raftpb::MsgHeartbeatResp, 3, term);
      }
      return member(3).state().size() == leader().state().size();
    }));
    Commit("last");
    ExpectEqualStates();
    EXPECT_LE(member(3).events().received_bytes, leader().state().size() * 13 / 10);
  }

  const std::string data_ = Numbered(kEntryBytes);
  int writes_ = 0;
};

class RaftNetworkWindowTest : public RaftNetworkBacklogTest,
                              public ::testing::WithParamInterface<int> {};

TEST_P(RaftNetworkWindowTest, FollowerCatchesUpAfterAFullQueue) {
  Begin(GetParam(), LimitQueue);
  // Each response to the heartbeat of a read opens a full window by one append.
  const int reads = GetParam() == 16 ? 40 : 0;
  ExpectToCatchUp(reads);
  EXPECT_GT(Refusals(), 0);
}

INSTANTIATE_TEST_SUITE_P(Windows, RaftNetworkWindowTest, ::testing::Values(16, 128, 512));

TEST_F(RaftNetworkBacklogTest, FollowerCatchesUpWithASmallMemoryLimit) {
  Begin(512, [](Options* options) { options->memory_bytes_max = 16 << 20; });
  ExpectToCatchUp();
  EXPECT_GT(Refusals(), 0);
}

TEST_F(RaftNetworkBacklogTest, FollowerCatchesUpIfTheQueueLimitsMessages) {
  Begin(512, [](Options* options) { options->tuning.append_queue_messages_max = 64; });
  ExpectToCatchUp();
  EXPECT_GT(Refusals(), 0);
}

TEST_F(RaftNetworkBacklogTest, FollowerCatchesUpIfEachAppendIsSplitAndExceedsTheQueue) {
  Begin(512, LimitQueue, /*append_bytes_max=*/SIZE_MAX);
  ExpectToCatchUp();
  EXPECT_GT(Refusals(), 0);
}

TEST_F(RaftNetworkBacklogTest, LeaderChangesTwiceWhileAGapIsOpen) {
  Begin(512, LimitQueue);
  OpenGap();
  Elect(2);
  OpenGap();
  Elect(1);
  ExpectToCatchUp();
}

TEST_F(RaftNetworkBacklogTest, AppendsContinueAfterACompactionWhileAGapIsOpen) {
  Begin(512, LimitQueue);
  OpenGap();
  leader().Compact();
  ExpectEqualStates();
  Commit("after the snapshot");
  ExpectEqualStates();
  EXPECT_EQ(leader().events().snapshots_sent, 1);
}

}  // namespace
}  // namespace hawser::etcd_raft
