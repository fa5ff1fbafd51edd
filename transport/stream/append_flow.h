#ifndef HAWSER_TRANSPORT_STREAM_APPEND_FLOW_H_
#define HAWSER_TRANSPORT_STREAM_APPEND_FLOW_H_

// AppendFlow has the rules of Options::flow_rules, for Rafts that replicate as etcd-raft does.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser {

// Decides which entries of the appends to one node must travel.
//
// Such a Raft repeats its probe for each response to a heartbeat, and after going back it repeats
// all that is still queued. On a slow link, the copies pile up in front of each later step. So an
// append loses the entries that are confirmed or on their way, and those that the follower would
// reject. What is left is an append that the Raft could have sent, and it always travels: its
// response corrects this state if the follower has dropped something. Therefore no rule needs a
// timer, and forgetting the state costs only repeated entries.
//
// Each node that was ever a peer has one instance. Performs no I/O. Not thread-safe.
class AppendFlow {
 public:
  // The positions of the entries of an append that travel, up to and without `end`.
  struct Range {
    size_t begin = 0;
    size_t end = 0;
  };

  // Returns the entries of `append` that must travel, and assumes that they will be accepted.
  Range OnAppend(GroupId group, const MessageView& append, const CodecLimits& limits);
  // Records that `part` of the last append was refused, and that no later part was sent.
  void OnRefused(GroupId group, const MessageView& part);
  // Takes each MsgAppResp of the node.
  void OnResponse(GroupId group, const MessageView& response);
  // Must be called when messages to the node may have been lost.
  void OnLoss() {
    settled_.clear();
    replicas_.clear();
  }

  // Takes each other message of the node, if runs are merged.
  void OnReceived(GroupId group, const MessageView& message);
  // Returns true if later appends may be merged with a received one. The Raft ignores a whole
  // append that begins below its commit index, and would lose their new entries with it.
  bool MayBeginRun(GroupId group, const MessageView& append) const;

 private:
  using Key = std::pair<GroupId, uint64_t>;  // The group and the id of a replica.

  // What is known about a follower in one term.
  struct Replica {
    uint64_t term = 0;
    // The entries up to this index are confirmed, or on their way without a gap.
    uint64_t end = 0;
    // Where these entries begin, until a response shows that the follower's log matches there.
    std::optional<uint64_t> probe;
    uint64_t probe_end = 0;  // The last entry of the first message among them.
    // The follower rejects an append that begins at this index or later.
    std::optional<uint64_t> missing;
  };

  // A Replica that has neither `probe` nor `missing`.
  struct Settled {
    uint64_t term = 0;
    uint64_t end = 0;
  };

  // Returns the entries that must travel, without regard to limits.
  static Range NewEntries(const Replica& replica, const MessageView& append);
  // Moves the replica to `replicas_` if it is settled.
  void Unsettle(Key key);
  // Returns null if the replica is settled, or if no append of `term` was sent to it.
  Replica* Find(Key key, uint64_t term);

  // A replica is in at most one of these tables. With thousands of groups, each access to a large
  // table misses the processor's cache. So the usual append needs only the first table, which is
  // compact, and the usual response only the second one, which is almost empty.
  absl::flat_hash_map<Key, Settled> settled_;
  absl::flat_hash_map<Key, Replica> replicas_;
  // The highest index that the messages of the node can have made each local replica commit.
  absl::flat_hash_map<Key, uint64_t> commits_;
};

// Returns the end of a first part of `range` that fits into a message. The part has at least
// one entry unless `range` is empty.
size_t EndOfPart(const MessageView& append, AppendFlow::Range range, const CodecLimits& limits);

// Returns the append that has only the entries `range` of `append`, and follows the earlier ones.
// If `append` has one more response than entries, all responses but the first stay with their
// entries. The result can then refer to `responses`.
MessageView PartOf(const MessageView& append, AppendFlow::Range range,
                   std::vector<absl::string_view>* responses);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_APPEND_FLOW_H_
