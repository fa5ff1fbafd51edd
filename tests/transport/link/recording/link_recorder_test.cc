#include "transport/link/recording/link_recorder.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <functional>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "gtest/gtest.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

std::string MakeDirectory(absl::string_view name) {
  std::string path = absl::StrCat(testing::TempDir(), "/", name);
  mkdir(path.c_str(), 0700);
  return path;
}

// Returns the content of a file, or an empty string if there is none.
std::string BytesOf(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return std::string((std::istreambuf_iterator<char>(in)), std::istreambuf_iterator<char>());
}

// Returns the frames of a recording, and stores the error of the reader in `*error`.
std::vector<std::string> FramesIn(const std::string& path, std::string* error) {
  const std::string file = BytesOf(path);
  RecordingReader reader(file);
  std::vector<std::string> frames;
  absl::string_view frame;
  while (reader.Next(&frame)) frames.emplace_back(frame);
  *error = reader.error();
  return frames;
}

// Returns the frames of a complete recording.
std::vector<std::string> FramesIn(const std::string& path) {
  std::string error;
  std::vector<std::string> frames = FramesIn(path, &error);
  EXPECT_EQ(error, "");
  return frames;
}

// Returns the frames of a recording that is not complete.
std::vector<std::string> FramesInUnfinished(const std::string& path) {
  std::string error;
  std::vector<std::string> frames = FramesIn(path, &error);
  EXPECT_TRUE(absl::StrContains(error, "the recording is not complete")) << error;
  return frames;
}

