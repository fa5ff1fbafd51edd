#ifndef HAWSER_ADAPTERS_LIBRAFT_LARGE_APPENDS_H_
#define HAWSER_ADAPTERS_LIBRAFT_LARGE_APPENDS_H_

// Keeps a leader from sending a large append twice. Does no I/O.

#include "absl/container/flat_hash_map.h"
#include "adapters/libraft/libraft.h"
#include "transport/types.h"

namespace hawser::libraft {

// Remembers the last large append to each server, until that server rejects it.
//
// libraft repeats a probe with each heartbeat until the follower has stored it, and a large one
// takes many heartbeats to store. An empty append behind the first copy replaces the repetitions.
// The follower rejects that append if the first copy was lost or dropped.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class LargeAppends {
 public:
  // Records that the first `count` entries of `append` were sent to `node`.
  void OnSent(NodeId node, const raft_append_entries& append, unsigned count) {
    sent_[node] = {append.term, append.prev_log_index, append.prev_log_index + count,
                   append.entries[count - 1].term};
  }

  // Records that `node` has rejected an append that follows the entry `index`.
  void OnRejection(NodeId node, raft_index index) {
    const auto found = sent_.find(node);
    if (found == sent_.end()) return;
    const Sent& sent = found->second;
    if (sent.prev_index <= index && index <= sent.last_index) sent_.erase(found);
  }

  // Returns true if `append` begins before the end of the last large append to `node`. Then makes
  // `append` the empty append that follows that end.
  bool ReplaceRepetition(NodeId node, raft_append_entries* append) const {
    const auto found = sent_.find(node);
    if (found == sent_.end()) return false;
    const Sent& sent = found->second;
    if (append->term != sent.leader_term || append->prev_log_index >= sent.last_index) return false;
    append->prev_log_index = sent.last_index;
    append->prev_log_term = sent.last_term;
    append->entries = nullptr;
    append->n_entries = 0;
    return true;
  }

 private:
  struct Sent {
    raft_term leader_term;
    raft_index prev_index;  // The entry before the append.
    raft_index last_index;
    raft_term last_term;
  };

  absl::flat_hash_map<NodeId, Sent> sent_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_LARGE_APPENDS_H_
