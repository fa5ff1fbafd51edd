// Tests streams that carry bundles.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "codec/bundle.h"
#include "tests/support/fake_node.h"
#include "tests/support/fake_tcp.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"
#include "transport/peer/bundle_handler.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;

// A node that accepts bundles, and treats their records like single messages.
class GroupsNode final : public BundleHandler {
 public:
  GroupsNode(FakeCluster* cluster, const Options& options, bool serves_groups)
      : fake(cluster->Add(options)) {
    if (serves_groups) fake->node()->ServeGroups(this, /*unconfirmed_bytes_max=*/options.node_id);
  }
  // The cluster owns the node, which must not run without its handler.
  ~GroupsNode() { fake->Kill(); }

  void SendBundle(NodeId to, Lane lane, const BundleWriter& writer) const {
    EntryView entry;
    Node::Batch batch(fake->node(), writer.records().size());
    EXPECT_TRUE(batch.SendBundle(fake->node()->FindAdmission(to), lane,
                                 BundleMessage(writer.records(), writer.totals(), &entry)));
  }

  void OnBundle(NodeId from, absl::Span<const BundledHead> heads, const Lease& lease) override {
    BundleReader reader;
    for (const BundledHead& head : heads) {
      if (!reader.Read(head.bytes())) return fake->node()->ReportMalformedRecord(from);
      ++records;
      fake->raft.OnMessage(from, head.group, reader.message(), lease.Share());
    }
  }

  FakeNode* const fake;
  uint64_t records = 0;  // How many messages have arrived in bundles.
};

// Returns the records of `message` for the groups 1 to `groups`.
BundleWriter RecordsFor(GroupId groups, const MessageView& message) {
  BundleWriter writer(kBundleBytesMax);
  const BundleWriter::Plan plan = BundleWriter::PlanOf(message).value();
  for (GroupId group = 1; group <= groups; ++group) writer.Add(group, message, plan);
  return writer;
}

// Node 1, which sends to node 2.
class GroupsPair {
 public:
  GroupsPair(const Options& sender, const Options& receiver, bool receiver_serves_groups)
      : from_(&cluster, sender, /*serves_groups=*/true),
        to_(&cluster, receiver, receiver_serves_groups) {}
  GroupsPair() : GroupsPair(FakeOptions(1), FakeOptions(2), true) {}

  void Connect() {
    ASSERT_TRUE(cluster.Connect(from_.fake, to_.fake));
    cluster.RunFor(10);
  }
  // Sends `message` in one bundle for the groups 1 to `groups`.
  void SendBundle(GroupId groups, const MessageView& message) {
    from_.SendBundle(2, LaneOfType(message.type), RecordsFor(groups, message));
  }
  void SendSingles(GroupId groups, const MessageView& message) {
    Node::Batch batch(from_.fake->node(), 0);
    for (GroupId group = 1; group <= groups; ++group) {
      EXPECT_EQ(batch.Send(2, group, message, Hold()), SendResult::kAccepted);
    }
  }
  bool Drain() {
    cluster.Settle();
    return cluster.RunUntil(
        [&] { return (status().ledger.queued + status().ledger.in_flight).messages == 0; });
  }

  AdmissionControl* admission() const { return from_.fake->node()->FindAdmission(2); }
  PeerStatus status() const { return from_.fake->Describe(2); }
  const std::vector<ReceivedMessage>& arrived() const { return to_.fake->raft.messages; }
  uint64_t arrived_records() const { return to_.records; }

  FakeCluster cluster;

 private:
  GroupsNode from_;
  GroupsNode to_;
};

TEST(PeerBundlesTest, StatusSaysThatGroupsWithoutSlotsAreMissing) {
  Options options = FakeOptions(1);
  options.tuning.codec_groups_max = 4;
  GroupsPair pair(options, FakeOptions(2), /*receiver_serves_groups=*/true);
  pair.Connect();
  const auto is_incomplete = [&] {
    EXPECT_TRUE(pair.Drain());
    pair.status();
    pair.cluster.RunFor(2000);
    return pair.status().other_logs.incomplete;
  };
  pair.SendBundle(10, TestAppend(1).view());
  EXPECT_FALSE(is_incomplete());
  pair.SendSingles(10, TestAppend(2).view());
  EXPECT_TRUE(is_incomplete());
}

