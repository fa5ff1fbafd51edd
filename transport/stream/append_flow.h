#ifndef HAWSER_TRANSPORT_STREAM_APPEND_FLOW_H_
#define HAWSER_TRANSPORT_STREAM_APPEND_FLOW_H_

// AppendFlow applies Options::flow_rules to the followers on one node.

#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "codec/message_codec.h"
#include "codec/message_view.h"
#include "transport/stream/follower_flow.h"
#include "transport/types.h"

namespace hawser {

// Keeps a FollowerFlow for each group and replica to which appends are sent.
//
// Each node that was ever a peer has one instance. Performs no I/O. Not thread-safe.
class AppendFlow {
 public:
  // These methods call those of the message's FollowerFlow.
  EntryRange OnAppend(GroupId group, const MessageView& append, const CodecLimits& limits);
  void OnRefused(GroupId group, const MessageView& part);
  void OnResponse(GroupId group, const MessageView& response);
  // Must be called when messages to the node may have been lost.
  void OnLoss() {
    settled_.clear();
    followers_.clear();
  }

  // Takes each other message of the node, if runs are merged.
  void OnReceived(GroupId group, const MessageView& message);
  // Returns true if later appends may be merged with a received one. The Raft ignores a whole
  // append that begins below its commit index, and would lose their new entries with it.
  bool MayBeginRun(GroupId group, const MessageView& append) const;

 private:
  using Key = std::pair<GroupId, uint64_t>;  // The group and the id of a replica.

  // A FollowerFlow that is settled.
  struct Settled {
    uint64_t term = 0;
    uint64_t end = 0;
  };

  // Moves the follower to `followers_` if it is in `settled_`.
  void Unsettle(Key key);

  // A follower is in at most one of these tables. With thousands of groups, each access to a large
  // table misses the processor's cache. So the usual append needs only the first table, which is
  // compact, and the usual response only the second one, which is almost empty.
  absl::flat_hash_map<Key, Settled> settled_;
  absl::flat_hash_map<Key, FollowerFlow> followers_;
  // The highest index that the messages of the node can have made each local replica commit.
  absl::flat_hash_map<Key, uint64_t> commits_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_APPEND_FLOW_H_
