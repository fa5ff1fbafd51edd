// Tests the snapshots of the C interface with two nodes in one process.

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstring>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "adapters/c/hawser.h"
#include "base/mutex.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace {

using ::testing::HasSubstr;
using ::testing::SizeIs;

// A node, and a thread that collects its records.
class Node {
 public:
  Node(int id, const std::string& snapshot_directory) {
    const std::string options = "node_id=" + std::to_string(id) +
                                "\ncluster_id=test\nsnapshot_directory=" + snapshot_directory;
    char error[256] = "";
    node_ = hawser_create(options.c_str(), error, sizeof error);
    EXPECT_NE(node_, nullptr) << error;
    thread_ = std::thread([this] { Run(); });
  }
  ~Node() {
    hawser_stop(node_, 1000);
    thread_.join();
    hawser_destroy(node_);
  }
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  hawser_node* get() const { return node_; }

  // Waits for a record of this kind, and returns its text or the data of its snapshot.
  std::string Await(int kind) {
    std::string text = "no record of this kind";
    hawser::WaitUntil([&] {
      hawser::MutexLock lock(&mu_);
      std::vector<std::string>& texts = texts_[kind];
      if (texts.empty()) return false;
      text = texts.front();
      texts.erase(texts.begin());
      return true;
    });
    return text;
  }

 private:
  void Run() {
    const void* records = nullptr;
    for (int64_t bytes = 0; bytes != HAWSER_END;
         bytes = hawser_borrow(node_, &records, /*timeout_ms=*/-1)) {
      const char* at = static_cast<const char*>(records);
      for (const char* const end = at + bytes; at < end;) {
        hawser_record record;
        std::memcpy(&record, at, sizeof record);
        Add(record.kind, at);
        at += record.bytes;
      }
    }
  }
  void Add(int kind, const char* at) {
    hawser::MutexLock lock(&mu_);
    if (kind == HAWSER_SNAPSHOT_FILE) {
      hawser_message message;
      std::memcpy(&message, at, sizeof message);
      EXPECT_EQ(message.term, 9u);
      texts_[kind].emplace_back(at + sizeof message, message.snapshot_bytes);
    } else if (kind != HAWSER_MESSAGE) {
      hawser_event event;
      std::memcpy(&event, at, sizeof event);
      texts_[kind].emplace_back(at + sizeof event, event.text_bytes);
    }
  }

  hawser_node* node_;
  std::thread thread_;
  hawser::Mutex mu_;
  std::map<int, std::vector<std::string>> texts_ ABSL_GUARDED_BY(mu_);
};

