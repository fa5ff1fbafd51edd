// Tests in which order the paths to a peer are tried.

#include "transport/link/path_table.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

// Returns "LOCAL-REMOTE" for the next path, or "" if there is none.
std::string Next(PathTable* table) {
  const LinkPath* const path = table->Next();
  return path == nullptr ? "" : absl::StrCat(path->local, "-", path->remote);
}

TEST(PathTableTest, AddressesWithLongestCommonPrefixAreTriedFirst) {
  PathTable table;
  table.Update({"10.1.0.1:1", "10.2.0.1:1"}, {"10.2.0.2:7", "10.1.0.2:7"});
  ASSERT_EQ(table.entries().size(), 4u);
  EXPECT_EQ(Next(&table), "10.1.0.1-10.1.0.2:7");
  table.OnFailed("cut", 1);
  EXPECT_EQ(Next(&table), "10.2.0.1-10.2.0.2:7");
}

TEST(PathTableTest, PathsWithoutFailedAddressesAreTriedFirst) {
  PathTable table;
  table.Update({"10.0.0.1:1", "10.0.0.3:1"}, {"10.0.0.2:7", "10.0.0.4:7"});
  const LinkPath first = *table.Next();
  table.OnFailed("cut", 1);
  const LinkPath second = *table.Next();
  EXPECT_NE(second.local, first.local);
  EXPECT_NE(second.remote, first.remote);
}

TEST(PathTableTest, AddressesOfDifferentIpVersionsMakeNoPath) {
  PathTable table;
  table.Update({"10.1.0.1:1", "[fd00::1]:1"}, {"[fd00::2]:7"});
  ASSERT_EQ(table.entries().size(), 1u);
  EXPECT_EQ(Next(&table), "fd00::1-[fd00::2]:7");
}

TEST(PathTableTest, MissingAddressesAreTheObstacle) {
  PathTable table;
  EXPECT_EQ(table.obstacle(), LinkReason::kNoRdmaHere);
  table.Update({"10.1.0.1:1"}, {});
  EXPECT_EQ(table.obstacle(), LinkReason::kNoRdmaThere);
  EXPECT_EQ(Next(&table), "");
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7"});
  EXPECT_EQ(table.obstacle(), LinkReason::kNoLink);
}

TEST(PathTableTest, EachPathIsTriedOnceBeforeTheFirstOneIsTriedAgain) {
  PathTable table;
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7", "10.1.0.3:7"});
  EXPECT_FALSE(table.CanFailOver());
  const std::string first = Next(&table);
  EXPECT_FALSE(table.CanFailOver());
  table.OnFailed("a", 1);
  EXPECT_TRUE(table.CanFailOver());
  const std::string second = Next(&table);
  EXPECT_NE(second, first);
  table.OnFailed("b", 2);
  EXPECT_FALSE(table.CanFailOver());
  EXPECT_EQ(Next(&table), first);
  EXPECT_EQ(table.entries()[0].failure, "a");
  EXPECT_EQ(table.entries()[1].failure, "b");
}

TEST(PathTableTest, PathThatWasUsedLastIsTriedFirst) {
  PathTable table;
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7", "10.1.0.3:7"});
  Next(&table);
  table.OnFailed("cut", 1);
  const std::string used = Next(&table);
  table.OnUsed();
  EXPECT_TRUE(table.IsCurrent(table.entries()[0]));
  // Another failure can be followed by an attempt on the path that had failed before.
  table.OnFailed("cut", 2);
  EXPECT_TRUE(table.CanFailOver());
  table.OnAllFailed();
  EXPECT_EQ(Next(&table), used);
}

TEST(PathTableTest, KnowledgeAboutHostsSurvivesChangeOfPorts) {
  PathTable table;
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7", "10.1.0.3:7"});
  Next(&table);
  table.OnFailed("cut", 1);
  Next(&table);
  table.OnUsed();
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:8", "10.1.0.3:8", "10.1.0.4:8"});
  EXPECT_EQ(Next(&table), "10.1.0.1-10.1.0.3:8");
  EXPECT_EQ(table.entries()[1].path.remote, "10.1.0.2:8");
  EXPECT_EQ(table.entries()[1].failure, "cut");
  EXPECT_EQ(table.entries().size(), 3u);
}

TEST(PathTableTest, MalformedAndManyAddressesAreHarmless) {
  PathTable table;
  std::vector<std::string> many;
  for (int i = 0; i < 8; ++i) many.push_back(absl::StrCat("10.0.0.", i, ":1"));
  table.Update(many, many);
  EXPECT_EQ(table.entries().size(), PathTable::kPathsMax);
  table.Update({"10.1.0.1:1"}, {"", ":", "[", "]:7", "name", "10.1.0.2:7"});
  EXPECT_EQ(Next(&table), "10.1.0.1-10.1.0.2:7");
  table.Update({}, {});
  EXPECT_FALSE(table.CanFailOver());
  table.OnUsed();
  table.OnFailed("x", 1);
}

TEST(PathTableTest, FailureIsKeptWithItsTimeUntilPathIsUsed) {
  PathTable table;
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7"});
  Next(&table);
  table.OnFailed("cut", 42);
  Next(&table);
  EXPECT_EQ(table.entries()[0].failure, "cut");
  EXPECT_EQ(table.entries()[0].failed_ns, 42);
  table.OnUsed();
  EXPECT_EQ(table.entries()[0].failure, "");
}

TEST(PathTableTest, FailureAtOldPortDoesNotCountForNewPort) {
  PathTable table;
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7"});
  Next(&table);
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:7"});
  EXPECT_TRUE(PathTable::IsCurrent(table.entries()[0]));
  table.Update({"10.1.0.1:1"}, {"10.1.0.2:8"});
  table.OnFailed("refused", 1);
  EXPECT_FALSE(table.entries()[0].failed);
}

}  // namespace
}  // namespace hawser