// Returns the mode of a stream that a snapshot fills, beside bundles of appends.
std::string WindowModeBesideBundles(bool commits_go_on) {
  GroupsPair pair;
  pair.cluster.network.SetBandwidth(FakeAddress(1), FakeAddress(2), 2500000);
  pair.cluster.network.SetBuffered(FakeAddress(1), FakeAddress(2), true);
  pair.cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 5 * kMs);
  pair.cluster.network.SetTcp(FakeAddress(1), FakeAddress(2), TcpShape());
  pair.Connect();
  const std::string data(100000, 's');
  SnapshotView content;
  content.data = data;
  MessageView snapshot = TestMessage(MessageType::kSnap);
  snapshot.snapshot = &content;
  for (uint64_t index = 1; index <= 60; ++index) {
    const TestAppend append(index);
    MessageView message = append.view();
    message.commit = commits_go_on ? index : 1;
    pair.SendBundle(5, message);
    pair.SendSingles(1, snapshot);
    pair.cluster.RunFor(33);
  }
  pair.cluster.RunFor(100);  // Lets the last bundle leave, for which a commit waits.
  return pair.status().window_mode;
}

TEST(PeerBundlesTest, SnapshotYieldsOnlyWhileBundledGroupsCommit) {
  EXPECT_EQ(WindowModeBesideBundles(/*commits_go_on=*/true), "short_queue");
  EXPECT_EQ(WindowModeBesideBundles(/*commits_go_on=*/false), "follows_tcp");
}

TEST(PeerBundlesTest, LedgerCountsRecords) {
  GroupsPair pair;
  pair.Connect();
  EXPECT_EQ(pair.admission()->unconfirmed_bytes_max(), 2u);
  pair.cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 10 * kMs);
  pair.SendBundle(5, TestAppend(1, "seven b").view());
  pair.cluster.RunFor(1);
  EXPECT_EQ(pair.status().ledger.accepted, (Tally{5, 35}));
  EXPECT_EQ(pair.status().ledger.in_flight, (Tally{5, 35}));
  ASSERT_TRUE(pair.Drain());
  EXPECT_EQ(pair.status().ledger.acknowledged, (Tally{5, 35}));
  EXPECT_EQ(pair.arrived_records(), 5u);
}

TEST(PeerBundlesTest, NodeWithoutTheFeatureGetsSingleMessages) {
  GroupsPair pair(FakeOptions(1), FakeOptions(2), /*receiver_serves_groups=*/false);
  pair.Connect();
  EXPECT_FALSE(pair.admission()->takes_bundles());
  pair.SendBundle(3, TestAppend(1).view());
  ASSERT_TRUE(pair.Drain());
  std::vector<GroupId> groups;
  for (const ReceivedMessage& message : pair.arrived()) groups.push_back(message.group);
  EXPECT_THAT(groups, ElementsAre(1, 2, 3));
  EXPECT_EQ(pair.status().ledger.acknowledged, (Tally{3, 21}));
}

TEST(PeerBundlesTest, BundleOfAppendsArrivesInFragments) {
  Options options = FakeOptions(2);
  options.tuning.grpc_frame_bytes_max = 8192;
  GroupsPair pair(FakeOptions(1), options, /*receiver_serves_groups=*/true);
  pair.Connect();
  const std::string data(1000, 'x');
  pair.SendBundle(30, TestAppend(1, data).view());
  ASSERT_TRUE(pair.Drain());
  ASSERT_EQ(pair.arrived_records(), 30u);
  EXPECT_THAT(pair.arrived().back().data, ElementsAre(data));
  EXPECT_EQ(pair.status().ledger.acknowledged, (Tally{30, 30000}));
}

