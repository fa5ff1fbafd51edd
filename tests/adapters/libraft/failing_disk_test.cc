// Lets the writes of real servers fail.

#include <sys/resource.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/config.h"
#include "absl/strings/match.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "adapters/libraft/log_check.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"

#ifdef ABSL_HAVE_ADDRESS_SANITIZER
#include <sanitizer/lsan_interface.h>
#endif

namespace hawser::libraft {
namespace {

constexpr size_t kDiskKib = 1024;

// Lets the kernel refuse what the process writes beyond an offset of any file.
class FileLimit {
 public:
  explicit FileLimit(size_t bytes) : handler_(std::signal(SIGXFSZ, SIG_IGN)) {
    EXPECT_EQ(getrlimit(RLIMIT_FSIZE, &usual_), 0);
    const rlimit limit = {bytes, usual_.rlim_max};
    EXPECT_EQ(setrlimit(RLIMIT_FSIZE, &limit), 0);
  }
  ~FileLimit() {
    EXPECT_EQ(setrlimit(RLIMIT_FSIZE, &usual_), 0);
    std::signal(SIGXFSZ, handler_);
  }

 private:
  void (*const handler_)(int);
  rlimit usual_{};
};

class FailingDiskTest : public RaftClusterTest {
 protected:
  FailingDiskTest() {
    settings_.segment_bytes = 4096 * kDiskKib;
    settings_.io.transport.cluster_id = "cluster-test";
    settings_.io.transport.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(mu_);
      log_.append(line.text.data(), line.text.size()).append("\n");
    };
  }
  void TearDown() override { nodes_.clear(); }

  RaftNode* StartCluster() {
    MakeCluster(settings_);
    RaftNode* const leader = AwaitWritableLeader();
    Commit(leader, 3);
    ExpectAllApplied();
    return leader;
  }

  RaftNode* StartAlone() {
    nodes_.push_back(std::make_unique<RaftNode>(&loop_, 1, settings_));
    nodes_[0]->Start(All());
    return AwaitWritableLeader();
  }

  RaftNode* AwaitWritableLeader() {
    RaftNode* const leader = AwaitLeader();
#ifdef HAWSER_LIBRAFT_0_22
    raft_set_capacity_threshold(leader->server(), 0);
#endif
    return leader;
  }

  bool AwaitLog(const std::string& text) {
    return loop_.RunUntil([&] {
      const std::lock_guard<std::mutex> lock(mu_);
      return absl::StrContains(log_, text);
    });
  }

  void AwaitSecondSegment(RaftNode* node) {
    const std::string path = node->directory() + "/open-2";
    std::error_code error;
    EXPECT_TRUE(loop_.RunUntil(
        [&] { return std::filesystem::file_size(path, error) == settings_.segment_bytes; }));
  }

  void Propose(RaftNode* leader, const std::string& command) {
    EXPECT_TRUE(leader->Apply(command, [this](int status) { results_.push_back(status); }));
  }

  void ExpectWithdrawn(RaftNode* node, const std::string& why) {
    ASSERT_TRUE(AwaitLog("the disk has failed: " + why));
    EXPECT_EQ(TransportOf(node->io())->Describe().raft_view.alarm,
              hawser_raft_io_failure(node->io()));
    const auto is_apart = [&] {
      for (RaftNode* other : All()) {
        hawser_raft_io_stream stream = {};
        if (other->running()) hawser_raft_io_describe(other->io(), node->id(), &stream);
        if (stream.up != 0) return false;
      }
      return node->leader() == 0;
    };
    EXPECT_TRUE(loop_.RunUntil(is_apart)) << Streams();
    EXPECT_FALSE(node->Apply("too late"));
  }

  // Expects that all servers agree after a restart of `node`, and have the committed commands.
  void ExpectRecovery(RaftNode* node) {
    node->Stop();
    node->Start();
    EXPECT_EQ(hawser_raft_io_failure(node->io()), nullptr);
    RaftNode* const leader = AwaitWritableLeader();
    const std::vector<std::string> committed = commands_;
    Commit(leader, 1);
    commands_ = leader->applied();
    ASSERT_GT(commands_.size(), committed.size());
    EXPECT_TRUE(std::equal(committed.begin(), committed.end(), commands_.begin()));
    ExpectAllApplied();
  }

