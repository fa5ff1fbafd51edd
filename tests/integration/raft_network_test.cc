// Tests RaftNetwork with a Raft that has its own messages, and with single messages.

#include "adapters/raft_network/raft_network.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <memory_resource>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "tests/integration/own_raft.h"
#include "tests/integration/raft_recorder.h"
#include "tests/integration/tested_link.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"

namespace hawser::raft_recorder {
namespace {

using own_raft::Member;
using own_raft::Message;
using own_raft::StateOf;

// A cluster of the voters 1 to 3, which all run on the thread of the test.
class RaftNetworkClusterTest : public ::testing::Test {
 protected:
  void Start(NodeId node) { Start(OptionsOf(node)); }

  // Nodes above 3 join, and know no members at first.
  void Start(const Options& options, const std::set<NodeId>& removed = {}) {
    const NodeId node = options.node_id;
    auto started = std::make_unique<Member>(node, node <= 3 ? StateOf({1, 2, 3}) : StateOf({}));
    ASSERT_TRUE(started->network.Start(options, {}, removed).ok());
    started->network.SetMembers(started->members(), 0);
    for (const auto& [id, other] : members_) Connect(&other->network, id, &started->network, node);
    members_[node] = std::move(started);
  }

  Member& member(NodeId node) { return *members_.at(node); }
  Member& leader() { return member(leader_); }

