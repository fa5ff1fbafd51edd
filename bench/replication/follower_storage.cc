#include "bench/replication/follower_storage.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "bench/support/workload.h"

namespace hawser::bench {
namespace {

constexpr off_t kMaxFileBytes = off_t{64} << 20;

}  // namespace

FollowerStorage::FollowerStorage(Storage storage) : storage_(storage) {
  if (storage_ == NOT_STORED) return;
  buffer_ = std::make_unique<char[]>(kMaxMessageBytes);
  if (storage_ == COPIED) return;
  const char* const directory = std::getenv("TMPDIR");
  fd_ = open(directory == nullptr ? "/tmp" : directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  if (fd_ < 0 || fallocate(fd_, 0, 0, kMaxFileBytes) != 0) Fail("cannot create a temporary file");
}

FollowerStorage::~FollowerStorage() {
  if (fd_ >= 0) close(fd_);
}

void FollowerStorage::Add(absl::string_view data) {
  if (storage_ == NOT_STORED || data.size() > kMaxMessageBytes) return;
  // Only merged messages fill the buffer.
  if (data.size() > kMaxMessageBytes - buffered_bytes_) EndMessage();
  std::memcpy(buffer_.get() + buffered_bytes_, data.data(), data.size());
  buffered_bytes_ += data.size();
}

void FollowerStorage::EndMessage() {
  const auto bytes = static_cast<ssize_t>(buffered_bytes_);
  buffered_bytes_ = 0;
  if (fd_ < 0) return;
  if (file_bytes_ + bytes > kMaxFileBytes) file_bytes_ = 0;
  if (pwrite(fd_, buffer_.get(), static_cast<size_t>(bytes), file_bytes_) != bytes) {
    return Fail("cannot write an entry");
  }
  file_bytes_ += bytes;
}

std::string FollowerStorage::Sync() const {
  return fdatasync(fd_) == 0 ? "" : absl::StrCat("fdatasync: ", std::strerror(errno));
}

void FollowerStorage::Fail(const char* what) {
  if (error_.empty()) error_ = absl::StrCat(what, ": ", std::strerror(errno));
}

}  // namespace hawser::bench
