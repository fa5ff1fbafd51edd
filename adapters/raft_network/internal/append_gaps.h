#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_APPEND_GAPS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_APPEND_GAPS_H_

// Handles a full queue without making the Raft repeat what is still queued.
//
// After a report that a follower is unreachable, the Raft repeats all appends that are still in the
// queue, and these copies fill it again. So the Raft gets no report of a full queue. It goes back
// when the follower rejects an append behind the gap, and the earlier appends have left the queue
// by then. etcd-raft sends such an append at the latest after the next response to a heartbeat.

#include <algorithm>
#include <cstdint>
#include <map>

#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// Removes the entries of `append` after the first `count`.
inline void KeepEntries(size_t count, MessageView* append) {
  append->entries = append->entries.first(count);
  // etcd-raft commits only up to the end of an append, but a port might trust the commit index.
  const uint64_t last = count == 0 ? append->index : append->entries.back().index;
  append->commit = std::min(append->commit, last);
}

// Knows the first append that the queue to each follower has refused, until the Raft goes back.
//
// Each RaftNetwork owns one. Must be used on the Raft's thread.
class AppendGaps {
 public:
  // Returns true if the follower will reject `append`, whose entries therefore need not travel.
  // Any other append closes the gap.
  bool IsBehindGap(const MessageView& append) {
    const auto gap = gaps_.find(append.to);
    if (gap == gaps_.end()) return false;
    if (append.term == gap->second.term && append.index > gap->second.index) return true;
    gaps_.erase(gap);
    return false;
  }

  // Takes the result of each append, in the order in which the appends were sent.
  void OnSent(const MessageView& append, bool queue_was_full) {
    if (!IsBehindGap(append) && queue_was_full) gaps_[append.to] = {append.term, append.index};
  }

  // Closes the gap if the follower has the entries from elsewhere, such as a snapshot, because the
  // Raft then never goes back. A rejection closes nothing: the next Ready can still have appends
  // that the Raft has made before it.
  void OnReceived(const MessageView& message) {
    if (message.type != MessageType::kAppResp || message.reject) return;
    const auto gap = gaps_.find(message.from);
    if (gap == gaps_.end()) return;
    if (message.term >= gap->second.term && message.index > gap->second.index) gaps_.erase(gap);
  }

 private:
  struct Gap {
    uint64_t term;
    uint64_t index;  // Of the entry before the first refused one.
  };

  std::map<NodeId, Gap> gaps_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_APPEND_GAPS_H_
