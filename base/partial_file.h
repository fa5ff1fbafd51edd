#ifndef HAWSER_BASE_PARTIAL_FILE_H_
#define HAWSER_BASE_PARTIAL_FILE_H_

// A file that appears under its path only when it is complete.

#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace hawser {

// Writes a file with a unique name that begins with the final path and ".partial", and renames it.
//
// The writer holds a lock (flock) on its file. A file without a lock therefore belongs to a writer
// that has died. The next writer removes such files. If several writers use the same path at the
// same time, the path has the complete content of the last one that was published.
//
// Not thread-safe. All methods can block.
class PartialFile {
 public:
  PartialFile() = default;
  // Removes the file, unless it was published.
  ~PartialFile() { Close(); }
  PartialFile(const PartialFile&) = delete;
  PartialFile& operator=(const PartialFile&) = delete;

  // Removes the files that dead writers have left, and creates the file for `path`. Unfinished
  // files of all paths that begin with `path` are removed. REQUIRES: !is_open().
  absl::Status Create(const std::string& path);
  bool is_open() const { return fd_ >= 0; }

  // The following two functions need a file that is open. After an error, the file is closed and
  // removed, unless it has already replaced another one.
  absl::Status Write(absl::string_view bytes);
  // Synchronizes the file with the disk, moves it to its path, and closes it. An existing file is
  // replaced.
  absl::Status Publish();

 private:
  absl::Status Lock();
  void Close();
  // Closes the file and returns an error with the reason in `errno`.
  absl::Status Fail(absl::string_view action);

  std::string path_;
  std::string partial_path_;  // Empty if there is nothing to remove.
  int fd_ = -1;
};

}  // namespace hawser

#endif  // HAWSER_BASE_PARTIAL_FILE_H_
