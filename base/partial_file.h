#ifndef HAWSER_BASE_PARTIAL_FILE_H_
#define HAWSER_BASE_PARTIAL_FILE_H_

// A new file or directory that gets its final name only when it is complete.

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/directory_archive.h"

namespace hawser {

// Writes a file whose name is "hawser-snapshot-", 128 random bits and a suffix, and then renames it
// to drop the suffix.
//
// The writer holds a lock (flock) on its file. A file with the suffix and without a lock therefore
// belongs to a writer that has died. The next writer in the directory removes such files.
//
// Not thread-safe, except for steps_done. All other methods can block.
class PartialFile {
 public:
  enum class Kind {
    kFile,
    kDirectory,  // Write takes the bytes of an ArchiveReader.
  };

  explicit PartialFile(Kind kind = Kind::kFile) : kind_(kind) {}
  // Removes the file, unless it was published.
  ~PartialFile() { Close(); }
  PartialFile(const PartialFile&) = delete;
  PartialFile& operator=(const PartialFile&) = delete;

  // Removes the files that dead writers have left in `directory`, and creates a file there.
  // REQUIRES: !is_open().
  absl::Status Create(const std::string& directory);
  bool is_open() const { return fd_ >= 0; }

  // The following two functions need a file that is open. After an error, the file is closed and
  // removed.
  absl::Status Write(absl::string_view bytes);
  // Synchronizes the file and its final name with the disk, closes it, and returns its path.
  absl::StatusOr<std::string> Publish();

  // Returns a number that rises with each entry of a directory that is created, and with each
  // synchronization.
  uint64_t steps_done() const { return steps_.load(); }

 private:
  // Creates and opens `path_`. Returns -1 after an error.
  int Open() const;
  absl::Status Lock();
  void Close();
  // Closes the file and returns an error with the reason in `errno`.
  absl::Status Fail(absl::string_view action);

  const Kind kind_;
  std::string directory_;
  std::string path_;  // Where the file is now. Empty if there is nothing to remove.
  int fd_ = -1;
  std::atomic<uint64_t> steps_ = 0;
  std::optional<ArchiveWriter> archive_;  // Exists while a directory is open.
};

}  // namespace hawser

#endif  // HAWSER_BASE_PARTIAL_FILE_H_
