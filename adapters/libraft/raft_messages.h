#ifndef HAWSER_ADAPTERS_LIBRAFT_RAFT_MESSAGES_H_
#define HAWSER_ADAPTERS_LIBRAFT_RAFT_MESSAGES_H_

// Converts libraft's messages to MessageViews and back. Does no I/O.
//
// - AppendEntries is a MsgApp with `index` and `log_term` of the entry before, and `commit`.
//   Entries have the types 0 (command), 1 (barrier) and 2 (change).
// - A MsgHeartbeat, which only the adapter sends, becomes an empty AppendEntries at the index 0.
//   That matches every log and commits nothing, so it can overtake other appends.
// - AppendEntriesResult is a MsgAppResp whose `index` is last_log_index. In a rejection, `reject`
//   is set, `index` is `rejected`, and `reject_hint` is last_log_index. The context "disk full"
//   is that of disk_capacity.h.
// - RequestVote is a MsgVote or MsgPreVote whose `vote` is the candidate. The context
//   "CampaignTransfer" stands for disrupt_leader.
// - RequestVoteResult is a MsgVoteResp or MsgPreVoteResp, with the context "pre-vote unknown" if
//   libraft does not state which.
// - InstallSnapshot is a MsgSnap for SendSnapshot, with `index` and `log_term`. `commit` is
//   conf_index, and the metadata is the output of raft_configuration_encode without its padding.
// - TimeoutNow is a MsgTimeoutNow with `index` and `log_term` of the last entry.
//
// Appends use the lane APPEND, snapshots BULK, and all others URGENT. The entries of a received
// append are copied into two blocks of raft_malloc.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "codec/message_view.h"

namespace hawser::libraft {

// Memory that a MessageView of a libraft message refers to, in addition to the message itself. Can
// be reused for the next view.
struct ViewParts {
  std::vector<EntryView> entries;
  SnapshotView snapshot;
  std::string configuration;
};

// Returns how many of the first entries of `append` fit into a message, given the result of
// Transport::PayloadBytesMax for each number of entries. Entries after the first one must also fit
// into `bytes_max`, for which each entry counts with 64 bytes more than its data.
unsigned EntriesWithin(const raft_append_entries& append, size_t bytes_max,
                       absl::FunctionRef<int64_t(size_t entries)> payload_bytes_max);

// Sets `view` to `message`, sent by server `from`. If `message` is an append, the view has only the
// first `entry_count` entries, and commits nothing after them. The view refers to memory of
// `message` and `parts`, which must outlive it.
// Errors: InvalidArgument (libraft does not create such messages), ResourceExhausted.
absl::Status ViewOfRaftMessage(raft_id from, const raft_message& message, unsigned entry_count,
                               ViewParts* parts, MessageView* view);

// Sets `message` to the content of `view`, which was received from a server at `address`. `address`
// must outlive `message`. Entries, snapshot and configuration are copied into memory from
// raft_malloc; pass `message` to libraft, which frees them, or to FreeRaftMessage. If there is an
// error, nothing is allocated. An append commits nothing after its last entry.
// Errors: InvalidArgument (not a message of libraft), ResourceExhausted.
absl::Status RaftMessageOfView(const MessageView& view, const char* address, raft_message* message);

// True if `message` is an append whose first entry is a change of members.
bool BeginsWithChange(const MessageView& message);

// If `message` is an append with a change of members after its first entry, removes the entries
// before that change, and returns them as an append of their own.
std::optional<MessageView> SplitBeforeChange(MessageView* message);

// Returns the heartbeat that a follower needs before `append`, if `append` begins with a change of
// members and the follower has an uncommitted change at the index `uncommitted`, which is 0 without
// one. A leader appends a change only after the previous one is committed, so the heartbeat commits
// an earlier change even if the commit index of a restarted leader is lower. The follower rejects
// the heartbeat unless its log matches the leader's up to `append`.
std::optional<MessageView> HeartbeatBeforeChange(const MessageView& append, raft_index uncommitted);

// Frees the memory of a message from RaftMessageOfView that was not passed to libraft.
void FreeRaftMessage(raft_message* message);

struct RaftMessageDeleter {
  void operator()(raft_message* message) const {
    FreeRaftMessage(message);
    delete message;
  }
};
// A message from RaftMessageOfView that was not passed to libraft yet.
using OwnedRaftMessage = std::unique_ptr<raft_message, RaftMessageDeleter>;

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_RAFT_MESSAGES_H_
