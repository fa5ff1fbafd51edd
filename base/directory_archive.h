#ifndef HAWSER_BASE_DIRECTORY_ARCHIVE_H_
#define HAWSER_BASE_DIRECTORY_ARCHIVE_H_

// Turns a directory into bytes, and back. docs/reference/wire_format.md has the format.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/directory_stamp.h"

namespace hawser {

// Reads the files and directories below a directory. Equal trees give equal bytes.
//
// Not thread-safe. Read and the destructor can block.
class ArchiveReader {
 public:
  explicit ArchiveReader(std::shared_ptr<DirectoryStamp> stamp) : stamp_(std::move(stamp)) {}
  ~ArchiveReader();
  ArchiveReader(const ArchiveReader&) = delete;
  ArchiveReader& operator=(const ArchiveReader&) = delete;

  // Fills `out` except at the end, and returns the number of bytes. Fails if the tree has anything
  // but regular files and directories, has been opened as a database, or differs from its stamp
  // before the end.
  absl::StatusOr<size_t> Read(char* out, size_t size);
  // Returns the size of the archive after the first Read.
  uint64_t total_bytes() const { return total_bytes_; }

 private:
  absl::Status Begin();
  // Prepares the next record, or the end.
  absl::Status Advance();
  absl::StatusOr<size_t> ReadFromFile(char* out, size_t size);

  const std::shared_ptr<DirectoryStamp> stamp_;
  std::vector<DirectoryEntry> items_;
  uint64_t total_bytes_ = 0;
  size_t next_ = 0;    // The position of the next record in `items_`. The end follows them.
  std::string head_;   // What is left of the head of the current record.
  int file_ = -1;      // The file of the last record that had one.
  uint64_t left_ = 0;  // What is left of that file.
};

// Creates the files and directories of an archive, which only the process's user can read. The
// archive can come from anybody: nothing is created outside of the directory, or replaced.
//
// Each file and directory is synchronized with fsync, unless the archive has many small entries.
// These are synchronized in batches with syncfs, if that is as safe as fsync. Archives with few
// small entries avoid syncfs, because it also waits for the data of all other writers.
//
// Not thread-safe. All methods can block. Must not be used after an error.
class ArchiveWriter {
 public:
  // `directory` is the descriptor of an empty directory, which must stay open during each call.
  // Nobody else may pass it to syncfs, which reports an error once for each open file. `*steps`
  // rises with each entry that is created, and with each synchronization.
  ArchiveWriter(int directory, std::atomic<uint64_t>* steps)
      : directory_(directory), steps_(steps) {}
  ~ArchiveWriter();
  ArchiveWriter(const ArchiveWriter&) = delete;
  ArchiveWriter& operator=(const ArchiveWriter&) = delete;

  absl::Status Write(absl::string_view bytes);
  // Fails unless the archive is complete. Everything below the directory is on the disk when the
  // caller has then passed the directory to fsync, which also flushes the disk's cache.
  absl::Status Finish();

 private:
  // How directories and small files are synchronized.
  enum class SyncMode {
    kFewEntries,  // With fsync, until there are many of them.
    kBatches,     // With syncfs.
    kNoSyncfs,    // With fsync, because syncfs could lose data or errors here.
  };

  // Takes the first of `bytes` for the head of a record, and begins the record if that is complete.
  absl::Status TakeHead(absl::string_view* bytes);
  // Counts a small entry, and leaves kFewEntries if there are many with those in `next_records`.
  void CountSmallEntry(absl::string_view next_records);
  absl::Status BeginRecord(char kind, uint64_t size);
  absl::Status TakeFileBytes(absl::string_view* bytes);
  absl::Status EndFile();
  // Synchronizes and leaves the open directories that do not contain `name`.
  absl::Status LeaveDirectories(absl::string_view name);
  // Adds a complete entry to the batch, and synchronizes the batch if it is full.
  absl::Status AddToBatch(uint64_t file_bytes);
  absl::Status SyncBatch();
  bool IsFileBatched() const;
  absl::Status Error(absl::string_view action) const;

  const int directory_;
  std::atomic<uint64_t>* const steps_;
  std::string head_;
  std::string name_;               // Of the current record.
  std::vector<std::string> open_;  // The directories above it, each with a final slash.
  int file_ = -1;
  uint64_t file_bytes_ = 0;  // The complete size of `file_`.
  uint64_t left_ = 0;        // What is missing of `file_`.
  bool ended_ = false;

  SyncMode mode_ = SyncMode::kFewEntries;
  size_t small_entries_ = 0;  // Counted only in kFewEntries.
  size_t batch_entries_ = 0;  // The entries that wait for syncfs.
  uint64_t batch_bytes_ = 0;  // The size of the files that wait for syncfs.
};

// Writes all of `bytes`, and makes the kernel begin to store them, so that fsync has little left to
// do. Returns false and sets errno after an error.
bool WriteAhead(int fd, absl::string_view bytes);
// Synchronizes the directory at `path`, which can be relative to the descriptor `base`. Returns
// false and sets errno after an error.
bool SyncDirectory(int base, const std::string& path);
// Removes a file, or a directory with all its content, as far as that is possible.
void RemoveTree(const std::string& path);

}  // namespace hawser

#endif  // HAWSER_BASE_DIRECTORY_ARCHIVE_H_
