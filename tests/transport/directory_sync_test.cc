// Counts the calls with which WriteNewDirectory waits for the disk, and lets each of them fail.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <future>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "tests/support/test_directory.h"
#include "transport/content_io.h"

namespace {

// The kernel and the file system that the writer sees.
struct ImitatedDisk {
  std::string release = "5.8.0";
  uint32_t type = EXT4_SUPER_MAGIC;
  std::string calls;        // Has an 'f' for each fsync, and an 'S' for each syncfs.
  size_t failing_call = 0;  // Counts from 1.
  std::function<void(char call)> on_call = [](char) {};
};
ImitatedDisk disk;

int Sync(char call) {
  disk.calls += call;
  disk.on_call(call);
  if (disk.calls.size() != disk.failing_call) return 0;
  errno = EIO;
  return -1;
}

}  // namespace

extern "C" {
int fsync(int /*fd*/) { return Sync('f'); }
int syncfs(int /*fd*/) noexcept { return Sync('S'); }
int fstatfs(int /*fd*/, struct statfs* out) noexcept {
  *out = {};
  out->f_type = disk.type;
  return 0;
}
int uname(utsname* out) noexcept {
  *out = {};
  disk.release.copy(out->release, sizeof(out->release) - 1);
  return 0;
}
}

namespace hawser {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr size_t kMiB = 1 << 20;

std::string Record(char kind, const std::string& name, size_t bytes = 0) {
  std::string head(11, kind);
  StoreLittle(static_cast<uint16_t>(name.size()), &head[1]);
  StoreLittle(static_cast<uint64_t>(bytes), &head[3]);
  return head + name + std::string(bytes, 'x');
}

// Returns the records of `count` files or directories, whose names begin with `prefix`.
std::string Records(char kind, int count, size_t bytes = 0, const std::string& prefix = "") {
  std::string records;
  for (int i = 0; i < count; ++i) records += Record(kind, absl::StrCat(prefix, i), bytes);
  return records;
}

// Returns `count` calls of fsync.
std::string Fsyncs(size_t count) { return std::string(count, 'f'); }

class DirectorySyncTest : public ::testing::Test {
 protected:
  DirectorySyncTest() { disk = {}; }
  ~DirectorySyncTest() override { disk = {}; }

  // Stores an archive, and returns the calls before the callback, or the error. The last two calls
  // are those for the new directory and for its name.
  std::string Store(const std::string& records) {
    disk.calls.clear();
    std::string result;
    writer_ = WriteNewDirectory(
        root_.Path(""), [](absl::AnyInvocable<void() &&> work) { std::move(work)(); },
        [&](const std::string& path, ContentWriter::Done done) {
          result = disk.calls;
          std::filesystem::remove_all(path);
          std::move(done)(absl::OkStatus());
        });
    writer_->Write(records + Record('e', ""), {}, [](const absl::Status&) {});
    writer_->Finish(
        [&](const absl::Status& status) { absl::StrAppend(&result, status.message()); });
    return result;
  }

  // Returns the number of entries below the incomplete directory.
  int64_t EntriesWritten() const {
    using Iterator = std::filesystem::recursive_directory_iterator;
    return std::distance(Iterator(root_.Path("")), Iterator()) - 1;
  }

