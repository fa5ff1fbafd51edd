// Tests RaftNetwork with single messages of several types. etcd_raft/ has the tests with clusters.

#include "adapters/raft_network/raft_network.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <memory_resource>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/integration/own_raft.pb.h"
#include "tests/integration/raft_recorder.h"
#include "tests/integration/tested_link.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"

namespace hawser::raft_recorder {
namespace {

using own_raft::Message;

own_raft::ConfState StateOf(const std::vector<uint64_t>& voters) {
  own_raft::ConfState state;
  state.mutable_voters()->Add(voters.begin(), voters.end());
  return state;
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

// The count of `owners` shows how many entries exist.
struct CountedMessage {
  struct Bytes : std::vector<char> {
    using std::vector<char>::vector;
    std::shared_ptr<char> owners;
  };
  struct Entry {
    int type = 0;
    uint64_t term = 1, index = 1;
    Bytes data;
  };
  int type = 3;
  uint64_t to = 2, from = 1, term = 1, log_term = 0, index = 0, commit = 0, reject_hint = 0;
  bool reject = false;
  std::string context;
  std::vector<Entry> entries;
  decltype(PlainMessage::snapshot) snapshot;
};

TEST(RaftNetworkTest, RepeatedProbesThatWaitKeepNoEntries) {
  Options options = OptionsOf(1);
  options.message_bytes_max = 8 << 20;
  options.loop_mode = LoopMode::kPoll;  // Nothing leaves the queue.
  Recorder<CountedMessage> a(options);
  Recorder<CountedMessage> b(OptionsOf(2));
  a.network.SetAddress(2, b.network.transport()->listen_address());
  const auto owners = std::make_shared<char>();
  for (int i = 0; i < 20; ++i) {
    CountedMessage probe{};
    probe.entries.push_back({0, 1, 1, CountedMessage::Bytes(1 << 20, 'x')});
    probe.entries[0].data.owners = owners;
    a.network.Send(std::move(probe));
  }
  EXPECT_EQ(owners.use_count(), 1 + 1);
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
