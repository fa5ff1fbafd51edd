// Runs the scenarios that need the main rules of SendPolicy. A rule needs a class of scenarios
// that otherwise loses a fifth of its rate or commit time, or has more elections.

#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>

#include "tests/support/loaded_line.h"

namespace hawser {
namespace {

constexpr double kElectionMs = 1000;

class SendRulesTest : public ::testing::Test {
 protected:
  // Measures the line with each round trip, with CUBIC and with BBR. Returns the means, and the
  // longest silence.
  LineResult Across(std::initializer_list<int64_t> round_trips_ms) {
    using Kind = FakeCongestion::Kind;
    const double weight =
        (line_.tcp.has_value() ? 0.5 : 1) / static_cast<double>(round_trips_ms.size());
    LineResult all;
    for (const int64_t round_trip_ms : round_trips_ms) {
      for (const Kind kind : {Kind::kCubic, Kind::kBbr}) {
        line_.round_trip_ms = round_trip_ms;
        if (line_.tcp.has_value()) line_.tcp->congestion = kind;
        const LineResult one = Measure(line_);
        all.entry_share += weight * one.entry_share;
        all.snapshot_share += weight * one.snapshot_share;
        all.commit_ms += weight * one.commit_ms;
        all.heartbeat_ms += weight * one.heartbeat_ms;
        all.silence_ms = std::max(all.silence_ms, one.silence_ms);
        if (!line_.tcp.has_value()) break;
      }
    }
    return all;
  }

  // Expects that endless appends and an endless snapshot get similar parts of the stream.
  void ExpectEvenShares() {
    line_.has_snapshot = true;
    line_.warm_up_s = 1;
    line_.seconds = 3;
    for (const size_t entry_bytes : {1000, 16384, 100000}) {
      line_.entry_bytes = entry_bytes;
      line_.clients = static_cast<int64_t>(6000000 / entry_bytes);
      const LineResult result = Measure(line_);
      const double part = result.snapshot_share / (result.snapshot_share + result.entry_share);
      EXPECT_NEAR(part, 0.5, 0.1) << entry_bytes;
    }
  }

  void CommitBesideSnapshot() {
    line_.has_snapshot = true;
    line_.entry_bytes = 1024;
    line_.entry_every_ms = 33;
    line_.tcp->queue_ns = 100 * kMs;
  }