  // Runs all members except `paused` until `done`. No member runs after that.
  bool RunUntil(const std::function<bool()>& done, NodeId paused = 0) {
    return WaitUntil([&] {
      if (absl::Now() > heartbeat_due_) {
        heartbeat_due_ = absl::Now() + absl::Milliseconds(20);
        leader().SendHeartbeats();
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
    leader().Campaign();
    ASSERT_TRUE(RunUntil([&] { return leader().leads() && leader().has_committed_all(); }));
  }

  void Commit(const std::string& data, NodeId paused = 0) {
    leader().Propose(data);
    ASSERT_TRUE(RunUntil([&] { return leader().has_committed_all(); }, paused));
  }

  void ExpectEqualStates() {
    for (const auto& each : members_) {
      EXPECT_TRUE(RunUntil([&] { return each.second->state == leader().state; })) << each.first;
    }
  }

  // Starts member 3 when the leader has only a snapshot of at least `bytes` for it.
  void BeginSnapshot(size_t bytes, uint64_t content_bytes_per_s = 0) {
    Options options = OptionsOf(1);
    options.content_bytes_per_s_max = content_bytes_per_s;
    Start(options);
    Start(2);
    Elect(1);
    while (leader().state.size() < bytes && !HasFailure()) Commit(Numbered(200000));
    leader().Compact();
    Start(3);
    ASSERT_TRUE(RunUntil([&] { return leader().snapshots_sent == 1; }));
  }

  void Change(const own_raft::ConfState& next, NodeId paused = 0) {
    leader().Change(next);
    ASSERT_TRUE(RunUntil([&] { return leader().has_committed_all(); }, paused));
  }

  void LeaveJoint() {
    leader().LeaveJoint();
    ASSERT_TRUE(RunUntil([&] { return leader().has_committed_all(); }));
  }

  void ExpectRemoved(NodeId node) {
    EXPECT_TRUE(RunUntil([&] { return member(node).removals > 0; })) << node;
    member(node).Turn();
    EXPECT_EQ(member(node).removals, 1);
    members_.erase(node);
  }

  // Returns the sets of voters by which the verdict of `node` judges the cluster.
  std::set<std::vector<NodeId>> VoterSetsOf(NodeId node) {
    std::set<std::vector<NodeId>> sets;
    for (const VoterSet& set : member(node).network.transport()->Describe().voter_sets) {
      sets.insert(set.voters);
    }
    return sets;
  }

  void ExpectVoterSets(NodeId node, const std::set<std::vector<NodeId>>& sets) {
    EXPECT_TRUE(RunUntil([&] { return VoterSetsOf(node) == sets; })) << node;
  }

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
        PeerOf(leader().network.transport(), 3).codec_sent[static_cast<int>(MessageType::kApp)];
    EXPECT_GE(appends.predicted, 95);
  }
  EXPECT_TRUE(absl::StrContains(member(3).state, Numbered(99)));
}

TEST_F(RaftNetworkClusterTest, RefusalAndLostConnectionAreReported) {
  Start(1);
  Start(2);
  Elect(1);  // The messages for member 3 are refused, because it has no address.
  EXPECT_EQ(leader().unreachable, std::set<uint64_t>{3});
  Start(3);
  ExpectEqualStates();
  members_.erase(2);
  EXPECT_TRUE(RunUntil([&] { return member(3).unreachable.count(2) == 1; }));
}

TEST_F(RaftNetworkClusterTest, AppendAboveTheLimitsArrivesInParts) {
  Start(1);
  Start(2);
  Elect(1);
  for (int i = 0; i < 3; ++i) Commit(Numbered(200000));
  for (int i = 0; i < 250; ++i) leader().Propose(absl::StrCat(i));
  Commit("last");
  Start(3);
  ExpectEqualStates();
}

TEST_F(RaftNetworkClusterTest, SnapshotAboveTheLimitOfMessagesArrives) {
  BeginSnapshot(4 * kMessageBytesMax);
  ExpectEqualStates();
  EXPECT_TRUE(RunUntil([&] { return leader().snapshot_results == std::vector<bool>{true}; }));
  Commit("after the snapshot");
  ExpectEqualStates();
  EXPECT_EQ(leader().snapshots_sent, 1);
}

// The response to the first snapshot causes a second one, and arrives before the first result.
TEST_F(RaftNetworkClusterTest, CompactionDuringSnapshotCausesOnlyOneMore) {
  BeginSnapshot(2 * kMessageBytesMax);
  Commit("during the snapshot", /*paused=*/3);
  leader().Compact();
  bool installed = false;
  member(3).after_snapshot = [&] {
    installed = RunUntil([&] { return leader().snapshots_sent == 2; }, /*paused=*/3);
  };
  ASSERT_TRUE(RunUntil([&] { return installed; }));
  ExpectEqualStates();
  ASSERT_TRUE(RunUntil([&] { return !leader().snapshot_results.empty(); }));
  Commit("after the results");
  ExpectEqualStates();
  EXPECT_EQ(leader().snapshot_results, std::vector<bool>{true});
  EXPECT_EQ(leader().snapshots_sent, 2);
}

// The second snapshot makes the first one fail.
TEST_F(RaftNetworkClusterTest, ElectionDuringSnapshotCausesOnlyOneMore) {
  BeginSnapshot(2 << 20, /*content_bytes_per_s=*/2 << 20);
  Elect(1);
  ASSERT_TRUE(RunUntil([&] {
    leader().Propose("writes continue");
    return !member(3).state.empty();
  }));
  Commit("last");
  ExpectEqualStates();
  EXPECT_LE(leader().snapshots_sent, 2);
}

TEST_F(RaftNetworkClusterTest, RemovedMemberLearnsOfItAndIsNoVoter) {
  for (const NodeId node : {1, 2, 3}) Start(node);
  Elect(1);
  Change(StateOf({1, 2}), /*paused=*/3);
  ExpectRemoved(3);
  Commit("without member 3");
  ExpectEqualStates();
  for (const NodeId node : {1, 2}) {
    ExpectVoterSets(node, {{1, 2}});
    EXPECT_EQ(member(node).network.transport()->Describe().peers.size(), 1);
    EXPECT_EQ(member(node).network.removed(), std::set<NodeId>{3});
    EXPECT_EQ(member(node).removals, 0);
  }
}

TEST_F(RaftNetworkClusterTest, JointChangeKeepsTheOutgoingVotersUntilItEnds) {
  for (const NodeId node : {1, 2, 3, 4, 5}) Start(node);
  Elect(1);
  Change(StateOf({1, 4, 5}, {1, 2, 3}));
  Commit("needs member 2 or 3");
  ExpectEqualStates();
  for (const NodeId node : {1, 2, 4}) ExpectVoterSets(node, {{1, 4, 5}, {1, 2, 3}});
  EXPECT_EQ(member(2).removals + member(3).removals, 0);
  LeaveJoint();
  for (const NodeId node : {2, 3}) ExpectRemoved(node);
  Commit("needs member 4 or 5");
  ExpectEqualStates();
  for (const NodeId node : {1, 4, 5}) {
    ExpectVoterSets(node, {{1, 4, 5}});
    EXPECT_EQ(member(node).network.removed(), (std::set<NodeId>{2, 3}));
  }
}

TEST_F(RaftNetworkClusterTest, LeaderLeavesAndDemotedVoterStaysAfterAJointSnapshot) {
  for (const NodeId node : {1, 2, 3}) Start(node);
  Elect(1);
  Change(StateOf({2, 4}, {1, 2, 3}, {3}));
  leader().Compact();
  Start(4);
  ExpectEqualStates();
  EXPECT_GE(leader().snapshots_sent, 1);
  ExpectVoterSets(4, {{2, 4}, {1, 2, 3}});
  LeaveJoint();
  leader().Turn();
  EXPECT_EQ(leader().removals, 0);  // The others can still need its vote.
  leader_ = 2;
  ExpectRemoved(1);
  // Member 3 learns of the commit only from the next leader if its response came too late.
  Elect(2);
  ASSERT_TRUE(RunUntil([&] { return member(3).members().voters_outgoing().empty(); }));
  Commit("with a learner");
  ExpectEqualStates();
  EXPECT_EQ(member(3).network.removed(), std::set<NodeId>{1});
}

TEST_F(RaftNetworkClusterTest, SnapshotThatSkipsAChangeRemovesTheMember) {
  Start(1);
  Start(2);
  Elect(1);
  Change(StateOf({1, 3}));
  members_.erase(2);
  leader().Compact();
  Start(3);
  ExpectEqualStates();
  EXPECT_EQ(member(3).network.removed(), std::set<NodeId>{2});
}

// The others restart with the ConfState of the time before the removal, and replay their logs.
TEST_F(RaftNetworkClusterTest, MemberThatWasDownDuringItsRemovalLearnsOfItAfterRestarts) {
  Start(1);
  Start(2);
  Elect(1);
  Change(StateOf({1, 2}));
  ExpectEqualStates();
  const std::set<NodeId> removed = member(2).network.removed();
  members_.clear();
  Member three(3, StateOf({1, 2, 3}));
  ASSERT_TRUE(three.network.Start(OptionsOf(3), {}).ok());
  three.network.SetMembers(three.members(), 0);
  for (const NodeId node : {1, 2}) {
    Start(OptionsOf(node), removed);
    three.network.SetAddress(node, member(node).network.transport()->listen_address());
    member(node).network.SetAddress(3, three.network.transport()->listen_address());
  }
  EXPECT_TRUE(WaitUntil([&] {
    three.Turn();
    return three.removals == 1;
  }));
  EXPECT_EQ(member(2).network.transport()->Describe().peers.size(), 1);
}

// Member 3 returns with a backlog that exceeds the leader's queue, and takes it slowly.
class RaftNetworkBacklogTest : public RaftNetworkClusterTest {
 protected:
  static constexpr size_t kEntryBytes = 32 << 10;

  // `limit` makes the queues of members 1 and 2 small.
  void Begin(size_t window, const std::function<void(Options*)>& limit,
             size_t append_bytes_max = kEntryBytes) {
    for (const NodeId node : {1, 2}) {
      Options options = OptionsOf(node);
      limit(&options);
      Start(options);
      member(node).window = window;
      member(node).append_bytes_max = append_bytes_max;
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

  void Write() { leader().Propose(absl::StrCat(++writes_, data_)); }

  uint64_t Refusals() {
    const PeerStatus peer = PeerOf(leader().network.transport(), 3);
    static_assert(SendRefusal(1) == SendResult::kQueueMessages);
    static_assert(SendRefusal(2) == SendResult::kQueueBytes);
    return peer.refused[1] + peer.refused[2];
  }

  void OpenGap() {
    ASSERT_TRUE(RunUntil([&] { return Refusals() > 0; }));
  }

  // Writes continue at half of the rate at which member 3 stores entries.
  void ExpectToCatchUp(int reads_per_round = 0) {
    ASSERT_TRUE(RunUntil([&] { return member(3).state.size() > 2 * kEntryBytes; }));
    size_t written = member(3).state.size();
    EXPECT_TRUE(RunUntil([&] {
      for (; written + 2 * kEntryBytes < member(3).state.size(); written += 2 * kEntryBytes) {
        Write();
      }
      for (int i = 0; i < reads_per_round; ++i) leader().OnHeartbeatResponse(3);
      return member(3).state.size() == leader().state.size();
    }));
    Commit("last");
    ExpectEqualStates();
    EXPECT_LE(member(3).received_bytes, leader().state.size() * 13 / 10);
  }

  const std::string data_ = Numbered(kEntryBytes);
  int writes_ = 0;
};

class RaftNetworkWindowTest : public RaftNetworkBacklogTest,
                              public ::testing::WithParamInterface<size_t> {};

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
  EXPECT_EQ(leader().snapshots_sent, 1);
}

template <typename Message>
using Recorder = RecorderOf<RaftNetwork<Message>, Message>;

Message MessageFor(NodeId node, Message::Type type) {
  Message message;
  message.set_type(type);
  message.set_to(node);
  message.set_from(1);
  message.set_term(3);
  message.set_logterm(4);
  message.set_index(5);
  message.set_commit(6);
  message.set_reject(true);
  message.set_rejecthint(7);
  message.set_context("context");
  if (type == Message::SNAPSHOT) {
    message.mutable_snapshot()->mutable_metadata()->set_index(8);
    message.mutable_snapshot()->set_data(Numbered(1 << 20));
  }
  return message;
}

TEST(RaftNetworkTest, AllFieldsOfProtobufMessagesArrive) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  std::vector<Message> sent = {MessageFor(2, Message::PROPOSAL), MessageFor(2, Message::SNAPSHOT),
                               MessageFor(2, Message::SNAPSHOT)};
  own_raft::Entry* const entry = sent[0].add_entries();
  entry->set_type(own_raft::Entry::CHANGE);
  entry->set_term(9);
  entry->set_index(10);
  entry->set_data("data");
  // With the same metadata, it could continue the first snapshot.
  sent[2].mutable_snapshot()->mutable_metadata()->set_index(11);
  sent[2].mutable_snapshot()->set_data("");
  for (size_t i = 0; i < sent.size(); ++i) {
    a.network.Send(sent[i]);
    ASSERT_TRUE(b.AwaitMessages(i + 1));
    EXPECT_TRUE(b.messages[i].SerializeAsString() == sent[i].SerializeAsString()) << i;
  }
}

// Of two members, the other one cannot elect itself without the commit index of the removal.
TEST(RaftNetworkTest, LastMessagesOfALeaderThatRemovesItselfArrive) {
  constexpr size_t kCount = 20;
  auto leader = std::make_unique<Recorder<Message>>(OptionsOf(1));
  Recorder<Message> follower(OptionsOf(2));
  Connect(&leader->network, 1, &follower.network, 2);
  Message append = MessageFor(2, Message::APPEND);
  append.add_entries()->set_data(Numbered(100000));
  leader->network.SetMembers(StateOf({1, 2}), 0);
  leader->network.SetMembers(StateOf({2}), 2);
  for (size_t i = 0; i < kCount; ++i) leader->network.Send(append);
  EXPECT_TRUE(follower.AwaitMessages(kCount));
  leader->network.Deliver();
  EXPECT_EQ(leader->removals, 0);
  follower.network.SetMembers(StateOf({1, 2}), 0);
  follower.network.SetMembers(StateOf({2}), 2);
  EXPECT_TRUE(leader->DeliverUntil([&] { return leader->removals == 1; }));
}

TEST(RaftNetworkTest, AllFieldsOfPlainStructsArrive) {
  Recorder<PlainMessage> a(OptionsOf(1));
  Recorder<PlainMessage> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  const std::vector<uint8_t> data = {0, 255, 128};
  const PlainMessage proposal = {2, 2, 1, 3, 4, 5, 6, true, 7, {200}, {{1, 8, 9, data}}, {}};
  const PlainMessage snapshot = {7, 2,     1, 3,  0,  0,
                                 0, false, 0, {}, {}, {data, {{{1, 2}, {3}}, 8, 9}}};
  a.network.Send(proposal);
  ASSERT_TRUE(b.AwaitMessages(1));
  a.network.Send(snapshot);
  ASSERT_TRUE(b.AwaitMessages(2));
  EXPECT_EQ(b.messages[0].Fields(), proposal.Fields());
  EXPECT_EQ(b.messages[1].Fields(), snapshot.Fields());
  ASSERT_EQ(b.messages[0].entries.size(), 1);
  const PlainMessage::Entry& entry = b.messages[0].entries[0];
  EXPECT_EQ(std::tie(entry.type, entry.term, entry.index, entry.data), std::tuple(1, 8, 9, data));
}

TEST(RaftNetworkTest, SnapshotThatANewLeaderContinuesHasItsTerm) {
  Options slow = OptionsOf(1);
  slow.content_bytes_per_s_max = 1024;
  Recorder<Message> former(slow);
  Recorder<Message> next(OptionsOf(2));
  Recorder<Message> follower(OptionsOf(3));
  Connect(&former.network, 1, &follower.network, 3);
  Connect(&next.network, 2, &follower.network, 3);
  Message snapshot = MessageFor(3, Message::SNAPSHOT);
  former.network.Send(snapshot);
  ASSERT_TRUE(
      WaitUntil([&] { return !follower.network.transport()->Describe().transfers.empty(); }));
  snapshot.set_from(2);
  snapshot.set_term(4);
  next.network.Send(snapshot);
  ASSERT_TRUE(follower.AwaitMessages(1));
  EXPECT_TRUE(follower.messages[0].SerializeAsString() == snapshot.SerializeAsString());
  follower.network.Deliver();  // Confirms the installation.
  EXPECT_TRUE(next.DeliverUntil([&] { return next.results == std::vector<bool>{true}; }));
}

TEST(RaftNetworkTest, RefusedSnapshotIsReportedAsFailed) {
  Recorder<Message> a(OptionsOf(1));
  a.network.Send(MessageFor(2, Message::SNAPSHOT));
  EXPECT_TRUE(a.DeliverUntil([&] { return a.results == std::vector<bool>{false}; }));
  EXPECT_EQ(a.LinesWith("a snapshot for member 2 has failed: "), 1);
}

TEST(RaftNetworkTest, MessagesThatCanNeverBeSentAreLoggedWithTheirReason) {
  Recorder<PlainMessage> a(OptionsOf(1));
  Recorder<PlainMessage> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  std::vector<PlainMessage> messages(5, {3, 2, 1, 3, 0, 0, 0, false, 0, {}, {{0, 3, 1, {}}}, {}});
  messages[0].type = 30;
  messages[1].entries[0].type = 255;
  messages[2].entries[0].data.resize(kMessageBytesMax);
  messages[2].entries.push_back({0, 3, 2, {}});  // Would only be rejected.
  messages[3].to = 9;
  messages[4].snapshot.data = {1};
  for (int i = 0; i < 101; ++i) a.network.Send(messages);
  for (const char* text :
       {"type 30 (unknown) for member 2 cannot be sent: etcd-raft has no such",
        "the type of an entry is above 254", "because this node allows 262144 bytes",
        "member 9 cannot be sent: that member has no address", "it has a snapshot"}) {
    EXPECT_EQ(a.LinesWith(text), 2) << text;
  }
  a.network.Deliver();
  EXPECT_EQ(a.reports, 2);
  EXPECT_EQ(PeerOf(a.network.transport(), 2).ledger.accepted.messages, 0);
}

TEST(RaftNetworkTest, ContainersOfMessagesAndOfPointersArriveInOrder) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  std::vector<Message> values(2, MessageFor(2, Message::PROPOSAL));
  values[1].add_entries()->set_data("second");
  const std::vector<Message*> pointers = {&values[0], &values[1]};
  std::deque<std::shared_ptr<Message>> shared;
  std::vector<std::unique_ptr<const Message>> unique;
  for (const Message& each : values) {
    shared.push_back(std::make_shared<Message>(each));
    unique.push_back(std::make_unique<Message>(each));
  }
  a.network.Send(values);
  a.network.Send(pointers);
  a.network.Send(shared);
  a.network.Send(std::move(unique));
  ASSERT_TRUE(b.AwaitMessages(8));
  for (int i = 0; i < 8; ++i) EXPECT_EQ(b.messages[i].entries_size(), i % 2) << i;
}

TEST(RaftNetworkTest, FurtherFieldsFollowTheirEntriesAndSnapshots) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  Message append = MessageFor(2, Message::APPEND);
  for (int i = 0; i < 4; ++i) {  // Only the further fields make it too large.
    own_raft::Entry* const entry = append.add_entries();
    entry->set_type(own_raft::Entry::NORMAL);
    entry->set_term(3);
    entry->set_index(6 + i);
    entry->set_data("data");
    entry->mutable_unknown_fields()->AddLengthDelimited(6, Numbered(100000 + i));
  }
  a.network.Send(append);
  ASSERT_TRUE(b.AwaitMessages(2));
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(b.messages[i / 2].entries(i % 2).SerializeAsString() ==
                append.entries(i).SerializeAsString());
  }
  Message snapshot = MessageFor(2, Message::SNAPSHOT);
  snapshot.mutable_unknown_fields()->AddVarint(13, 1);
  snapshot.mutable_snapshot()->mutable_unknown_fields()->AddVarint(3, 2);
  a.network.Send(snapshot);
  ASSERT_TRUE(b.AwaitMessages(3));
  EXPECT_TRUE(b.messages[2].SerializeAsString() == snapshot.SerializeAsString());
}

TEST(RaftNetworkTest, EntryTypesAbove2FollowTheirEntriesIntoParts) {
  Recorder<PlainMessage> a(OptionsOf(1));
  Recorder<PlainMessage> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  // 100 entries are at the limit of entries, and 200 large ones are above both limits.
  for (const auto& [count, bytes] : {std::pair<size_t, size_t>{100, 1}, {200, 20000}}) {
    PlainMessage append = {3, 2, 1, /*term=*/count, 0, 0, 0, false, 0, {}, {}, {}};
    for (size_t i = 1; i <= count; ++i) {
      append.entries.push_back({static_cast<uint8_t>(i), 3, i, std::vector<uint8_t>(bytes)});
    }
    a.network.Send(append);
    size_t received = 0;
    EXPECT_TRUE(b.DeliverUntil([&, count = count] {
      for (const PlainMessage& part : std::exchange(b.messages, {})) {
        for (const PlainMessage::Entry& entry : part.entries) {
          EXPECT_EQ(entry.type, ++received);
        }
      }
      return received == count;
    }));
  }
}

TEST(RaftNetworkTest, LargeEntriesOfAMovedMessageAreLentAndArrive) {
  Options options[] = {OptionsOf(1), OptionsOf(2)};
  for (Options& each : options) each.message_bytes_max = 8 << 20;
  Recorder<PlainMessage> a(options[0]);
  Recorder<PlainMessage> b(options[1]);
  Connect(&a.network, 1, &b.network, 2);
  const std::vector<uint8_t> data(4 << 20, 7);
  std::vector<PlainMessage> ready(3, {3, 2, 1, 3, 0, 0, 0, false, 0, {}, {{9, 3, 1, data}}, {}});
  ready[1].to = 9;  // Is refused, and must not leak.
  ready[2].term = 4;
  a.network.Send(std::move(ready));
  ASSERT_TRUE(b.DeliverUntil([&] { return b.messages.size() == 2; }));
  for (const PlainMessage& message : b.messages) {
    ASSERT_EQ(message.entries.size(), 1u);
    EXPECT_EQ(message.entries[0].type, 9);
    EXPECT_TRUE(message.entries[0].data == data);
  }
}

struct ArenaMessage {
  struct Entry {
    int type = 0;
    uint64_t term = 1, index = 1;
    std::pmr::vector<char> data;
  };
  struct Snapshot {
    std::pmr::vector<char> data;
    decltype(PlainMessage::snapshot.metadata) metadata;
  };
  int type = 3;
  uint64_t to = 2, from = 1, term = 1, log_term = 0, index = 0, commit = 0, reject_hint = 0;
  bool reject = false;
  std::string context;
  std::vector<Entry> entries;
  Snapshot snapshot;
};

TEST(RaftNetworkTest, ArenaOfAMovedMessageCanBeUsedAgainAfterSend) {
  constexpr size_t kBytes = 24 << 20;  // More than can leave inside Send.
  Options options[] = {OptionsOf(1), OptionsOf(2)};
  for (Options& each : options) each.message_bytes_max = 2 * kBytes;
  Recorder<ArenaMessage> a(options[0]);
  Recorder<ArenaMessage> b(options[1]);
  Connect(&a.network, 1, &b.network, 2);
  std::vector<char> memory(3 * kBytes);
  std::pmr::monotonic_buffer_resource arena(memory.data(), memory.size());
  ArenaMessage append;
  append.entries.push_back({0, 1, 1, std::pmr::vector<char>(kBytes, 'x', &arena)});
  a.network.Send(std::move(append));
  a.network.Send(ArenaMessage{
      7, 2, 1, 1, 0, 0, 0, 0, false, {}, {}, {std::pmr::vector<char>(kBytes, 'x', &arena), {}}});
  std::fill(memory.begin(), memory.end(), 'y');
  ASSERT_TRUE(b.DeliverUntil([&] { return b.messages.size() == 2; }));
  for (const ArenaMessage& message : b.messages) {
    const auto& data = message.entries.empty() ? message.snapshot.data : message.entries[0].data;
    EXPECT_TRUE(data == std::pmr::vector<char>(kBytes, 'x')) << message.type;
  }
}

struct TracedMessage {
  int type = 0;
  uint64_t to = 2, from = 1, term = 0, log_term = 0, index = 0, commit = 0, reject_hint = 0;
  bool reject = false;
  std::string context;
  std::vector<PlainMessage::Entry> entries;
  decltype(PlainMessage::snapshot) snapshot = {};
  uint64_t commit_term = 0;
  std::string trace;
};

struct TracedFields : PlainFields<TracedMessage> {
  static constexpr FurtherFieldCounts kFurtherCounts = {/*of_message=*/1};
  static absl::Status GetFurther(const TracedMessage& message, MessageType,
                                 FurtherFields* further) {
    further->of_message = message.trace;
    return absl::OkStatus();
  }
  static bool SetFurther(const FurtherFields& further, TracedMessage* message) {
    message->trace = further.of_message;
    return true;
  }
};

TEST(RaftNetworkTest, OptionalAndOwnFieldsOfMessagesAndSnapshotsArrive) {
  using Traced = RecorderOf<RaftNetwork<TracedMessage, TracedFields>, TracedMessage>;
  Traced a(OptionsOf(1));
  Traced b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  TracedMessage message;
  message.commit_term = 9;
  message.trace = "trace";
  for (const MessageType type : {MessageType::kApp, MessageType::kAppResp, MessageType::kSnap}) {
    message.type = static_cast<int>(type);
    a.network.Send(message);
    b.messages.clear();
    ASSERT_TRUE(b.AwaitMessages(1));
    EXPECT_EQ(std::tie(b.messages[0].commit_term, b.messages[0].trace), std::tuple(9, "trace"));
  }
}

TEST(RaftNetworkTest, RaftGetsNoMessageOrSnapshotOfAnotherGroup) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  MessageView view;
  view.type = MessageType::kProp;
  ASSERT_EQ(a.network.transport()->Send(2, /*group=*/7, view), SendResult::kAccepted);
  EXPECT_TRUE(b.DeliverUntil([&] { return b.LinesWith("their replica of group 7") == 1; }));
  const SnapshotView snapshot = {{}, "", {}};
  view.type = MessageType::kSnap;
  view.snapshot = &snapshot;
  const auto status = std::make_shared<std::atomic<CallStatus>>(CallStatus::kOk);
  a.network.transport()->SendSnapshot(
      2, /*group=*/7, view, ReadMemory("state", {}), absl::InfiniteFuture(),
      [status](const CallResult& result) { *status = result.status; });
  EXPECT_TRUE(b.DeliverUntil([&] { return *status == CallStatus::kServerError; }));
  EXPECT_TRUE(b.messages.empty());
}

