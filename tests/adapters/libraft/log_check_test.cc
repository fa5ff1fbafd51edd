// Lets raft_uv fail to close segments, and starts servers from sound and damaged directories.

#include "adapters/libraft/log_check.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "base/little_endian.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/file_hook.h"
#include "tests/adapters/libraft/raft_cluster.h"
#include "tests/support/loopback_address.h"
#include "tests/support/test_directory.h"

namespace hawser::libraft {

// Replaces fsync on this thread while it is set.
thread_local std::function<int(int fd)> fsync_hook;

extern "C" int fsync(int fd) {
  return fsync_hook ? fsync_hook(fd) : static_cast<int>(syscall(SYS_fsync, fd));
}

namespace {

namespace fs = std::filesystem;

std::map<std::string, std::string> FilesIn(const std::string& directory) {
  std::map<std::string, std::string> files;
  for (const fs::directory_entry& entry : fs::directory_iterator(directory)) {
    std::ifstream file(entry.path(), std::ios::binary);
    files[entry.path().filename()].assign(std::istreambuf_iterator<char>(file), {});
  }
  return files;
}

// Returns the result of raft_init, and stores the text of a failure in `error`.
int InitServer(const std::string& directory, std::string* error) {
  TestLoop loop;
  RaftIoOptions options;
  options.transport.cluster_id = "test";
  raft_io io = {};
  raft_fsm fsm = {};
  fsm.version = 1;
  raft server = {};
  EXPECT_EQ(InitRaftIo(&io, loop.get(), directory.c_str(), options), 0);
  const int status = raft_init(&server, &io, &fsm, 1, NewLoopbackAddress().c_str());
  if (status == 0) {
    raft_close(&server, [](raft* closed) { CloseRaftIo(closed->io); });
    EXPECT_TRUE(loop.RunUntil([&] { return io.impl == nullptr; }));
    return 0;
  }
  CloseRaftIo(&io);
  *error = raft_errmsg(&server);
  return status;
}

// Expects that a refusal names its reason and the remedy, and changes no file.
bool IsRefused(const std::string& directory, const char* reason = "was left open") {
  const std::map<std::string, std::string> before = FilesIn(directory);
  std::string error;
  const int status = InitServer(directory, &error);
  if (status == 0) return false;
  EXPECT_EQ(status, RAFT_CORRUPT);
  EXPECT_TRUE(absl::StrContains(error, reason)) << error;
  EXPECT_TRUE(absl::StrContains(error, "remove the server from the configuration"));
  EXPECT_TRUE(FilesIn(directory) == before);
  return true;
}

class UnclosedSegmentTest : public RaftClusterTest {
 protected:
  static constexpr size_t kSegmentBytes = 64 << 10;
  static constexpr size_t kLargeBytes = 20 << 10;  // Three such commands fill a segment.

  UnclosedSegmentTest() { settings_.segment_bytes = kSegmentBytes; }
  void TearDown() override {
    nodes_.clear();
    SetFileHook(nullptr);
  }

  void StartCluster() {
    MakeCluster(settings_);
    leader_ = AwaitLeader();
    follower_ = FollowerOf(leader_);
#ifdef HAWSER_LIBRAFT_0_22
    raft_set_capacity_threshold(leader_->server(), 0);
#endif
    Commit(leader_, 5);
    ExpectAllApplied();
  }

  // Lets the follower lack a descriptor when it closes its next segment.
  void FailNextClosing() {
    static std::string directory;
    static std::atomic<bool> has_failed;
    directory = follower_->directory();
    has_failed = false;
    SetFileHook([](FileCall call, absl::string_view path) {
      const bool matches =
          call == FileCall::kOpenSegmentToClose && absl::StartsWith(path, directory);
      return matches && !has_failed.exchange(true) ? int{UV_EMFILE} : 0;
    });
  }

  std::string Failure() {
    const char* const failure = hawser_raft_io_failure(follower_->io());
    return failure == nullptr ? "" : failure;
  }

  // Commits commands until the follower has left or applied `count` of them.
  void CommitInTurn(int count, size_t bytes) {
    for (int i = 0; i < count; ++i) {
      Commit(leader_, 1, bytes);
      ASSERT_TRUE(loop_.RunUntil(
          [&] { return follower_->applied().size() == commands_.size() || !Failure().empty(); }));
    }
  }

