// Tests the combinations of events that a random search finds only rarely.

#include <gtest/gtest.h>

#include <vector>

#include "tests/sim/search.h"

namespace hawser {
namespace {

void ExpectSequencePasses(const char* setup, const std::vector<SearchStep>& steps) {
  const SearchResult result = SearchSequence(*Schedule::Parse(setup).value().setup, steps);
  EXPECT_TRUE(result.failure.empty()) << result.failure;
  EXPECT_GT(result.schedules, 100u);
}

TEST(SchedulesTest, FailureOfRdmaDuringASwitchLosesNothing) {
  ExpectSequencePasses("encrypted", {{"pin1"}, {"silent", 6}});
  ExpectSequencePasses("busy", {{"pin1"}, {"silent", 6}});
}

TEST(SchedulesTest, SilentCardIsLeftInTimeIfOnlyASwitchAwaitsItsResponse) {
  ExpectSequencePasses("encrypted", {{"pin1", 40, 4}, {"pin2", 30}, {"mute1", 2}});
}

TEST(SchedulesTest, RenewalDuringAFallbackLosesNothing) {
  ExpectSequencePasses("plain", {{"error1"}, {"renew1", 3}});
}

TEST(SchedulesTest, DrainDuringAFallbackLosesNothing) {
  ExpectSequencePasses("plain", {{"error1"}, {"drain1", 3}});
}

TEST(SchedulesTest, FallbackToFollowerAtItsLimitOfLeasesKeepsHeartbeatsGoing) {
  ExpectSequencePasses("tight", {{"leases", 20}, {"error2", 130}});
}

TEST(SchedulesTest, SecondFailureOfRdmaWhileLeasesHoldUpTheFirstLosesNothing) {
  ExpectSequencePasses("encrypted", {{"leases", 100, 8}, {"error1", 20, 5}, {"error1", 120, 10}});
}

TEST(SchedulesTest, EachEventWhileAHangingDiskHoldsUpAFallbackPasses) {
  ExpectSequencePasses("encrypted", {{"hang", 60, 12}, {"error1", 12, 6}, {"", 16, 8}});
}

TEST(SchedulesTest, ControlFramesDoNotHoldUpHeartbeatsToFollowerAtItsLimitOfLeases) {
  ExpectSequencePasses("tight", {{"stop2", 60, 8}, {"leases", 12}, {"error2", 4}});
}

TEST(SchedulesTest, ResetOfTcpDuringASwitchLeavesNoOpenFrame) {
  ExpectSequencePasses("tight", {{"lag1"}, {"reset", 5}});
}

TEST(SchedulesTest, DelayedHandshakeOfAStoppedProcessDoesNotHarmItsSuccessor) {
  ExpectSequencePasses("plain", {{"lag1"}, {"stop1", 4}});
}

TEST(SchedulesTest, SilentCardIsLeftInTimeDuringARenewal) {
  ExpectSequencePasses("plain", {{"renew1"}, {"lag1", 4}, {"silent", 4}});
}

TEST(SchedulesTest, RenewalDuringAnOutageWaitsForTheResumption) {
  ExpectSequencePasses("tight", {{"long", 25}, {"renew1", 1}, {"lag1", 30}});
}

TEST(SchedulesTest, FailureOfRdmaInItsHandshakeIsNoProtocolError) {
  ExpectSequencePasses("pinned", {{"error1"}, {"long", 4}});
}

}  // namespace
}  // namespace hawser
