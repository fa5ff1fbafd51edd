#include "tools/kv_demo/recent_puts.h"

#include <cstdint>
#include <optional>
#include <string>

#include "gtest/gtest.h"

namespace hawser::kv {
namespace {

TEST(RecentPutsTest, PutIsUnknownIfItsEntryCanHaveBeenForgotten) {
  RecentPuts puts;
  for (uint64_t index = 1; index <= RecentPuts::kPutsMax; ++index) {
    puts.Add(std::to_string(index), index);
  }
  EXPECT_EQ(puts.Find("1", /*after_index=*/0), 1u);
  EXPECT_EQ(puts.Find("other", /*after_index=*/0), 0u);
  puts.Add("last", RecentPuts::kPutsMax + 1);
  EXPECT_EQ(puts.Find("1", /*after_index=*/0), std::nullopt);
  EXPECT_EQ(puts.Find("2", /*after_index=*/0), 2u);
  EXPECT_EQ(puts.Find("other", /*after_index=*/1), 0u);
}

TEST(RecentPutsTest, SnapshotHidesEarlierPuts) {
  RecentPuts puts;
  puts.ForgetUpTo(7);
  puts.ForgetUpTo(3);
  EXPECT_EQ(puts.Find("a", /*after_index=*/6), std::nullopt);
  EXPECT_EQ(puts.Find("a", /*after_index=*/7), 0u);
}

}  // namespace
}  // namespace hawser::kv
