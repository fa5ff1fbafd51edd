#include "adapters/c/content_descriptor.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "absl/cleanup/cleanup.h"
#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "base/detached_thread.h"
#include "base/mutex.h"

namespace hawser {
namespace {

// A large buffer lets the event loop write most segments itself. The kernel can grant less.
constexpr int kSocketBufferBytes = 1024 * 1024;
// The kernel wakes a writer only when three quarters of the buffer are free. A writer tries again
// after this time, so that the caller sees the progress of a slow reader.
constexpr timeval kRetryInterval = {0, 50'000};

// Blocks the signals of this thread while it exists.
class SignalBlocker {
 public:
  SignalBlocker() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before_);
  }
  ~SignalBlocker() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalBlocker(const SignalBlocker&) = delete;
  SignalBlocker& operator=(const SignalBlocker&) = delete;

 private:
  sigset_t before_ = {};
};

// The sockets to which this process writes content. A child of fork closes its copies, because a
// reader learns of a failure only when the last copy is closed. `shutdown` would wake the reader as
// well, but with the 0 that means complete content.
//
// There is one per process. Thread-safe.
class WrittenSockets {
 public:
  static WrittenSockets& Get() {
    static WrittenSockets* const sockets = [] {
      instance_ = new WrittenSockets;
      pthread_atfork(&BeforeFork, &InParent, &InChild);
      return instance_;
    }();
    return *sockets;
  }

  // Creates two connected sockets. `*written` must exist until Close, and becomes -1 in a child.
  absl::Status Open(int* read, int* written) {
    const SignalBlocker blocker;
    MutexLock lock(&mu_);
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
      return absl::ErrnoToStatus(errno, "cannot create a socket for the content");
    }
    *read = ends[0];
    *written = ends[1];
    open_.insert(written);
    return absl::OkStatus();
  }
  void Close(int* written) {
    const SignalBlocker blocker;
    MutexLock lock(&mu_);
    open_.erase(written);
    if (*written >= 0) close(*written);
  }

 private:
  static void BeforeFork() ABSL_NO_THREAD_SAFETY_ANALYSIS { instance_->mu_.Lock(); }
  static void InParent() ABSL_NO_THREAD_SAFETY_ANALYSIS { instance_->mu_.Unlock(); }
  static void InChild() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    for (int* const written : instance_->open_) close(std::exchange(*written, -1));
    instance_->mu_.Unlock();
  }

  static inline WrittenSockets* instance_ = nullptr;  // Is set before the handlers can run.
  // Open and Close block signals, because a signal handler that forks would wait for this lock.
  Mutex mu_;
  absl::flat_hash_set<int*> open_ ABSL_GUARDED_BY(mu_);
};

// Writes to one of two connected sockets, which has received one byte.
//
// Linux reports ECONNRESET to the reader if a socket is closed with a byte that it has not read.
// Only Finish reads the byte, so that every other end of the writer is an error for the reader.
class SocketWriter final : public ContentWriter {
 public:
  explicit SocketWriter(std::shared_ptr<ContentEnd> end) : end_(std::move(end)) {}
  ~SocketWriter() override {
    end_->Fail();
    WrittenSockets::Get().Close(&socket_);
  }

  absl::Status Open(ContentDescriptor* reader) {
    int read = -1;
    absl::Status opened = WrittenSockets::Get().Open(&read, &socket_);
    if (!opened.ok()) return opened;
    *reader = ContentDescriptor(read, end_);
    if (send(read, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL) != 1) {
      return absl::ErrnoToStatus(errno, "cannot prepare the socket for the content");
    }
    setsockopt(socket_, SOL_SOCKET, SO_SNDBUF, &kSocketBufferBytes, sizeof(kSocketBufferBytes));
    setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &kRetryInterval, sizeof(kRetryInterval));
    return absl::OkStatus();
  }

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    bytes_ += bytes.size();
    absl::Status status = Send(MSG_DONTWAIT, &bytes);
    if (!status.ok() || bytes.empty()) return std::move(done)(std::move(status));
    // `done` keeps this object. The wait ends when the program reads or closes its socket.
    thread_([this, bytes, lease = std::move(lease), done = std::move(done)]() mutable {
      std::move(done)(Send(/*flags=*/0, &bytes));
    });
  }

  void Finish(Done done) override {
    end_->Complete(bytes_);
    char byte = 0;
    recv(socket_, &byte, 1, MSG_DONTWAIT);
    shutdown(socket_, SHUT_WR);
    std::move(done)(absl::OkStatus());
  }

 private:
  // Removes from `bytes` what the socket accepts, or everything if nobody reads it any more.
  absl::Status Send(int flags, absl::string_view* bytes) const {
    while (!bytes->empty()) {
      if (end_->failed()) return absl::CancelledError("the transfer has ended");
      const ssize_t count = send(socket_, bytes->data(), bytes->size(), flags | MSG_NOSIGNAL);
      if (count >= 0) {
        bytes->remove_prefix(static_cast<size_t>(count));
      } else if (errno == EPIPE || errno == ECONNRESET) {
        *bytes = {};
      } else if (errno == EAGAIN && flags == MSG_DONTWAIT) {
        break;
      } else if (errno != EINTR && errno != EAGAIN) {
        return absl::ErrnoToStatus(errno, "cannot pass content to the program");
      }
    }
    return absl::OkStatus();
  }

  const std::shared_ptr<ContentEnd> end_;
  int socket_ = -1;
  uint64_t bytes_ = 0;
  const CallExecutor thread_ = DetachedThread();
};

}  // namespace

ContentDescriptor ContentDescriptor::TakeFile(const std::string& path) {
  ContentDescriptor file;
  file.fd_ = TEMP_FAILURE_RETRY(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  file.is_file_ = true;
  file.end_ = std::make_shared<ContentEnd>();
  struct stat state = {};
  if (fstat(file.fd_, &state) == 0) file.end_->Complete(static_cast<uint64_t>(state.st_size));
  unlink(path.c_str());
  return file;
}

ContentDescriptor::~ContentDescriptor() {
  if (empty()) return;
  auto closer = absl::MakeCleanup([fd = fd_] { close(fd); });
  if (is_file_) DetachedThread()([closer = std::move(closer)] {});
}

absl::StatusOr<std::unique_ptr<ContentWriter>> WriteToSocket(std::shared_ptr<ContentEnd> end,
                                                             ContentDescriptor* reader) {
  auto writer = std::make_unique<SocketWriter>(std::move(end));
  if (absl::Status opened = writer->Open(reader); !opened.ok()) return opened;
  return std::unique_ptr<ContentWriter>(std::move(writer));
}

}  // namespace hawser
