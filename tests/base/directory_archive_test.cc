#include "base/directory_archive.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/little_endian.h"
#include "tests/support/test_directory.h"

namespace hawser {
namespace {

class DirectoryArchiveTest : public ::testing::Test {
 protected:
  DirectoryArchiveTest() {
    std::filesystem::create_directories(root_.Path("from/a/empty"));
    root_.Write("from/a/inner", std::string(5000, 'i'));
    root_.Write("from/a.sst", "sorts between a and a/inner as text");
    root_.Write("from/line\nbreak \xff", "odd");
    root_.Write("from/no bytes", "");
  }

  // Calls `between` after the first read.
  absl::StatusOr<std::string> Archive(
      const std::string& name, const std::function<void()>& between = [] {}) {
    ArchiveReader reader(std::make_shared<DirectoryStamp>(root_.Path(name)));
    std::string bytes;
    for (char part[100];;) {
      const absl::StatusOr<size_t> count = reader.Read(part, sizeof(part));
      if (!count.ok()) return count.status();
      if (*count == 0) break;
      if (bytes.empty()) between();
      bytes.append(part, *count);
    }
    EXPECT_EQ(bytes.size(), reader.total_bytes());
    return bytes;
  }

  // Replaces the directory "to" with the content of `bytes`, which are written in parts of `step`.
  absl::Status Extract(absl::string_view bytes, size_t step = 1 << 20) {
    std::filesystem::remove_all(root_.Path("to"));
    std::filesystem::create_directory(root_.Path("to"));
    const int fd = open(root_.Path("to").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    std::atomic<uint64_t> steps = 0;
    ArchiveWriter writer(fd, &steps);
    absl::Status status;
    for (size_t i = 0; status.ok() && i < bytes.size(); i += step) {
      status = writer.Write(bytes.substr(i, step));
    }
    if (status.ok()) status = writer.Finish();
    close(fd);
    return status;
  }

  static std::string Record(char kind, const std::string& name, const std::string& data = "") {
    std::string head(11, kind);
    StoreLittle(static_cast<uint16_t>(name.size()), &head[1]);
    StoreLittle(static_cast<uint64_t>(data.size()), &head[3]);
    return head + name + data;
  }

  TestDirectory root_;
};

TEST_F(DirectoryArchiveTest, TreeArrivesHoweverItsBytesAreSplit) {
  const std::string bytes = Archive("from").value();
  for (const size_t step : {1, 12, 100000}) {
    ASSERT_TRUE(Extract(bytes, step).ok()) << step;
    EXPECT_EQ(root_.Read("to/a/inner"), root_.Read("from/a/inner"));
    EXPECT_TRUE(std::filesystem::is_directory(root_.Path("to/a/empty")));
    EXPECT_TRUE(Archive("to/").value() == bytes);
  }
}

TEST_F(DirectoryArchiveTest, FormatIsThatOfTheManual) {
  EXPECT_TRUE(Archive("from/a").value() == Record('d', "empty") +
                                               Record('f', "inner", std::string(5000, 'i')) +
                                               Record('e', ""));
  EXPECT_EQ(Archive("from/a/empty").value(), std::string("e\0\0\0\0\0\0\0\0\0\0", 11));
}

TEST_F(DirectoryArchiveTest, NamesAreSortedByComponentsOfUnsignedBytes) {
  const std::string bytes = Record('d', "a") + Record('f', "a/z") + Record('f', "a\x01") +
                            Record('f', "a.b") + Record('f', "a\xff") + Record('e', "");
  ASSERT_TRUE(Extract(bytes).ok());
  EXPECT_EQ(Archive("to").value(), bytes);
}

TEST_F(DirectoryArchiveTest, ErrorForADeepTreeNamesTheLimit) {
  std::string name = "d";
  std::string deepest;
  for (int depth = 1; depth <= 64; ++depth, name += "/d") deepest += Record('d', name);
  EXPECT_TRUE(Extract(deepest + Record('e', "")).ok());
  const absl::Status status = Extract(deepest + Record('f', name) + Record('e', ""));
  EXPECT_TRUE(absl::StrContains(status.message(), "depth limit of 64 levels")) << status;
}

TEST_F(DirectoryArchiveTest, EachChangeOfTheTreeIsAnError) {
  const std::vector<std::function<void()>> changes = {
      [&] { root_.Write("from/a/inner", "shorter"); },
      [&] { root_.Write("from/a/empty/new", "x"); }, [&] { root_.Write("from/no bytes", "x"); },
      [&] { std::filesystem::remove(root_.Path("from/a.sst")); },
      [&] { std::filesystem::remove_all(root_.Path("from")); }};
  for (size_t i = 0; i < changes.size(); ++i) EXPECT_FALSE(Archive("from", changes[i]).ok()) << i;
}

TEST_F(DirectoryArchiveTest, OnlyFilesAndDirectoriesAreRead) {
  EXPECT_FALSE(Archive("missing").ok());
  EXPECT_FALSE(Archive("from/a.sst").ok());
  std::filesystem::create_symlink(root_.Path("from/a.sst"), root_.Path("from/a/link"));
  EXPECT_TRUE(absl::IsInvalidArgument(Archive("from").status()));
}

TEST_F(DirectoryArchiveTest, DirectoryThatADatabaseHasOpenedIsRefused) {
  root_.Write("from/LOCK", "the value of a key");
  root_.Write("from/BLOCK", "");
  EXPECT_TRUE(Archive("from").ok());
  root_.Write("from/a/LOCK", "");
  for (const char* const name : {"from", "from/a"}) {
    EXPECT_TRUE(absl::StrContains(Archive(name).status().message(), "send a checkpoint")) << name;
  }
}

TEST_F(DirectoryArchiveTest, NoNameLeavesTheDirectory) {
  const std::vector<std::string> names = {
      "../out", "..",  ".",    "",    root_.Path("out"),      "d/../../out",
      "d/..",   "d//", "d/./", "e/f", std::string("d/\0x", 4)};
  for (const std::string& name : names) {
    for (const char kind : {'f', 'd'}) {
      const absl::Status status = Extract(Record('d', "d") + Record(kind, name) + Record('e', ""));
      EXPECT_TRUE(absl::IsInvalidArgument(status)) << name << ": " << status;
    }
  }
  EXPECT_EQ(root_.Names(), (std::set<std::string>{"from", "to"}));
}

TEST_F(DirectoryArchiveTest, FileIsRemovedWithoutADescriptorAndATreeWithOne) {
  // UndefinedBehaviorSanitizer needs descriptors to check an access to the fixture.
  const std::string file = root_.Path("from/a.sst");
  rlimit before = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit none = {0, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  RemoveTree(file);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_FALSE(std::filesystem::exists(file));
  RemoveTree(root_.Path("from"));
  EXPECT_TRUE(root_.Names().empty());
}

TEST_F(DirectoryArchiveTest, MalformedArchivesAreRefused) {
  const std::string end = Record('e', "");
  std::string deep;
  for (std::string name = "d"; name.size() < 200; name += "/d") deep += Record('d', name);
  for (const std::string& bytes :
       {Record('f', "x", "1") + Record('f', "x", "2") + end, Record('l', "x") + end, end + end,
        Record('d', "x", "bytes") + end, Record('e', "x"), deep + end}) {
    EXPECT_FALSE(Extract(bytes).ok());
  }
  const std::string whole = Record('d', "d") + Record('f', "d/x", "data") + end;
  for (size_t size = 0; size <= whole.size(); ++size) {
    EXPECT_EQ(Extract(whole.substr(0, size)).ok(), size == whole.size()) << size;
  }
}

}  // namespace
}  // namespace hawser
