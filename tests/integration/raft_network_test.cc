// Tests examples/raft_network.h with a Raft that has its own messages, and with single messages.

#include "examples/raft_network.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "examples/struct_fields.h"
#include "tests/integration/own_raft.h"
#include "tests/integration/tested_link.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using own_raft::Member;
using own_raft::Message;

constexpr uint32_t kMessageBytesMax = 256 << 10;

Options OptionsOf(NodeId node) {
  Options options = OnlyTestedLink();
  options.node_id = node;
  options.cluster_id = "test";
  options.message_bytes_max = kMessageBytesMax;
  options.message_entries_max = 100;
  options.peer_silent_ms = 60000;  // The machine can be busy.
  return options;
}

PeerStatus PeerOf(Transport* transport, NodeId node) {
  for (const PeerStatus& peer : transport->Describe().peers) {
    if (peer.node == node) return peer;
  }
  return {};
}

template <typename Network>
void Connect(Network* a, NodeId id_a, Network* b, NodeId id_b) {
  a->SetAddress(id_b, b->transport()->listen_address());
  b->SetAddress(id_a, a->transport()->listen_address());
  ASSERT_TRUE(WaitUntil([&] {
    return PeerOf(a->transport(), id_b).link == TestedLink() &&
           PeerOf(b->transport(), id_a).link == TestedLink() && SendsOnTestedLink(b->transport());
  }));
}

// Returns bytes in which each position is distinct.
std::string Numbered(size_t bytes) {
  std::string text;
  while (text.size() < bytes) absl::StrAppend(&text, text.size(), " ");
  return text.substr(0, bytes);
}

// A cluster of the voters 1 to 3, which all run on the thread of the test.
class RaftNetworkClusterTest : public ::testing::Test {
 protected:
  void Start(NodeId node, uint64_t content_bytes_per_s = 0) {
    auto started = std::make_unique<Member>(node, std::set<uint64_t>{1, 2, 3});
    Options options = OptionsOf(node);
    options.content_bytes_per_s_max = content_bytes_per_s;
    ASSERT_TRUE(started->network.Start(options, {}).ok());
    started->network.SetMembers({1, 2, 3});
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
        if (id != paused) each->network.Deliver();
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
    Start(1, content_bytes_per_s);
    Start(2);
    Elect(1);
    while (leader().state.size() < bytes && !HasFailure()) Commit(Numbered(200000));
    leader().Compact();
    Start(3);
    ASSERT_TRUE(RunUntil([&] { return leader().snapshots_sent == 1; }));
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
    for (int size = 0; size < 100; ++size) leader().Propose(Numbered(size));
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
  ASSERT_TRUE(
      WaitUntil([&] { return PeerOf(leader().network.transport(), 3).snapshots.handled > 0; }));
  Commit("after the first result", /*paused=*/3);
  EXPECT_TRUE(leader().snapshot_results.empty());
  ExpectEqualStates();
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
  leader().Propose("3", own_raft::Entry::REMOVAL);
  ASSERT_TRUE(RunUntil([&] { return leader().has_committed_all(); }, /*paused=*/3));
  EXPECT_TRUE(RunUntil([&] { return member(3).removed; }));
  members_.erase(3);
  Commit("without member 3");
  ExpectEqualStates();
  for (const NodeId node : {1, 2}) {
    const TransportStatus status = member(node).network.transport()->Describe();
    EXPECT_EQ(status.peers.size(), 1);
    EXPECT_EQ(status.members.size(), 2);
    EXPECT_FALSE(member(node).removed);
  }
}

// A network whose Raft only records what it gets.
template <typename Message, typename Fields = ProtobufFields<Message>>
struct Recorder {
  explicit Recorder(const Options& options) { EXPECT_TRUE(network.Start(options, {}).ok()); }

  bool DeliverUntil(const std::function<bool()>& done) {
    return WaitUntil([&] {
      network.Deliver(std::chrono::milliseconds(10));
      return done();
    });
  }
  bool AwaitMessages(size_t count) {
    return DeliverUntil([&] { return messages.size() >= count; });
  }

  std::vector<Message> messages;
  std::vector<bool> results;
  std::atomic<int> wakes{0};
  RaftNetwork<Message, Fields> network{
      {[this](Message message) { messages.push_back(std::move(message)); }, [](NodeId) {},
       [this](NodeId, bool succeeded) { results.push_back(succeeded); }, [] {},
       [this] { ++wakes; }}};
};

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
  entry->set_type(own_raft::Entry::REMOVAL);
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
  for (size_t i = 0; i < kCount; ++i) leader->network.Send(append);
  leader->network.RemoveMember(1);
  leader->network.Deliver();
  leader.reset();
  EXPECT_TRUE(follower.AwaitMessages(kCount));
}

struct PlainMessage {
  struct Entry {
    uint8_t type;
    uint64_t term, index;
    std::vector<uint8_t> data;
  };
  struct Metadata {
    struct {
      std::vector<uint64_t> nodes, learners;
    } conf_state;
    uint64_t index, term;
  };

  auto Fields() const {
    const Metadata& metadata = snapshot.metadata;
    return std::tie(type, to, from, term, log_term, index, commit, reject, reject_hint, context,
                    snapshot.data, metadata.index, metadata.term, metadata.conf_state.nodes,
                    metadata.conf_state.learners);
  }

  uint8_t type;
  uint64_t to, from, term, log_term, index, commit;
  bool reject;
  uint64_t reject_hint;
  std::vector<uint8_t> context;
  std::vector<Entry> entries;
  struct {
    std::vector<uint8_t> data;
    Metadata metadata;
  } snapshot;
};

TEST(RaftNetworkTest, AllFieldsOfPlainStructsArrive) {
  Recorder<PlainMessage, StructFields<PlainMessage>> a(OptionsOf(1));
  Recorder<PlainMessage, StructFields<PlainMessage>> b(OptionsOf(2));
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
  EXPECT_TRUE(next.DeliverUntil([&] { return next.results == std::vector<bool>{true}; }));
}

TEST(RaftNetworkTest, RefusedSnapshotIsReportedAsFailed) {
  Recorder<Message> a(OptionsOf(1));
  a.network.Send(MessageFor(2, Message::SNAPSHOT));
  EXPECT_TRUE(a.DeliverUntil([&] { return a.results == std::vector<bool>{false}; }));
}

TEST(RaftNetworkTest, FullQueueDropsMessagesWithAWarningAndWakesOnce) {
  constexpr size_t kMax = RaftNetwork<Message>::kWaitingMessagesMax;
  std::atomic<bool> warned{false};
  Options options = OptionsOf(2);
  options.log_sink = [&](const LogLine& line) {
    if (absl::StrContains(line.text, "has dropped 5 messages")) warned = true;
  };
  Recorder<Message> a(OptionsOf(1));
  Recorder<Message> b(options);
  Connect(&a.network, 1, &b.network, 2);
  Message message = MessageFor(2, Message::PROPOSAL);
  message.clear_context();
  for (size_t i = 0; i < kMax + 5; ++i) a.network.Send(message);
  ASSERT_TRUE(WaitUntil(
      [&] { return PeerOf(a.network.transport(), 2).ledger.acknowledged.messages == kMax + 5; }));
  EXPECT_EQ(b.wakes, 1);
  b.network.Deliver();
  EXPECT_EQ(b.messages.size(), kMax);
  EXPECT_TRUE(warned);
  a.network.Send(message);
  EXPECT_TRUE(WaitUntil([&] { return b.wakes == 2; }));
  EXPECT_TRUE(b.AwaitMessages(kMax + 1));
}

}  // namespace
}  // namespace hawser
