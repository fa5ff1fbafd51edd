#ifndef HAWSER_ADAPTERS_LIBRAFT_FOLLOWER_LIMITS_H_
#define HAWSER_ADAPTERS_LIBRAFT_FOLLOWER_LIMITS_H_

// Finds the size of the appends that each follower accepts. Does no I/O.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "adapters/libraft/libraft.h"
#include "transport/types.h"

namespace hawser::libraft {

// Limits the appends to a follower to half of what it has refused.
//
// The transport reports that a message was over the limits of a peer, but not these limits. They
// also change: a peer lowers message_bytes_max while it lacks memory, and can be restarted with
// other options. A limit therefore doubles after kRaiseMs. An entry counts with 64 bytes more than
// its data (EntriesWithin), so a limit on bytes also meets the follower's message_entries_max.
//
// Each RaftNetwork owns one. Must be used on the thread that runs the libuv loop.
class FollowerLimits {
 public:
  static constexpr size_t kNoLimit = std::numeric_limits<uint32_t>::max();
  // Every node accepts an append with one entry of this size.
  static constexpr size_t kEntryBytesMin = 32 * 1024;
  static constexpr raft_time kRaiseMs = 10000;

  // Returns the limit for the entries of an append to `node`.
  size_t AppendBytesMax(NodeId node) const {
    if (limits_.empty()) return kNoLimit;
    const auto found = limits_.find(node);
    return found == limits_.end() ? kNoLimit : found->second.bytes;
  }
  // Returns the size of the largest entry that is sent to `node` in a message.
  size_t EntryBytesMax(NodeId node) const { return std::max(AppendBytesMax(node), kEntryBytesMin); }

  // Records that the messages `lost`, at least one, were over the limits of `node`.
  void OnLoss(NodeId node, Tally lost, raft_time now_ms) {
    Limit& limit = limits_[node];
    limit.bytes = std::min<size_t>(limit.bytes, lost.bytes / lost.messages / 2);
    limit.changed_ms = now_ms;
    limit.needs_heartbeat = true;
  }
  // Returns true once after each loss. The next append may be lost too, and libraft does not send a
  // heartbeat in addition to it.
  bool TakeNeedOfHeartbeat(NodeId node) {
    if (limits_.empty()) return false;
    const auto found = limits_.find(node);
    return found != limits_.end() && std::exchange(found->second.needs_heartbeat, false);
  }

  // Doubles the limits that have not changed for kRaiseMs.
  void Raise(raft_time now_ms) {
    for (auto next = limits_.begin(); next != limits_.end();) {
      const auto each = next++;
      Limit& limit = each->second;
      if (now_ms - limit.changed_ms < kRaiseMs) continue;
      limit.bytes = 2 * std::max<size_t>(limit.bytes, 64);
      limit.changed_ms = now_ms;
      if (limit.bytes >= kNoLimit) limits_.erase(each);
    }
  }

 private:
  struct Limit {
    size_t bytes = kNoLimit;
    raft_time changed_ms = 0;
    bool needs_heartbeat = false;
  };

  absl::flat_hash_map<NodeId, Limit> limits_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_FOLLOWER_LIMITS_H_