TEST(RaftNetworkTest, RaftGetsNoReportOfTheLossesOfAnotherGroup) {
  Recorder<Message> a(OptionsOf(1));
  ASSERT_TRUE(a.network.transport()->AddPeer(2, {}).ok());
  MessageView view;
  view.type = MessageType::kApp;
  ASSERT_EQ(a.network.transport()->Send(2, /*group=*/7, view), SendResult::kAccepted);
  ASSERT_TRUE(a.network.transport()->AddPeer(3, {}).ok());
  a.network.Send(MessageFor(3, Message::APPEND));
  ASSERT_TRUE(a.DeliverUntil([&] { return a.reports > 0; }));
  a.network.transport()->Stop(absl::ZeroDuration());
  a.network.Deliver();
  EXPECT_EQ(a.reports, 1);
}

TEST(RaftNetworkTest, WakeEndsTheCurrentOrTheNextDeliver) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  a.network.Wake();
  a.network.Deliver(std::chrono::nanoseconds::max());
  std::atomic<int> proposed{0};
  std::atomic<int> taken{0};
  std::thread client([&] {
    for (int i = 1; i <= 200; ++i) {
      proposed = i;
      a.network.Wake();
      while (taken < i) std::this_thread::yield();
    }
  });
  while (taken < 200) {
    a.network.Deliver(std::chrono::nanoseconds::max());
    taken = proposed.load();
  }
  client.join();
}