// Urgent messages cannot be split.
TEST(PeerBundlesTest, SmallestFrameCarriesFullUrgentBundle) {
  FakeCluster cluster;
  GroupsNode node(&cluster, FakeOptions(1), /*serves_groups=*/true);
  RawPeer raw(&cluster.network, 2);
  cluster.Drive(&raw);
  node.fake->AddPeer(2, {});
  node.fake->Start();
  raw.Dial(1);
  cluster.RunFor(1);
  Hello hello = raw.MakeHello(1);
  hello.features |= kFeatureBundles;
  hello.frame_bytes_max = 4096;
  raw.SendHello(hello);
  cluster.RunFor(1);
  raw.SendFence();
  cluster.RunFor(1);
  raw.SendStart();
  cluster.RunFor(1);

  const std::string context(25, 'c');
  MessageView heartbeat = TestMessage(MessageType::kHeartbeat);
  heartbeat.context = context;
  const BundleWriter writer = RecordsFor(100, heartbeat);
  EXPECT_EQ(writer.records().size(), 3700u);
  node.SendBundle(2, Lane::kUrgent, writer);
  cluster.RunFor(1);
  const RawFrame* const frame = raw.Find(FrameType::kData);
  EXPECT_TRUE(frame != nullptr && absl::EndsWith(frame->body, writer.records()));
}

TEST(PeerBundlesTest, QueuedHeartbeatsAreSupersededAfterStall) {
  GroupsPair pair;
  pair.Connect();
  pair.cluster.network.Stall(FakeAddress(1), FakeAddress(2), true);
  pair.SendSingles(1, TestMessage(MessageType::kVote));
  pair.cluster.RunFor(1);
  for (uint64_t index = 1; index <= 10; ++index) {
    pair.SendBundle(3, TestMessage(MessageType::kHeartbeat, index));
    pair.cluster.RunFor(20);
  }
  EXPECT_EQ(pair.status().ledger.superseded.messages, 27u);
  pair.cluster.network.Stall(FakeAddress(1), FakeAddress(2), false);
  ASSERT_TRUE(pair.Drain());
  ASSERT_EQ(pair.arrived().size(), 4u);
  for (GroupId group = 1; group <= 3; ++group) {
    EXPECT_EQ(pair.arrived()[group].group, group);
    EXPECT_EQ(pair.arrived()[group].index, 10u);
  }
  EXPECT_TRUE(pair.cluster.RunUntil([&] { return pair.admission()->takes_bundles(); }, 4000));
}

// Sends appends of 50 groups every 10 ms, and returns the bytes of the frames of the last 100
// rounds. Single messages need about 350,000 bytes per second. The receiver accepts bundles if
// `bundled`.
uint64_t FrameBytesOfLoad(bool bundled, Compression compression, int64_t bytes_per_second) {
  Options options[2] = {FakeOptions(1), FakeOptions(2)};
  for (Options& each : options) each.compression = compression;
  GroupsPair pair(options[0], options[1], /*receiver_serves_groups=*/bundled);
  if (bytes_per_second != 0) {
    pair.cluster.network.SetBandwidth(FakeAddress(1), FakeAddress(2), bytes_per_second);
    pair.cluster.network.SetTcp(FakeAddress(1), FakeAddress(2), TcpShape());
  }
  pair.Connect();
  const uint64_t warm_up = bytes_per_second == 0 ? 0 : 100;
  uint64_t before = 0;
  for (uint64_t index = 0; index < warm_up + 100; ++index) {
    if (index == warm_up) {
      EXPECT_TRUE(pair.Drain());
      before = pair.status().frame_bytes_sent;
    }
    const TestAppend append(index, absl::StrCat(std::string(60, 'v'), 1000 + index));
    // RaftGroups chooses in the same way.
    pair.admission()->takes_bundles() ? pair.SendBundle(50, append.view())
                                      : pair.SendSingles(50, append.view());
    pair.cluster.RunFor(10);
  }
  EXPECT_TRUE(pair.Drain());
  EXPECT_EQ(pair.arrived().size(), 50 * (warm_up + 100));
  return pair.status().frame_bytes_sent - before;
}

