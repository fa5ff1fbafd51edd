#include "base/log_limiter.h"

#include <gtest/gtest.h>

#include <string>

namespace hawser {
namespace {

TEST(LogLimiterTest, FrequentReasonDoesNotHideANewOne) {
  LogLimiter limiter;
  int lines = 0;
  for (int port = 0; port < 250; ++port) lines += limiter.ShouldLog("port " + std::to_string(port));
  EXPECT_EQ(lines, 3);
  EXPECT_TRUE(limiter.ShouldLog("unknown ca"));
  EXPECT_FALSE(limiter.ShouldLog("unknown ca"));
  limiter.Reset();
  EXPECT_TRUE(limiter.ShouldLog("unknown ca"));
}

TEST(LogLimiterTest, ClientThatChoosesReasonsCannotFloodTheLog) {
  LogLimiter limiter;
  size_t lines = 0;
  for (size_t i = 1; i <= LogLimiter::kReasonsMax + 200; ++i) {
    lines += limiter.ShouldLog(std::string(i, 'a'));
  }
  EXPECT_EQ(lines, LogLimiter::kReasonsMax + 2);
}

}  // namespace
}  // namespace hawser
