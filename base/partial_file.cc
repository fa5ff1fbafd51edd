#include "base/partial_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

// The names of partial files end with kUnique, in which mkostemp replaces each X.
constexpr absl::string_view kUnique = ".partial-hawser-XXXXXX";

// Another writer can take a new file for a leftover and remove it before it is locked.
constexpr int kAttempts = 10;

// Returns the directory of `path`, with a slash at its end.
std::string DirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "./" : path.substr(0, slash + 1);
}

// Returns true if a writer of `path`, or of a path that begins with it, has created the file
// `name`. `path` has no directory.
bool IsPartialFile(absl::string_view name, absl::string_view path) {
  if (!absl::StartsWith(name, path)) return false;
  const absl::string_view rest = name.substr(path.size());
  const absl::string_view fixed = kUnique.substr(0, kUnique.find('X'));
  return rest.size() >= kUnique.size() &&
         absl::StartsWith(rest.substr(rest.size() - kUnique.size()), fixed);
}

void RemoveUnlessLocked(const std::string& path) {
  const int fd = open(path.c_str(), O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return;
  struct stat file = {};
  if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) {
    unlink(path.c_str());
  }
  close(fd);
}

// Removes what dead writers have left.
void RemoveLeftovers(const std::string& path) {
  const std::string directory = DirectoryOf(path);
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(opendir(directory.c_str()), &closedir);
  if (entries == nullptr) return;
  const absl::string_view name =
      absl::string_view(path).substr(path.rfind('/') + 1);  // npos + 1 is 0.
  while (const dirent* const entry = readdir(entries.get())) {
    if (IsPartialFile(entry->d_name, name)) RemoveUnlessLocked(directory + entry->d_name);
  }
}

}  // namespace

absl::Status PartialFile::Create(const std::string& path) {
  RemoveLeftovers(path);
  path_ = path;
  absl::Status status;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    partial_path_ = absl::StrCat(path, kUnique);
    fd_ = mkostemp(&partial_path_[0], O_CLOEXEC);
    if (fd_ < 0) return Fail("create");
    status = Lock();
    if (!absl::IsAborted(status)) break;
  }
  return status;
}

absl::Status PartialFile::Lock() {
  // File systems without locks are usable, because nobody can remove a file as a leftover there.
  if (TEMP_FAILURE_RETRY(flock(fd_, LOCK_EX | LOCK_NB)) != 0 && errno != ENOLCK &&
      errno != ENOSYS && errno != EOPNOTSUPP) {
    const bool removed = errno == EWOULDBLOCK;
    const absl::Status error = Fail("lock");
    return removed ? absl::AbortedError(error.message()) : error;
  }
  struct stat file = {};
  if (fstat(fd_, &file) != 0) return Fail("fstat");
  if (file.st_nlink > 0) return absl::OkStatus();
  Close();
  return absl::AbortedError(absl::StrCat("another process removes the files of ", path_));
}

absl::Status PartialFile::Write(absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = TEMP_FAILURE_RETRY(write(fd_, bytes.data(), bytes.size()));
    if (count < 0) return Fail("write");
    bytes.remove_prefix(static_cast<size_t>(count));
  }
  // Makes the kernel begin to write to the disk, so that fsync has little left to do. An error has
  // no effect: fsync reports it.
  sync_file_range(fd_, 0, 0, SYNC_FILE_RANGE_WRITE);
  return absl::OkStatus();
}

absl::Status PartialFile::Publish() {
  if (TEMP_FAILURE_RETRY(fsync(fd_)) != 0) return Fail("fsync");
  // Without this, the file could have its old name after a power failure. Opened early, because a
  // file that the rename has replaced cannot be restored.
  const std::string directory = DirectoryOf(path_);
  const int directory_fd =
      TEMP_FAILURE_RETRY(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory_fd < 0) return Fail("open the directory of");
  const bool is_new = access(path_.c_str(), F_OK) != 0 && errno == ENOENT;
  absl::Status status;
  if (std::rename(partial_path_.c_str(), path_.c_str()) != 0) {
    status = Fail("rename");
  } else {
    partial_path_.clear();
    // EINVAL means that the file system cannot synchronize directories at all.
    if (TEMP_FAILURE_RETRY(fsync(directory_fd)) != 0 && errno != EINVAL) {
      status = Fail("fsync the directory of");
      if (is_new) unlink(path_.c_str());
    }
  }
  close(directory_fd);
  Close();
  return status;
}

void PartialFile::Close() {
  if (fd_ < 0) return;
  if (!partial_path_.empty()) unlink(partial_path_.c_str());
  close(fd_);  // Writes no data: Publish has called fsync, or the file is removed.
  fd_ = -1;
}

absl::Status PartialFile::Fail(absl::string_view action) {
  const int error = errno;
  Close();
  return absl::ErrnoToStatus(error, absl::StrCat("cannot ", action, " ", path_));
}

}  // namespace hawser
