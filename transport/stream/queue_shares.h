#ifndef HAWSER_TRANSPORT_STREAM_QUEUE_SHARES_H_
#define HAWSER_TRANSPORT_STREAM_QUEUE_SHARES_H_

// QueueShares keeps the backlog of one group from filling a queue that all groups share.

#include <atomic>
#include <cstdint>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "transport/types.h"

namespace hawser {

// The first half of the queue is open to all. While more than that is in use, each group can add a
// sixteenth of the backlog, and the proposals of all groups count as one. A single group has the
// whole queue.
//
// Each node that was ever a peer has one instance. Performs no I/O. Not thread-safe.
class QueueShares {
 public:
  // Records that `group` adds a message to a queue that is at most half full.
  void OnRoom(GroupId group) {
    Note(group);
    if (!added_.empty()) added_.clear();
    const GroupId only = group == kAllGroups ? kNoGroup : group;
    settled_.store(is_shared_ ? kAllGroups : only, std::memory_order_relaxed);
  }

  // Records a bundle, which only a node with several groups sends. Can be called during the other
  // methods.
  void OnBundle() { is_shared_.store(true, std::memory_order_relaxed); }

  // Returns true if OnRoom would change nothing. Can be called during the other methods.
  bool IsSettledFor(GroupId group) const {
    const GroupId settled = settled_.load(std::memory_order_relaxed);
    return settled == kAllGroups || (settled == group && settled != kNoGroup);
  }

  // Returns true if `group` may add a message of `bytes` bytes to `backlog`, which is more than
  // half of the queue.
  bool Admit(GroupId group, bool is_proposal, uint64_t bytes, Tally backlog) {
    Note(group);
    if (!is_shared_) return true;
    settled_.store(kNoGroup, std::memory_order_relaxed);
    // The backlog has moved on, so what the groups have added has left.
    if (total_.bytes > backlog.bytes || total_.messages > backlog.messages) added_.clear();
    if (added_.empty()) total_ = {};
    Tally& added = added_[is_proposal ? kProposals : group];
    if (added.bytes > backlog.bytes / kShares || added.messages > backlog.messages / kShares) {
      return false;
    }
    added.Add(bytes);
    total_.Add(bytes);
    return true;
  }

 private:
  static constexpr uint64_t kShares = 16;
  static constexpr GroupId kProposals = ~GroupId{0};  // A group with this id has the same share.
  static constexpr GroupId kAllGroups = ~GroupId{0};
  static constexpr GroupId kNoGroup = kAllGroups - 1;

  void Note(GroupId group) {
    if (last_.value_or(group) != group) is_shared_ = true;
    last_ = group;
  }

  std::optional<GroupId> last_;
  std::atomic<bool> is_shared_{false};
  std::atomic<GroupId> settled_{kNoGroup};
  absl::flat_hash_map<GroupId, Tally> added_;  // Since the queue was last half empty.
  Tally total_;                                // The sum of `added_`, unless that is empty.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_QUEUE_SHARES_H_
