#include "base/partial_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <memory>
#include <random>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

constexpr absl::string_view kPrefix = "hawser-snapshot-";
// Follows the final name while a file is incomplete.
constexpr absl::string_view kPartial = ".partial-hawser";

// Another writer can take a new file for a leftover and remove it before it is locked.
constexpr int kAttempts = 10;

// Returns a name that no file has.
std::string NewName() {
  std::random_device random;
  std::string name(kPrefix);
  for (int word = 0; word < 4; ++word) absl::StrAppend(&name, absl::Hex(random(), absl::kZeroPad8));
  return name;
}

void RemoveUnlessLocked(const std::string& path) {
  constexpr int kFlags = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  int fd = open(path.c_str(), O_RDWR | kFlags);
  if (fd < 0 && errno == EISDIR) fd = open(path.c_str(), O_RDONLY | kFlags);
  if (fd < 0) return;
  struct stat file = {};
  if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &file) == 0 &&
      (S_ISREG(file.st_mode) || S_ISDIR(file.st_mode))) {
    RemoveTree(path);
  }
  close(fd);
}

// Removes what dead writers have left.
void RemoveLeftovers(const std::string& directory) {
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(opendir(directory.c_str()), &closedir);
  if (entries == nullptr) return;
  while (const dirent* const entry = readdir(entries.get())) {
    const absl::string_view name = entry->d_name;
    if (absl::StartsWith(name, kPrefix) && absl::StrContains(name, kPartial)) {
      RemoveUnlessLocked(absl::StrCat(directory, "/", name));
    }
  }
}

}  // namespace

absl::Status PartialFile::Create(const std::string& directory) {
  if (directory.empty()) return absl::InvalidArgumentError("the name of the directory is empty");
  RemoveLeftovers(directory);
  directory_ = directory;
  absl::Status status;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    path_ = absl::StrCat(directory, "/", NewName(), kPartial);
    fd_ = Open();
    if (fd_ < 0) return Fail("create");
    status = Lock();
    if (!absl::IsAborted(status)) break;
  }
  if (status.ok() && kind_ == Kind::kDirectory) archive_.emplace(fd_, &steps_);
  return status;
}

int PartialFile::Open() const {
  if (kind_ == Kind::kFile) {
    return TEMP_FAILURE_RETRY(open(path_.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  }
  int fd = -1;
  for (int attempt = 0; attempt < kAttempts && mkdir(path_.c_str(), 0700) == 0; ++attempt) {
    fd = TEMP_FAILURE_RETRY(open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (fd >= 0 || errno != ENOENT) break;
  }
  return fd;
}

absl::Status PartialFile::Lock() {
  // File systems without locks are usable, because nobody can remove a file as a leftover there.
  // NFS refuses the lock of a directory with EBADF.
  if (TEMP_FAILURE_RETRY(flock(fd_, LOCK_EX | LOCK_NB)) != 0 && errno != ENOLCK &&
      errno != ENOSYS && errno != EOPNOTSUPP && errno != EBADF) {
    const bool removed = errno == EWOULDBLOCK;
    const absl::Status error = Fail("lock");
    return removed ? absl::AbortedError(error.message()) : error;
  }
  struct stat file = {};
  if (fstat(fd_, &file) != 0) return Fail("fstat");
  if (file.st_nlink > 0) return absl::OkStatus();
  Close();
  return absl::AbortedError(absl::StrCat("another process removes the files in ", directory_));
}

absl::Status PartialFile::Write(absl::string_view bytes) {
  if (!archive_.has_value()) return WriteAhead(fd_, bytes) ? absl::OkStatus() : Fail("write");
  absl::Status status = archive_->Write(bytes);
  if (!status.ok()) Close();
  return status;
}

absl::StatusOr<std::string> PartialFile::Publish() {
  if (absl::Status status = archive_ ? archive_->Finish() : absl::OkStatus(); !status.ok()) {
    Close();
    return status;
  }
  if (archive_ ? !SyncDirectory(fd_, ".") : TEMP_FAILURE_RETRY(fsync(fd_)) != 0) {
    return Fail("fsync");
  }
  ++steps_;
  std::string path = path_.substr(0, path_.size() - kPartial.size());
  if (std::rename(path_.c_str(), path.c_str()) != 0) return Fail("rename");
  path_ = path;
  // Without this, the file could have its old name after a power failure.
  if (!SyncDirectory(AT_FDCWD, directory_)) return Fail("fsync the directory of");
  ++steps_;
  path_.clear();
  Close();
  return path;
}

void PartialFile::Close() {
  if (fd_ < 0) return;
  archive_.reset();
  if (!path_.empty()) RemoveTree(path_);
  close(fd_);  // Writes no data: Publish has called fsync, or the file is removed.
  fd_ = -1;
}

absl::Status PartialFile::Fail(absl::string_view action) {
  const int error = errno;
  Close();
  return absl::ErrnoToStatus(error, absl::StrCat("cannot ", action, " a new file in ", directory_));
}

}  // namespace hawser
