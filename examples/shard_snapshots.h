#ifndef HAWSER_EXAMPLES_SHARD_SNAPSHOTS_H_
#define HAWSER_EXAMPLES_SHARD_SNAPSHOTS_H_

// Takes, sends and installs the snapshots of a replica, in an order that survives a crash at any
// point. docs/rocksdb.md is the guide.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "durable_files.h"
#include "shard_state.h"

namespace example {

// Creates the network's snapshot_directory, and removes the snapshots that an earlier process has
// received but not installed. Call it before the network starts.
inline void PrepareIncoming(const fs::path& snapshot_directory) {
  CreateAndSync(snapshot_directory);
  for (const fs::path& path : fs::directory_iterator(snapshot_directory)) {
    std::error_code ignored;  // What stays only takes space until the next start.
    if (path.filename().string().rfind("hawser-snapshot-", 0) == 0) fs::remove_all(path, ignored);
  }
}

// The snapshots of one replica. Each is a directory whose name is its index, and which never
// changes. The Raft's log decides which one is current: its files are on the disk before the log
// names it, and stay until the log names a later one. Only the thread of the Raft uses the object.
class ShardSnapshots {
 public:
  // Must store the snapshot's metadata in the Raft's log, in one atomic write with a HardState
  // whose commit index is not lower, and sync the log.
  using SaveInLog = std::function<void()>;

  // Recovers from a crash. `index` is that of the snapshot in the Raft's log, or 0 without one.
  ShardSnapshots(fs::path directory, ShardState* state, uint64_t index)
      : directory_(std::move(directory)), state_(state) {
    CreateAndSync(directory_);
    for (const fs::path& path : fs::directory_iterator(directory_)) {
      if (path != PathOf(index)) fs::remove_all(path);
    }
    if (state_->applied_index() < index) state_->Import(PathOf(index));
    if (index != 0) SetCurrent(index);
  }

  // Takes a snapshot at `index`, which is the last entry that the Raft has applied. Returns false
  // if that snapshot exists, or if the state is ahead because the Raft is replaying its log.
  bool Take(uint64_t index, const SaveInLog& save_in_log) {
    if (index <= current_ || index != state_->applied_index()) return false;
    state_->Export(PathOf(index));
    SyncWithFiles(PathOf(index));
    save_in_log();
    SetCurrent(index);
    return true;
  }

  // Installs the snapshot of a Ready. `received` is the path that step_snapshot has got.
  void Install(uint64_t index, const fs::path& received, const SaveInLog& save_in_log) {
    RenameAndSync(received, PathOf(index));
    save_in_log();
    state_->Import(PathOf(index));
    SetCurrent(index);
  }

  // Returns the path of a snapshot, or null if it was deleted. The files stay as long as a copy of
  // the result exists, so pass it as SnapshotFiles::owner.
  std::shared_ptr<const fs::path> Find(uint64_t index) const {
    const auto found = paths_.find(index);
    return found == paths_.end() ? nullptr : found->second;
  }

  // Deletes the old snapshots that no transfer reads. Call it at each tick.
  void DeleteUnused() {
    for (auto each = paths_.begin(); each != paths_.end();) {
      const auto& [index, path] = *each;
      if (index == current_ || path.use_count() > 1) {
        ++each;
      } else {
        fs::remove_all(*path);
        each = paths_.erase(each);
      }
    }
  }

 private:
  fs::path PathOf(uint64_t index) const { return directory_ / std::to_string(index); }

  void SetCurrent(uint64_t index) {
    current_ = index;
    paths_[index] = std::make_shared<const fs::path>(PathOf(index));
  }

  const fs::path directory_;
  ShardState* const state_;
  uint64_t current_ = 0;
  std::map<uint64_t, std::shared_ptr<const fs::path>> paths_;
};

}  // namespace example

#endif  // HAWSER_EXAMPLES_SHARD_SNAPSHOTS_H_
