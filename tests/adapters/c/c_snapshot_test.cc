// Tests the snapshots of the C interface with two nodes in one process.

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <thread>

#include "adapters/c/hawser.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;
using ::testing::SizeIs;

// Returns the permissions of `path`.
mode_t ModeOf(const std::string& path) {
  struct stat state = {};
  EXPECT_EQ(stat(path.c_str(), &state), 0) << path;
  return state.st_mode & ALLPERMS;
}

class CSnapshotTest : public ::testing::Test {
 protected:
  CSnapshotTest() {
    for (size_t i = 0; i < content_.size(); i += 1000) {
      content_[i] = static_cast<char>('a' + i % 26);
    }
    a_.Join(b_);
  }
  ~CSnapshotTest() override {
    if (writer_.joinable()) writer_.join();
  }

  // Returns a pipe with the content, which a thread writes.
  int Pipe() {
    int ends[2];
    EXPECT_EQ(pipe2(ends, O_CLOEXEC), 0);
    writer_ = std::thread([this, to = ends[1]] {
      for (size_t at = 0; at < content_.size();) {
        const ssize_t written = write(to, content_.data() + at, content_.size() - at);
        ASSERT_GT(written, 0);
        at += static_cast<size_t>(written);
      }
      close(to);
    });
    return ends[0];
  }
  // Sends a snapshot of `bytes` bytes from node 1 to `node`.
  void Send(uint64_t node, int fd, uint64_t bytes) const {
    hawser_message message = SnapshotMessage(node);
    message.term = 9;
    SendContent(a_.get(), &message, fd, bytes);
  }
  // Expects that the next transfer of `node` ends with `status`, and returns the text.
  static std::string ExpectEnd(TurningNode* node, uint32_t status) {
    const std::string response = node->Take(HAWSER_RESPONSE);
    EXPECT_NE(response, "");
    EXPECT_EQ(PartOf<hawser_call>(response).status, status);
    return response.empty() ? "" : DataOf(response);
  }
  // Returns the file of the next snapshot that `node` receives.
  static std::string NextFile(TurningNode* node) {
    const std::string record = node->Take(HAWSER_SNAPSHOT_FILE);
    const auto message = PartOf<hawser_message>(record);
    EXPECT_EQ(message.term, 9u);
    return record.empty() ? "" : record.substr(sizeof message, message.snapshot_bytes);
  }
  // Returns the content of the next snapshot of node 2, and deletes its file.
  std::string Received() {
    const std::string path = NextFile(&b_);
    const std::string name = path.substr(path.rfind('/') + 1);
    std::string content = directory_.Read(name);
    EXPECT_EQ(unlink(path.c_str()), 0) << path;
    return content;
  }

  const TestDirectory directory_;
  std::string content_ = std::string(5'000'000, 'x');
  std::thread writer_;
  TurningNode a_{1};
  TurningNode b_{2, "snapshot_directory=" + directory_.Path("")};
};

TEST_F(CSnapshotTest, PipeArrivesAsFile) {
  Send(2, Pipe(), content_.size());
  EXPECT_EQ(ExpectEnd(&a_, HAWSER_CALL_OK), "");
  EXPECT_TRUE(Received() == content_);
}

TEST_F(CSnapshotTest, FileIsSentFromItsOffset) {
  directory_.Write("original", content_);
  const int fd = open(directory_.Path("original").c_str(), O_RDONLY | O_CLOEXEC);
  ASSERT_EQ(lseek(fd, 1000, SEEK_SET), 1000);
  Send(2, fd, content_.size() - 1000);
  EXPECT_EQ(ExpectEnd(&a_, HAWSER_CALL_OK), "");
  EXPECT_TRUE(Received() == content_.substr(1000));
}

TEST_F(CSnapshotTest, PipeThatEndsTooEarlyIsReported) {
  Send(2, Pipe(), content_.size() + 1);
  EXPECT_THAT(ExpectEnd(&a_, HAWSER_CALL_CANCELLED),
              HasSubstr("has 5000000 instead of 5000001 bytes"));
  EXPECT_TRUE(WaitUntil([this] { return directory_.Names().empty(); }));
}

