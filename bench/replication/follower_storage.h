#ifndef HAWSER_BENCH_REPLICATION_FOLLOWER_STORAGE_H_
#define HAWSER_BENCH_REPLICATION_FOLLOWER_STORAGE_H_

// Stores the entries of a follower, so that a measurement includes the cost.

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// A FollowerStorage copies entries to memory, writes them to a file, or does nothing. The file has
// 64 MiB, is overwritten from the beginning when it is full, and has no name. It is in the
// directory for temporary files ($TMPDIR or /tmp).
//
// There is one per ReplicaFollower. It owns the file.
//
// Threads: not thread-safe, except that one other thread may call Sync().
class FollowerStorage {
 public:
  explicit FollowerStorage(Storage storage);
  ~FollowerStorage();
  FollowerStorage(const FollowerStorage&) = delete;
  FollowerStorage& operator=(const FollowerStorage&) = delete;

  // Copies data of a message. Does nothing with NOT_STORED.
  void Add(absl::string_view data);
  // Writes the data of a message to the file.
  void EndMessage();
  // Synchronizes the file with the disk. Returns the error, or an empty string.
  std::string Sync() const;

  // Returns the first error, or an empty string.
  const std::string& error() const { return error_; }

 private:
  void Fail(const char* what);

  const Storage storage_;
  std::unique_ptr<char[]> buffer_;
  size_t buffered_bytes_ = 0;
  int fd_ = -1;
  off_t file_bytes_ = 0;
  std::string error_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_FOLLOWER_STORAGE_H_
