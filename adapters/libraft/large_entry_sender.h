#ifndef HAWSER_ADAPTERS_LIBRAFT_LARGE_ENTRY_SENDER_H_
#define HAWSER_ADAPTERS_LIBRAFT_LARGE_ENTRY_SENDER_H_

// Sends the entries of a leader that are too large for a message.

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/send_requests.h"
#include "codec/message_view.h"
#include "transport/transport.h"

namespace hawser::libraft {

// Sends large entries as content (large_entry.h), one at a time to each server.
//
// The follower rejects the appends that overtake the entry. libraft then repeats the entry with
// each heartbeat until the follower has stored it. This class decides which of these appends start
// a transfer: none while the entry is on its way or has arrived, and few after failures.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class LargeEntrySender {
 public:
  // `io` is the raft_io that was passed to raft_init. The pointers must outlive this object.
  LargeEntrySender(raft_io* io, SendRequests* requests) : io_(io), requests_(requests) {}
  LargeEntrySender(const LargeEntrySender&) = delete;
  LargeEntrySender& operator=(const LargeEntrySender&) = delete;

  // Returns true if the first entry of `append`, which is large, must be sent to `node` now. If
  // `node` has received it, makes `heartbeat` follow the last large entry that `node` has received,
  // so that the response confirms or rejects this entry.
  bool MustSend(NodeId node, const raft_append_entries& append,
                raft_append_entries* heartbeat) const;

  // Sends `append`, which has one entry, to the server of `request`, and completes `request`. The
  // data must not change until the callback of `request` has run. Ends an earlier transfer.
  void Send(Transport* transport, GroupId group, const MessageView& append, SendRequest* request);

  // Records that `node` has rejected an append because it lacks the entry `index`.
  void OnRejection(NodeId node, raft_index index);

  // Ends the transfer to `node`, if there is one, and forgets what `node` has received.
  void Cancel(Transport* transport, NodeId node);
  // Ends the transfers of the terms in which this server does not lead any more.
  void CancelOutdated(Transport* transport);
  // Forgets all transfers, so that their ends are not failures. Call it before the transport stops.
  void Clear() { followers_.clear(); }

 private:
  struct EntryId {
    raft_index index = 0;
    raft_term term = 0;
  };
  // The transfers to a server in one term. All times are those of raft_io::time.
  struct Follower {
    raft_term leader_term = 0;
    SendRequest* request = nullptr;  // Null if no transfer runs.
    CallId call = 0;
    EntryId sent;            // The entry of the last transfer.
    EntryId received;        // The last entry that has arrived, unless it was rejected since.
    raft_time delay_ms = 0;  // Doubles with each failure; 0 after a success.
    raft_time retry_ms = 0;  // No transfer starts before this time.
  };

  const raft& server() const { return *static_cast<const raft*>(io_->data); }
  // Handles the end of the transfer that `request` has started.
  void OnEnded(SendRequest* request, const CallResult& result);
  void LogFailure(NodeId node, const Follower& follower, const CallResult& result);

  raft_io* const io_;
  SendRequests* const requests_;
  absl::flat_hash_map<NodeId, Follower> followers_;
  // When a failure was last logged for each server.
  absl::flat_hash_map<NodeId, raft_time> logged_ms_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_LARGE_ENTRY_SENDER_H_