TEST(PeerBundlesTest, LinkWithCompressionCarriesNoMoreBytesThanWithSingleMessages) {
  for (const Compression compression : {Compression::kOn, Compression::kStream}) {
    EXPECT_LE(FrameBytesOfLoad(/*bundled=*/true, compression, 0),
              FrameBytesOfLoad(/*bundled=*/false, compression, 0))
        << static_cast<int>(compression);
  }
}

TEST(PeerBundlesTest, SlowLinkCarriesNoMoreBytesThanWithSingleMessages) {
  const uint64_t singles = FrameBytesOfLoad(/*bundled=*/false, Compression::kOff, 250000);
  EXPECT_LE(FrameBytesOfLoad(/*bundled=*/true, Compression::kOff, 250000), singles);
  EXPECT_LE(FrameBytesOfLoad(/*bundled=*/true, Compression::kAuto, 250000), singles / 2);
  // A fast link keeps the bundles, which are larger.
  EXPECT_GT(FrameBytesOfLoad(/*bundled=*/true, Compression::kOff, 0), singles);
}

// Sends `bundle` to a new node, and expects that it closes the link after `records` records.
void ExpectBadMessage(const MessageView& bundle, Lane lane = Lane::kAppend,
                      bool serves_groups = true, uint64_t records = 0) {
  FakeCluster cluster;
  GroupsNode node(&cluster, FakeOptions(2), serves_groups);
  RawPeer raw(&cluster.network, 1);
  cluster.Drive(&raw);
  node.fake->AddPeer(1, {});
  node.fake->Start();
  EXPECT_TRUE(raw.Open(&cluster, node.fake));
  FrameHeader header;
  header.type = FrameType::kData;
  header.lane = lane;
  header.count = 1;
  raw.SendFrame(header, raw.Encode(lane, bundle));
  cluster.RunFor(10);
  EXPECT_STREQ(CloseReasonName(raw.closed), "bad_message");
  EXPECT_THAT(node.fake->raft.downs, ElementsAre(CloseReason::kBadMessage));
  EXPECT_EQ(node.fake->raft.messages.size(), records);
}

class BadBundleTest : public testing::Test {
 protected:
  MessageView Bundle(const BundleTotals& totals = {2, 2, 14}) {
    return BundleMessage(records_, totals, &entry_);
  }

  std::string records_{RecordsFor(2, TestAppend(1).view()).records()};
  const size_t second_ = records_.size() / 2;  // Where the second record begins.
  EntryView entry_;
};

TEST_F(BadBundleTest, BundleWithoutOfferOrInLaneBulkClosesTheLink) {
  ExpectBadMessage(Bundle(), Lane::kAppend, /*serves_groups=*/false);
  ExpectBadMessage(Bundle(), Lane::kBulk);
}

TEST_F(BadBundleTest, WrongTotalsCloseTheLink) {
  const BundleTotals wrong[] = {{0, 0, 0},  {1, 1, 7},  {3, 2, 14}, {UINT64_MAX, 2, 14},
                                {2, 1, 14}, {2, 3, 14}, {2, 2, 13}, {2, 2, 15}};
  for (const BundleTotals& totals : wrong) {
    SCOPED_TRACE(&totals - wrong);
    ExpectBadMessage(Bundle(totals));
  }
}

TEST_F(BadBundleTest, WrongSizeClosesTheLink) {
  ExpectBadMessage(TestMessage(kBundleType, 1));
  const std::string one = records_.substr(second_);
  uint64_t count = 2;
  for (; records_.size() <= kBundleBytesMax; ++count) records_ += one;
  ExpectBadMessage(Bundle({count, count, 7 * count}));
}

TEST_F(BadBundleTest, MalformedHeadClosesTheLinkBeforeAnyRecordIsDelivered) {
  records_[second_ + 2] = static_cast<char>(MessageType::kHup);
  ExpectBadMessage(Bundle());
}

TEST_F(BadBundleTest, MalformedBodyClosesTheLinkWhenItIsRead) {
  records_[second_ + 3] |= '\x80';
  ExpectBadMessage(Bundle(), Lane::kAppend, /*serves_groups=*/true, /*records=*/1);
}

}  // namespace
}  // namespace hawser
