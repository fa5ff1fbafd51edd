#include <gtest/gtest.h>

#include "transport/stream/link_counters.h"

namespace hawser {
namespace {

TEST(SilenceClockTest, SilenceIsSumOfLooksWithoutArrival) {
  SilenceClock clock(0);
  clock.Look(60 * kMs);
  clock.Look(130 * kMs);
  EXPECT_EQ(clock.silent_ns(), 130 * kMs);
}

TEST(SilenceClockTest, ArrivalResetsSilenceImmediately) {
  SilenceClock clock(0);
  clock.Look(90 * kMs);
  clock.OnArrival();
  EXPECT_EQ(clock.silent_ns(), 0);
  clock.Look(100 * kMs);
  EXPECT_EQ(clock.silent_ns(), 0);
  clock.Look(150 * kMs);
  EXPECT_EQ(clock.silent_ns(), 50 * kMs);
}

TEST(SilenceClockTest, LateLookAddsLimitedSilence) {
  SilenceClock clock(0);
  clock.Look(10 * kMs);
  clock.Look(2010 * kMs);
  EXPECT_EQ(clock.silent_ns(), 10 * kMs + SilenceClock::kLookNsMax);
}

}  // namespace
}  // namespace hawser