  // Lets the next append of `node` reach the disk, and then report an error.
  static void FailNextAppend(RaftNode* node) {
    static decltype(raft_io::append) usual;
    static raft_io_append_cb done;
    usual = DiskOf(node->io())->append;
    DiskOf(node->io())->append = [](raft_io* disk, raft_io_append* request,
                                    const raft_entry* entries, unsigned n, raft_io_append_cb cb) {
      disk->append = usual;
      done = cb;
      return usual(disk, request, entries, n, [](raft_io_append* r, int) { done(r, RAFT_IOERR); });
    };
  }

  template <typename... Arguments>
  static int NoSpace(Arguments...) {
    return RAFT_NOSPACE;
  }

  RaftNode::Settings settings_;
  std::vector<int> results_;
  struct raft_transfer transfer_ = {};

 private:
  std::mutex mu_;
  std::string log_;
};

TEST_F(FailingDiskTest, LeaderGivesNoIndexToTwoEntries) {
  RaftNode* const leader = StartCluster();
  FailNextAppend(leader);
  Propose(leader, "is sent.");
  Propose(leader, "follows.");
  ExpectWithdrawn(leader, "cannot write the log: I/O error");
  EXPECT_TRUE(loop_.RunUntil([&] { return results_.size() == 2; }));
  ExpectRecovery(leader);
}

TEST_F(FailingDiskTest, RequestsEndWhenTheDiskRefusesAnAppend) {
  RaftNode* const node = StartAlone();
  DiskOf(node->io())->append = &NoSpace;
  Propose(node, "refused.");
  Propose(node, "follows.");
  ExpectWithdrawn(node, "cannot write the log");
  EXPECT_TRUE(loop_.RunUntil([&] { return results_.size() == 2; }));
  EXPECT_EQ(results_, std::vector<int>(2, RAFT_LEADERSHIPLOST));
  EXPECT_TRUE(node->applied().empty());
}

// A prepare handle of the program can close the server, and no tick would end the sleep after it.
TEST_F(FailingDiskTest, LoopDoesNotSleepWhenAFailedServerIsClosed) {
  RaftNode* const node = StartAlone();
  DiskOf(node->io())->append = &NoSpace;
  Propose(node, "refused.");
  ExpectWithdrawn(node, "cannot write the log");
  const auto would_sleep = [&] { return uv_backend_timeout(loop_.get()) != 0; };
  ASSERT_TRUE(loop_.RunUntil(would_sleep));
  node->io()->close(node->io(), [](raft_io*) {});
  EXPECT_FALSE(would_sleep());
}

TEST_F(FailingDiskTest, FollowerLeavesUntilItsRestart) {
  RaftNode* const leader = StartCluster();
  RaftNode* const follower = FollowerOf(leader);
  FailNextAppend(follower);
  Commit(leader, 50);
  ExpectWithdrawn(follower, "cannot write the log");
  ExpectRecovery(follower);
}

TEST_F(FailingDiskTest, CandidateThatCannotStoreItsVoteAsksForNone) {
  RaftNode* const leader = StartCluster();
  RaftNode* const follower = FollowerOf(leader);
  DiskOf(follower->io())->set_vote = &NoSpace;
  ASSERT_EQ(raft_transfer(leader->server(), &transfer_, follower->id(), nullptr), 0);
  ExpectWithdrawn(follower, "cannot store the vote");
  EXPECT_NE(leader->server()->voted_for, follower->id());
}

TEST_F(FailingDiskTest, TransferEndsWhenTheLeaderCannotStoreTheNextTerm) {
  RaftNode* const leader = StartCluster();
  DiskOf(leader->io())->set_term = &NoSpace;
  const auto done = [](struct raft_transfer* transfer) { transfer->data = transfer; };
  ASSERT_EQ(raft_transfer(leader->server(), &transfer_, 0, done), 0);
  ExpectWithdrawn(leader, "cannot store the term");
  EXPECT_TRUE(loop_.RunUntil([&] { return transfer_.data != nullptr; }));
}

TEST_F(FailingDiskTest, FollowerThatCannotStoreItsSnapshotLeaves) {
  settings_.snapshot_threshold = 16;
  settings_.snapshot_trailing = 2;
  RaftNode* const leader = StartCluster();
  RaftNode* const follower = FollowerOf(leader);
  follower->Stop();
  Commit(leader, 20);
  ASSERT_TRUE(loop_.RunUntil([&] { return SnapshotIndexOf(*leader->server()) > 0; }));
  follower->Start();
  DiskOf(follower->io())->snapshot_put = &NoSpace;
#ifdef ABSL_HAVE_ADDRESS_SANITIZER
  const __lsan::ScopedDisabler leak;  // libraft 0.15 does not free the list of the buffers.
#endif
  ExpectWithdrawn(follower, "cannot store a snapshot");
}

TEST_F(FailingDiskTest, NextSegmentIsNotWrittenAfterAFailedWrite) {
  RaftNode* const node = StartAlone();
  Commit(node, 1, 3500 * kDiskKib);
  AwaitSecondSegment(node);
  {
    const FileLimit limit(2048 * kDiskKib);
    Propose(node, "too far.");
    Propose(node, std::string(1024 * kDiskKib, 'n'));
    ExpectWithdrawn(node, "cannot write the log: file too large");
  }
  ExpectRecovery(node);
  EXPECT_EQ(node->applied().size(), 2u);
}

// Calls the raft_io as a follower does that replaces the last entry.
TEST_F(FailingDiskTest, AppendAfterAFailedTruncationIsNeitherConfirmedNorLoaded) {
  RaftNode* const node = StartAlone();
  Commit(node, 2, 1024 * kDiskKib);
  AwaitSecondSegment(node);
  const std::string segment = node->directory() + "/open-2";
  const std::string kept = node->directory() + "/kept";
  std::filesystem::create_hard_link(segment, kept);
  std::string data = "replaces";
  raft_entry entry = {};
  entry.term = node->server()->current_term;
  entry.type = RAFT_COMMAND;
  entry.buf = {data.data(), data.size()};
  raft_io_append append = {};
  const auto done = [](raft_io_append* request, int) { request->data = request; };
  {
    const FileLimit limit(512 * kDiskKib);  // raft_uv copies the entries that remain.
    ASSERT_EQ(node->io()->truncate(node->io(), raft_last_index(node->server())), 0);
    ASSERT_EQ(node->io()->append(node->io(), &append, &entry, 1, done), 0);
    ExpectWithdrawn(node, "cannot truncate");
  }
  EXPECT_EQ(append.data, nullptr);
  node->Stop();
  EXPECT_TRUE(std::filesystem::equivalent(kept, node->directory() + "/unused-open-2"));
  // A kill right after the write would have left the segment with the append.
  std::filesystem::rename(kept, segment);
  const absl::Status after_kill = CheckLogBeforeStart(node->directory(), [](absl::string_view) {});
  EXPECT_TRUE(absl::StrContains(after_kill.message(), "failed truncation")) << after_kill;
  std::filesystem::remove(segment);
  ExpectRecovery(node);
  EXPECT_EQ(node->applied().size(), 3u);
}

// Each round truncates at a later stage of the snapshot.
TEST_F(FailingDiskTest, TruncationDuringASnapshotIsNoFailure) {
  RaftNode* const node = StartAlone();
  Commit(node, 1);
  raft_io* const io = node->io();
  std::string data = "an entry";
  raft_entry entry = {};
  entry.term = node->server()->current_term;
  entry.type = RAFT_COMMAND;
  entry.buf = {data.data(), data.size()};
  raft_index last = raft_last_index(node->server());
  raft_snapshot snapshot = {last, entry.term, node->server()->configuration, 1, &entry.buf, 1};
  raft_io_snapshot_put put = {};
  raft_io_append append = {};
  const auto done = [](auto* request, int) { request->data = request; };
  const auto await = [&](auto* request) {
    EXPECT_TRUE(loop_.RunUntil(
        [&] { return request->data != nullptr || hawser_raft_io_failure(io) != nullptr; }));
    request->data = nullptr;
  };
  for (int round = 1; round <= 8 && !HasFailure(); ++round) {
    snapshot.index = last;
    EXPECT_EQ(io->snapshot_put(io, 100, &put, &snapshot, done), 0);
    last += round;
    for (int i = 0; i <= round; ++i) {
      EXPECT_TRUE(i < round || io->truncate(io, last) == 0);
      EXPECT_EQ(io->append(io, &append, &entry, 1, done), 0);
      await(&append);
    }
    await(&put);
    EXPECT_STREQ(hawser_raft_io_failure(io), nullptr) << "round " << round;
  }
  node->Stop();
}

#ifdef HAWSER_LIBRAFT_0_22  // This version tries again to create a segment or a snapshot.
class StalledDiskTest : public FailingDiskTest {
 protected:
  // Returns a server whose last command needs a segment that cannot be created.
  RaftNode* StartAndStall() {
    RaftNode* const node = StartAlone();
    raft_uv_set_disk_retry(DiskOf(node->io()), 100);
    // A segment does not fit, but one command in each of the two prepared segments does.
    limit_.emplace(3072 * kDiskKib);
    Commit(node, 2, 2560 * kDiskKib);
    Propose(node, waiting_command_);
    EXPECT_TRUE(loop_.RunUntil([&] { return node->io()->capacity == 0; }));
    return node;
  }