  TestDirectory root_;
  std::unique_ptr<ContentWriter> writer_;
};

TEST_F(DirectorySyncTest, FewSmallEntriesDoNotWaitForOtherWriters) {
  EXPECT_EQ(Store(Record('d', "d") + Records('f', 63, 10, "d/")), Fsyncs(64 + 2));
  EXPECT_EQ(Store(Records('f', 64, 10) + Records('f', 2, kMiB, "large")), Fsyncs(66 + 2));
}

TEST_F(DirectorySyncTest, ManySmallEntriesShareOneSync) {
  EXPECT_EQ(Store(Records('f', 65, 10)), "Sff");
  EXPECT_EQ(Store(Records('d', 65)), "Sff");
  EXPECT_EQ(Store(Record('d', "d") + Records('f', 1000, 4096, "d/")), "Sff");
}

TEST_F(DirectorySyncTest, LargeFileHasItsOwnSyncAmongSmallOnes) {
  EXPECT_EQ(Store(Records('f', 65) + Record('f', "large", kMiB)), "fSff");
  EXPECT_EQ(Store(Records('f', 60) + Record('f', "large", kMiB) + Records('f', 5, 0, "z")),
            Fsyncs(61) + "Sff");
}

TEST_F(DirectorySyncTest, BatchEndsAtItsLimitOfEntries) {
  std::vector<int64_t> entries;
  disk.on_call = [&](char call) {
    if (call == 'S') entries.push_back(EntriesWritten());
  };
  EXPECT_EQ(Store(Records('f', 8193)), "SSff");
  EXPECT_THAT(entries, ElementsAre(8192, 8193));
}

TEST_F(DirectorySyncTest, BatchEndsAtItsLimitOfBytesAndTheirDirectoryFollows) {
  EXPECT_EQ(Store(Record('d', "d") + Records('f', 128, kMiB / 2, "d/")), "SSff");
}

TEST_F(DirectorySyncTest, KernelThatHidesErrorsOfSyncfsSyncsEachFile) {
  for (const char* release : {"4.18.0-553.el8", "5.4.0-200-generic", "5.7.19"}) {
    disk.release = release;
    EXPECT_EQ(Store(Records('f', 65)), Fsyncs(65 + 2)) << release;
  }
  for (const char* release : {"5.10.0-33-amd64", "6.1.0", "10.0"}) {
    disk.release = release;
    EXPECT_EQ(Store(Records('f', 65)), "Sff") << release;
  }
}

TEST_F(DirectorySyncTest, OtherFileSystemSyncsEachFile) {
  for (const uint32_t type : {NFS_SUPER_MAGIC, OVERLAYFS_SUPER_MAGIC, V9FS_MAGIC}) {
    disk.type = type;
    EXPECT_EQ(Store(Records('f', 65)), Fsyncs(65 + 2)) << type;
  }
  for (const uint32_t type : std::vector<uint32_t>{XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC}) {
    disk.type = type;
    EXPECT_EQ(Store(Records('f', 65)), "Sff") << type;
  }
}

TEST_F(DirectorySyncTest, EachFailedSyncIsReportedAndLeavesNothing) {
  const std::string records = Record('d', "a") + Record('f', "a/small") +
                              Record('f', "large", kMiB) + Records('f', 65, 10, "z");
  ASSERT_EQ(Store(records), "fffSff");
  for (disk.failing_call = 1; disk.failing_call <= 6; ++disk.failing_call) {
    EXPECT_THAT(Store(records), testing::MatchesRegex("cannot f?sync .*: Input/output error"));
    EXPECT_EQ(disk.calls.size(), disk.failing_call);
    EXPECT_THAT(root_.Names(), IsEmpty());
  }
}

TEST_F(DirectorySyncTest, FailureOfAnEarlyBatchIsReported) {
  disk.failing_call = 1;
  EXPECT_THAT(Store(Records('f', 129, kMiB / 2)), HasSubstr("cannot sync the file system"));
  EXPECT_EQ(disk.calls, "S");
  EXPECT_THAT(root_.Names(), IsEmpty());
}

TEST_F(DirectorySyncTest, AnotherThreadSeesAStepForEachEntryAndEachSync) {
  std::vector<uint64_t> steps;
  disk.on_call = [&](char) {
    steps.push_back(std::async(std::launch::async, [&] { return writer_->StepsDone(); }).get());
  };
  EXPECT_EQ(Store(Record('d', "d") + Records('f', 2, 10, "d/")), Fsyncs(5));
  EXPECT_THAT(std::exchange(steps, {}), ElementsAre(2, 4, 5, 6, 7));
  EXPECT_EQ(Store(Records('f', 100)), "Sff");
  EXPECT_THAT(steps, ElementsAre(100, 101, 102));
  EXPECT_EQ(writer_->StepsDone(), 103u);
}

}  // namespace
}  // namespace hawser
