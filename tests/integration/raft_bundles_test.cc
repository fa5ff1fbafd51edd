// Tests the bundles of RaftGroups, and how it treats slow receivers, on real links.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <stdexcept>
#include <tuple>
#include <utility>
#include <vector>

#include "adapters/raft_network/raft_groups.h"
#include "adapters/raft_network/raft_network.h"
#include "tests/integration/groups_recorder.h"

namespace hawser::raft_recorder {
namespace {

using Readies = std::map<GroupId, std::vector<PlainMessage>>;

constexpr size_t kMiB = 1 << 20;

// Returns the append of the entry behind `index`.
PlainMessage AppendOf(uint64_t index, size_t bytes) {
  PlainMessage append = Plain(MessageType::kApp, 1, 2, index);
  append.log_term = append.term;
  append.entries.push_back(
      {0, append.term, index + 1, std::vector<uint8_t>(bytes, static_cast<uint8_t>(index))});
  return append;
}

Options WithLargeMessages(NodeId node) {
  Options options = OptionsOf(node);
  options.message_bytes_max = 16 * kMiB;
  return options;
}

size_t EntriesOf(const Replica& replica) {
  size_t entries = 0;
  for (const PlainMessage& message : replica.messages) entries += message.entries.size();
  return entries;
}

// Node 1 has one thread, and sends to the groups of node 2.
class RaftBundlesTest : public ::testing::Test {
 protected:
  void Begin(GroupId groups, int threads, const Options& of_b = WithLargeMessages(2)) {
    b_ = std::make_unique<GroupsNode>(of_b, Groups::Settings{threads});
    for (GroupId group = 0; group < groups; ++group) {
      a_.Add(group);
      b_->Add(group, static_cast<int>(group) % threads);
    }
    a_.ConnectTo(b_.get());
  }
  uint64_t BundlesSent() {
    return PeerOf(a_.network.transport(), 2).codec_sent[static_cast<int>(kBundleType)].missed;
  }
  // Lets the follower of `group` confirm the entries up to `index`.
  void Confirm(GroupId group, uint64_t index) {
    const size_t before = a_.replicas[group].messages.size();
    b_->network.Send(group, Plain(MessageType::kAppResp, 2, 1, index));
    ASSERT_TRUE(DeliverUntil({&a_}, [&] { return a_.replicas[group].messages.size() > before; }));
  }
  bool AwaitQuiet() {
    return WaitUntil([&] {
      const PeerStatus peer = PeerOf(a_.network.transport(), 2);
      return peer.ledger.accepted == peer.ledger.acknowledged && peer.handed_over.messages == 0;
    });
  }

