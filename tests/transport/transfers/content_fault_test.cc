// Lets each call with which a snapshot is read and stored fail once. The outcome must be an error
// at both nodes, or the complete snapshot.

#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "tests/support/store_at.h"
#include "tests/support/test_directory.h"
#include "tests/transport/transfers/transfer_nodes.h"

namespace {

// The call that fails.
struct Fault {
  std::string function;
  int call = 0;   // Its number, beginning with 1.
  int error = 0;  // 0 for a call that reads or writes only one byte.
};
Fault fault;
int calls = 0;  // How often `fault.function` was called.

// Returns true if this call must fail, and sets errno.
bool Fails(const char* function) {
  if (fault.function != function || ++calls != fault.call) return false;
  errno = fault.error;
  return true;
}

}  // namespace

// The linker passes the calls of this program to these functions (--wrap).
extern "C" {
int __real_open(const char* path, int flags, ...);
int __real_flock(int fd, int operation);
int __real_fstat(int fd, struct stat* out);
ssize_t __real_pread(int fd, void* out, size_t bytes, off_t offset);
ssize_t __real_write(int fd, const void* in, size_t bytes);
int __real_fsync(int fd);
int __real_rename(const char* from, const char* to);

int __wrap_open(const char* path, int flags, ...) {
  return Fails("open") ? -1 : __real_open(path, flags, 0600);
}
int __wrap_flock(int fd, int operation) {
  return Fails("flock") ? -1 : __real_flock(fd, operation);
}
int __wrap_fstat(int fd, struct stat* out) { return Fails("fstat") ? -1 : __real_fstat(fd, out); }
ssize_t __wrap_pread(int fd, void* out, size_t bytes, off_t offset) {
  if (!Fails("pread")) return __real_pread(fd, out, bytes, offset);
  return fault.error != 0 ? -1 : __real_pread(fd, out, 1, offset);
}
ssize_t __wrap_write(int fd, const void* in, size_t bytes) {
  if (!Fails("write")) return __real_write(fd, in, bytes);
  return fault.error != 0 ? -1 : __real_write(fd, in, 1);
}
int __wrap_fsync(int fd) { return Fails("fsync") ? -1 : __real_fsync(fd); }
int __wrap_rename(const char* from, const char* to) {
  return Fails("rename") ? -1 : __real_rename(from, to);
}
}

namespace hawser {
namespace {

using ::testing::Contains;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::Not;

class ContentFaultTest : public TransferTest {
 protected:
  void SetUp() override {
    SetLogSink([this](const LogLine& line) { log_.emplace_back(line.text); });
    Open();
    const auto run_now = [](absl::AnyInvocable<void() &&> work) { std::move(work)(); };
    b_->raft.on_snapshot = [this, run_now](NodeId, GroupId, const MessageView&) {
      return StoreAt(directory_.Path("copy"), run_now, [this](ContentWriter::Done done) {
        ++installed_;
        std::move(done)(absl::OkStatus());
      });
    };
    send_ = [this, run_now] {
      return SendSnapshot(ReadFile(directory_.Path("original"), run_now));
    };
    directory_.Write("original", content_);
  }
  void TearDown() override {
    fault = Fault();
    SetLogSink(nullptr);
  }

  // Sends the snapshot while one call fails. Returns false if there was no such call.
  bool SendWith(const Fault& next) {
    SCOPED_TRACE(next.function + " " + std::to_string(next.call) + ": error " +
                 std::to_string(next.error));
    directory_.Write("copy", "old");
    log_.clear();
    installed_ = 0;
    calls = 0;
    fault = next;
    const TransferOutcome* const outcome = send_();
    EXPECT_TRUE(Ends(outcome));
    fault = Fault();
    const bool failed = calls >= next.call;
    const bool has_no_effect = next.error == 0 || next.error == EINTR || !failed;
    const std::string copy = directory_.Read("copy");
    EXPECT_EQ(outcome->status == CallStatus::kOk, has_no_effect) << outcome->text;
    EXPECT_EQ(installed_, has_no_effect ? 1 : 0);
    EXPECT_TRUE(copy == content_ || (!has_no_effect && copy == "old")) << copy.size();
    // The reader reports its error to the sender, and the writer to both nodes.
    if (!has_no_effect) {
      EXPECT_THAT(outcome->text,
                  HasSubstr(std::filesystem::path(directory_.Path("")).parent_path()));
    }
    if (outcome->status == CallStatus::kServerError) {
      EXPECT_THAT(log_, Contains(HasSubstr("a new file in")));
    }
    cluster_.RunFor(1000);
    EXPECT_THAT(directory_.Names(), Each(Not(HasSubstr("hawser-snapshot"))));
    return failed;
  }

  const TestDirectory directory_;
  const std::string content_ = TestContent(3 * 1000 * 1000 / 2);
  std::vector<std::string> log_;
  int installed_ = 0;
  std::function<TransferOutcome*()> send_;
};

TEST_F(ContentFaultTest, EachFailedCallIsReported) {
  const std::pair<const char*, std::vector<int>> functions[] = {
      {"open", {EMFILE, EACCES, EINTR}},
      {"flock", {EIO, EINTR}},
      {"fstat", {EIO}},
      {"pread", {EIO, EINTR, 0}},
      {"write", {ENOSPC, EIO, EINTR, 0}},
      {"fsync", {EIO}},
      {"rename", {EIO}},
  };
  for (const auto& [function, errors] : functions) {
    for (const int error : errors) {
      int call = 1;
      while (SendWith({function, call, error})) ++call;
      EXPECT_GT(call, 1) << function << " was never called";
    }
  }
}

TEST_F(ContentFaultTest, FailedSyncOfTheDirectoryLeavesNoNewFile) {
  calls = 0;
  fault = {"fsync", 2, EIO};
  const TransferOutcome* const outcome = send_();
  ASSERT_TRUE(Ends(outcome));
  EXPECT_THAT(outcome->text, HasSubstr("fsync the directory"));
  EXPECT_THAT(directory_.Names(), testing::ElementsAre("original"));
}

TEST_F(ContentFaultTest, FileSystemThatCannotSyncDirectoriesStoresSnapshots) {
  calls = 0;
  fault = {"fsync", 2, EINVAL};
  ASSERT_TRUE(Ends(send_()));
  EXPECT_EQ(installed_, 1);
  EXPECT_TRUE(directory_.Read("copy") == content_);
}

}  // namespace
}  // namespace hawser
