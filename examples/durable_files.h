#ifndef HAWSER_EXAMPLES_DURABLE_FILES_H_
#define HAWSER_EXAMPLES_DURABLE_FILES_H_

// Changes of files that outlast a power loss. An error ends the process.

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>

namespace example {

namespace fs = std::filesystem;

// Writes the bytes of a file, or the names in a directory, to the disk.
inline void Sync(const fs::path& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0 || fsync(fd) != 0) {
    std::perror(path.c_str());
    std::abort();
  }
  close(fd);
}

// Writes a directory, its files and its name to the disk.
inline void SyncWithFiles(const fs::path& directory) {
  for (const fs::path& file : fs::directory_iterator(directory)) Sync(file);
  Sync(directory);
  Sync(directory / "..");
}

// Creates a directory unless it exists. Its parent must exist.
inline void CreateAndSync(const fs::path& directory) {
  fs::create_directory(directory);
  Sync(directory / "..");
}

// Renames a directory within its file system.
inline void RenameAndSync(const fs::path& from, const fs::path& to) {
  fs::rename(from, to);
  Sync(to / "..");
}

}  // namespace example

#endif  // HAWSER_EXAMPLES_DURABLE_FILES_H_
