// Tests which links count as late.

#include "transport/stream/gap_watch.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

// Returns after how many milliseconds a link is late whose machine acknowledges a packet every
// `ack_interval_ms`; -1 if it is not late within 5 s.
int64_t LateAfterMs(GapWatch* watch, int64_t ack_interval_ms, int64_t round_trip_ms = 0) {
  for (int64_t ms = 0; ms < 5000; ++ms) {
    if (watch->NeedsLook((100 + ms) * kMs)) {
      watch->Look((9000 + ms) * kMs, {ms % ack_interval_ms * kMs, true, round_trip_ms * kMs});
    }
    if (watch->late()) return ms;
  }
  return -1;
}

TEST(GapWatchTest, LinkWithoutAcknowledgementsIsLateUntilAPong) {
  GapWatch watch;
  EXPECT_EQ(LateAfterMs(&watch, 10000, /*round_trip_ms=*/50), 160);
  EXPECT_EQ(watch.ResumeNs(), 200 * kMs);
  watch.OnPong();
  EXPECT_FALSE(watch.late());
  EXPECT_EQ(watch.ResumeNs(), 0);
}

TEST(GapWatchTest, LateLinkRecoversOnlyIfBothDirectionsAdvance) {
  GapWatch watch;
  ASSERT_EQ(LateAfterMs(&watch, 10000), 60);
  GapWatch::Path path;
  EXPECT_FALSE(watch.CheckRecovery(kMs, path)) << "only the peer's bytes arrive";
  path.delivered_bytes = 1000;
  EXPECT_FALSE(watch.CheckRecovery(200 * kMs, path)) << "only this node's bytes arrive";
  path.backs_off = true;
  EXPECT_FALSE(watch.CheckRecovery(kMs, path)) << "a second outage has followed";
  EXPECT_TRUE(watch.late());
  path.backs_off = false;
  EXPECT_TRUE(watch.CheckRecovery(kMs, path));
  EXPECT_EQ(LateAfterMs(&watch, 10000), 60);
}

TEST(GapWatchTest, BytesThatWereDeliveredBetweenTwoGapsAreNoRecovery) {
  GapWatch watch;
  ASSERT_EQ(LateAfterMs(&watch, 10000), 60);
  GapWatch::Path path;
  path.delivered_bytes = 1000;
  watch.OnDial(path);
  EXPECT_FALSE(watch.CheckRecovery(kMs, path));
  ++path.delivered_bytes;
  EXPECT_TRUE(watch.CheckRecovery(kMs, path));
}

TEST(GapWatchTest, SilentProcessOnARespondingMachineIsNotLate) {
  GapWatch watch;
  EXPECT_EQ(LateAfterMs(&watch, /*ack_interval_ms=*/45), -1);
}

TEST(GapWatchTest, FullReceiveBufferOfThePeerIsNotLate) {
  GapWatch watch;
  for (int64_t ms = 0; ms < 5000; ms += 100) {
    EXPECT_EQ(watch.Look(ms * kMs, {ms * kMs, /*has_packets_in_flight=*/false, 0}), kNever);
  }
  EXPECT_FALSE(watch.late());
}

TEST(GapWatchTest, MovesWithoutAPongWaitLongerAndEnd) {
  GapWatch watch;
  for (const int64_t expected_ms : {60, 120, 240, -1}) {
    EXPECT_EQ(LateAfterMs(&watch, 10000), expected_ms);
    watch.OnMoved();
  }
  watch.OnPong();
  EXPECT_EQ(LateAfterMs(&watch, 10000), 60);
}

}  // namespace
}  // namespace hawser
