#include "base/stderr_writer.h"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/monotonic.h"

namespace hawser {
namespace {

constexpr size_t kWaitingBytesMax = 256 * 1024;
// How long the end of the process may be delayed if nobody reads stderr.
constexpr std::chrono::milliseconds kExitPatience(200);

void WriteAll(absl::string_view text) {
  while (!text.empty()) {
    const ssize_t count = write(STDERR_FILENO, text.data(), text.size());
    if (count > 0) {
      text.remove_prefix(static_cast<size_t>(count));
    } else if (count < 0 && errno == EAGAIN) {
      pollfd ready{STDERR_FILENO, POLLOUT, 0};
      poll(&ready, 1, /*timeout=*/-1);
    } else if (count < 0 && errno != EINTR) {
      return;  // Stderr is closed, or its disk is full.
    }
  }
}

}  // namespace

StderrWriter::StderrWriter(StderrWriter* of_parent) : process_(getpid()), of_parent_(of_parent) {}

StderrWriter* StderrWriter::Get() {
  static std::atomic<StderrWriter*> writer{nullptr};
  StderrWriter* current = writer.load();
  if (current != nullptr && current->process_ == getpid()) return current;
  auto* const made = new StderrWriter(current);
  if (!writer.compare_exchange_strong(current, made)) {
    delete made;
    return current;
  }
  if (made->of_parent_ == nullptr) std::atexit([] { Get()->Flush(kExitPatience); });
  return made;
}

void StderrWriter::Write(const std::string& line) {
  MutexLock lock(&mu_);
  if (waiting_.size() + line.size() > kWaitingBytesMax) {
    ++dropped_;
    return;
  }
  waiting_ += line;
  changed_.NotifyAll();
  if (started_) return;
  try {
    std::thread([this] { Run(); }).detach();
    started_ = true;
  } catch (const std::system_error&) {
    // The process has no thread left. The next line tries again.
  }
}

std::string StderrWriter::Take() {
  MutexLock lock(&mu_);
  writing_ = false;
  changed_.NotifyAll();
  while (waiting_.empty()) changed_.Wait(&mu_);
  writing_ = true;
  std::string lines = std::exchange(waiting_, {});
  if (const uint64_t dropped = std::exchange(dropped_, 0); dropped > 0) {
    absl::StrAppend(&lines, "hawser: ", dropped, " log lines were lost, because stderr was slow\n");
  }
  return lines;
}

void StderrWriter::Run() {
  // The default action of these signals ends the process: stderr has no reader, or is too large.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGPIPE);
  sigaddset(&signals, SIGXFSZ);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  while (true) WriteAll(Take());
}

void StderrWriter::Flush(std::chrono::milliseconds patience) {
  const int64_t deadline_ns = MonotonicNs() + std::chrono::nanoseconds(patience).count();
  MutexLock lock(&mu_);
  while (started_ && (writing_ || !waiting_.empty())) {
    const int64_t left_ns = deadline_ns - MonotonicNs();
    if (left_ns <= 0) return;
    changed_.WaitFor(&mu_, std::chrono::nanoseconds(left_ns));
  }
}

}  // namespace hawser