  // Restarts the follower if its log permits, and compares the commands of all running servers.
  void ExpectNoWrongCommand() {
    follower_->Stop();
    const bool is_refused = IsRefused(follower_->directory());
    EXPECT_TRUE(is_refused);
    if (!is_refused) follower_->Start();
    Commit(leader_, 12);
    ExpectAllApplied();
  }

  RaftNode::Settings settings_;
  RaftNode* leader_ = nullptr;
  RaftNode* follower_ = nullptr;
};

TEST_F(UnclosedSegmentTest, FullSegmentBeforeSnapshotsCausesNoWrongCommand) {
  settings_.snapshot_threshold = 16;
  settings_.snapshot_trailing = 2;
  StartCluster();
  FailNextClosing();
  CommitInTurn(36, kLargeBytes);
  EXPECT_NE(Failure(), "");
  ExpectNoWrongCommand();
}

TEST_F(UnclosedSegmentTest, SegmentThatASnapshotEndsCausesNoWrongCommand) {
  settings_.snapshot_threshold = 16;
  settings_.snapshot_trailing = 2;
  StartCluster();
  FailNextClosing();
  CommitInTurn(36, 24);
  EXPECT_TRUE(absl::StrContains(Failure(), "cannot close the segment open-1")) << Failure();
  ExpectNoWrongCommand();
}

TEST_F(UnclosedSegmentTest, RunningServerReportsTheDamageWithoutASnapshot) {
  StartCluster();
  FailNextClosing();
  CommitInTurn(8, kLargeBytes);
  EXPECT_TRUE(loop_.RunUntil([&] { return absl::StrContains(Failure(), "the log is damaged"); }));
  follower_->Stop();
  EXPECT_TRUE(IsRefused(follower_->directory()));
}

// Builds directories with the names and times of a server that has left no mark.
class DirectoryCheckTest : public testing::Test {
 protected:
  using Ranges = std::vector<std::pair<int, int>>;

  void Write(const std::string& name, int age_ms, const std::string& content) {
    directory_.Write(name, content);
    fs::last_write_time(directory_.Path(name), now_ - std::chrono::milliseconds(age_ms));
  }
  static std::string NameOf(int first, int last) {
    return absl::StrCat(absl::Dec(first, absl::kZeroPad16), "-", absl::Dec(last, absl::kZeroPad16));
  }
  // Returns a batch of raft_uv in which the data of each entry is its index plus `salt`.
  static std::string Batch(int first, int last, uint64_t salt = 0) {
    const auto word = [](uint64_t number) {
      std::string bytes(8, '\0');
      StoreLittle(number, bytes.data());
      return bytes;
    };
    std::string headers = word(/*checksums=*/last) + word(last - first + 1);
    std::string data;
    for (int index = first; index <= last; ++index) {
      headers += word(/*term=*/2) + word(RAFT_COMMAND | uint64_t{8} << 32);
      data += word(index + salt);
    }
    return headers + data;
  }
  void Closed(int first, int last, int age_ms = 60000) {
    Write(NameOf(first, last), age_ms, format_ + Batch(first, last));
  }
  void Closed(const Ranges& ranges) {
    for (const auto& [first, last] : ranges) Closed(first, last);
  }
  void Open(int counter, int age_ms = 0, uint64_t term = 2) {
    std::string content(64, '\1');
    StoreLittle(term, &content[24]);
    Write(absl::StrCat("open-", counter), age_ms, content);
  }
  void Prepared(int counter) { Write(absl::StrCat("open-", counter), 0, std::string(64, '\0')); }
  void Snapshot(int index, int term = 2) {
    Write(absl::StrCat("snapshot-", term, "-", index, "-1"), 0, "data");
    Write(absl::StrCat("snapshot-", term, "-", index, "-1.meta"), 0, "configuration");
  }
  void Mark(int counter, int index) {
    fs::create_hard_link(directory_.Path(absl::StrCat("open-", counter)),
                         directory_.Path(absl::StrCat("mark-", counter, "-", index)));
  }
  void Clear() {
    for (const std::string& name : directory_.Names()) fs::remove(directory_.Path(name));
  }
  bool IsRefused(const char* reason = "was left open") {
    return libraft::IsRefused(directory_.Path(""), reason);
  }
  Ranges ClosedRanges() {
    const LogFiles log = *ListLog(directory_.Path(""));
    Ranges ranges(log.closed.size());
    for (size_t i = 0; i < ranges.size(); ++i) {
      ranges[i] = {log.closed[i].first, log.closed[i].last};
    }
    return ranges;
  }

