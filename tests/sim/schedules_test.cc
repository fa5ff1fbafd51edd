// Tests the combinations of events that a random search finds only rarely.

#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "tests/sim/search.h"

namespace hawser {
namespace {

// Expects that `events` break no promise, wherever they follow each other within `distance` turns.
void ExpectSequencePasses(const char* setup, const std::vector<std::string>& events,
                          size_t distance) {
  const SearchResult result =
      SearchSequence(*Schedule::Parse(setup).value().setup, events, distance);
  EXPECT_TRUE(result.failure.empty()) << result.failure;
  EXPECT_GT(result.schedules, 50u);
}

TEST(SchedulesTest, FailureOfRdmaDuringASwitchLosesNothing) {
  ExpectSequencePasses("encrypted", {"pin1", "silent"}, 6);
}

TEST(SchedulesTest, FallbackToFollowerAtItsLimitOfLeasesKeepsHeartbeatsGoing) {
  ExpectSequencePasses("tight", {"leases", "error2"}, 130);
}

TEST(SchedulesTest, SilentCardIsLeftInTimeDuringARenewal) {
  ExpectSequencePasses("plain", {"renew1", "lag1", "silent"}, 4);
}

TEST(SchedulesTest, FailureOfRdmaInItsHandshakeIsNoProtocolError) {
  ExpectSequencePasses("pinned", {"error1", "long"}, 4);
}

}  // namespace
}  // namespace hawser