TEST(RaftNetworkTest, MessagesSnapshotsAndTheirResultsEndAnUnlimitedDeliver) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2));
  Connect(&a.network, 1, &b.network, 2);
  std::thread follower([&] {
    while (b.messages.size() < 2) b.network.Deliver(std::chrono::nanoseconds::max());
    b.network.Deliver(std::chrono::nanoseconds::max());  // Confirms the installation.
  });
  a.network.Send(MessageFor(2, Message::PROPOSAL));
  a.network.Send(MessageFor(2, Message::SNAPSHOT));
  while (a.results.empty()) a.network.Deliver(std::chrono::nanoseconds::max());
  follower.join();
  EXPECT_EQ(a.results, std::vector<bool>{true});
}

TEST(RaftNetworkTest, OnlyARaftWithoutAnEventLoopSharesThatOfTheTransport) {
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2), /*has_event_loop=*/true);
  Connect(&a.network, 1, &b.network, 2);
  EXPECT_GE(a.network.transport()->Poll(absl::InfinitePast()), 0);
  EXPECT_EQ(b.network.transport()->Poll(absl::InfinitePast()), -1);
}

TEST(RaftNetworkTest, ConfStateWithAnUnknownListRemovesNobodyUntilThatIsEmpty) {
  Recorder<Message> a(OptionsOf(1));
  a.network.SetMembers(StateOf({1, 2, 3}), 0);
  auto joint = StateOf({1, 4, 5});
  for (const NodeId node : {1, 2, 3}) joint.mutable_unknown_fields()->AddVarint(15, node);
  a.network.SetMembers(joint, 2);
  EXPECT_EQ(a.network.removed(), std::set<NodeId>{});
  EXPECT_EQ(a.LinesWith("removes no member"), 1);
  a.network.SetMembers(StateOf({1, 4, 5}), 3);
  EXPECT_EQ(a.network.removed(), (std::set<NodeId>{2, 3}));
}

