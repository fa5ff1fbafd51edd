// The readers of files and pipes.

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/detached_thread.h"
#include "base/file_times.h"
#include "base/released_by_call.h"
#include "transport/content_io.h"
#include "transport/memory/content_share.h"
#include "transport/memory/segment_buffers.h"

namespace hawser {
namespace {

// The size of a new pipe in Linux.
constexpr size_t kPipeBytes = 64 * 1024;
// How often a reader that waits for more bytes checks whether the receiver waits as well.
constexpr int kTakenLookMs = 20;

// A file or a pipe that is read once, from its current offset to its end.
//
// The private methods run one at a time: on the executor, or on the reader's own thread if the
// source is not a file. Such a source can stall for any time, and other work shares the executor.
class InputReader final : public ContentReader {
 public:
  // The file is opened by the first Read, so that a transfer that waits needs no descriptor.
  InputReader(std::string path, CallExecutor executor)
      : executor_(executor ? std::move(executor) : CallExecutor(own_thread_)),
        path_(std::move(path)) {
    if (stat(path_.c_str(), &named_) != 0) named_ = {};
    if (IsJustWritten(named_)) SeparateFileTimes();
  }
  // Owns `fd`. If `bytes` is set, the content must have this size. `confirm` can be null.
  InputReader(int fd, std::optional<uint64_t> bytes, ConfirmEnd confirm, CallExecutor executor)
      : executor_(executor ? std::move(executor) : CallExecutor(own_thread_)),
        fd_(fd),
        bytes_(bytes),
        confirm_(std::move(confirm)) {
    // Reads have an offset of their own, so that others can use the same open file.
    offset_ = std::max<off_t>(lseek(fd_, 0, SEEK_CUR), 0);
    if (fstat(fd_, &named_) != 0) named_ = {};
  }
  // Closes the file on another thread, because that can take as long as reading. The application's
  // executor may have gone by the time the reader's own thread has stopped waiting.
  ~InputReader() override {
    const CallExecutor& executor = is_stream() ? own_thread_ : executor_;
    if (fd_ >= 0) {
      executor(ReleasedByCall([closer = absl::MakeCleanup([fd = fd_] { close(fd); })] {}));
    }
    if (ended_event_ >= 0) close(ended_event_);
  }

  void Read(Done done) override {
    share_ = ContentShare::Current();
    token_ = ContentShare::CurrentToken();
    EnqueueRead(std::move(done));
  }

  ContentSize ExpectedSize() const override {
    ContentSize size = {bytes_, 0, /*may_have_descriptor=*/fd_ >= 0};
    if (!bytes_.has_value() && S_ISREG(named_.st_mode)) size.bytes = named_.st_size;
    return size;
  }

  void OnTransferEnded() override {
    ended_ = true;
    if (const int event = ended_event_; event >= 0) eventfd_write(event, 1);
  }

 private:
  void EnqueueRead(Done done) {
    // `done` keeps this object.
    const CallExecutor& executor = is_stream() ? own_thread_ : executor_;
    executor(ReleasedByCall([this, done = std::move(done)]() mutable {
      const bool begun_before = begun_;
      const absl::Status begun = Begin();
      if (is_stream() && !begun_before) return EnqueueRead(std::move(done));
      absl::StatusOr<ContentSegment> segment = begun.ok() ? ReadSegment() : begun;
      token_ = nullptr;
      std::move(done)(std::move(segment));
    }));
  }

  // Returns true if the source is known to be a pipe, a socket or a device.
  bool is_stream() const { return begun_ && !is_file_; }

