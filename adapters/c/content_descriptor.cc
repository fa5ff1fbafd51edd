#include "adapters/c/content_descriptor.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cerrno>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "base/detached_thread.h"

namespace hawser {
namespace {

// A large buffer lets the event loop write most segments itself. The kernel can grant less.
constexpr int kSocketBufferBytes = 1024 * 1024;
// The kernel wakes a writer only when three quarters of the buffer are free. A writer tries again
// after this time, so that the caller sees the progress of a slow reader.
constexpr timeval kRetryInterval = {0, 50'000};

// Writes to one of two connected sockets, which has received one byte.
//
// Linux reports ECONNRESET to the reader if a socket is closed with a byte that it has not read.
// Only Finish reads the byte, so that every other end of the writer is an error for the reader.
class SocketWriter final : public ContentWriter {
 public:
  explicit SocketWriter(ContentDescriptor socket) : socket_(std::move(socket)) {}

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    absl::Status status = Send(MSG_DONTWAIT, &bytes);
    if (!status.ok() || bytes.empty()) return std::move(done)(std::move(status));
    // `done` keeps this object. The wait ends when the program reads or closes its socket.
    thread_([this, bytes, lease = std::move(lease), done = std::move(done)]() mutable {
      std::move(done)(Send(/*flags=*/0, &bytes));
    });
  }

  void Finish(Done done) override {
    char byte = 0;
    recv(socket_.get(), &byte, 1, MSG_DONTWAIT);
    shutdown(socket_.get(), SHUT_WR);
    std::move(done)(absl::OkStatus());
  }

 private:
  // Removes from `bytes` what the socket accepts, or everything if nobody reads it any more.
  absl::Status Send(int flags, absl::string_view* bytes) const {
    while (!bytes->empty()) {
      const ssize_t count = send(socket_.get(), bytes->data(), bytes->size(), flags | MSG_NOSIGNAL);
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

  const ContentDescriptor socket_;
  const CallExecutor thread_ = DetachedThread();
};

}  // namespace

ContentDescriptor ContentDescriptor::TakeFile(const std::string& path) {
  ContentDescriptor file;
  file.fd_ = TEMP_FAILURE_RETRY(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  file.is_file_ = true;
  unlink(path.c_str());
  return file;
}

ContentDescriptor::~ContentDescriptor() {
  if (empty()) return;
  auto closer = absl::MakeCleanup([fd = fd_] { close(fd); });
  if (is_file_) DetachedThread()([closer = std::move(closer)] {});
}

absl::StatusOr<std::unique_ptr<ContentWriter>> WriteToSocket(ContentDescriptor* reader) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
    return absl::ErrnoToStatus(errno, "cannot create a socket for the content");
  }
  *reader = ContentDescriptor(ends[0]);
  ContentDescriptor written(ends[1]);
  if (send(ends[0], "", 1, MSG_DONTWAIT | MSG_NOSIGNAL) != 1) {
    return absl::ErrnoToStatus(errno, "cannot prepare the socket for the content");
  }
  setsockopt(ends[1], SOL_SOCKET, SO_SNDBUF, &kSocketBufferBytes, sizeof(kSocketBufferBytes));
  setsockopt(ends[1], SOL_SOCKET, SO_SNDTIMEO, &kRetryInterval, sizeof(kRetryInterval));
  return std::make_unique<SocketWriter>(std::move(written));
}

}  // namespace hawser