TEST(RaftNetworkTest, DeliverWaitsAlsoAfterTheRemoval) {
  Recorder<Message> a(OptionsOf(1));
  a.network.RemoveNodes({1});
  a.network.Deliver();
  EXPECT_EQ(a.removals, 1);
  const auto start = std::chrono::steady_clock::now();
  a.network.Deliver(std::chrono::milliseconds(20));
  EXPECT_GE(std::chrono::steady_clock::now() - start, std::chrono::milliseconds(20));
  a.network.RemoveNodes({1});
  a.network.Deliver();
  EXPECT_EQ(a.removals, 1);
}

TEST(RaftNetworkTest, FullQueueDropsMessagesWithAWarningAndWakesOnce) {
  constexpr size_t kMax = RaftNetwork<Message>::kWaitingMessagesMax;
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(OptionsOf(2), /*has_event_loop=*/true);
  Connect(&a.network, 1, &b.network, 2);
  Message message = MessageFor(2, Message::APPEND);
  message.clear_context();
  for (size_t i = 0; i < kMax + 5; ++i) a.network.Send(message);
  ASSERT_TRUE(WaitUntil(
      [&] { return PeerOf(a.network.transport(), 2).ledger.acknowledged.messages == kMax + 5; }));
  EXPECT_EQ(b.wakes, 1);
  b.network.Deliver();
  EXPECT_EQ(b.messages.size(), kMax);
  EXPECT_EQ(b.LinesWith("has dropped 5 messages"), 1);
  a.network.Send(message);
  EXPECT_TRUE(WaitUntil([&] { return b.wakes == 2; }));
  EXPECT_TRUE(b.AwaitMessages(kMax + 1));
}

}  // namespace
}  // namespace hawser::raft_recorder
