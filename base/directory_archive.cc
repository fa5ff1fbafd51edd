#include "base/directory_archive.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/algorithm/container.h"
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

// Directories, and files below this size, are small entries: fsync takes longer than writing them.
constexpr uint64_t kSmallEntryBytes = 1 << 20;
// An archive with more small entries synchronizes them in batches.
constexpr size_t kFewEntriesMax = 64;
// A batch shows no progress while it is synchronized, so even a slow disk must need only seconds.
constexpr size_t kBatchEntriesMax = 8192;
constexpr uint64_t kBatchBytesMax = 64 << 20;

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

// Orders names by their components, so that the entries of a directory follow it directly.
bool IsEarlierEntry(const DirectoryEntry& a, const DirectoryEntry& b) {
  const auto rank = [](char c) { return c == '/' ? 0 : static_cast<unsigned char>(c); };
  return absl::c_lexicographical_compare(a.name, b.name,
                                         [&](char x, char y) { return rank(x) < rank(y); });
}

// Returns the number of small entries at the beginning of `records`, up to kFewEntriesMax.
size_t LeadingSmallEntries(absl::string_view records) {
  size_t count = 0;
  for (; count < kFewEntriesMax && records.size() >= kArchiveHeadBytes; ++count) {
    const auto size = LoadLittle<uint64_t>(&records[3]);
    if (records[0] == kEndRecord || size >= kSmallEntryBytes) break;
    const size_t bytes = kArchiveHeadBytes + LoadLittle<uint16_t>(&records[1]) + size;
    records = absl::ClippedSubstr(records, bytes);
  }
  return count;
}

// Returns true if syncfs stores all files in the file system of `fd`, and reports each failure
// since `fd` was opened. Linux reports failures from 5.8 on. With FUSE, network file systems and
// overlays, syncfs can succeed without reaching the storage, or without its errors.
bool IsSyncfsReliable(int fd) {
  constexpr uint32_t kTypes[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, TMPFS_MAGIC};
  utsname kernel = {};
  struct statfs file_system = {};
  return uname(&kernel) == 0 && strverscmp(kernel.release, "5.8") >= 0 &&
         fstatfs(fd, &file_system) == 0 &&
         absl::c_linear_search(kTypes, static_cast<uint32_t>(file_system.f_type));
}

// Returns false and sets errno after an error.
bool WriteAllBytes(int fd, absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = TEMP_FAILURE_RETRY(write(fd, bytes.data(), bytes.size()));
    if (count < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(count));
  }
  return true;
}

}  // namespace

bool WriteAhead(int fd, absl::string_view bytes) {
  if (!WriteAllBytes(fd, bytes)) return false;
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
  absl::c_sort(items_, IsEarlierEntry);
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
  if (!ended_) return absl::DataLossError("the directory is incomplete");
  return batch_entries_ > 0 ? SyncBatch() : absl::OkStatus();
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
  const auto size = LoadLittle<uint64_t>(&head[3]);
  if (mode_ == SyncMode::kFewEntries && head[0] != kEndRecord && size < kSmallEntryBytes) {
    CountSmallEntry(absl::ClippedSubstr(*bytes, size));
  }
  return BeginRecord(head[0], size);
}

void ArchiveWriter::CountSmallEntry(absl::string_view next_records) {
  ++small_entries_;
  // Looking ahead saves the calls of fsync for the first entries.
  if (small_entries_ + LeadingSmallEntries(next_records) <= kFewEntriesMax) return;
  mode_ = IsSyncfsReliable(directory_) ? SyncMode::kBatches : SyncMode::kNoSyncfs;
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
  if (!IsPlainName(absl::string_view(name_).substr(parent_bytes))) {
    return absl::InvalidArgumentError(
        absl::StrCat("the name \"", absl::CEscape(name_.substr(0, 100)), "\" is not allowed"));
  }
  if (open_.size() >= kArchiveDepthMax) {
    return absl::InvalidArgumentError(absl::StrCat("the directory exceeds the depth limit of ",
                                                   kArchiveDepthMax, " levels at \"",
                                                   absl::CEscape(name_.substr(0, 100)), "\""));
  }
  ++*steps_;
  if (kind == kDirectoryRecord) {
    open_.push_back(absl::StrCat(name_, "/"));
    return mkdirat(directory_, name_.c_str(), 0700) == 0 ? absl::OkStatus() : Error("create");
  }
  constexpr int kFlags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
  file_ = TEMP_FAILURE_RETRY(openat(directory_, name_.c_str(), kFlags, 0600));
  if (file_ < 0) return Error("create");
  file_bytes_ = size;
  left_ = size;
  return left_ == 0 ? EndFile() : absl::OkStatus();
}

absl::Status ArchiveWriter::TakeFileBytes(absl::string_view* bytes) {
  const absl::string_view taken = bytes->substr(0, std::min<uint64_t>(left_, bytes->size()));
  const bool written = IsFileBatched() ? WriteAllBytes(file_, taken) : WriteAhead(file_, taken);
  if (!written) return Error("write");
  bytes->remove_prefix(taken.size());
  left_ -= taken.size();
  return left_ == 0 ? EndFile() : absl::OkStatus();
}

absl::Status ArchiveWriter::EndFile() {
  if (IsFileBatched()) {
    if (close(std::exchange(file_, -1)) != 0) return Error("close");
    return AddToBatch(file_bytes_);
  }
  if (TEMP_FAILURE_RETRY(fsync(file_)) != 0) return Error("fsync");
  ++*steps_;
  close(std::exchange(file_, -1));
  return absl::OkStatus();
}

absl::Status ArchiveWriter::LeaveDirectories(absl::string_view name) {
  for (; !open_.empty() && !absl::StartsWith(name, open_.back()); open_.pop_back()) {
    if (mode_ == SyncMode::kBatches) {
      if (absl::Status added = AddToBatch(0); !added.ok()) return added;
    } else {
      if (!SyncDirectory(directory_, open_.back())) return Error("fsync the directory before");
      ++*steps_;
    }
  }
  return absl::OkStatus();
}

absl::Status ArchiveWriter::AddToBatch(uint64_t file_bytes) {
  ++batch_entries_;
  batch_bytes_ += file_bytes;
  const bool is_full = batch_entries_ >= kBatchEntriesMax || batch_bytes_ >= kBatchBytesMax;
  return is_full ? SyncBatch() : absl::OkStatus();
}

absl::Status ArchiveWriter::SyncBatch() {
  // `directory_` was opened before any entry existed, so syncfs reports the errors of all of them,
  // even if another writer has seen these errors first.
  if (syncfs(directory_) != 0) {
    return absl::ErrnoToStatus(errno, "cannot sync the file system of a new directory");
  }
  batch_entries_ = 0;
  batch_bytes_ = 0;
  ++*steps_;
  return absl::OkStatus();
}

bool ArchiveWriter::IsFileBatched() const {
  return mode_ == SyncMode::kBatches && file_bytes_ < kSmallEntryBytes;
}

absl::Status ArchiveWriter::Error(absl::string_view action) const {
  const int error = errno;
  return absl::ErrnoToStatus(
      error, absl::StrCat("cannot ", action, " \"", absl::CEscape(name_.substr(0, 100)),
                          "\" in a new directory"));
}

}  // namespace hawser