  absl::Status SetAsideBefore(uint64_t index) {
    return SetAsideUnloadedFiles(directory_.Path(""), index, [](absl::string_view) {});
  }

  const std::string format_ = std::string("\1\0\0\0\0\0\0\0", 8);
  TestDirectory directory_;
  const fs::file_time_type now_ = fs::file_time_type::clock::now();
};

TEST_F(DirectoryCheckTest, SegmentsThatWaitForTheirClosingAreAccepted) {
  Closed(1, 10, 0);
  Open(9, 5000);
  Open(10);
  Prepared(11);
  EXPECT_FALSE(IsRefused());
}

TEST_F(DirectoryCheckTest, InterruptedCloseIsAccepted) {
  Closed(1, 10, 0);
  Open(4, 100);
  EXPECT_FALSE(IsRefused());
  Prepared(7);
  EXPECT_FALSE(IsRefused());
}

TEST_F(DirectoryCheckTest, SegmentsBeforeAnInstalledSnapshotAreAccepted) {
  Closed(1, 10);
  Snapshot(50);
  Closed(51, 60);
  Open(2);
  EXPECT_FALSE(IsRefused());
}

TEST_F(DirectoryCheckTest, SettingAsideSucceedsOnlyAfterASyncOfTheDirectory) {
  Closed(1, 10);
  Snapshot(50);
  int syncs = 0;
  fsync_hook = [&](int fd) {
    EXPECT_TRUE(fs::equivalent("/proc/self/fd/" + std::to_string(fd), directory_.Path("")));
    EXPECT_EQ(ClosedRanges(), Ranges());
    errno = EIO;
    return ++syncs == 1 ? -1 : 0;
  };
  EXPECT_FALSE(SetAsideBefore(51).ok());
  EXPECT_TRUE(SetAsideBefore(51).ok());
  fsync_hook = nullptr;
  EXPECT_EQ(syncs, 2);
}

TEST_F(DirectoryCheckTest, IncompleteSnapshotIsIgnored) {
  Closed(1, 10);
  Open(2);
  Write("snapshot-3-50-1", 0, "data");
  EXPECT_FALSE(IsRefused());
}

TEST_F(DirectoryCheckTest, MarkOfAnotherFileIsIgnored) {
  Closed(1, 10);
  Open(1);
  Write("mark-1-5", 0, directory_.Read("open-1").substr(0, 40));
  EXPECT_FALSE(IsRefused());
}

TEST_F(DirectoryCheckTest, MarkCountsInACopyWithoutLinks) {
  Closed(1, 10);
  Open(1);
  Write("mark-1-5", 0, directory_.Read("open-1"));
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, FileOfTheProgramIsNoMark) {
  Closed(1, 10);
  Open(1);
  const char* const names[] = {"mark-sweep.json", "mark-1", "mark-1-5.old", "mark-2027-01",
                               "mark-after-1-05"};
  for (const char* name : names) Write(name, 0, directory_.Read("open-1"));
  EXPECT_FALSE(IsRefused());
  Write("mark-1-5", 0, "of an earlier segment");
  ASSERT_TRUE(SetAsideBefore(1).ok());
  for (const char* name : names) EXPECT_TRUE(fs::exists(directory_.Path(name))) << name;
  EXPECT_FALSE(fs::exists(directory_.Path("mark-1-5")));
}

TEST_F(DirectoryCheckTest, UnreadableMarkIsAnError) {
  Closed(1, 10);
  Open(1);
  fs::create_directory(directory_.Path("mark-1-5"));
  std::string error;
  EXPECT_NE(InitServer(directory_.Path(""), &error), 0);
  EXPECT_TRUE(absl::StartsWith(error, "io: cannot compare ")) << error;
}

TEST_F(DirectoryCheckTest, SegmentWhoseIndexIsLostIsRefused) {
  Closed(1, 10);
  Open(0);
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, MarkedSegmentIsRefusedOnlyAfterATruncation) {
  Closed(1, 10);
  Closed(11, 20);
  Open(3);
  Prepared(4);
  Mark(3, 21);
  EXPECT_FALSE(IsRefused());
  fs::remove(directory_.Path("0000000000000011-0000000000000020"));
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, AppendMarkIsALinkIfItCanBe) {
  AppendMark file(directory_.Path(""), 0, 5);
  EXPECT_EQ(directory_.Read("mark-after-0-5"), "");
  Write("metadata1", 0, "term");
  AppendMark link(directory_.Path(""), 3, 8);
  EXPECT_TRUE(fs::equivalent(directory_.Path("mark-after-3-8"), directory_.Path("metadata1")));
  EXPECT_EQ(directory_.Names().size(), 3u);
  EXPECT_TRUE(file.Remove().ok() && link.Remove().ok());
  EXPECT_EQ(directory_.Names().size(), 1u);
}

TEST_F(DirectoryCheckTest, MarkedAppendIsRefusedOnlyBehindOldEntries) {
  Write("mark-after-3-8", 0, "");
  Closed(1, 10);
  Open(3);
  Prepared(4);
  EXPECT_FALSE(IsRefused());  // The truncation has not begun.
  Open(4);
  fs::remove(directory_.Path("open-3"));
  EXPECT_TRUE(IsRefused("failed truncation, as mark-after-3-8 shows"));
  fs::remove(directory_.Path(NameOf(1, 10)));
  Closed(1, 7);
  EXPECT_FALSE(IsRefused());
  Open(3);
  EXPECT_TRUE(IsRefused("failed truncation"));
  ASSERT_TRUE(SetAsideBefore(1).ok());
  EXPECT_FALSE(fs::exists(directory_.Path("mark-after-3-8")));
}

TEST_F(DirectoryCheckTest, InterruptedTruncationIsUndone) {
  Closed({{1, 10}, {11, 15}});
  Write(NameOf(11, 20), 0, format_ + Batch(11, 12) + Batch(13, 20));
  Prepared(4);
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(ClosedRanges(), (Ranges{{1, 10}, {11, 20}}));
  EXPECT_EQ(directory_.Read("unused-" + NameOf(11, 15)), format_ + Batch(11, 15));
  Closed({{11, 15}, {21, 30}});
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(ClosedRanges(), (Ranges{{1, 10}, {11, 20}, {21, 30}}));
}

TEST_F(DirectoryCheckTest, SegmentThatIsSetAsideReplacesNoEarlierOne) {
  const std::string name = NameOf(1, 10);
  for (const char* content : {"first", "second", "third"}) {
    Write(name, 0, content);
    ASSERT_TRUE(SetAsideBefore(11).ok());
  }
  EXPECT_EQ(ClosedRanges(), Ranges());
  EXPECT_EQ(directory_.Read("unused-" + name), "first");
  EXPECT_EQ(directory_.Read("unused-" + name + ".2"), "second");
  EXPECT_EQ(directory_.Read("unused-" + name + ".3"), "third");
}

TEST_F(DirectoryCheckTest, NamesWithoutLeadingZerosAreOrderedByNumber) {
  Write("1-9", 0, format_ + Batch(1, 9));
  Write("10-20", 0, format_ + Batch(10, 20));
  Closed(21, 30);
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(ClosedRanges(), (Ranges{{1, 9}, {10, 20}, {21, 30}}));
}

TEST_F(DirectoryCheckTest, OverlapIsSetAsideOnceTheSnapshotHasItsEntries) {
  const Ranges overlaps[] = {{{11, 15}, {11, 20}, {16, 30}},
                             {{11, 20}, {16, 30}},
                             {{11, 15}, {11, 30}, {16, 18}, {19, 30}},
                             {{11, 12}, {11, 14}, {13, 20}, {21, 22}, {21, 25}, {23, 30}}};
  for (const Ranges& ranges : overlaps) {
    SCOPED_TRACE(testing::PrintToString(ranges));
    Closed({{1, 10}, {31, 40}});
    Closed(ranges);
    Open(5);
    Snapshot(29);
    EXPECT_TRUE(IsRefused("overlaps"));
    Snapshot(30);
    EXPECT_FALSE(IsRefused());
    EXPECT_EQ(ClosedRanges(), (Ranges{{31, 40}}));
    for (const auto& [first, last] : ranges) {
      EXPECT_TRUE(fs::exists(directory_.Path("unused-" + NameOf(first, last))));
    }
    Clear();
  }
}

TEST_F(DirectoryCheckTest, OldSegmentThatReachesBeyondTheSnapshotIsRefused) {
  Closed({{16, 22}, {16, 30}, {23, 25}});
  Snapshot(25);
  EXPECT_TRUE(IsRefused("overlaps"));
}

TEST_F(DirectoryCheckTest, RemovalOfAnOverlapMovesNoOpenSegment) {
  const Ranges ranges = {{1, 10}, {11, 15}, {11, 20}, {16, 30}};
  Closed(ranges);
  Open(5);
  Snapshot(30);
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(ClosedRanges(), Ranges());
  Closed(ranges);
  Mark(5, 31);
  Snapshot(35);
  EXPECT_TRUE(IsRefused("overlaps"));
  Prepared(5);
  EXPECT_FALSE(IsRefused());
}

TEST_F(DirectoryCheckTest, OldOverlapAndInterruptedTruncationAreBothRepaired) {
  Closed({{11, 20}, {16, 30}, {31, 37}, {31, 40}});
  Snapshot(35);
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(ClosedRanges(), (Ranges{{31, 40}}));
}

TEST_F(DirectoryCheckTest, AnyOtherOverlapIsRefused) {
  const Ranges others[] = {
      {{11, 15}, {16, 18}}, {{11, 15}, {11, 13}}, {{16, 18}, {16, 25}}, {{20, 24}}};
  for (const Ranges& ranges : others) {
    Closed(11, 20);
    Closed(ranges);
    EXPECT_TRUE(IsRefused("overlaps")) << testing::PrintToString(ranges);
    Clear();
  }
}

TEST_F(DirectoryCheckTest, RestoredSegmentBesideOtherEntriesIsRefused) {
  Closed(1, 10);
  Write(NameOf(1, 5), 0, format_ + Batch(1, 5, /*salt=*/100));
  EXPECT_TRUE(IsRefused("0001-0000000000000005 overlaps 0000000000000001-0000000000000010"));
}

TEST_F(DirectoryCheckTest, UnreadableCopyIsAnErrorButNoDamage) {
  Closed(1, 10);
  fs::create_directory(directory_.Path("0000000000000001-0000000000000005"));
  std::string error;
  EXPECT_NE(InitServer(directory_.Path(""), &error), 0);
  EXPECT_TRUE(absl::StartsWith(error, "io: cannot read the segment ")) << error;
}

TEST_F(DirectoryCheckTest, PairIsRefusedIfAnOpenSegmentHasEntries) {
  Closed({{1, 5}, {1, 10}});
  Open(3);
  EXPECT_TRUE(IsRefused("overlaps"));
}

TEST_F(DirectoryCheckTest, SegmentBeforeAMissingCounterIsRefused) {
  Snapshot(50);
  Closed(45, 60);
  Open(2);
  Prepared(6);
  EXPECT_TRUE(IsRefused());
  fs::remove(directory_.Path("open-6"));
  Open(4);
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, SegmentThatIsOlderThanTheWholeLogIsRefused) {
  Snapshot(50);
  Closed(45, 50, 3000);
  Closed(51, 60, 0);
  Open(2, 4000);
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, SegmentOfAGapIsRefused) {
  Closed(1, 10);
  Open(2, 100);
  Closed(21, 30, 0);
  Snapshot(25);
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, SegmentBetweenTheLogAndASnapshotIsRefused) {
  Closed(1, 10);
  Open(2);
  Prepared(3);
  Snapshot(50);
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, SegmentOfATermBeforeTheSnapshotIsRefused) {
  Open(2);
  Prepared(3);
  Snapshot(50, /*term=*/3);
  EXPECT_TRUE(IsRefused());
}

TEST_F(DirectoryCheckTest, SegmentThatBeginsWithTheEntryOfARecoveryIsAccepted) {
  Open(2, 0, /*term=*/1);
  Prepared(3);
  Snapshot(50);
  EXPECT_FALSE(IsRefused());
}

}  // namespace
}  // namespace hawser::libraft
