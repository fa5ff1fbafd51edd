#ifndef HAWSER_TRANSPORT_STREAM_COMMIT_WATCH_H_
#define HAWSER_TRANSPORT_STREAM_COMMIT_WATCH_H_

// CommitWatch finds out whether the groups that this node leads are committing entries.

#include <cstdint>

#include "base/clock.h"
#include "transport/types.h"

namespace hawser {

// Follows the commit index in the appends to all peers, for one group at a time.
//
// A snapshot or a catch-up yields only to commits that happen without it. If there are none, the
// node is idle, or its commits wait for that very follower.
// Each node has one instance. Performs no I/O and reads no clock. Loop thread only.
class CommitWatch {
 public:
  // Returns true if a commit index has grown recently.
  bool SeesCommits(int64_t now_ns) const { return now_ns < grown_ns_ + kValidNs; }

  // Returns true if OnAppend must be called for an append that is sent.
  bool Wants(GroupId group, bool has_entries, int64_t now_ns) const {
    if (now_ns < grown_ns_ + kRestNs) return false;
    return group == group_ || (has_entries && now_ns >= chosen_ns_ + kPatienceNs);
  }
  // Records the commit index of an append, and the index of its last entry.
  // REQUIRES: Wants has returned true for the append.
  void OnAppend(GroupId group, uint64_t commit, uint64_t last_index, int64_t now_ns) {
    if (group != group_) {
      if (last_index <= commit) return;  // A catch-up is no sign of writes.
      group_ = group;
      commit_ = commit;
      chosen_ns_ = now_ns;
    } else if (commit > commit_) {
      commit_ = commit;
      chosen_ns_ = grown_ns_ = now_ns;
    }
  }

 private:
  static constexpr int64_t kValidNs = 500 * kMs;
  // Appends are ignored for this time after a commit, which saves CPU time.
  static constexpr int64_t kRestNs = 100 * kMs;
  // Another group can replace the watched one after this time without a commit.
  static constexpr int64_t kPatienceNs = 200 * kMs;

  GroupId group_ = 0;
  uint64_t commit_ = 0;  // The highest commit index of `group_`.
  int64_t chosen_ns_ = -kPatienceNs;
  int64_t grown_ns_ = -kValidNs;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_COMMIT_WATCH_H_
