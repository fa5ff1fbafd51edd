// Gives the strict card to a test program that runs with HAWSER_TEST_LINK=card, and fails each of
// its tests that has no stream over RDMA.

#include <gtest/gtest.h>

#include "absl/strings/match.h"
#include "base/check.h"
#include "tests/integration/tested_link.h"
#include "tools/card/card.h"

namespace hawser {
namespace {

class CardListener : public ::testing::EmptyTestEventListener {
  void OnTestEnd(const ::testing::TestInfo& test) override {
    card::SetCut(false);
    // The streams of a death test are in another process.
    EXPECT_TRUE(TakeTestedLinkSeen() || test.result()->Skipped() ||
                absl::EndsWith(test.test_suite_name(), "DeathTest"))
        << "the test has not used RDMA; if it needs no link, list it in not_on_card";
  }
};

class CardEnvironment : public ::testing::Environment {
  void SetUp() override {
    if (!OnCard()) return;
    HAWSER_CHECK(card::PlugIn());
    card::SetStrict(true);
    ::testing::UnitTest::GetInstance()->listeners().Append(new CardListener);
  }
};

[[maybe_unused]] const auto* const environment =
    ::testing::AddGlobalTestEnvironment(new CardEnvironment);

}  // namespace
}  // namespace hawser