TEST_F(CSnapshotTest, MalformedRecordIsRefusedAndDescriptorIsClosed) {
  hawser_message message = SnapshotMessage(2);
  message.snapshot_bytes = 1;
  uint64_t id = 0;
  for (void* const record : {static_cast<void*>(nullptr), static_cast<void*>(&message)}) {
    int ends[2];
    ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
    EXPECT_EQ(hawser_start_content(a_.get(), record, ends[0], 0, &id), HAWSER_MALFORMED);
    // Another thread closes the descriptor. Its number can then belong to a third one.
    pollfd writer = {ends[1], 0, 0};
    EXPECT_EQ(poll(&writer, 1, /*timeout=*/10000), 1);
    EXPECT_EQ(writer.revents, POLLERR) << "the pipe still has a reader";
    close(ends[1]);
  }
}

// Returns true when the reader has closed the pipe whose other end is `fd`.
bool AwaitReaderGone(int fd) {
  pollfd closed = {fd, 0, 0};
  return poll(&closed, 1, /*timeout=*/20'000) == 1;
}

TEST_F(CSnapshotTest, StalledSourcesHoldUpNeitherOtherSnapshotsNorTheEnd) {
  int stalled[2][2];
  ASSERT_EQ(pipe2(stalled[0], O_CLOEXEC), 0);
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, stalled[1]), 0);
  {
    TurningNode sender(3);
    sender.Join(b_);
    hawser_message message = SnapshotMessage(2);
    message.term = 9;
    for (const int* ends : stalled) {
      ASSERT_EQ(write(ends[1], "part", 4), 4);
      SendContent(sender.get(), &message, ends[0], /*bytes=*/1000);
      ++message.record.group;
    }
    SendContent(sender.get(), &message, Pipe(), content_.size());
    EXPECT_TRUE(Received() == content_);
    ExpectEnd(&sender, HAWSER_CALL_OK);

    hawser_call cancel = {};
    cancel.record = {sizeof cancel, HAWSER_CANCEL, 0, 2, SnapshotMessage(2).record.group};
    ASSERT_EQ(hawser_send(sender.get(), &cancel, sizeof cancel), 0);
    ExpectEnd(&sender, HAWSER_CALL_CANCELLED);
    EXPECT_TRUE(AwaitReaderGone(stalled[0][1]));
    hawser_stop(sender.get(), /*patience_ms=*/1000);
  }
  EXPECT_TRUE(AwaitReaderGone(stalled[1][1]));
  for (const int* ends : stalled) close(ends[1]);
}

TEST_F(CSnapshotTest, MissingDirectoryIsCreatedAtTheStartAndLaterForItsOwnerOnly) {
  const std::string nested = directory_.Path("state/snapshots");
  TurningNode receiver(3, "snapshot_directory=" + nested);
  EXPECT_EQ(ModeOf(nested), 0700u);
  EXPECT_EQ(rmdir(nested.c_str()), 0);
  a_.Join(receiver);
  Send(3, Pipe(), content_.size());
  EXPECT_THAT(NextFile(&receiver), HasSubstr(nested));
  EXPECT_EQ(ModeOf(nested), 0700u);
}

TEST_F(CSnapshotTest, OnlyADirectoryThatTheNodeCreatesGetsItsMode) {
  const std::string path = directory_.Path("snapshots/");
  hawser_destroy(CreateNode(3, "snapshot_directory=" + path));
  EXPECT_EQ(ModeOf(path), 0700u);
  ASSERT_EQ(chmod(path.c_str(), 0750), 0);
  hawser_destroy(CreateNode(3, "snapshot_directory=" + path));
  EXPECT_EQ(ModeOf(path), 0750u);
}

TEST_F(CSnapshotTest, NodesWithOneDirectoryUseDifferentFiles) {
  const TurningNode c(3, "snapshot_directory=" + directory_.Path(""));
  a_.Join(c);
  directory_.Write("original", content_);
  for (const uint64_t node : {2, 3}) {
    const int fd = open(directory_.Path("original").c_str(), O_RDONLY | O_CLOEXEC);
    Send(node, fd, content_.size());
    EXPECT_EQ(ExpectEnd(&a_, HAWSER_CALL_OK), "");
  }
  EXPECT_THAT(directory_.Names(), SizeIs(3));
}

}  // namespace
}  // namespace hawser
