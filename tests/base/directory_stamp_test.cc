#include "base/directory_stamp.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/support/test_directory.h"

namespace hawser {
namespace {

namespace fs = std::filesystem;

// The parameter is the number of files that nothing changes.
class DirectoryStampTest : public ::testing::TestWithParam<size_t> {
 protected:
  DirectoryStampTest() {
    fs::create_directories(root_.Path("tree/others"));
    for (size_t i = 0; i < GetParam(); ++i) root_.Write(absl::StrCat("tree/others/", i), "other");
  }

  // Returns the stamp of a tree whose last files were written a moment ago.
  DirectoryStamp Stamp() {
    fs::remove_all(root_.Path("tree/db"));
    fs::create_directories(root_.Path("tree/db/empty"));
    root_.Write("spare", "state 9");
    root_.Write("tree/db/table", "state 7");
    return DirectoryStamp(root_.Path("tree"));
  }

  void SetTime(const std::string& name, std::chrono::hours from_now) {
    fs::last_write_time(root_.Path(name), fs::file_time_type::clock::now() + from_now);
  }

  TestDirectory root_;
};

TEST_P(DirectoryStampTest, TreeThatWasJustWrittenIsUnchanged) {
  DirectoryStamp stamp = Stamp();
  EXPECT_EQ(stamp.is_large(), GetParam() + 4 > DirectoryStamp::kEntriesAtOnce);
  EXPECT_EQ(stamp.List().value().size(), GetParam() + 4);
}

TEST_P(DirectoryStampTest, EachChangeRightAfterTheConstructorIsAnError) {
  const std::map<std::string, std::function<void()>> changes = {
      {"same size", [&] { root_.Write("tree/db/table", "state 9"); }},
      {"new file", [&] { root_.Write("tree/db/empty/new", ""); }},
      {"removed file", [&] { fs::remove(root_.Path("tree/db/table")); }},
      {"removed directory", [&] { fs::remove(root_.Path("tree/db/empty")); }},
      {"new name", [&] { fs::rename(root_.Path("tree/db/table"), root_.Path("tree/db/next")); }},
      {"older file", [&] { fs::rename(root_.Path("spare"), root_.Path("tree/db/table")); }},
      {"old time on the directory", [&] {
         fs::remove(root_.Path("tree/db/table"));
         SetTime("tree/db", std::chrono::hours(-1));
       }}};
  for (const auto& [name, change] : changes) {
    DirectoryStamp stamp = Stamp();
    change();
    EXPECT_TRUE(absl::IsDataLoss(stamp.List().status())) << name;
  }
}

TEST_P(DirectoryStampTest, WriteWithAnOldTimeIsAnErrorAfterComplete) {
  DirectoryStamp stamp = Stamp();
  stamp.Complete();
  root_.Write("tree/db/table", "state 9");
  SetTime("tree/db/table", std::chrono::hours(-1));
  EXPECT_TRUE(absl::IsDataLoss(stamp.List().status()));
}

TEST_P(DirectoryStampTest, OlderTreeAtTheSamePathIsAnError) {
  fs::create_directory(root_.Path("older"));
  fs::create_directory_symlink(root_.Path("tree"), root_.Path("current"));
  DirectoryStamp stamp(root_.Path("current"));
  fs::remove(root_.Path("current"));
  fs::create_directory_symlink(root_.Path("older"), root_.Path("current"));
  EXPECT_TRUE(absl::IsDataLoss(stamp.List().status()));
}

TEST_P(DirectoryStampTest, HardLinksElsewhereAreNoChange) {
  root_.Write("live", "table");
  fs::create_hard_link(root_.Path("live"), root_.Path("tree/linked"));
  DirectoryStamp stamp = Stamp();
  fs::remove(root_.Path("live"));
  fs::create_hard_link(root_.Path("tree/db/table"), root_.Path("next checkpoint"));
  EXPECT_TRUE(stamp.List().ok());
}

TEST_P(DirectoryStampTest, FileWithATimeInTheFutureIsNoChange) {
  root_.Write("tree/restored", "table");
  SetTime("tree/restored", std::chrono::hours(1));
  EXPECT_TRUE(Stamp().List().ok());
}

INSTANTIATE_TEST_SUITE_P(Sizes, DirectoryStampTest,
                         ::testing::Values(0, DirectoryStamp::kEntriesAtOnce - 4,
                                           DirectoryStamp::kEntriesAtOnce - 3, 1000));

}  // namespace
}  // namespace hawser
