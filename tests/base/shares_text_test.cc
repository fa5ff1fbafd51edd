// Tests the order and the threshold of formatted shares.

#include "base/shares_text.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

TEST(SharesTextTest, SharesInAnyOrderAreListedLargestFirst) {
  EXPECT_EQ(SharesText({{"credit", 0.034}, {"window", 0.916}}), "window 92 %, credit 3 %");
}

TEST(SharesTextTest, ShareBelowOnePercentIsOmitted) {
  EXPECT_EQ(SharesText({{"credit", 0.009}, {"window", 0.01}}), "window 1 %");
  EXPECT_EQ(SharesText({{"credit", 0.009}}), "");
}

}  // namespace
}  // namespace hawser
