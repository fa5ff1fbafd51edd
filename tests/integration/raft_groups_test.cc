// Tests how RaftGroups takes messages to their groups and threads.

#include "adapters/raft_network/raft_groups.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <map>
#include <numeric>
#include <thread>
#include <utility>
#include <vector>

#include "tests/integration/groups_recorder.h"

namespace hawser::raft_recorder {
namespace {

using Numbers = std::vector<uint64_t>;

constexpr MessageType kResponse = MessageType::kHeartbeatResp;

// The ids 10 to 19 are on node 1, and so on.
Groups::Settings WithReplicaIds() {
  Groups::Settings settings;
  settings.node_of = [](GroupId, uint64_t replica) { return replica < 100 ? replica / 10 : 0; };
  return settings;
}

TEST(RaftGroupsTest, MessageWakesOnlyTheThreadOfItsGroup) {
  std::array<std::atomic<int>, 4> wakes = {};
  GroupsNode a(OptionsOf(1));
  GroupsNode b(OptionsOf(2), {4, nullptr, nullptr, [&](int thread) { ++wakes[thread]; }});
  a.Add(7);
  b.Add(7, /*thread=*/2);
  a.ConnectTo(&b);
  a.network.Send(7, Plain(kResponse, 1, 2));
  ASSERT_TRUE(WaitUntil([&] { return wakes[2] == 1; }));
  for (const int thread : {0, 1, 3}) {
    b.network.Deliver(thread);
    EXPECT_EQ(wakes[thread], 0);
  }
  EXPECT_TRUE(b.replicas[7].messages.empty());
  b.network.Deliver(2);
  EXPECT_EQ(b.replicas[7].messages.size(), 1);
}

TEST(RaftGroupsTest, MessagesStayInOrderWhileTheirGroupsMoveBetweenThreads) {
  constexpr int kThreads = 4;
  constexpr GroupId kGroups = 50;
  constexpr uint64_t kRounds = 30;
  GroupsNode a(OptionsOf(1));
  GroupsNode b(OptionsOf(2), {kThreads});
  std::vector<Numbers> got(kGroups);
  std::atomic<uint64_t> total{0};
  for (GroupId group = 0; group < kGroups; ++group) {
    a.Add(group);
    Groups::Raft raft = b.replicas[group].Callbacks();
    raft.step = [&, group](const PlainMessage& message) {
      got[group].push_back(message.index);
      EXPECT_TRUE(b.network.MoveGroup(group, (group + message.index / 3) % kThreads).ok());
      ++total;
    };
    ASSERT_TRUE(b.network.AddGroup(group, 0, raft).ok());
  }
  a.ConnectTo(&b);
  std::atomic<bool> ended{false};
  std::array<std::thread, kThreads> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads[i] = std::thread([&, i] {
      while (!ended) b.network.Deliver(i, std::chrono::hours(1));
    });
  }
  for (uint64_t index = 0; index < kRounds; ++index) {
    std::vector<std::pair<GroupId, std::vector<PlainMessage>>> readies(kGroups);
    for (GroupId group = 0; group < kGroups; ++group) {
      readies[group] = {group, {Plain(MessageType::kApp, 1, 2, index)}};
    }
    a.network.SendBatch(std::move(readies));
  }
  EXPECT_TRUE(WaitUntil([&] { return total == kGroups * kRounds; }));
  ended = true;
  for (int i = 0; i < kThreads; ++i) b.network.Wake(i);
  for (std::thread& thread : threads) thread.join();
  Numbers all(kRounds);
  std::iota(all.begin(), all.end(), 0);
  for (const Numbers& indexes : got) ASSERT_EQ(indexes, all);
}

TEST(RaftGroupsTest, NextReplicaOfAGroupGetsNothingThatWasMeantForTheRemovedOne) {
  GroupsNode a(OptionsOf(1), WithReplicaIds());
  GroupsNode b(OptionsOf(2), WithReplicaIds());
  a.Add(7, 0, /*replica=*/11);
  Replica former;
  Groups::Raft raft = former.Callbacks(21);
  raft.step = [&](PlainMessage message) {
    b.network.RemoveGroup(7);
    b.Add(7, 0, /*replica=*/22);
    former.messages.push_back(std::move(message));
  };
  ASSERT_TRUE(b.network.AddGroup(7, 0, std::move(raft)).ok());
  a.ConnectTo(&b);
  for (const uint64_t index : {1, 2}) a.network.Send(7, Plain(kResponse, 11, 21, index));
  ASSERT_TRUE(a.AwaitAcknowledged(2, 2));
  b.network.Deliver(0);
  a.network.Send(7, Plain(kResponse, 11, 21, 3));
  a.network.Send(7, Plain(kResponse, 11, 22, 4));
  ASSERT_TRUE(DeliverUntil({&b}, [&] { return !b.replicas[7].messages.empty(); }));
  EXPECT_EQ(former.Indexes(), Numbers{1});
  EXPECT_EQ(b.replicas[7].Indexes(), Numbers{4});
}

TEST(RaftGroupsTest, UnknownReplicaIsCreatedByALeadersFirstHeartbeatAndCanRespond) {
  GroupsNode a(OptionsOf(1), WithReplicaIds());
  Groups::Settings settings = WithReplicaIds();
  settings.threads = 2;
  GroupsNode* joiner = nullptr;
  settings.on_unknown_replica = [&](GroupId group, NodeId from, const PlainMessage& message) {
    EXPECT_EQ(from, 1);
    if (group == 7) joiner->Add(group, /*thread=*/1, message.to);
  };
  GroupsNode b(OptionsOf(2), settings);
  joiner = &b;
  a.ConnectTo(&b);
  for (const GroupId group : {9, 7}) {
    a.Add(group, 0, /*replica=*/500);  // node_of does not know it.
    a.network.Send(group, Plain(MessageType::kHeartbeat, 500, 21, 1));
    a.network.Send(group, Plain(kResponse, 500, 21, 2));
  }
  ASSERT_TRUE(DeliverUntil({&b}, [&] { return b.replicas[7].Indexes() == Numbers{1, 2}; }));
  b.network.Send(7, Plain(kResponse, 21, 500, 3));
  EXPECT_TRUE(DeliverUntil({&a}, [&] { return a.replicas[7].Indexes() == Numbers{3}; }));
}

TEST(RaftGroupsTest, NoOtherMessageCreatesAReplicaAndNoneADeletedOne) {
  GroupsNode a(OptionsOf(1));
  std::vector<GroupId> asked;
  Groups::Settings settings;
  settings.on_unknown_replica = [&](GroupId group, NodeId, const PlainMessage&) {
    asked.push_back(group);
  };
  std::atomic<int> warnings{0};
  Options options = OptionsOf(2);
  options.log_sink = [&](const LogLine& line) {
    warnings += absl::StrContains(line.text, "lacks that replica") ? 1 : 0;
  };
  GroupsNode b(options, settings);
  for (const GroupId group : {7, 8, 9}) a.Add(group);
  b.Add(8);
  b.network.RemoveGroup(8);
  a.ConnectTo(&b);
  for (const MessageType type :
       {MessageType::kPreVote, MessageType::kVote, MessageType::kVoteResp, MessageType::kApp,
        MessageType::kAppResp, MessageType::kProp, MessageType::kTimeoutNow, kResponse}) {
    a.network.Send(7, Plain(type, 1, 2));
  }
  PlainMessage heartbeat = Plain(MessageType::kHeartbeat, 1, 2);
  for (const GroupId group : {8, 9}) a.network.Send(group, heartbeat);
  heartbeat.commit = 1;
  a.network.Send(7, heartbeat);
  ASSERT_TRUE(a.AwaitAcknowledged(2, 11));
  b.network.Deliver(0);
  EXPECT_EQ(asked, std::vector<GroupId>{9});
  EXPECT_EQ(warnings, 2);
}

TEST(RaftGroupsTest, ReturnOfANodeIsReportedToTheGroupsThatHaveAReplicaOnIt) {
  GroupsNode a(OptionsOf(1), WithReplicaIds());
  std::map<GroupId, Numbers> reachable;
  for (const GroupId group : {7, 8}) {
    Groups::Raft raft = a.replicas[group].Callbacks(11);
    raft.report_reachable = [&, group](uint64_t replica) { reachable[group].push_back(replica); };
    ASSERT_TRUE(a.network.AddGroup(group, 0, std::move(raft)).ok());
  }
  a.network.SetMembers(7, Lists{{11, 23}}, /*index=*/0);
  a.network.SetMembers(8, Lists{{11, 31}}, /*index=*/0);
  for (const size_t starts : {1, 2}) {
    GroupsNode b(OptionsOf(2));
    a.ConnectTo(&b);
    ASSERT_TRUE(DeliverUntil({&a}, [&] { return reachable[7].size() >= starts; }));
    EXPECT_EQ(a.replicas[7].unreachable.empty(), starts == 1);
  }
  EXPECT_EQ(reachable[7], (Numbers{23, 23}));
  EXPECT_EQ(reachable[8], Numbers());
}

TEST(RaftGroupsTest, ForwardedRequestsReachTheRaftOnlyFromItsMembers) {
  GroupsNode leader(OptionsOf(1), WithReplicaIds());
  GroupsNode member(OptionsOf(2), WithReplicaIds());
  GroupsNode former(OptionsOf(3), WithReplicaIds());
  for (GroupsNode* const node : {&leader, &member, &former}) node->Add(7, 0, 10 * node->id);
  leader.network.SetMembers(7, Lists{{10, 20}, {40}}, /*index=*/9);
  for (GroupsNode* const node : {&member, &former}) {
    node->ConnectTo(&leader);
    for (const MessageType type :
         {MessageType::kProp, MessageType::kReadIndex, MessageType::kTransferLeader}) {
      for (const uint64_t from : {0, 20, 21, 30, 40}) {
        node->network.Send(7, Plain(type, from, 10, /*index=*/100 * node->id + from));
      }
    }
    ASSERT_TRUE(node->AwaitAcknowledged(1, 15));
  }
  leader.network.Deliver(0);
  Numbers indexes = leader.replicas[7].Indexes();
  absl::c_sort(indexes);
  EXPECT_EQ(indexes, (Numbers{200, 200, 200, 220, 220, 220, 240, 240, 240}));
}

TEST(RaftGroupsTest, LostNodeIsReportedAsItsReplicaInEachGroup) {
  GroupsNode a(OptionsOf(1), WithReplicaIds());
  GroupsNode b(OptionsOf(2), WithReplicaIds());
  for (const GroupId group : {1, 2, 3}) {
    a.Add(group, 0, /*replica=*/10);
    a.network.SetMembers(group, group == 3 ? Lists{{10}} : Lists{{10, 20 + group}}, 0);
  }
  a.ConnectTo(&b);
  b.network.transport()->Stop(absl::ZeroDuration());
  ASSERT_TRUE(DeliverUntil({&a}, [&] { return !a.replicas[2].unreachable.empty(); }));
  EXPECT_EQ(a.replicas[1].unreachable.at(0), 21);
  EXPECT_EQ(a.replicas[2].unreachable.at(0), 22);
  EXPECT_TRUE(a.replicas[3].unreachable.empty());
}

TEST(RaftGroupsTest, ThreadThatHangsHoldsUpNoOtherGroup) {
  constexpr uint64_t kCount = 200;
  GroupsNode a(OptionsOf(1));
  Options options = OptionsOf(2);
  options.leased_bytes_max = 4 << 20;
  GroupsNode b(options, {/*threads=*/2});
  for (const GroupId group : {0, 1}) a.Add(group);
  for (const int group : {0, 1}) b.Add(group, /*thread=*/group);
  a.ConnectTo(&b);
  PlainMessage append = Plain(MessageType::kApp, 1, 2);
  append.entries.push_back({0, 2, 0, std::vector<uint8_t>(100000, 7)});
  for (; append.index < kCount; ++append.index) {
    append.entries[0].index = append.index + 1;
    for (const GroupId group : {0, 1}) a.network.Send(group, append);
    ASSERT_TRUE(WaitUntil([&] {
      b.network.Deliver(1);
      return b.replicas[1].messages.size() > append.index;
    }));
  }
  b.network.Deliver(0);
  ASSERT_EQ(b.replicas[0].messages.size(), kCount);
  EXPECT_TRUE(b.replicas[0].messages.back().entries.at(0).data == append.entries[0].data);
}

TEST(RaftGroupsTest, BacklogAndProposalsOfOtherGroupsLeaveRoomInTheQueueToThePeer) {
  Options options = OptionsOf(1);
  options.append_queue_bytes_max = 4 << 20;
  GroupsNode a(options);
  options = OptionsOf(2);
  options.receive_window_bytes = options.leased_bytes_max = 2 * kMessageBytesMax;
  GroupsNode b(options);
  for (GroupId group = 0; group < 22; ++group) a.Add(group);
  for (GroupId group = 0; group < 22; ++group) b.Add(group);
  a.ConnectTo(&b);
  PlainMessage proposal = Plain(MessageType::kProp, 1, 2);
  proposal.entries.push_back({0, 0, 0, std::vector<uint8_t>(50000, 7)});
  PlainMessage append = Plain(MessageType::kApp, 1, 2);
  append.entries.push_back({0, 2, 1, proposal.entries[0].data});
  PlainMessage backlog = append;
  for (; backlog.index < 500; backlog.entries[0].index = ++backlog.index + 1) {
    a.network.Send(2 + backlog.index % 20, proposal);
    a.network.Send(0, backlog);
    backlog.log_term = 2;
  }
  a.network.Send(1, append);
  EXPECT_TRUE(DeliverUntil({&b}, [&] { return b.replicas[1].messages.size() == 1; }));
  size_t entries = 0;
  for (const PlainMessage& message : b.replicas[0].messages) entries += message.entries.size();
  EXPECT_LT(entries, 100);
  EXPECT_EQ(b.replicas[1].messages.at(0).entries.size(), 1);
}

TEST(RaftGroupsTest, FloodForAThreadThatHangsLeavesMemoryForOtherThreadsAndGroups) {
  GroupsNode a(OptionsOf(1));
  Options options = OptionsOf(2);
  options.memory_bytes_max = 128 << 20;
  options.leased_bytes_max = 8 << 20;
  GroupsNode b(options, {/*threads=*/2});
  for (const GroupId group : {0, 1}) a.Add(group);
  for (const int group : {0, 1}) b.Add(group, /*thread=*/group);
  a.ConnectTo(&b);
  PlainMessage proposal = Plain(MessageType::kProp, 1, 2);
  proposal.entries.push_back({0, 0, 0, std::vector<uint8_t>(200000, 7)});
  for (uint64_t sent = 1; sent <= 420; ++sent) {
    a.network.Send(sent <= 400 ? 0 : 1, proposal);
    if (sent % 10 == 0) {
      ASSERT_TRUE(a.AwaitAcknowledged(2, sent));
    }
  }
  b.network.Deliver(1);
  EXPECT_EQ(b.replicas[1].messages.size(), 20);
  for (GroupsNode* const node : {&a, &b}) node->Add(/*group=*/2);
  PlainMessage response = Plain(kResponse, 1, 2);
  response.context = {1};
  a.network.Send(0, response);
  a.network.Send(2, proposal);
  PlainMessage append = Plain(MessageType::kApp, 1, 2);
  append.entries = proposal.entries;
  for (append.term = 1; append.term <= 10; ++append.term) a.network.Send(2, append);
  ASSERT_TRUE(a.AwaitAcknowledged(2, 432));
  b.network.Deliver(0);
  EXPECT_LT(b.replicas[0].messages.size() * 200000, options.memory_bytes_max / 3 + (2 << 20));
  EXPECT_EQ(b.replicas[0].messages.back().context, response.context);
  EXPECT_EQ(b.replicas[2].messages.size(), 11);
}

TEST(RaftGroupsTest, UnknownReplicaIsNotReportedOnTheFormerThreadOfItsGroup) {
  GroupsNode a(OptionsOf(1), WithReplicaIds());
  Groups::Settings settings = WithReplicaIds();
  settings.threads = 2;
  int reports = 0;
  settings.on_unknown_replica = [&](GroupId, NodeId, const PlainMessage&) { ++reports; };
  GroupsNode b(OptionsOf(2), settings);
  a.Add(8, 0, /*replica=*/10);
  b.Add(8, 0, /*replica=*/20);
  a.ConnectTo(&b);
  a.network.Send(8, Plain(MessageType::kHeartbeat, 10, 21));
  ASSERT_TRUE(a.AwaitAcknowledged(2, 1));
  ASSERT_TRUE(b.network.MoveGroup(8, 1).ok());
  b.network.Deliver(0);
  EXPECT_EQ(reports, 0);
}

TEST(RaftGroupsTest, WithoutPeersVotersOnUnknownNodesDoNotLeaveASmallerMajority) {
  GroupsNode a(OptionsOf(1), WithReplicaIds());
  for (const GroupId group : {1, 2}) a.Add(group, 0, /*replica=*/10);
  a.network.SetMembers(1, Lists{{10, 500, 600}}, 0);
  a.network.SetMembers(2, Lists{{10, 20}}, 0);
  const std::vector<VoterSet> sets = a.network.transport()->Describe().voter_sets;
  ASSERT_EQ(sets.size(), 1);
  EXPECT_EQ(sets[0].voters, (Numbers{1, 2}));
}

TEST(RaftGroupsTest, WithoutPeersMistakesAreRefusedByName) {
  Replica replica;
  EXPECT_TRUE(absl::IsFailedPrecondition(Groups({}).AddGroup(1, 0, replica.Callbacks())));
  GroupsNode a(OptionsOf(1), {/*threads=*/2});
  a.Add(1);
  EXPECT_TRUE(absl::IsAlreadyExists(a.network.AddGroup(1, 0, replica.Callbacks())));
  EXPECT_TRUE(absl::IsInvalidArgument(a.network.AddGroup(2, 2, replica.Callbacks())));
  EXPECT_TRUE(absl::IsInvalidArgument(a.network.AddGroup(2, 0, replica.Callbacks(/*id=*/5))));
  EXPECT_TRUE(absl::IsInvalidArgument(a.network.MoveGroup(1, -1)));
  EXPECT_TRUE(absl::IsNotFound(a.network.MoveGroup(2, 0)));
  a.network.SetMembers(1, Lists{{1, 2}}, 0);
  a.network.RemoveGroup(1);
  EXPECT_TRUE(WaitUntil([&] { return a.network.transport()->Describe().voter_sets.empty(); }));
}

}  // namespace
}  // namespace hawser::raft_recorder
