#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_APPEND_GAPS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_APPEND_GAPS_H_

// Handles a full queue without making the Raft repeat what is still queued.
//
// After a report that a follower is unreachable, the Raft repeats all appends that are still in the
// queue, and these copies fill it again. So the Raft gets no report of a full queue. It goes back
// when the follower rejects an append behind the gap, and the earlier appends have left the queue
// by then. etcd-raft sends such an append at the latest after the next response to a heartbeat.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>

#include "adapters/raft_network/internal/further_wire.h"
#include "codec/message_view.h"
#include "transport/send_result.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

constexpr bool IsQueueFull(SendResult result) {
  return result == SendResult::kQueueBytes || result == SendResult::kQueueMessages;
}

// Removes the entries of `append` after the first `count`.
inline void KeepEntries(size_t count, MessageView* append) {
  append->entries = append->entries.first(count);
  if (HasCompanions(*append)) append->responses = append->responses.subspan(0, 1 + count);
  // etcd-raft commits only up to the end of an append, but a port might trust the commit index.
  const uint64_t last = count == 0 ? append->index : append->entries.back().index;
  append->commit = std::min(append->commit, last);
}

// Knows the first append that the queue to each follower has refused, until the Raft has gone back.
//
// Each RaftNetwork owns one. Must be used on the Raft's thread.
class AppendGaps {
 public:
  // Takes each append before it is sent, and returns true if its entries need not travel.
  bool IsUseless(const MessageView& append) {
    const auto found = gaps_.find(append.to);
    if (found == gaps_.end()) return false;
    Gap& gap = found->second;
    if (append.term == gap.term) {
      const bool is_open = gap.state == State::kOpen;
      if (is_open ? append.index > gap.index : append.index == gap.index) return true;
      if (append.index <= gap.index && !append.entries.empty()) {
        gap = {State::kProbing, append.term, append.index};
        return false;
      }
    }
    gaps_.erase(found);
    return false;
  }

  // Returns true if the Raft goes back with `append`, which IsUseless has seen: to a gap, or after
  // a rejection.
  bool IsProbe(const MessageView& append) const {
    if (rejecting_.count(append.to) != 0) return true;
    const auto found = gaps_.find(append.to);
    return found != gaps_.end() && found->second.state == State::kProbing &&
           found->second.index == append.index;
  }

  // Takes the results of a batch in their order, after IsUseless has seen all its appends.
  void OnSent(const MessageView& append, SendResult result) {
    const auto found = gaps_.find(append.to);
    const bool is_open = found != gaps_.end() && found->second.state == State::kOpen;
    const bool behind =
        is_open && append.term == found->second.term && append.index > found->second.index;
    if (IsQueueFull(result)) {
      if (!behind) gaps_[append.to] = {State::kOpen, append.term, append.index};
    } else if (result != SendResult::kAccepted || (is_open && !behind)) {
      gaps_.erase(append.to);
    }
  }

  // Takes each received message.
  void OnReceived(const MessageView& message) {
    if (message.type != MessageType::kAppResp) return;
    if (message.reject) {
      rejecting_.insert(message.from);
    } else {
      rejecting_.erase(message.from);
    }
    const auto found = gaps_.find(message.from);
    if (found == gaps_.end() || message.term < found->second.term) return;
    Gap& gap = found->second;
    // If the follower has the entries from elsewhere, such as a snapshot, the Raft never goes back.
    // A rejection closes no gap: the next Ready can have appends that the Raft has made before it.
    const bool has_entries = !message.reject && message.index > gap.index;
    if (gap.state == State::kOpen) {
      if (has_entries) gaps_.erase(found);
    } else if (has_entries || message.index == gap.index) {
      gap.state = State::kResponded;
    }
  }

  // Must be called before each round of received messages.
  void OnRound() {
    for (auto each = gaps_.begin(); each != gaps_.end();) {
      each = each->second.state == State::kResponded ? gaps_.erase(each) : std::next(each);
    }
  }

 private:
  enum class State {
    // The follower will reject each append behind `index`.
    kOpen,
    // The Raft has gone back to `index`, and repeats that append for each response to a heartbeat,
    // so for each read. If the first copy is lost, the response to an empty one ends this state.
    kProbing,
    // The follower has responded, but the Ready of this round can still have repetitions.
    kResponded,
  };
  struct Gap {
    State state;
    uint64_t term;
    uint64_t index;
  };

  std::map<NodeId, Gap> gaps_;
  std::set<NodeId> rejecting_;  // The followers whose last response was a rejection.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_APPEND_GAPS_H_