  absl::StatusOr<ContentSegment> ReadSegment() {
    SegmentBuffer* const buffer = buffers_.Take(share_);
    if (buffer == nullptr) return absl::ResourceExhaustedError("there is no memory for a segment");
    const absl::StatusOr<size_t> count = Fill(buffer->bytes(), buffer->size());
    if (!count.ok()) return count.status();
    if (*count == 0 && confirm_) {
      if (absl::Status confirmed = confirm_(read_); !confirmed.ok()) return confirmed;
    }
    ContentSegment segment;
    if (*count > 0) {
      segment = {absl::string_view(buffer->bytes(), *count), buffer->Use(), bytes_.value_or(0)};
    }
    return segment;
  }
  // Fills `out`, except at the end of the content or if the receiver would wait for a slow stream.
  // Returns the number of bytes.
  absl::StatusOr<size_t> Fill(char* out, size_t size) {
    size_t count = 0;
    bool ended = false;
    while (count < size && !ended && (count == 0 || is_file_ || AwaitMore())) {
      const ssize_t more = ReadOnce(out + count, size - count);
      if (more < 0) return Error("read");
      ended = more == 0;
      count += static_cast<size_t>(more);
    }
    read_ += count;
    if (absl::Status checked = is_file_ ? CheckUnchanged() : absl::OkStatus(); !checked.ok()) {
      return checked;
    }
    if (bytes_.has_value() && (ended ? read_ != *bytes_ : read_ > *bytes_)) {
      return absl::DataLossError(absl::StrCat(Name(), " has ", ended ? "" : "at least ", read_,
                                              " instead of ", *bytes_, " bytes"));
    }
    return count;
  }
  // Opens the file, and records its state.
  absl::Status Begin() {
    if (begun_) return absl::OkStatus();
    // Without O_NONBLOCK, opening a named pipe would wait for its writer.
    constexpr int kFlags = O_RDONLY | O_CLOEXEC | O_NONBLOCK;
    if (!path_.empty()) fd_ = TEMP_FAILURE_RETRY(open(path_.c_str(), kFlags));
    if (fd_ < 0 && !path_.empty()) return Error("open");
    if (fstat(fd_, &before_) != 0) return Error("fstat");
    is_file_ = S_ISREG(before_.st_mode);
    if ((is_file_ || S_ISREG(named_.st_mode)) && !IsSameContent(named_, before_)) {
      return absl::DataLossError(absl::StrCat(Name(), " was changed while its transfer waited"));
    }
    if (!bytes_.has_value() && !confirm_ && (!is_file_ || offset_ != 0)) {
      return absl::InvalidArgumentError(
          absl::StrCat(Name(), is_file_ ? " is not at offset 0" : " is not a regular file",
                       ", so its end proves nothing; pass its size to ReadDescriptor, or use "
                       "ReadUntilConfirmed"));
    }
    if (!is_file_) ended_event_ = eventfd(0, EFD_CLOEXEC);
    if (!is_file_ && ended_event_ < 0) return Error("wait for");
    begun_ = true;
    // Files of the kernel, as in /proc, have the size 0 and more content.
    if (is_file_ && before_.st_size > 0 && !bytes_.has_value()) {
      bytes_ = static_cast<uint64_t>(std::max<off_t>(before_.st_size - offset_, 0));
    }
    // A larger pipe needs fewer changes between its writer and this thread. An error has no effect.
    if (S_ISFIFO(before_.st_mode) && share_.segment_bytes() > kPipeBytes) {
      fcntl(fd_, F_SETPIPE_SZ, static_cast<int>(share_.segment_bytes()));
    }
    return absl::OkStatus();
  }
  // Returns 0 at the end of the content, and -1 for an error.
  ssize_t ReadOnce(char* out, size_t size) {
    while (is_file_ || AwaitStream()) {
      const ssize_t count = is_file_ ? pread(fd_, out, size, offset_) : read(fd_, out, size);
      if (count >= 0) {
        offset_ += count;
        return count;
      }
      if (errno != EINTR && (errno != EAGAIN || is_file_)) break;
    }
    return -1;
  }
  // Waits until the stream is readable. Returns false and sets errno if the transfer has ended.
  bool AwaitStream() {
    pollfd events[] = {{fd_, POLLIN, 0}, {ended_event_, POLLIN, 0}};
    if (!ended_ && TEMP_FAILURE_RETRY(poll(events, 2, -1)) < 0) return false;
    errno = ECANCELED;
    return !ended_;
  }
  // Waits until the stream is readable. Returns false if it is not, and the receiver has taken all
  // earlier segments. Only one short segment is therefore under way, which limits the buffers.
  bool AwaitMore() {
    pollfd events[] = {{fd_, POLLIN, 0}, {ended_event_, POLLIN, 0}};
    while (true) {
      const bool all_taken = buffers_.AreFree();
      if (ended_ || poll(events, 2, all_taken ? 0 : kTakenLookMs) != 0) return true;
      if (all_taken) return false;
    }
  }
  // Returns an error if the file was written since the first read.
  absl::Status CheckUnchanged() const {
    struct stat now = {};
    if (fstat(fd_, &now) != 0) return Error("fstat");
    if (IsSameContent(before_, now)) return absl::OkStatus();
    return absl::DataLossError(absl::StrCat(Name(), " was changed while it was sent (it had ",
                                            before_.st_size, " bytes and has ", now.st_size,
                                            "); write new content to a new file, and rename that"));
  }
  absl::Status Error(absl::string_view action) const {
    const int error = errno;  // Name can change it.
    return absl::ErrnoToStatus(error, absl::StrCat("cannot ", action, " ", Name()));
  }
  // Returns the path, or what the kernel knows about a descriptor, such as "pipe:[123]".
  std::string Name() const {
    if (!path_.empty()) return path_;
    char name[256];
    const ssize_t length =
        readlink(absl::StrCat("/proc/self/fd/", fd_).c_str(), name, sizeof(name));
    return length > 0 ? std::string(name, static_cast<size_t>(length))
                      : absl::StrCat("file descriptor ", fd_);
  }

  const CallExecutor own_thread_ = DetachedThread();
  const CallExecutor executor_;
  // OnTransferEnded sets ended_, and then makes ended_event_ readable. Only streams have the event.
  std::atomic<bool> ended_{false};
  std::atomic<int> ended_event_{-1};
  ContentShare share_ = ContentShare::Current();  // That of the latest Read.
  ContentShare::Token token_;                     // Set during a Read.
  SegmentBuffers buffers_;
  const std::string path_;  // Empty if the reader was created with a descriptor.
  int fd_ = -1;
  std::optional<uint64_t> bytes_;  // The size that the content must have.
  ConfirmEnd confirm_;
  bool begun_ = false;
  bool is_file_ = false;
  struct stat named_ = {};   // When the reader was created. Empty if there was no such file.
  struct stat before_ = {};  // At the first read.
  off_t offset_ = 0;         // Of a file.
  uint64_t read_ = 0;        // The number of bytes that were read.
};

}  // namespace

std::unique_ptr<ContentReader> ReadFile(std::string path, CallExecutor executor) {
  return std::make_unique<InputReader>(std::move(path), std::move(executor));
}

std::unique_ptr<ContentReader> ReadDescriptor(int fd, CallExecutor executor,
                                              std::optional<uint64_t> bytes) {
  return std::make_unique<InputReader>(fd, bytes, /*confirm=*/nullptr, std::move(executor));
}

std::unique_ptr<ContentReader> ReadUntilConfirmed(int fd, ConfirmEnd confirm) {
  HAWSER_CHECK(confirm != nullptr);
  return std::make_unique<InputReader>(fd, /*bytes=*/std::nullopt, std::move(confirm),
                                       /*executor=*/nullptr);
}

}  // namespace hawser
