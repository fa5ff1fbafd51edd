// Tests that no single event, and no sampled combination of events, breaks a guarantee.

#include "tests/sim/search.h"

#include <gtest/gtest.h>

#include "tests/support/program_seed.h"

namespace hawser {
namespace {

TEST(SearchTest, EachEventAfterEachTurnPasses) {
  for (const SearchSetup& setup : SearchSetups()) {
    const SearchResult result = SearchSingleEvents(setup);
    EXPECT_TRUE(result.failure.empty()) << result.failure;
    EXPECT_GT(result.schedules, 500u) << setup.name;
  }
}

TEST(SearchTest, FixedCombinationsPass) {
  const SearchResult result = SearchCombinations(/*first_seed=*/1, /*seeds=*/3000);
  EXPECT_TRUE(result.failure.empty()) << result.failure;
}

TEST(SearchTest, CombinationsOfProgramPass) {
  const SearchResult result = SearchCombinations(ProgramSeed(), /*seeds=*/300);
  EXPECT_TRUE(result.failure.empty()) << result.failure;
}

}  // namespace
}  // namespace hawser