  GroupsNode a_{WithLargeMessages(1)};
  std::unique_ptr<GroupsNode> b_;
};

TEST_F(RaftBundlesTest, BatchTravelsInOneBundleForEachLaneAndCountsAsItsMessages) {
  Begin(/*groups=*/100, /*threads=*/3);
  Readies readies;
  for (GroupId group = 0; group < 100; ++group) {
    readies[group] = {AppendOf(group, 10), Plain(MessageType::kHeartbeat, 1, 2)};
    readies[group][1].context = {1, 2, 3};
  }
  a_.network.SendBatch(readies);
  ASSERT_TRUE(a_.AwaitAcknowledged(2, 200));
  EXPECT_EQ(BundlesSent(), 2);
  EXPECT_EQ(PeerOf(a_.network.transport(), 2).ledger.acknowledged, (Tally{200, 1300}));
  EXPECT_EQ(PeerOf(b_->network.transport(), 1).received, (Tally{200, 1300}));
  for (int thread = 0; thread < 3; ++thread) b_->network.Deliver(thread);
  for (const auto& [group, sent] : readies) {
    std::vector<PlainMessage>& got = b_->replicas[group].messages;
    ASSERT_EQ(got.size(), 2);
    if (got[0].entries.empty()) std::swap(got[0], got[1]);
    EXPECT_EQ(got[0].Fields(), sent[0].Fields());
    EXPECT_EQ(got[0].entries.at(0).data, sent[0].entries[0].data);
    EXPECT_EQ(got[1].Fields(), sent[1].Fields());
  }
}

TEST_F(RaftBundlesTest, SingleGroupKeepsThePredictedAppends) {
  Begin(/*groups=*/2, /*threads=*/1);
  for (uint64_t index = 0; index < 10; ++index) {
    a_.network.SendBatch(Readies{{1, {AppendOf(index, 10)}}});
  }
  ASSERT_TRUE(a_.AwaitAcknowledged(2, 10));
  EXPECT_EQ(BundlesSent(), 0);
  const PeerStatus peer = PeerOf(a_.network.transport(), 2);
  EXPECT_EQ(peer.codec_sent[static_cast<int>(MessageType::kApp)].predicted, 9);
}

TEST_F(RaftBundlesTest, NodeThatTakesNoBundlesGetsSingleMessages) {
  RecorderOf<RaftNetwork<PlainMessage>, PlainMessage> b(OptionsOf(2));
  for (const GroupId group : {0, 1}) a_.Add(group);
  Connect(&a_.network, 1, &b.network, 2);
  a_.network.SendBatch(Readies{{0, {AppendOf(0, 10)}}, {1, {AppendOf(0, 10)}}});
  EXPECT_TRUE(b.AwaitMessages(1));
  EXPECT_EQ(BundlesSent(), 0);
}

TEST_F(RaftBundlesTest, RecordsAndSingleMessagesOfAGroupKeepTheirOrder) {
  constexpr GroupId kGroups = 5;
  constexpr size_t kSizes[] = {0, 10, 8192, 8193, 100, 300000, 4000, 3 * kMiB, 1};
  Begin(kGroups, /*threads=*/2);
  uint64_t index = 0;
  for (int round = 0; round < 4; ++round) {
    Readies readies;
    for (int i = 0; i < 5; ++i, ++index) {
      for (GroupId group = 0; group < kGroups; ++group) {
        readies[group].push_back(AppendOf(index, kSizes[(index + group) % std::size(kSizes)]));
      }
    }
    a_.network.SendBatch(std::move(readies));
  }
  for (GroupId group = 0; group < kGroups; ++group) {
    ASSERT_TRUE(DeliverUntil({b_.get()}, [&] { return EntriesOf(b_->replicas[group]) == index; }));
    uint64_t last = 0;
    for (const PlainMessage& message : b_->replicas[group].messages) {
      for (const PlainMessage::Entry& entry : message.entries) {
        ASSERT_EQ(entry.index, last + 1);
        EXPECT_TRUE(entry.data ==
                    AppendOf(last, kSizes[(last + group) % std::size(kSizes)]).entries[0].data);
        ++last;
      }
    }
  }
  EXPECT_GT(BundlesSent(), 0);
}

TEST_F(RaftBundlesTest, NextDeliverContinuesInTheBundleAfterAnException) {
  Begin(/*groups=*/3, /*threads=*/1);
  b_->network.RemoveGroup(1);
  Groups::Raft raft = b_->replicas[1].Callbacks();
  raft.step = [](const PlainMessage&) { throw std::runtime_error("the Raft has failed"); };
  ASSERT_TRUE(b_->network.AddGroup(1, 0, raft).ok());
  a_.network.SendBatch(
      Readies{{0, {AppendOf(0, 1)}}, {1, {AppendOf(0, 1)}}, {2, {AppendOf(0, 1)}}});
  ASSERT_TRUE(a_.AwaitAcknowledged(2, 3));
  EXPECT_THROW(b_->network.Deliver(0), std::runtime_error);
  b_->network.Deliver(0, std::chrono::hours(1));
  EXPECT_EQ(b_->replicas[0].messages.size(), 1);
  EXPECT_EQ(b_->replicas[2].messages.size(), 1);
}

TEST_F(RaftBundlesTest, StatusKnowsThePositionsOfFollowersInBundles) {
  Begin(/*groups=*/4, /*threads=*/1);
  Readies appends;
  Readies responses;
  for (GroupId group = 0; group < 4; ++group) {
    appends[group] = {AppendOf(100 + group, 10)};
    responses[group] = {Plain(MessageType::kAppResp, 2, 1, 90 + group)};
  }
  responses[3][0].reject = true;
  responses[3][0].reject_hint = 50;
  a_.network.SendBatch(appends);
  b_->network.SendBatch(responses);
  a_.network.Send(0, AppendOf(101, 10));
  Confirm(1, 95);
  ASSERT_TRUE(a_.AwaitAcknowledged(2, 5));
  std::map<GroupId, std::pair<uint64_t, uint64_t>> positions;
  for (const LogStatus& log : PeerOf(a_.network.transport(), 2).logs) {
    positions[log.group] = {log.sent_index, log.confirmed_index};
  }
  EXPECT_EQ(positions,
            (decltype(positions){{0, {102, 90}}, {1, {102, 95}}, {2, {103, 92}}, {3, {104, 50}}}));
  EXPECT_EQ(BundlesSent(), 1);
}

TEST_F(RaftBundlesTest, SmallAppendPassesTheBacklogsOfOtherGroups) {
  constexpr GroupId kGroups = 60;
  Options options = WithLargeMessages(2);
  options.receive_window_bytes = options.leased_bytes_max = 2 * kMiB;
  Begin(kGroups, /*threads=*/1, options);
  for (GroupId group = 1; group < kGroups; ++group) a_.network.Send(group, AppendOf(0, kMiB));
  a_.network.Send(0, AppendOf(0, 50));
  ASSERT_TRUE(DeliverUntil({b_.get()}, [&] { return !b_->replicas[0].messages.empty(); }));
  size_t before = 0;
  for (GroupId group = 1; group < kGroups; ++group) before += b_->replicas[group].messages.size();
  EXPECT_LT(before, 20);
}

TEST_F(RaftBundlesTest, SenderHoldsBackWhatASlowThreadCouldNotKeep) {
  Options options = WithLargeMessages(2);
  options.memory_bytes_max = 64 * kMiB;
  Begin(/*groups=*/2, /*threads=*/2, options);
  a_.network.Send(0, AppendOf(0, 10));
  Confirm(0, 1);
  for (uint64_t index = 1; index <= 50; ++index) a_.network.Send(0, AppendOf(index, kMiB));
  a_.network.Send(1, AppendOf(0, kMiB));
  ASSERT_TRUE(AwaitQuiet());
  for (const int thread : {0, 1}) b_->network.Deliver(thread);
  // Everything that has travelled has arrived.
  EXPECT_EQ(PeerOf(a_.network.transport(), 2).entries_acknowledged, 1 + 8 + 1);
  EXPECT_EQ(EntriesOf(b_->replicas[0]), 1 + 8);
  EXPECT_EQ(EntriesOf(b_->replicas[1]), 1);

  // The follower rejects the next append, and the Raft goes back.
  PlainMessage rejection = Plain(MessageType::kAppResp, 2, 1, 10);
  rejection.reject = true;
  b_->network.Send(0, rejection);
  ASSERT_TRUE(DeliverUntil({&a_}, [&] { return a_.replicas[0].messages.size() == 2; }));
  a_.network.Send(0, AppendOf(9, kMiB));
  EXPECT_TRUE(DeliverUntil({b_.get()}, [&] { return EntriesOf(b_->replicas[0]) == 1 + 9; }));
  EXPECT_TRUE(a_.replicas[0].unreachable.empty());
}

TEST_F(RaftBundlesTest, DeposedLeaderGivesUpItsShareAlsoAfterAPreVote) {
  Options options = WithLargeMessages(2);
  options.memory_bytes_max = 64 * kMiB;
  Begin(/*groups=*/2, /*threads=*/2, options);
  for (const GroupId group : {0, 1}) {
    a_.network.Send(group, AppendOf(0, 10));
    Confirm(group, 1);
  }
  const auto campaign = [this](MessageType type) {
    PlainMessage request = Plain(type, 2, 1);
    ++request.term;
    const size_t before = a_.replicas[1].messages.size();
    b_->network.Send(1, request);
    ASSERT_TRUE(DeliverUntil({&a_}, [&] { return a_.replicas[1].messages.size() > before; }));
  };
  campaign(MessageType::kPreVote);
  a_.network.Send(1, AppendOf(1, 2 * kMiB));
  campaign(MessageType::kVote);
  for (uint64_t index = 1; index <= 50; ++index) a_.network.Send(0, AppendOf(index, kMiB));
  ASSERT_TRUE(AwaitQuiet());
  EXPECT_EQ(PeerOf(a_.network.transport(), 2).entries_acknowledged, 2 + 1 + 8);
}

TEST_F(RaftBundlesTest, HeartbeatsForTheOnlyThreadLeaveTheLeasesToAppendsWhileItHangs) {
  constexpr GroupId kGroups = 100;
  constexpr uint64_t kRounds = 300;
  Options options = OptionsOf(2);
  options.receive_window_bytes = options.leased_bytes_max = 2 * kMessageBytesMax;
  Begin(kGroups, /*threads=*/1, options);
  Readies heartbeats;
  for (GroupId group = 0; group < kGroups; ++group) {
    heartbeats[group] = {Plain(MessageType::kHeartbeat, 1, 2)};
    heartbeats[group][0].context.assign(group % 2 * 50, 7);
  }
  for (uint64_t round = 1; round <= kRounds; ++round) {
    a_.network.SendBatch(heartbeats);
    if (round % 20 == 0) {
      ASSERT_TRUE(AwaitQuiet());
    }
  }
  EXPECT_GT(BundlesSent(), 0);
  a_.network.Send(0, AppendOf(0, 1));
  ASSERT_TRUE(AwaitQuiet());
  EXPECT_LE(PeerOf(b_->network.transport(), 1).leased_bytes, options.leased_bytes_max);
  b_->network.Deliver(0);
  EXPECT_EQ(EntriesOf(b_->replicas[0]), 1);
  ASSERT_EQ(b_->replicas[1].messages.size(), kRounds);
  EXPECT_EQ(b_->replicas[1].messages.back().context, heartbeats[1][0].context);
}

TEST_F(RaftBundlesTest, CallbackThatWaitsInDeliverGetsResultsOfCallsAndNoMessages) {
  Begin(/*groups=*/2, /*threads=*/1);
  b_->network.RemoveGroup(0);
  int results = 0;
  Groups::Raft raft = b_->replicas[0].Callbacks();
  raft.step = [&](const PlainMessage&) {
    a_.network.Send(1, AppendOf(6, 100));
    b_->network.transport()->Call(1, "missing", "", absl::InfiniteFuture(),
                                  [&](const CallResult&) { ++results; });
    EXPECT_TRUE(DeliverUntil({&a_, b_.get()}, [&] { return results == 1; }));
    EXPECT_TRUE(b_->replicas[1].messages.empty());
  };
  ASSERT_TRUE(b_->network.AddGroup(0, 0, raft).ok());
  a_.network.SendBatch(Readies{{0, {AppendOf(0, 1)}}, {1, {AppendOf(5, 1)}}});
  ASSERT_TRUE(a_.AwaitAcknowledged(2, 2));
  b_->network.Deliver(0);
  ASSERT_TRUE(DeliverUntil({b_.get()}, [&] { return EntriesOf(b_->replicas[1]) == 2; }));
  EXPECT_EQ(b_->replicas[1].messages[0].entries[0].data, std::vector<uint8_t>{5});
  EXPECT_EQ(b_->replicas[1].messages[1].entries[0].data, std::vector<uint8_t>(100, 6));
  EXPECT_EQ(results, 1);
}

TEST_F(RaftBundlesTest, SmallMessagesForAThreadThatHangsDoNotUseUpTheLeases) {
  Options options = WithLargeMessages(2);
  options.leased_bytes_max = 4 * kMiB;
  Begin(/*groups=*/2, /*threads=*/2, options);
  PlainMessage heartbeat = Plain(MessageType::kHeartbeat, 1, 2);
  heartbeat.context = {1};
  for (uint64_t index = 0; index < 200; ++index) {
    const Readies readies = {{0, {heartbeat}}, {1, {AppendOf(index, 100000)}}};
    if (index % 2 == 0) {
      a_.network.SendBatch(readies);
    } else {
      for (const auto& [group, messages] : readies) a_.network.Send(group, messages);
    }
    ASSERT_TRUE(WaitUntil([&] {
      b_->network.Deliver(1);
      return b_->replicas[1].messages.size() > index;
    }));
  }
  EXPECT_LE(PeerOf(b_->network.transport(), 1).leased_bytes, options.leased_bytes_max / 2);
  EXPECT_TRUE(DeliverUntil({b_.get()}, [&] { return b_->replicas[0].messages.size() == 200; }));
}

TEST_F(RaftBundlesTest, LargeEntryForAThreadThatHangsIsNeitherCopiedNorALease) {
  Options options = WithLargeMessages(2);
  options.leased_bytes_max = 4 * kMiB;
  Begin(/*groups=*/2, /*threads=*/2, options);
  a_.network.Send(0, AppendOf(0, 12 * kMiB));
  ASSERT_TRUE(a_.AwaitAcknowledged(2, 1));
  const PeerStatus peer = PeerOf(b_->network.transport(), 1);
  EXPECT_EQ(std::tie(peer.leased_bytes, peer.messages_copied_out), std::tuple(0, 0));
  b_->network.Deliver(0);
  EXPECT_TRUE(b_->replicas[0].messages.at(0).entries.at(0).data ==
              AppendOf(0, 12 * kMiB).entries[0].data);
}

}  // namespace
}  // namespace hawser::raft_recorder