  // Returns a server that had no descriptor for its next segment until it logged `text`.
  RaftNode* StartAndLackDescriptorsUntil(const std::string& text) {
    RaftNode* const node = StartAlone();
    Commit(node, 1, 2560 * kDiskKib);
    AwaitSecondSegment(node);
    SpeedUpClock(node);
    rlimit usual = {};
    EXPECT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
    const rlimit none = {0, usual.rlim_max};
    EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
    Propose(node, waiting_command_);
    EXPECT_TRUE(AwaitLog(text));
    EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
    return node;
  }

  // Waits until the reserve of `node` is so low that libraft refuses entries.
  void AwaitRefusal(RaftNode* node) {
    raft_set_capacity_threshold(node->server(), kThresholdKib);
    EXPECT_TRUE(loop_.RunUntil([&] { return node->server()->capacity < kThresholdKib; }));
  }

  static void SpeedUpClock(RaftNode* node) {
    static decltype(raft_io::time) usual;
    usual = DiskOf(node->io())->time;
    DiskOf(node->io())->time = [](raft_io* disk) { return 20 * usual(disk); };
  }

  static constexpr uint16_t kThresholdKib = 4096;
  const std::string waiting_command_ = std::string(2560 * kDiskKib, 'w');
  std::optional<FileLimit> limit_;
};

TEST_F(StalledDiskTest, ServerGoesOnWhenThereIsRoomAgain) {
  RaftNode* const node = StartAndStall();
  SpeedUpClock(node);
  const raft_time end_ms = node->io()->time(node->io()) + 90'000;
  ASSERT_TRUE(loop_.RunUntil([&] { return node->io()->time(node->io()) >= end_ms; }));
  EXPECT_TRUE(AwaitLog("writes are waiting for the disk"));
  ASSERT_STREQ(hawser_raft_io_failure(node->io()), nullptr);
  EXPECT_TRUE(results_.empty());
  limit_.reset();
  ASSERT_TRUE(loop_.RunUntil([&] { return results_ == std::vector<int>{0}; }));
  commands_.push_back(waiting_command_);
  ExpectRecovery(node);
}

TEST_F(StalledDiskTest, ServerLeavesAfterAMinuteWithoutDescriptors) {
  RaftNode* const node = StartAndLackDescriptorsUntil("the disk has failed");
  ExpectWithdrawn(node, "cannot write the log: too many open files for a minute");
  ExpectRecovery(node);
}

TEST_F(StalledDiskTest, ServerWaitsForDescriptorsBeforeItEndsASegment) {
  RaftNode* const node = StartAndLackDescriptorsUntil("writes are waiting for the disk");
  ASSERT_STREQ(hawser_raft_io_failure(node->io()), nullptr);
  ASSERT_TRUE(loop_.RunUntil([&] { return results_ == std::vector<int>{0}; }));
  commands_.push_back(waiting_command_);
  ExpectRecovery(node);
}

TEST_F(StalledDiskTest, ServerLeavesIfALeftoverSegmentBlocksAllRetries) {
  RaftNode* const node = StartAlone();
  ASSERT_TRUE(std::ofstream(node->directory() + "/open-3").good());
  Commit(node, 2, 2560 * kDiskKib);
  Propose(node, waiting_command_);
  SpeedUpClock(node);
  ExpectWithdrawn(node, "cannot write the log: a segment has been unusable");
  ExpectRecovery(node);
}

TEST_F(StalledDiskTest, ServerLeavesIfALeftoverSegmentMakesItRefuseEntries) {
  RaftNode* const node = StartAlone();
  ASSERT_TRUE(std::ofstream(node->directory() + "/open-3").good());
  std::filesystem::resize_file(node->directory() + "/open-3", settings_.segment_bytes);
  Commit(node, 2, 2560 * kDiskKib);
  AwaitRefusal(node);
  SpeedUpClock(node);
  ExpectWithdrawn(node, "cannot write the log: a segment has been unusable");
  ExpectRecovery(node);
}

TEST_F(StalledDiskTest, ServerThatRefusesEntriesOnAFullDiskStays) {
  RaftNode* const node = StartAlone();
  raft_uv_set_disk_retry(DiskOf(node->io()), 100);
  limit_.emplace(3072 * kDiskKib);
  Commit(node, 2, 2560 * kDiskKib);
  AwaitRefusal(node);
  SpeedUpClock(node);
  const raft_time end_ms = node->io()->time(node->io()) + 90'000;
  ASSERT_TRUE(loop_.RunUntil([&] { return node->io()->time(node->io()) >= end_ms; }));
  ASSERT_STREQ(hawser_raft_io_failure(node->io()), nullptr);
  limit_.reset();
  ASSERT_TRUE(loop_.RunUntil([&] { return node->server()->capacity >= kThresholdKib; }));
  Commit(node, 1);
}

TEST_F(StalledDiskTest, SegmentDoesNotEndRightAfterAShortage) {
  RaftNode* const node = StartAndLackDescriptorsUntil("writes are waiting for the disk");
  raft_io* const disk = DiskOf(node->io());
  static raft_time now_ms;
  now_ms = disk->time(disk) + 1000;
  disk->time = [](raft_io*) { return now_ms; };
  EXPECT_FALSE(loop_.RunUntil([&] { return !results_.empty(); }, absl::Seconds(1)));
  now_ms += 1000;
  EXPECT_TRUE(loop_.RunUntil([&] { return results_ == std::vector<int>{0}; }));
}

TEST_F(StalledDiskTest, ServerClosesWhileAWriteWaits) {
  RaftNode* const node = StartAndStall();
  node->Stop();
  EXPECT_TRUE(AwaitLog("cannot write the rest of the log"));
  EXPECT_EQ(results_, std::vector<int>{RAFT_LEADERSHIPLOST});
  limit_.reset();
  ExpectRecovery(node);
  EXPECT_EQ(node->applied().size(), 3u);
}
#else
TEST_F(FailingDiskTest, ServerWithoutRoomForASegmentCloses) {
  RaftNode* const node = StartAlone();
  {
    const FileLimit limit(2048 * kDiskKib);
    for (int i = 0; i < 5; ++i) Propose(node, "no room.");
    ExpectWithdrawn(node, "cannot write the log: create segment");
  }
  EXPECT_EQ(results_, std::vector<int>(5, RAFT_LEADERSHIPLOST));
  ExpectRecovery(node);
}

TEST_F(FailingDiskTest, ServerGoesOnWithoutASnapshotOfItsOwn) {
  RaftNode* const node = StartAlone();
  raft_uv_set_snapshot_compression(DiskOf(node->io()), false);
  Commit(node, 2, 2560 * kDiskKib);
  raft_set_snapshot_threshold(node->server(), 1);
  const FileLimit limit(settings_.segment_bytes);
  Commit(node, 1);
  EXPECT_TRUE(AwaitLog("cannot store a snapshot"));
  Commit(node, 1);
  EXPECT_EQ(hawser_raft_io_failure(node->io()), nullptr);
}
#endif

}  // namespace
}  // namespace hawser::libraft