class CSnapshotTest : public ::testing::Test {
 protected:
  CSnapshotTest() {
    for (size_t i = 0; i < content_.size(); i += 1000) {
      content_[i] = static_cast<char>('a' + i % 26);
    }
    hawser_set_peer(b_.get(), 1, "", nullptr, 0);
    EXPECT_EQ(hawser_set_peer(a_.get(), 2, hawser_listen_address(b_.get()), nullptr, 0), 0);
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
  static hawser_message Snapshot() {
    hawser_message message = {};
    message.record = {sizeof message, HAWSER_MESSAGE, 0, 2, 5};
    message.type = 7;
    message.term = 9;
    return message;
  }
  // Returns the content of the next snapshot of node 2, and deletes its file.
  std::string Received() {
    const std::string path = b_.Await(HAWSER_SNAPSHOT_FILE);
    const std::string name = path.substr(path.rfind('/') + 1);
    std::string content = directory_.Read(name);
    EXPECT_EQ(unlink(path.c_str()), 0) << path;
    return content;
  }

  const hawser::TestDirectory directory_;
  std::string content_ = std::string(5'000'000, 'x');
  std::thread writer_;
  Node a_{1, ""};
  Node b_{2, directory_.Path("")};
};

TEST_F(CSnapshotTest, PipeArrivesAsFile) {
  const hawser_message message = Snapshot();
  EXPECT_EQ(hawser_send_snapshot(a_.get(), &message, Pipe()), 0);
  EXPECT_EQ(a_.Await(HAWSER_SNAPSHOT_HANDLED), "ok");
  EXPECT_TRUE(Received() == content_);
}

TEST_F(CSnapshotTest, AnnouncedSizeIsSentFromOffsetOfFile) {
  directory_.Write("original", content_);
  const int fd = open(directory_.Path("original").c_str(), O_RDONLY | O_CLOEXEC);
  ASSERT_EQ(lseek(fd, 1000, SEEK_SET), 1000);
  const hawser_message message = Snapshot();
  EXPECT_EQ(hawser_send_snapshot_bytes(a_.get(), &message, fd, content_.size() - 1000), 0);
  EXPECT_EQ(a_.Await(HAWSER_SNAPSHOT_HANDLED), "ok");
  EXPECT_TRUE(Received() == content_.substr(1000));
}

TEST_F(CSnapshotTest, PipeThatEndsTooEarlyIsReported) {
  const hawser_message message = Snapshot();
  EXPECT_EQ(hawser_send_snapshot_bytes(a_.get(), &message, Pipe(), content_.size() + 1), 0);
  EXPECT_THAT(a_.Await(HAWSER_UNREACHABLE), HasSubstr("has 5000000 instead of 5000001 bytes"));
  EXPECT_TRUE(hawser::WaitUntil([this] { return directory_.Names().empty(); }));
}

TEST_F(CSnapshotTest, MalformedRecordIsRefusedAndDescriptorIsClosed) {
  hawser_message message = Snapshot();
  message.snapshot_bytes = 1;
  for (const void* const record :
       {static_cast<const void*>(nullptr), static_cast<const void*>(&message)}) {
    int ends[2];
    ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
    EXPECT_EQ(hawser_send_snapshot_bytes(a_.get(), record, ends[0], 0), -1);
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
    Node sender(3, "");
    hawser_set_peer(sender.get(), 2, hawser_listen_address(b_.get()), nullptr, 0);
    hawser_message message = Snapshot();
    for (const int* ends : stalled) {
      ASSERT_EQ(write(ends[1], "part", 4), 4);
      ASSERT_EQ(hawser_send_snapshot(sender.get(), &message, ends[0]), 0);
      ++message.record.group;
    }
    ASSERT_EQ(hawser_send_snapshot(sender.get(), &message, Pipe()), 0);
    EXPECT_TRUE(Received() == content_);

    hawser_call cancel = {};
    cancel.record = {sizeof cancel, HAWSER_CANCEL, 0, 2, Snapshot().record.group};
    ASSERT_EQ(hawser_send(sender.get(), &cancel, sizeof cancel), 0);
    EXPECT_THAT(sender.Await(HAWSER_UNREACHABLE), HasSubstr("cancelled"));
    EXPECT_TRUE(AwaitReaderGone(stalled[0][1]));
  }
  EXPECT_TRUE(AwaitReaderGone(stalled[1][1]));
  for (const int* ends : stalled) close(ends[1]);
}

TEST_F(CSnapshotTest, MissingDirectoryIsCreatedAtTheStartAndLater) {
  const std::string nested = directory_.Path("state/snapshots");
  Node receiver(3, nested);
  EXPECT_EQ(rmdir(nested.c_str()), 0);
  hawser_set_peer(a_.get(), 3, hawser_listen_address(receiver.get()), nullptr, 0);
  hawser_message message = Snapshot();
  message.record.node = 3;
  ASSERT_EQ(hawser_send_snapshot(a_.get(), &message, Pipe()), 0);
  EXPECT_THAT(receiver.Await(HAWSER_SNAPSHOT_FILE), HasSubstr(nested));
}

TEST_F(CSnapshotTest, NodesWithOneDirectoryUseDifferentFiles) {
  Node c(3, directory_.Path(""));
  hawser_set_peer(c.get(), 1, "", nullptr, 0);
  hawser_set_peer(a_.get(), 3, hawser_listen_address(c.get()), nullptr, 0);
  directory_.Write("original", content_);
  for (const uint64_t node : {2, 3}) {
    hawser_message message = Snapshot();
    message.record.node = node;
    const int fd = open(directory_.Path("original").c_str(), O_RDONLY | O_CLOEXEC);
    EXPECT_EQ(hawser_send_snapshot(a_.get(), &message, fd), 0);
    EXPECT_EQ(a_.Await(HAWSER_SNAPSHOT_HANDLED), "ok");
  }
  EXPECT_THAT(directory_.Names(), SizeIs(3));
}

}  // namespace
