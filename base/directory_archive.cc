#include "base/directory_archive.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/file_times.h"
#include "base/little_endian.h"

namespace hawser {
namespace {

constexpr char kFileRecord = 'f';
constexpr char kDirectoryRecord = 'd';
constexpr char kEndRecord = 'e';
// The kind, the length of the name, and the size of the file.
constexpr size_t kArchiveHeadBytes = 1 + 2 + 8;
// Limits the recursion of those who walk the tree.
constexpr size_t kArchiveDepthMax = 64;

std::string RecordHead(char kind, absl::string_view name, uint64_t size) {
  std::string head(kArchiveHeadBytes, kind);
  StoreLittle(static_cast<uint16_t>(name.size()), &head[1]);
  StoreLittle(size, &head[3]);
  return absl::StrCat(head, name);
}

uint64_t BytesOfFile(const struct stat& state) {
  return S_ISREG(state.st_mode) ? static_cast<uint64_t>(state.st_size) : 0;
}

// RocksDB, LevelDB and Pebble create this file when they open a directory, and no checkpoint has
// it. Its lock must not be tested: closing the descriptor would release the database's own lock.
bool IsLockOfDatabase(const DirectoryEntry& entry) {
  return S_ISREG(entry.state.st_mode) && entry.state.st_size == 0 &&
         (entry.name == "LOCK" || absl::EndsWith(entry.name, "/LOCK"));
}

// Returns true if `name` is that of an entry directly in a directory.
bool IsPlainName(absl::string_view name) {
  return !name.empty() && name != "." && name != ".." &&
         name.find_first_of(absl::string_view("/\0", 2)) == absl::string_view::npos;
}

}  // namespace

bool WriteAhead(int fd, absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = TEMP_FAILURE_RETRY(write(fd, bytes.data(), bytes.size()));
    if (count < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(count));
  }
  sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);  // fsync reports an error.
  return true;
}

