#ifndef HAWSER_ADAPTERS_LIBRAFT_MATCHED_LOG_H_
#define HAWSER_ADAPTERS_LIBRAFT_MATCHED_LOG_H_

// Keeps a follower from confirming entries that its leader has not sent. Does no I/O.

#include <algorithm>

#include "adapters/libraft/libraft.h"

namespace hawser::libraft {

// Tracks up to which index the log of a follower is known to equal the log of its leader.
//
// A follower of libraft 0.15 confirms its last stored entry, even if that is of an earlier leader.
// The new leader then counts its own entry with that index as replicated, and can commit it without
// a majority. libraft 0.22 tracks the index itself.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class MatchedLog {
 public:
  // Must be called before libraft receives `append`. Assumes that libraft accepts it: a rejection
  // reaches Limit before any other result.
  void OnAppend(const raft_append_entries& append) {
    if (append.term > term_) {
      term_ = append.term;
      index_ = 0;
    }
    index_before_ = index_;
    if (append.term == term_) index_ = std::max(index_, append.prev_log_index + append.n_entries);
  }

  // Must be true while libraft receives a snapshot, to which it responds with the right index.
  void set_receives_snapshot(bool value) { receives_snapshot_ = value; }
  // Must be true while libraft receives a MsgHeartbeat, whose response confirms no entry. A leader
  // that probes would continue at the confirmed index, with a snapshot if it has compacted that.
  void set_receives_heartbeat(bool value) { receives_heartbeat_ = value; }

  // Corrects a result that `follower` sends. Its snapshot is committed, so every leader has that.
  void Limit(const raft& follower, raft_append_entries_result* result) {
#ifndef HAWSER_LIBRAFT_0_22
    if (receives_snapshot_) return;
    if (result->rejected != 0) {
      index_ = index_before_;
      return;
    }
    const raft_index matched = result->term == term_ ? index_ : 0;
    const raft_index limit = receives_heartbeat_ ? 0 : std::max(matched, SnapshotIndexOf(follower));
    result->last_log_index = std::min(result->last_log_index, limit);
#endif
  }

 private:
  raft_term term_ = 0;
  raft_index index_ = 0;
  raft_index index_before_ = 0;  // The value of `index_` before the last append.
  bool receives_snapshot_ = false;
  bool receives_heartbeat_ = false;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_MATCHED_LOG_H_
