// Tests that no single event, and no sampled combination of events, breaks a guarantee.

#include "tests/sim/search.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

TEST(SearchTest, EachEventAfterEachTurnPasses) {
  for (const SearchSetup& setup : SearchSetups()) {
    const SearchResult result = SearchSingleEvents(setup);
    EXPECT_TRUE(result.failure.empty()) << result.failure;
    EXPECT_GT(result.schedules, 500u) << setup.name;
  }
}

}  // namespace
}  // namespace hawser
