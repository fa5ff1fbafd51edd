#include "bench/support/placement.h"

#include <vector>

#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

CorePlan Plan(Placement placement, int followers, const std::vector<int>& cores) {
  absl::StatusOr<CorePlan> plan = PlanCores(placement, followers, cores);
  EXPECT_TRUE(plan.ok()) << plan.status();
  return plan.ok() ? *plan : CorePlan();
}

TEST(PlacementTest, PlacementOneUsesOnlyTheFirstAllowedCore) {
  EXPECT_EQ(Plan(Placement::kOne, 2, {3, 5}), (CorePlan{{3}, {3}, {3}}));
}

TEST(PlacementTest, PlacementSplitPutsFollowersOnTheSecondCore) {
  EXPECT_EQ(Plan(Placement::kSplit, 2, {0, 1, 2, 3}), (CorePlan{{0}, {1}, {1}}));
}

TEST(PlacementTest, PlacementSpinUsesOneCorePerProcess) {
  EXPECT_EQ(Plan(Placement::kSpin, 2, {0, 1, 2}), (CorePlan{{0}, {1}, {2}}));
  EXPECT_EQ(Plan(Placement::kSpin, 1, {0, 1}), (CorePlan{{0}, {1}}));
}

TEST(PlacementTest, PlacementFreeBindsNoProcess) {
  EXPECT_EQ(Plan(Placement::kFree, 2, {0}), (CorePlan{{}, {}, {}}));
}

TEST(PlacementTest, TooFewCoresIsAnErrorWithASuggestion) {
  EXPECT_EQ(
      PlanCores(Placement::kSplit, 2, {0}).status().message(),
      "--placement=split needs 2 cores, but this process may use only 1: use --placement=one");
  EXPECT_EQ(PlanCores(Placement::kSpin, 2, {0, 1}).status().message(),
            "--placement=spin needs 3 cores, but this process may use only 2: use fewer followers");
}

TEST(PlacementTest, PlacementNamesCanBeParsed) {
  for (const Placement placement :
       {Placement::kOne, Placement::kSplit, Placement::kSpin, Placement::kFree}) {
    const absl::StatusOr<Placement> parsed = ParsePlacement(PlacementName(placement));
    ASSERT_TRUE(parsed.ok());
    EXPECT_EQ(*parsed, placement);
  }
  EXPECT_FALSE(ParsePlacement("everywhere").ok());
}

TEST(PlacementTest, AllowedCoresIsNotEmpty) { EXPECT_FALSE(AllowedCores().empty()); }

}  // namespace
}  // namespace hawser::bench