TEST(LinkRecorderTest, EachLinkAndDirectionHasItsOwnFile) {
  const std::string directory = MakeDirectory("each");
  {
    LinkRecorder recorder(directory);
    recorder.OnSent(1, LinkKind::kGrpc, "hello");
    recorder.OnReceived(1, LinkKind::kGrpc, "hello back");
    recorder.OnSent(2, LinkKind::kRdma, "other");
    recorder.OnSent(1, LinkKind::kGrpc, "data");
    recorder.OnEnd(1);
  }
  EXPECT_EQ(FramesIn(directory + "/link1-grpc.sent"), (std::vector<std::string>{"hello", "data"}));
  EXPECT_EQ(FramesIn(directory + "/link1-grpc.received"), std::vector<std::string>{"hello back"});
  EXPECT_EQ(FramesIn(directory + "/link2-rdma.sent"), std::vector<std::string>{"other"});
  struct stat status = {};
  ASSERT_EQ(stat((directory + "/link1-grpc.sent").c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0600u);
}

TEST(LinkRecorderTest, CompleteFileHasOnlyRecords) {
  const std::string directory = MakeDirectory("complete");
  LinkRecorder recorder(directory);
  recorder.OnSent(1, LinkKind::kGrpc, "hello");
  recorder.OnEnd(1);
  const std::string complete("hawser01\5\0\0\0hello", 17);
  EXPECT_TRUE(WaitUntil([&] { return BytesOf(directory + "/link1-grpc.sent") == complete; }));
}

// Runs `body` in a child process, and returns how the process has ended.
int StatusOfChild(const std::function<void()>& body) {
  const pid_t child = fork();
  if (child == 0) {
    body();
    _exit(0);
  }
  int status = 0;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  return status;
}

TEST(LinkRecorderTest, FileOfKilledProcessContainsWrittenFrames) {
  const std::string directory = MakeDirectory("killed");
  const int status = StatusOfChild([&] {
    LinkRecorder recorder(directory);
    recorder.OnSent(1, LinkKind::kGrpc, "hello");
    recorder.OnSent(1, LinkKind::kGrpc, "data");
    WaitUntil([&] {
      std::string error;
      return FramesIn(directory + "/link1-grpc.sent", &error).size() == 2;
    });
    raise(SIGKILL);
  });
  EXPECT_TRUE(WIFSIGNALED(status));
  EXPECT_EQ(FramesInUnfinished(directory + "/link1-grpc.sent"),
            (std::vector<std::string>{"hello", "data"}));
}

TEST(LinkRecorderTest, FileWithErrorContainsFramesBefore) {
  for (rlim_t size = 60; size < 80; ++size) {
    const std::string directory = MakeDirectory(absl::StrCat("full", size));
    const int status = StatusOfChild([&] {
      const rlimit limit = {size, size};
      setrlimit(RLIMIT_FSIZE, &limit);
      SetLogSink([](const LogLine&) {});
      LinkRecorder recorder(directory);
      for (int at = 0; at < 10; ++at) recorder.OnSent(1, LinkKind::kGrpc, "12345678");
    });
    EXPECT_EQ(status, 0);
    // Each record has 12 bytes, like the magic and the mark together.
    EXPECT_EQ(FramesInUnfinished(directory + "/link1-grpc.sent").size(), size / 12 - 1) << size;
  }
}

TEST(LinkRecorderTest, FileStopsAfterLastWholeFrameWithinLimit) {
  const std::string directory = MakeDirectory("limit");
  {
    LinkRecorder recorder(directory, 40);
    for (int at = 0; at < 10; ++at) recorder.OnSent(1, LinkKind::kGrpc, "12345678");
  }
  EXPECT_EQ(FramesInUnfinished(directory + "/link1-grpc.sent").size(), 2u);
  EXPECT_LE(BytesOf(directory + "/link1-grpc.sent").size(), 40u);
}

std::string logged;

TEST(LinkRecorderTest, SlowDiskEndsRecordingAndNobodyWaits) {
  logged.clear();
  SetLogSink([](const LogLine& line) { absl::StrAppend(&logged, line.text, "\n"); });
  const std::string directory = MakeDirectory("slow");
  const std::string slow = directory + "/link1-grpc.sent";
  // Opening a pipe takes until the other end is opened as well.
  ASSERT_EQ(mkfifo(slow.c_str(), 0600), 0);
  {
    LinkRecorder recorder(directory);
    const std::string frame(size_t{1} << 20, 'x');
    for (size_t bytes = 0; bytes <= kRecordingWaitingBytesMax + frame.size();
         bytes += frame.size()) {
      recorder.OnSent(1, LinkKind::kGrpc, frame);
    }
    EXPECT_EQ(logged, "recording of link 1 failed: the disk is too slow\n");
    recorder.OnSent(1, LinkKind::kGrpc, frame);
    const int reader = open(slow.c_str(), O_RDONLY | O_CLOEXEC);
    EXPECT_GE(reader, 0);
    // The recorder goes on with the next link.
    EXPECT_TRUE(WaitUntil([&] {
      recorder.OnSent(2, LinkKind::kGrpc, "next");
      recorder.OnEnd(2);
      return access((directory + "/link2-grpc.sent").c_str(), F_OK) == 0;
    }));
    close(reader);
  }
  SetLogSink(nullptr);
  EXPECT_EQ(FramesIn(directory + "/link2-grpc.sent"), std::vector<std::string>{"next"});
}

TEST(LinkRecorderTest, WriteErrorIsLoggedOnce) {
  logged.clear();
  SetLogSink([](const LogLine& line) { absl::StrAppend(&logged, line.text, "\n"); });
  {
    LinkRecorder missing(testing::TempDir() + "/there/is/none");
    missing.OnSent(1, LinkKind::kGrpc, "hello");
    missing.OnSent(1, LinkKind::kGrpc, "data");
  }
  SetLogSink(nullptr);
  EXPECT_NE(logged.find("link1-grpc.sent failed: No such file or directory\n"), std::string::npos);
  EXPECT_EQ(logged.find("failed"), logged.rfind("failed"));
}

TEST(LinkRecorderTest, SecondTransportDoesNotChangeFileOfFirst) {
  logged.clear();
  SetLogSink([](const LogLine& line) { absl::StrAppend(&logged, line.text, "\n"); });
  const std::string directory = MakeDirectory("shared");
  {
    LinkRecorder first(directory);
    LinkRecorder second(directory);
    first.OnSent(1, LinkKind::kGrpc, "first");
    EXPECT_TRUE(WaitUntil(
        [&] { return absl::StrContains(BytesOf(directory + "/link1-grpc.sent"), "first"); }));
    second.OnSent(1, LinkKind::kGrpc, "second");
    first.OnSent(1, LinkKind::kGrpc, "data");
  }
  SetLogSink(nullptr);
  EXPECT_EQ(FramesIn(directory + "/link1-grpc.sent"), (std::vector<std::string>{"first", "data"}));
  EXPECT_TRUE(absl::StrContains(logged, "another transport writes this file")) << logged;
}

TEST(LinkRecorderTest, LaterTransportReplacesFile) {
  const std::string directory = MakeDirectory("again");
  for (const char* frame : {"a long frame", "short"}) {
    LinkRecorder(directory).OnSent(1, LinkKind::kGrpc, frame);
  }
  EXPECT_EQ(FramesIn(directory + "/link1-grpc.sent"), std::vector<std::string>{"short"});
}

TEST(LinkRecorderTest, RecordingOverEarlierFileOrLinkIsNewAndPrivate) {
  const std::string directory = MakeDirectory("private");
  const std::string other = directory + "/other";
  const std::string paths[] = {directory + "/link1-grpc.sent", directory + "/link2-grpc.sent"};
  std::ofstream(other) << "unchanged";
  ASSERT_EQ(chmod(other.c_str(), 0644), 0);
  ASSERT_EQ(link(other.c_str(), paths[0].c_str()), 0);
  ASSERT_EQ(symlink(other.c_str(), paths[1].c_str()), 0);
  for (const uint64_t link : {1, 2}) {
    LinkRecorder(directory).OnSent(link, LinkKind::kGrpc, "secret");
  }
  EXPECT_EQ(BytesOf(other), "unchanged");
  for (const std::string& path : paths) {
    struct stat status = {};
    ASSERT_EQ(lstat(path.c_str(), &status), 0);
    EXPECT_EQ(status.st_mode, S_IFREG | 0600u) << path;
    EXPECT_EQ(FramesIn(path), std::vector<std::string>{"secret"});
  }
}

TEST(LinkRecorderTest, CompleteRecordingLogsNothing) {
  logged.clear();
  SetLogSink([](const LogLine& line) { absl::StrAppend(&logged, line.text, "\n"); });
  {
    LinkRecorder recorder(MakeDirectory("quiet"));
    recorder.OnSent(1, LinkKind::kGrpc, "ended");
    recorder.OnEnd(1);
    recorder.OnSent(2, LinkKind::kGrpc, "open");
  }
  SetLogSink(nullptr);
  EXPECT_EQ(logged, "");
}

TEST(LinkRecorderTest, WriteErrorIsLoggedWhileTheLinkIsInUse) {
  logged.clear();
  SetLogSink([](const LogLine& line) { absl::StrAppend(&logged, line.text, "\n"); });
  LinkRecorder missing(testing::TempDir() + "/there/is/none");
  EXPECT_TRUE(WaitUntil([&] {
    missing.OnSent(1, LinkKind::kGrpc, "hello");
    return absl::StrContains(logged, "link1-grpc.sent failed");
  }));
  SetLogSink(nullptr);
}

}  // namespace
}  // namespace hawser
