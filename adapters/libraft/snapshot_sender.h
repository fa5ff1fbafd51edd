#ifndef HAWSER_ADAPTERS_LIBRAFT_SNAPSHOT_SENDER_H_
#define HAWSER_ADAPTERS_LIBRAFT_SNAPSHOT_SENDER_H_

// Sends the snapshots of a leader to its followers.

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/send_requests.h"
#include "codec/message_view.h"
#include "transport/transport.h"

namespace hawser::libraft {

// Sends libraft's snapshots, one at a time to each server.
//
// libraft 0.15 considers a snapshot as lost when install_snapshot_timeout has passed. It then reads
// the snapshot from its disk again and sends it again, even if most of it has arrived. This class
// therefore restarts the time limit while the transfer makes progress. If libraft sends the same
// snapshot again nevertheless, the transfer continues. libraft 0.22 sends its newest snapshot each
// time. The transfer continues then, too, because a server behind a slow network would never get a
// complete snapshot otherwise.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class SnapshotSender {
 public:
  // `io` is the raft_io that was passed to raft_init. The pointers must outlive this object.
  SnapshotSender(raft_io* io, SendRequests* requests) : io_(io), requests_(requests) {}
  SnapshotSender(const SnapshotSender&) = delete;
  SnapshotSender& operator=(const SnapshotSender&) = delete;

  // Sends the snapshot `message` with its `data` to the server of `request`, and completes
  // `request`. `data` must not change until the callback of `request` has run.
  void Send(Transport* transport, GroupId group, const MessageView& message, absl::string_view data,
            SendRequest* request);

  // Restarts libraft's time limit for each snapshot that makes progress. Must be called before
  // every tick of libraft. Does nothing with libraft 0.22, whose time limits cannot be restarted.
  void RestartTimeLimits(Transport* transport);

  // Returns true if a snapshot for `node` is under way.
  bool IsSending(NodeId node) const {
    const auto found = transfers_.find(node);
    return found != transfers_.end() && found->second.request != nullptr;
  }

 private:
  // The last transfer to a server. All times are those of raft_io::time.
  struct Transfer {
    SendRequest* request = nullptr;  // Null if the transfer has ended.
    CallId call = 0;
    uint64_t leader_term = 0;
    raft_index last_index = 0;
    raft_term last_term = 0;
    uint64_t bytes = 0;
    raft_time begun_ms = 0;
    uint64_t arrived = 0;       // The bytes that the server had when MakesProgress was called.
    raft_time advanced_ms = 0;  // When MakesProgress has last seen progress.
    bool logged = false;        // The log has mentioned the transfer.
  };

  // Returns true if there was progress within install_snapshot_timeout: bytes have arrived, or the
  // server has all bytes and installs the snapshot.
  bool MakesProgress(Transport* transport, Transfer* transfer) const;
  // Handles the end of the transfer that `request` has started.
  void OnEnded(SendRequest* request, const CallResult& result);
  // Returns true if the log had no report about snapshots for `node` for some time.
  bool MayLog(NodeId node);

  void LogProgress(NodeId node, Transfer* transfer);

  const raft& server() const { return *static_cast<const raft*>(io_->data); }

  raft_io* const io_;
  SendRequests* const requests_;
  absl::flat_hash_map<NodeId, Transfer> transfers_;
  absl::flat_hash_map<NodeId, raft_time> logged_ms_;  // When MayLog has returned true.
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_SNAPSHOT_SENDER_H_
