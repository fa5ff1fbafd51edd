#include "base/directory_stamp.h"

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "base/file_times.h"

namespace hawser {
namespace {

// Hashes the names and what IsSameContent compares. The order of the entries does not matter.
uint64_t HashOfEntries(const std::vector<DirectoryEntry>& entries) {
  uint64_t sum = 0;
  for (const auto& [name, state] : entries) {
    sum += absl::HashOf(name, state.st_dev, state.st_ino, state.st_size, state.st_mtim.tv_sec,
                        state.st_mtim.tv_nsec);
  }
  return sum;
}

uint64_t BytesOfFiles(const std::vector<DirectoryEntry>& entries) {
  uint64_t bytes = 0;
  for (const DirectoryEntry& entry : entries) {
    if (S_ISREG(entry.state.st_mode)) bytes += static_cast<uint64_t>(entry.state.st_size);
  }
  return bytes;
}

// A hard link changes only a file's st_ctim, and a restored file can have any st_mtim.
bool IsChangedAfter(absl::Time time, const struct stat& state) {
  return absl::TimeFromTimespec(state.st_ctim) > time &&
         (S_ISDIR(state.st_mode) || absl::TimeFromTimespec(state.st_mtim) > time);
}

}  // namespace

DirectoryStamp::DirectoryStamp(std::string path) : path_(std::move(path)) {
  if (stat(path_.c_str(), &root_) != 0) root_ = {};
  const absl::StatusOr<Entries> entries = Walk(kEntriesAtOnce + 1);
  if (!entries.ok()) {
    hash_ = entries.status();
    return;
  }
  hash_ = HashOfEntries(*entries);
  is_large_ = entries->size() > kEntriesAtOnce;
  if (!is_large_) file_bytes_ = BytesOfFiles(*entries);
  // The names show each change of a small tree's directories.
  const auto is_just_written = [](const DirectoryEntry& entry) {
    return S_ISREG(entry.state.st_mode) && IsJustWritten(entry.state);
  };
  if (is_large_ || absl::c_any_of(*entries, is_just_written)) time_ = SeparateFileTimes();
}

void DirectoryStamp::Complete() {
  if (is_large_) absl::call_once(completed_, [this] { hash_ = HashOfLargeTree(); });
}

absl::StatusOr<uint64_t> DirectoryStamp::HashOfLargeTree() const {
  const absl::StatusOr<Entries> entries = Walk(SIZE_MAX);
  if (!entries.ok()) return entries.status();
  for (const DirectoryEntry& entry : *entries) {
    if (IsChangedAfter(time_, entry.state)) return Changed();
  }
  return HashOfEntries(*entries);
}

absl::StatusOr<std::vector<DirectoryEntry>> DirectoryStamp::List() {
  Complete();
  if (!hash_.ok()) return hash_.status();
  absl::StatusOr<Entries> entries = Walk(SIZE_MAX);
  if (!entries.ok()) return entries;
  struct stat root = {};
  const bool is_same = stat(path_.c_str(), &root) == 0 && IsSameContent(root_, root) &&
                       HashOfEntries(*entries) == *hash_;
  if (!is_same) return Changed();
  return entries;
}

absl::Status DirectoryStamp::Changed() const {
  return absl::DataLossError(absl::StrCat(
      path_, " was changed while it was sent; write each snapshot to a directory of its own"));
}

absl::StatusOr<DirectoryStamp::Entries> DirectoryStamp::Walk(size_t entries_max) const {
  namespace fs = std::filesystem;
  const size_t root_bytes = (fs::path(path_) / "").native().size();
  Entries entries;
  std::error_code error;
  const fs::recursive_directory_iterator end;
  for (fs::recursive_directory_iterator each(path_, error);
       !error && each != end && entries.size() < entries_max; each.increment(error)) {
    const std::string& path = each->path().native();
    DirectoryEntry& entry = entries.emplace_back();
    entry.name = path.substr(root_bytes);
    if (lstat(path.c_str(), &entry.state) != 0) {
      const int number = errno;
      return absl::ErrnoToStatus(number, absl::StrCat("cannot stat ", path));
    }
    if (!S_ISREG(entry.state.st_mode) && !S_ISDIR(entry.state.st_mode)) {
      return absl::InvalidArgumentError(
          absl::StrCat(path, " is neither a regular file nor a directory"));
    }
  }
  if (error) return absl::ErrnoToStatus(error.value(), absl::StrCat("cannot list ", path_));
  return entries;
}

}  // namespace hawser
