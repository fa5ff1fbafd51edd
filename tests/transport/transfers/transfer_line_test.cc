// Tests that transfers use the bandwidth of different networks, and that they do not delay
// heartbeats.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "tests/support/test_messages.h"
#include "tests/transport/transfers/transfer_nodes.h"

namespace hawser {
namespace {

struct Line {
  const char* name;
  int64_t bytes_per_second;
  int64_t round_trip_ms;
  int64_t heartbeat_ms_max;  // In addition to half of a round trip.
};

std::ostream& operator<<(std::ostream& out, const Line& line) { return out << line.name; }

// Provides content without an end.
class EndlessReader : public ContentReader {
 public:
  void Read(Done done) override {
    // Links may use the bytes longer than the reader exists.
    static const auto* const content = new std::string(200000, 'x');
    std::move(done)(ContentSegment{*content, {}});
  }
};

// Counts bytes.
class CountingWriter : public ContentWriter {
 public:
  explicit CountingWriter(uint64_t* bytes) : bytes_(bytes) {}
  void Write(absl::string_view bytes, Lease lease, Done done) override {
    *bytes_ += bytes.size();
    std::move(done)(absl::OkStatus());
  }
  void Finish(Done done) override { std::move(done)(absl::OkStatus()); }

 private:
  uint64_t* const bytes_;
};

class TransferLineTest : public TransferTest, public ::testing::WithParamInterface<Line> {};

TEST_P(TransferLineTest, BandwidthIsUsedAndHeartbeatsAreOnTime) {
  const Line& line = GetParam();
  for (const auto& [from, to] : {std::make_pair(1, 2), std::make_pair(2, 1)}) {
    cluster_.network.SetBandwidth(FakeAddress(from), FakeAddress(to), line.bytes_per_second);
    cluster_.network.SetBuffered(FakeAddress(from), FakeAddress(to), true);
    cluster_.network.SetDelay(FakeAddress(from), FakeAddress(to), line.round_trip_ms * kMs / 2);
  }
  Open();
  uint64_t bytes = 0;
  b_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return std::make_unique<CountingWriter>(&bytes);
  };
  std::map<uint64_t, int64_t> sent_ms;
  int64_t longest_ms = 0;
  b_->raft.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    longest_ms = std::max(longest_ms, cluster_.now_ms() - sent_ms[message.commit]);
  };
  SendSnapshot(std::make_unique<EndlessReader>());
  uint64_t number = 0;
  const auto run = [&](int64_t seconds) {
    for (int64_t i = 0; i < 100 * seconds; ++i) {
      MessageView heartbeat = TestMessage(MessageType::kHeartbeat);
      heartbeat.commit = ++number;
      sent_ms[number] = cluster_.now_ms();
      ASSERT_EQ(a_->Send(2, 0, heartbeat), SendResult::kAccepted);
      cluster_.RunFor(10);
    }
  };
  run(8);
  bytes = 0;
  longest_ms = 0;
  const int64_t seconds = line.bytes_per_second > 50000000 ? 4 : 30;
  run(seconds);
  const double share = static_cast<double>(bytes) / static_cast<double>(seconds) /
                       static_cast<double>(line.bytes_per_second);
  std::printf("%s: %.3f of the bandwidth; heartbeats took up to %jd ms\n", line.name, share,
              longest_ms);
  EXPECT_GE(share, 0.9);
  EXPECT_LE(longest_ms, line.round_trip_ms / 2 + line.heartbeat_ms_max);
  EXPECT_EQ(a_->Describe(2).disconnects, 0u);
}

INSTANTIATE_TEST_SUITE_P(Lines, TransferLineTest,
                         ::testing::Values(Line{"5 Mbit/s, 1 ms", 625000, 1, 100},
                                           Line{"100 Mbit/s, 100 ms", 12500000, 100, 100},
                                           Line{"1 Gbit/s, 1 ms", 125000000, 1, 20},
                                           Line{"1 Gbit/s, 100 ms", 125000000, 100, 100}),
                         [](const auto& info) { return std::to_string(info.index); });

}  // namespace
}  // namespace hawser