bool SyncDirectory(int base, const std::string& path) {
  const int fd = TEMP_FAILURE_RETRY(openat(base, path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (fd < 0) return false;
  // EINVAL means that the file system cannot synchronize directories at all.
  const bool synced = TEMP_FAILURE_RETRY(fsync(fd)) == 0 || errno == EINVAL;
  const int error = errno;
  close(fd);
  errno = error;
  return synced;
}

void RemoveTree(const std::string& path) {
  // remove_all needs a descriptor even for a file, and the lack of one can be the reason to remove.
  if (std::remove(path.c_str()) == 0) return;
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
}

// --- ArchiveReader ---

ArchiveReader::~ArchiveReader() {
  if (file_ >= 0) close(file_);
}

absl::StatusOr<size_t> ArchiveReader::Read(char* out, size_t size) {
  absl::Status status = total_bytes_ == 0 ? Begin() : absl::OkStatus();
  size_t count = 0;
  while (status.ok() && count < size) {
    if (!head_.empty()) {
      const size_t copied = head_.copy(out + count, size - count);
      head_.erase(0, copied);
      count += copied;
    } else if (left_ > 0) {
      const absl::StatusOr<size_t> more = ReadFromFile(out + count, size - count);
      status = more.status();
      count += more.value_or(0);
    } else if (next_ <= items_.size()) {
      status = Advance();
    } else {
      break;
    }
  }
  if (!status.ok()) return status;
  return count;
}

absl::Status ArchiveReader::Begin() {
  absl::StatusOr<std::vector<DirectoryEntry>> items = stamp_->List();
  if (!items.ok()) return items.status();
  items_ = *std::move(items);
  // Paths compare by their components, so the entries of a directory follow it directly.
  std::sort(items_.begin(), items_.end(), [](const DirectoryEntry& a, const DirectoryEntry& b) {
    return std::filesystem::path(a.name) < std::filesystem::path(b.name);
  });
  uint64_t bytes = kArchiveHeadBytes;
  for (const DirectoryEntry& item : items_) {
    if (IsLockOfDatabase(item)) {
      return absl::FailedPreconditionError(absl::StrCat(
          stamp_->path(), " has the file ", absl::CEscape(item.name),
          ", so it was opened as a database and can have a later state than the snapshot; send a "
          "checkpoint that nothing has opened, or a copy of the closed database without that "
          "file"));
    }
    bytes += kArchiveHeadBytes + item.name.size() + BytesOfFile(item.state);
  }
  total_bytes_ = bytes;
  return absl::OkStatus();
}

absl::Status ArchiveReader::Advance() {
  if (file_ >= 0) close(std::exchange(file_, -1));
  if (next_++ == items_.size()) {
    head_ = RecordHead(kEndRecord, "", 0);
    return stamp_->List().status();
  }
  const DirectoryEntry& item = items_[next_ - 1];
  left_ = BytesOfFile(item.state);
  head_ =
      RecordHead(S_ISREG(item.state.st_mode) ? kFileRecord : kDirectoryRecord, item.name, left_);
  if (left_ == 0) return absl::OkStatus();
  const std::string path = absl::StrCat(stamp_->path(), "/", item.name);
  file_ = TEMP_FAILURE_RETRY(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct stat opened = {};
  if (file_ < 0 || fstat(file_, &opened) != 0) {
    const int error = errno;
    return absl::ErrnoToStatus(error, absl::StrCat("cannot open ", path));
  }
  return IsSameContent(item.state, opened) ? absl::OkStatus() : stamp_->Changed();
}

absl::StatusOr<size_t> ArchiveReader::ReadFromFile(char* out, size_t size) {
  const ssize_t count = TEMP_FAILURE_RETRY(read(file_, out, std::min<uint64_t>(size, left_)));
  if (count == 0) return stamp_->Changed();
  if (count < 0) {
    const int error = errno;
    return absl::ErrnoToStatus(
        error, absl::StrCat("cannot read ", stamp_->path(), "/", items_[next_ - 1].name));
  }
  left_ -= static_cast<uint64_t>(count);
  return static_cast<size_t>(count);
}

// --- ArchiveWriter ---

ArchiveWriter::~ArchiveWriter() {
  if (file_ >= 0) close(file_);
}

absl::Status ArchiveWriter::Write(absl::string_view bytes) {
  absl::Status status;
  while (status.ok() && !bytes.empty()) {
    if (ended_) return absl::InvalidArgumentError("bytes follow the end of the directory");
    status = left_ > 0 ? TakeFileBytes(&bytes) : TakeHead(&bytes);
  }
  return status;
}

absl::Status ArchiveWriter::Finish() {
  return ended_ ? absl::OkStatus() : absl::DataLossError("the directory is incomplete");
}

absl::Status ArchiveWriter::TakeHead(absl::string_view* bytes) {
  const auto missing = [this] {
    const size_t name = head_.size() < kArchiveHeadBytes ? 0 : LoadLittle<uint16_t>(&head_[1]);
    return kArchiveHeadBytes + name - head_.size();
  };
  const absl::string_view taken = bytes->substr(0, missing());
  absl::StrAppend(&head_, taken);
  bytes->remove_prefix(taken.size());
  if (missing() > 0) return absl::OkStatus();
  const std::string head = std::exchange(head_, {});
  name_ = head.substr(kArchiveHeadBytes);
  return BeginRecord(head[0], LoadLittle<uint64_t>(&head[3]));
}

absl::Status ArchiveWriter::BeginRecord(char kind, uint64_t size) {
  if (absl::Status left = LeaveDirectories(name_); !left.ok()) return left;
  if (kind == kEndRecord && name_.empty() && size == 0) {
    ended_ = true;
    return absl::OkStatus();
  }
  if (kind != kFileRecord && (kind != kDirectoryRecord || size != 0)) {
    return absl::InvalidArgumentError("the content is no directory");
  }
  // Each record lies directly in a directory that this writer has created, and it creates no links.
  const size_t parent_bytes = open_.empty() ? 0 : open_.back().size();
  if (!IsPlainName(absl::string_view(name_).substr(parent_bytes)) ||
      open_.size() >= kArchiveDepthMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the name \"", absl::CEscape(name_.substr(0, 100)), "\" is not allowed"));
  }
  if (kind == kDirectoryRecord) {
    open_.push_back(absl::StrCat(name_, "/"));
    return mkdirat(directory_, name_.c_str(), 0700) == 0 ? absl::OkStatus() : Error("create");
  }
  constexpr int kFlags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
  file_ = TEMP_FAILURE_RETRY(openat(directory_, name_.c_str(), kFlags, 0600));
  if (file_ < 0) return Error("create");
  left_ = size;
  return left_ == 0 ? EndFile() : absl::OkStatus();
}

absl::Status ArchiveWriter::TakeFileBytes(absl::string_view* bytes) {
  const absl::string_view taken = bytes->substr(0, std::min<uint64_t>(left_, bytes->size()));
  if (!WriteAhead(file_, taken)) return Error("write");
  bytes->remove_prefix(taken.size());
  left_ -= taken.size();
  return left_ == 0 ? EndFile() : absl::OkStatus();
}

absl::Status ArchiveWriter::EndFile() {
  if (TEMP_FAILURE_RETRY(fsync(file_)) != 0) return Error("fsync");
  close(std::exchange(file_, -1));
  return absl::OkStatus();
}

absl::Status ArchiveWriter::LeaveDirectories(absl::string_view name) {
  for (; !open_.empty() && !absl::StartsWith(name, open_.back()); open_.pop_back()) {
    if (!SyncDirectory(directory_, open_.back())) return Error("fsync the directory before");
  }
  return absl::OkStatus();
}

absl::Status ArchiveWriter::Error(absl::string_view action) const {
  const int error = errno;
  return absl::ErrnoToStatus(
      error, absl::StrCat("cannot ", action, " \"", absl::CEscape(name_.substr(0, 100)),
                          "\" in a new directory"));
}

}  // namespace hawser