  LoadedLine line_;
};

// --- When the window shrinks ---

TEST_F(SendRulesTest, WindowDrainsTheQueueOfASlowReceiver) {
  line_.handler_mbit = 8;
  line_.entry_bytes = 4000;
  line_.clients = 1000;
  EXPECT_LT(Across({1, 20}).heartbeat_ms, 100);
}

// What is in flight when the receiver slows down still delays some heartbeats by seconds.
TEST_F(SendRulesTest, QueueOfSecondsAtTheReceiverIsNotRefilled) {
  line_.mbit = 50;
  line_.tcp->queue_ns = 150 * kMs;
  line_.entry_bytes = 4000;
  line_.clients = 2000;
  line_.warm_up_s = 2;
  line_.seconds = 20;
  line_.change = [](LoadedLine* line) { line->handler_mbit = 4; };
  EXPECT_LT(Across({2, 20}).heartbeat_ms, kElectionMs);
}

TEST_F(SendRulesTest, WindowAndSmallFramesKeepCommitsQuickBesideASnapshot) {
  CommitBesideSnapshot();
  const LineResult result = Across({2, 5});
  EXPECT_LT(result.commit_ms, 14);
  EXPECT_GT(result.snapshot_share, 0.9);
}

// The commits of other followers wait in the same queue as these heartbeats.
TEST_F(SendRulesTest, CatchUpKeepsTheQueueOfTheNetworkShort) {
  line_.is_catch_up = true;
  line_.tcp->queue_ns = 150 * kMs;
  EXPECT_LT(Across({2, 30}).heartbeat_ms, 20);
}

TEST_F(SendRulesTest, EntriesForWhichACommitWaitsAreLeftToTcp) {
  line_.mbit = 50;
  line_.tcp->other_flows = 2;
  line_.tcp->queue_ns = 70 * kMs;
  EXPECT_GT(Across({30, 50, 70}).entry_share, 0.25);
}

TEST_F(SendRulesTest, CatchUpThatCommitsNeedIsLeftToTcp) {
  line_.mbit = 50;
  line_.tcp->other_flows = 2;
  line_.tcp->queue_ns = 70 * kMs;
  line_.is_catch_up = line_.is_needed = true;
  EXPECT_GT(Across({30, 50, 70}).entry_share, 0.25);
}

TEST_F(SendRulesTest, SnapshotWithoutOtherCommitsIsLeftToTcp) {
  line_.mbit = 50;
  line_.tcp->other_flows = 2;
  line_.tcp->queue_ns = 70 * kMs;
  line_.has_snapshot = true;
  line_.clients = 0;
  EXPECT_GT(Across({30, 50, 70}).snapshot_share, 0.25);
}

TEST_F(SendRulesTest, CatchUpStopsYieldingWhenCommitsStop) {
  line_.is_catch_up = true;
  line_.warm_up_s = line_.seconds = 4;
  EXPECT_EQ(Measure(line_).status.window_mode, "short_queue");
  line_.change = [](LoadedLine* line) { line->is_needed = true; };
  EXPECT_EQ(Measure(line_).status.window_mode, "follows_tcp");
}

TEST_F(SendRulesTest, VeryLongQueueIsNotLeftToTcp) {
  line_.mbit = 6;
  line_.tcp->queue_ns = 3000 * kMs;
  EXPECT_LT(Across({5, 20}).silence_ms, kElectionMs);
}

TEST_F(SendRulesTest, VeryLongQueueIsCutBeforeThePathSlowsDown) {
  line_.mbit = 50;
  line_.round_trip_ms = 40;
  line_.tcp->queue_ns = 800 * kMs;
  line_.warm_up_s = 7;
  line_.seconds = 15;
  line_.change = [](LoadedLine* line) { line->mbit = 5; };
  EXPECT_LT(Measure(line_).silence_ms, 2 * kElectionMs);
}

TEST_F(SendRulesTest, VeryLongQueueOfOtherFlowsIsNotCutRepeatedly) {
  line_.mbit = 16;
  line_.tcp.reset();
  line_.foreign.queue_ns = 800 * kMs;
  line_.entry_bytes = 16384;
  EXPECT_GT(Across({10, 20, 30}).entry_share, 0.4) << "the clients can use 0.63";
}

// --- When the window grows ---

TEST_F(SendRulesTest, WindowStaysAheadOfSlowStartAndItsPauses) {
  line_.is_catch_up = true;
  line_.mbit = 200;
  line_.clients = 200;
  line_.tcp->queue_ns = 150 * kMs;
  line_.warm_up_s = 0;
  line_.seconds = 3;
  EXPECT_GT(Across({80, 120, 150}).entry_share, 0.57);
}

TEST_F(SendRulesTest, WindowStaysAheadOfSlowStartBehindAForeignQueue) {
  CommitBesideSnapshot();
  line_.mbit = 200;
  line_.round_trip_ms = 20;
  line_.foreign.queue_ns = 70 * kMs;
  line_.warm_up_s = 0;
  line_.seconds = 3;
  EXPECT_GT(Measure(line_).snapshot_share, 0.6);
}

TEST_F(SendRulesTest, WindowDoublesIfTheRateFollowsIt) {
  line_.tcp.reset();
  line_.foreign.queue_ns = 70 * kMs;
  line_.warm_up_s = 0;
  EXPECT_GT(Across({2, 10, 30}).entry_share, 0.8);
}

TEST_F(SendRulesTest, WindowDoesNotDoubleIfThePathSlowsDown) {
  CommitBesideSnapshot();
  line_.mbit = 100;
  line_.tcp->queue_ns = 1000 * kMs;
  line_.warm_up_s = 1;
  line_.change = [](LoadedLine* line) { line->mbit = 5; };
  EXPECT_LT(Across({10, 20, 30}).commit_ms, 350);
}

TEST_F(SendRulesTest, SmallestWindowIsLeftWhenAForeignDelayBegins) {
  line_.tcp.reset();
  line_.seconds = 5;
  line_.change = [](LoadedLine* line) { line->round_trip_ms *= 30; };
  EXPECT_GT(Across({1, 2, 3}).entry_share, 0.5);
}

TEST_F(SendRulesTest, ShortestRoundTripExpiresOnALongerRoute) {
  line_.seconds = 40;
  line_.change = [](LoadedLine* line) { line->round_trip_ms = 300; };
  EXPECT_EQ(Measure(line_).status.window_mode, "follows_tcp");
}

// --- The unsent bytes ---

TEST_F(SendRulesTest, KernelHoldsLittleOnASlowPath) {
  line_.mbit = 1;
  line_.tcp->queue_ns = 100 * kMs;
  EXPECT_LT(Across({20, 60}).silence_ms, kElectionMs);
}

TEST_F(SendRulesTest, KernelHoldsEnoughForALateSender) {
  line_.mbit = 50;
  line_.warm_up_s = line_.seconds = 2;
  for (const int64_t late_ms : {10, 50, 125}) {
    line_.sender_late_ms = late_ms;
    EXPECT_GT(Across({2, 30}).entry_share, 0.9) << late_ms;
  }
}

// --- Appends beside snapshots ---

TEST_F(SendRulesTest, EachLaneHasAPartOfTheWindow) {
  line_.tcp.reset();
  line_.has_snapshot = true;
  EXPECT_GT(Across({30, 60}).snapshot_share, 0.15);
}

TEST_F(SendRulesTest, LanesShareAFullSocket) { ExpectEvenShares(); }

TEST_F(SendRulesTest, LanesShareASocketThatRunsDryBetweenTurns) {
  line_.round_trip_ms = 2;
  line_.sender_late_ms = 50;
  ExpectEvenShares();
}

TEST_F(SendRulesTest, LanesShareTheWindowOfASlowReceiver) {
  line_.mbit = 200;
  line_.round_trip_ms = 1;
  line_.handler_mbit = 20;
  ExpectEvenShares();
}

TEST_F(SendRulesTest, LanesShareCredit) {
  line_.mbit = 1000;
  line_.tcp.reset();
  line_.round_trip_ms = 100;
  line_.receiver.receive_window_bytes = 1 << 20;
  ExpectEvenShares();
}

TEST_F(SendRulesTest, LanesShareTheSendRingOfRdma) {
  line_.link = LinkKind::kRdma;
  line_.tcp.reset();
  line_.mbit = 1000;
  line_.round_trip_ms = 0;
  line_.write_ms = 20;
  ExpectEvenShares();
}

// This also needs measurements that last for several acknowledgements.
TEST_F(SendRulesTest, SnapshotPausesIfItKeepsTheReceiverFromAppends) {
  line_.has_snapshot = true;
  line_.mbit = 200;
  line_.handler_mbit = 40;
  line_.entry_bytes = 1000;
  line_.clients = 2;
  line_.warm_up_s = line_.seconds = 2;
  EXPECT_LT(Across({1, 2}).commit_ms, 8);
}

}  // namespace
}  // namespace hawser
