// Tests that streams use the bandwidth of different networks, and that appends do not delay
// heartbeats.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/loaded_line.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

struct Line {
  const char* name;
  int64_t bytes_per_second;
  int64_t round_trip_ms;
  size_t append_bytes;
  // The requirements after the first seconds.
  double share_min;
  int64_t heartbeat_ms_max;          // In addition to half of a round trip.
  bool acknowledges_seldom = false;  // Only after 64 KiB or 5 ms.
  ForeignDelay foreign = {};         // Begins when the nodes are connected.
  int64_t loss_every_ms = 0;         // A lost segment delays what follows by a round trip.
  int64_t poll_every_ms = 0;         // Of the receiver.
  LinkKind link = LinkKind::kGrpc;
};

std::ostream& operator<<(std::ostream& out, const Line& line) { return out << line.name; }

class PeerLineTest : public ::testing::TestWithParam<Line> {};

TEST_P(PeerLineTest, BandwidthIsUsedAndHeartbeatsAreOnTime) {
  const Line& line = GetParam();
  LoadedLine loaded;
  loaded.mbit = line.bytes_per_second / 125000;
  loaded.round_trip_ms = line.round_trip_ms;
  loaded.tcp.reset();
  loaded.link = line.link;
  loaded.foreign = line.foreign;
  loaded.loss_every_ms = line.loss_every_ms;
  if (line.acknowledges_seldom) loaded.receiver.tuning.ack_bytes_max *= 4;
  loaded.receiver_late_ms = line.poll_every_ms;
  loaded.entry_bytes = line.append_bytes;
  loaded.clients = (4000000 + line.bytes_per_second / 5) / static_cast<int64_t>(line.append_bytes);
  loaded.warm_up_s = 8;
  loaded.seconds = loaded.mbit > 400 ? 4 : loaded.mbit > 40 ? 20 : 60;
  const LineResult result = Measure(loaded);
  EXPECT_GE(result.entry_share, line.share_min);
  EXPECT_LE(result.longest_heartbeat_ms, line.heartbeat_ms_max);
  EXPECT_EQ(result.status.disconnects, 0u);
  EXPECT_EQ(result.status.ledger.lost_total().messages, 0u);
}

INSTANTIATE_TEST_SUITE_P(
    Lines, PeerLineTest,
    ::testing::Values(Line{"10 Mbit/s, 1 ms", 1250000, 1, 1000, 0.9, 100},
                      Line{"10 Mbit/s, 1 ms, 1 MB appends", 1250000, 1, 1000000, 0.9, 100},
                      Line{"2 Mbit/s, 20 ms", 250000, 20, 1000, 0.9, 250},
                      Line{"100 Mbit/s, 1 MB appends", 12500000, 0, 1000000, 0.98, 10},
                      Line{"100 Mbit/s, 1 ms", 12500000, 1, 10000, 0.98, 10},
                      Line{"100 Mbit/s, few ACKs", 12500000, 1, 1000000, 0.98, 30, true},
                      Line{"100 Mbit/s, 10 ms", 12500000, 10, 10000, 0.98, 15},
                      Line{"10 Mbit/s, 400 ms", 1250000, 400, 1000, 0.8, 300},
                      Line{"1 Gbit/s, 1 ms", 125000000, 1, 100000, 0.9, 20},
                      Line{"1 Gbit/s, 10 ms", 125000000, 10, 100000, 0.9, 20},
                      Line{"1 Gbit/s, 100 ms", 125000000, 100, 100000, 0.8, 100}),
    [](const auto& info) { return std::to_string(info.index); });

// A delay that the sender does not cause is no reason to send less. Where TCP cannot tell whose
// queue it is, the trials of a smaller window cost about a tenth.
constexpr ForeignDelay kOtherFlows = {/*queue_ns=*/70 * kMs};
constexpr ForeignDelay kJitter = {/*queue_ns=*/0, /*jitter_ns=*/30 * kMs};
INSTANTIATE_TEST_SUITE_P(
    DisturbedLines, PeerLineTest,
    ::testing::Values(
        Line{"other flows, 2 ms", 6250000, 2, 65536, 0.86, 400, false, kOtherFlows},
        Line{"other flows, 70 ms", 6250000, 70, 65536, 0.88, 600, false, kOtherFlows},
        Line{"jitter, 30 ms", 6250000, 30, 65536, 0.91, 300, false, kJitter},
        Line{"loss, 100 ms", 6250000, 100, 65536, 0.95, 800, false, {}, /*loss_every_ms=*/250},
        Line{"batches", 6250000, 1, 4000, 0.95, 200, false, {}, 0, /*poll_every_ms=*/25},
        Line{"long batches", 6250000, 1, 4000, 0.95, 1000, false, {}, 0, /*poll_every_ms=*/200},
        Line{"RDMA, batches", 62500000, 0, 4000, 0.95, 150, false, {}, 0, 25, LinkKind::kRdma},
        Line{"RDMA, other flows",
             62500000,
             0,
             4000,
             0.9,
             60,
             false,
             {10 * kMs},
             0,
             0,
             LinkKind::kRdma}),
    [](const auto& info) { return std::to_string(info.index); });

TEST(PeerCreditShareTest, AppendsAdvanceBesideMoreUrgentFramesThanTheWindowHasRoomFor) {
  FakeCluster cluster;
  Options options = FakeOptions(2);
  options.receive_window_bytes = 1 << 20;
  FakeNode* const a = cluster.Add(1);
  FakeNode* const b = cluster.Add(options);
  cluster.network.SetDelay(FakeAddress(1), FakeAddress(2), 100 * kMs);
  cluster.network.SetDelay(FakeAddress(2), FakeAddress(1), 100 * kMs);
  std::map<uint64_t, int64_t> sent_ms;
  int64_t longest_ms = 0;
  int appends = 0;
  b->raft.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    if (message.type == MessageType::kApp) {
      ++appends;
    } else {
      longest_ms = std::max(longest_ms, cluster.now_ms() - sent_ms[message.index]);
    }
  };
  ASSERT_TRUE(cluster.Connect(a, b));
  for (uint64_t i = 0; i < 6000; ++i) {
    sent_ms[i] = cluster.now_ms();
    ASSERT_EQ(a->Send(2, i % 100, TestMessage(MessageType::kVote, i)), SendResult::kAccepted);
    if (i >= 1000 && i % 25 == 0) a->Send(2, 0, TestAppend(i, std::string(30000, 'x')).view());
    cluster.RunFor(1);
  }
  EXPECT_GE(appends, 170) << "of 200";
  EXPECT_LE(longest_ms, 300) << "half of a round trip, and one more";
}

// No message is queued as long as the kernel accepts what suited the fast path.
TEST(PeerSlowdownTest, LimitsOfAFastPathDoNotDelayHeartbeatsAfterItHasSlowedDown) {
  LoadedLine line;
  line.mbit = 4000;
  line.round_trip_ms = 2;
  line.entry_bytes = 3000;
  line.clients = 1000;
  line.warm_up_s = 1;
  line.calm_s = 3;
  line.seconds = 5;
  line.calm = [](LoadedLine* changed) { changed->entry_every_ms = 5; };
  line.change = [](LoadedLine* changed) {
    changed->mbit = 10;
    changed->entry_every_ms = 1;
  };
  EXPECT_LE(Measure(line).longest_heartbeat_ms, 500);
}

}  // namespace
}  // namespace hawser
