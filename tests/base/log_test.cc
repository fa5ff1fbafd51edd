#include "base/log.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <string>

#include "absl/base/config.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

constexpr int kDeadlineMs = 10000;

// Replaces stderr of this process with a pipe.
class StderrPipe {
 public:
  StderrPipe() : before_(dup(STDERR_FILENO)) {
    EXPECT_EQ(pipe2(ends_, O_CLOEXEC), 0);
    dup2(ends_[1], STDERR_FILENO);
    close(ends_[1]);
  }
  ~StderrPipe() {
    dup2(before_, STDERR_FILENO);
    close(before_);
    close(ends_[0]);
  }
  StderrPipe(const StderrPipe&) = delete;
  StderrPipe& operator=(const StderrPipe&) = delete;

  // Reads until `text` was read. Returns everything that was read.
  std::string ReadUntil(const std::string& text) {
    std::string all;
    pollfd ready{ends_[0], POLLIN, 0};
    while (!absl::StrContains(all, text) && poll(&ready, 1, kDeadlineMs) == 1) {
      char buffer[65536];
      const ssize_t count = read(ends_[0], buffer, sizeof(buffer));
      if (count <= 0) break;
      all.append(buffer, static_cast<size_t>(count));
    }
    return all;
  }

 private:
  const int before_;
  int ends_[2];
};

TEST(LogTest, LineNamesNodeAndLevel) {
  StderrPipe pipe;
  const LogScope scope(7, nullptr);
  Log(LogLevel::kWarning, "something");
  EXPECT_TRUE(absl::EndsWith(pipe.ReadUntil("\n"), "Z hawser node 7 warning: something\n"));
}

TEST(LogTest, ControlCharactersAndInvalidBytesDoNotReachSink) {
  std::string logged;
  const LogSink sink = [&](const LogLine& line) { logged = std::string(line.text); };
  const LogScope scope(7, &sink);
  const std::string readable = std::string(1000, 'x') + "\xc3\xb6";
  Log(LogLevel::kInfo, readable + "\x1b[2J\n\xc2\x9b\xff");
  EXPECT_EQ(logged, readable + "?[2J???");
}

TEST(LogTest, LinesAreCountedIfNobodyReadsStderr) {
  StderrPipe pipe;
  // More than the pipe and the queue can hold. Without the queue, this would never return.
  constexpr int kLines = 20000;
  for (int i = 0; i < kLines; ++i) Log(LogLevel::kInfo, absl::StrCat("line ", i, " of many lines"));
  const std::string text = pipe.ReadUntil(" log lines were lost, because stderr was slow\n");
  EXPECT_TRUE(absl::StrContains(text, "line 0 of many"));
  EXPECT_TRUE(absl::StrContains(text, "were lost")) << text.substr(text.size() - 300);
  Log(LogLevel::kInfo, "the last line");
  EXPECT_TRUE(absl::StrContains(pipe.ReadUntil("the last line\n"), "the last line\n"));
}

bool in_child = false;

TEST(LogTest, ChildProcessWritesItsLinesBeforeItExits) {
  StderrPipe pipe;
  Log(LogLevel::kInfo, "parent");
  EXPECT_TRUE(absl::StrContains(pipe.ReadUntil("parent\n"), "parent\n"));
  const pid_t child = fork();
  if (child == 0) {
    in_child = true;
    Log(LogLevel::kInfo, "child");
    exit(0);  // NOLINT(concurrency-mt-unsafe)
  }
  int status = -1;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(absl::StrContains(pipe.ReadUntil("child\n"), "child\n"));
}

TEST(LogTest, ProcessSurvivesIfReaderOfStderrHasGone) {
  const pid_t child = fork();
  if (child == 0) {
    in_child = true;
    std::signal(SIGPIPE, SIG_DFL);
    int ends[2];
    if (pipe(ends) != 0 || dup2(ends[1], STDERR_FILENO) < 0 || close(ends[0]) != 0) _exit(1);
    Log(LogLevel::kInfo, "nobody reads this");
    exit(0);  // NOLINT(concurrency-mt-unsafe)
  }
  int status = -1;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

}  // namespace

#ifdef ABSL_HAVE_ADDRESS_SANITIZER
// The child does not have the thread that writes the parent's lines, but its memory, which would
// count as a leak.
extern "C" int __lsan_is_turned_off() { return in_child ? 1 : 0; }  // NOLINT
#endif

}  // namespace hawser
