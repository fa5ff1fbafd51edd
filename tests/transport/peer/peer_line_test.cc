// Tests that streams use the bandwidth of different networks, and that appends do not delay
// heartbeats.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <string>

#include "tests/support/fake_node.h"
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
  bool acknowledges_seldom = false;  // Only after 64 KiB or 5 ms, as version 0.2.2 does.
};

std::ostream& operator<<(std::ostream& out, const Line& line) { return out << line.name; }

class PeerLineTest : public ::testing::TestWithParam<Line> {};

TEST_P(PeerLineTest, BandwidthIsUsedAndHeartbeatsAreOnTime) {
  const Line& line = GetParam();
  FakeCluster cluster;
  FakeNode* const a = cluster.Add(1);
  Options options = FakeOptions(2);
  if (line.acknowledges_seldom) options.tuning.ack_bytes_max *= 4;
  FakeNode* const b = cluster.Add(options);
  for (const auto& [from, to] : {std::make_pair(1, 2), std::make_pair(2, 1)}) {
    cluster.network.SetBandwidth(FakeAddress(from), FakeAddress(to), line.bytes_per_second);
    cluster.network.SetBuffered(FakeAddress(from), FakeAddress(to), true);
    cluster.network.SetDelay(FakeAddress(from), FakeAddress(to), line.round_trip_ms * kMs / 2);
  }
  std::map<uint64_t, int64_t> sent_ms;
  uint64_t bytes = 0;
  int64_t longest_ms = 0;
  b->raft.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    if (message.type == MessageType::kHeartbeat) {
      longest_ms = std::max(longest_ms, cluster.now_ms() - sent_ms[message.commit]);
    } else {
      bytes += PayloadBytes(message);
    }
  };
  ASSERT_TRUE(cluster.Connect(a, b));
  const std::string payload(line.append_bytes, 'x');
  uint64_t index = 0;
  const auto run = [&](int64_t seconds) {
    for (int64_t ms = 0; ms < 1000 * seconds; ++ms) {
      for (uint64_t queued = a->Describe(2).ledger.queued.bytes; queued < 2000000;
           queued += payload.size()) {
        ASSERT_EQ(a->Send(2, 0, TestAppend(++index, payload).view()), SendResult::kAccepted);
      }
      if (ms % 100 == 0) {
        MessageView heartbeat = TestMessage(MessageType::kHeartbeat);
        heartbeat.commit = ++index;
        sent_ms[index] = cluster.now_ms();
        ASSERT_EQ(a->Send(2, 0, heartbeat), SendResult::kAccepted);
      }
      cluster.RunFor(1);
      b->raft.messages.clear();
    }
  };
  run(8);
  const int64_t first_ms = std::exchange(longest_ms, 0);
  bytes = 0;
  const int64_t seconds = line.bytes_per_second > 50000000  ? 4
                          : line.bytes_per_second > 5000000 ? 20
                                                            : 60;
  run(seconds);
  const double share = static_cast<double>(bytes) / static_cast<double>(seconds) /
                       static_cast<double>(line.bytes_per_second);
  std::printf("%s: %.3f of the bandwidth; heartbeats took up to %jd ms, %jd ms at first\n",
              line.name, share, longest_ms, first_ms);
  EXPECT_GE(share, line.share_min);
  EXPECT_LE(longest_ms, line.round_trip_ms / 2 + line.heartbeat_ms_max);
  EXPECT_EQ(a->Describe(2).disconnects, 0u);
  EXPECT_EQ(a->raft.unreachable, 0u);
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

}  // namespace
}  // namespace hawser
