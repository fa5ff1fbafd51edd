#ifndef HAWSER_ADAPTERS_LIBRAFT_DISK_BACKLOG_H_
#define HAWSER_ADAPTERS_LIBRAFT_DISK_BACKLOG_H_

// Counts the memory of the entries that wait for the disk. Does no I/O.

#include <cstdint>

#include "adapters/libraft/libraft.h"

namespace hawser::libraft {

// Decides whether a follower has room for further entries. A leader of libraft 0.15 sends entries
// whether or not the follower stores them, and the follower keeps all of them in memory.
//
// Each RaftNetwork owns one. Must be used on the thread that runs the libuv loop.
class DiskBacklog {
 public:
  // Returns about the memory that libraft needs for a write of `count` entries.
  static uint64_t BytesOf(const raft_entry* entries, unsigned count) {
    uint64_t bytes = count * kBytesPerEntry;
    for (unsigned i = 0; i < count; ++i) bytes += entries[i].buf.len;
    return bytes;
  }

  void set_bytes_max(uint64_t bytes) { bytes_max_ = bytes; }
  // Record that a write has begun or ended.
  void Add(uint64_t bytes) { bytes_ += bytes; }
  void Subtract(uint64_t bytes) { bytes_ -= bytes; }
  // Returns true if no entries may be added. Otherwise, an append of any size may.
  bool full() const { return bytes_ > bytes_max_; }

 private:
  static constexpr uint64_t kBytesPerEntry = 256;

  uint64_t bytes_ = 0;
  uint64_t bytes_max_ = 0;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_DISK_BACKLOG_H_
