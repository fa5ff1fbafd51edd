#ifndef HAWSER_BASE_DIRECTORY_STAMP_H_
#define HAWSER_BASE_DIRECTORY_STAMP_H_

// Notices each change of the files and directories below a directory.

#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/call_once.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace hawser {

struct DirectoryEntry {
  std::string name;  // Relative to the listed directory.
  struct stat state;
};

// Remembers a tree as it is when the constructor runs, in a few bytes and without a descriptor. A
// hard link that is added or removed elsewhere is no change.
//
// The constructor looks at no more than kEntriesAtOnce entries. Of a larger tree, it notes the
// time, and Complete refuses the entries that are later.
//
// Each ArchiveReader has one instance. Thread-safe. All methods that return no field can block.
class DirectoryStamp {
 public:
  static constexpr size_t kEntriesAtOnce = 128;

  explicit DirectoryStamp(std::string path);

  const std::string& path() const { return path_; }
  bool is_large() const { return is_large_; }
  // Returns the size of all files, unless the tree is large.
  std::optional<uint64_t> file_bytes() const { return file_bytes_; }

  // Looks at all entries of a large tree, unless that has happened. Call it soon: until then, a
  // write goes unnoticed if its program puts an earlier time on the file.
  void Complete();

  // Returns all entries in no particular order. Fails if the tree has changed, or has anything but
  // regular files and directories.
  absl::StatusOr<std::vector<DirectoryEntry>> List();

  // Returns the error for a tree that has changed.
  absl::Status Changed() const;

 private:
  using Entries = std::vector<DirectoryEntry>;

  // Stops after `entries_max` entries.
  absl::StatusOr<Entries> Walk(size_t entries_max) const;
  absl::StatusOr<uint64_t> HashOfLargeTree() const;

  const std::string path_;
  struct stat root_ = {};
  bool is_large_ = false;
  std::optional<uint64_t> file_bytes_;
  absl::Time time_;  // Is set if the tree is large.
  absl::once_flag completed_;
  absl::StatusOr<uint64_t> hash_;  // Of the names, inodes, sizes and times of all entries.
};

}  // namespace hawser

#endif  // HAWSER_BASE_DIRECTORY_STAMP_H_
