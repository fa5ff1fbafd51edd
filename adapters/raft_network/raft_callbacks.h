#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_CALLBACKS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_CALLBACKS_H_

// What RaftNetwork and RaftGroups need of one replica of a Raft.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "transport/content.h"

namespace hawser {

// What fast elections must know about a replica. Must reflect each message that `step` has got.
struct RaftState {
  uint64_t term = 0;
  uint64_t leader = 0;  // 0 if the replica knows none.
  uint64_t last_log_term = 0;
  uint64_t last_log_index = 0;
};

// The part of a snapshot that lies on the disk.
struct SnapshotFiles {
  // A file or a directory, which must not change while `owner` is kept. Empty if the message has
  // the whole snapshot.
  std::string path;
  // Optional. Is released when the transfer no longer reads, which can happen in the event loop.
  std::shared_ptr<const void> owner = nullptr;
};

// Only the first four functions are needed. Unless a comment says otherwise, only Deliver calls a
// function, which may then call all other methods of the network.
template <typename Message>
struct RaftCallbacks {
  // Can take its argument by value or by reference. Move or copy what the Raft keeps, because the
  // next message can use the memory of the entries.
  std::function<void(Message&&)> step;
  std::function<void(uint64_t replica)> report_unreachable;
  // Runs when `replica` has installed a snapshot, or its transfer has failed.
  std::function<void(uint64_t replica, bool succeeded)> report_snapshot;
  // Runs once, when this replica was removed, and a majority of the remaining voters knows that.
  // Keep the Raft running until then, because they can need its vote. RaftNetwork has stopped its
  // transport when this function runs, and runs no other one afterwards.
  std::function<void()> on_removed;
  // For a RaftNetwork whose Raft has an event loop: must make its thread call Deliver, and not
  // block. Runs on any thread, also inside Send or a snapshot's `done`, until the network is
  // destroyed.
  std::function<void()> wake = nullptr;

  // The id of this replica, for RaftGroups with Settings::node_of. Otherwise, it is the node's id.
  uint64_t replica = 0;

  // --- Snapshots on disk ---

  // Returns the files that travel with a MsgSnap. Send calls it. An error fails the snapshot.
  std::function<absl::StatusOr<SnapshotFiles>(const Message& snap)> find_snapshot = nullptr;
  // An existing directory for arriving files, on the file system of your data. Needs step_snapshot.
  std::string snapshot_directory = {};
  // Gets each MsgSnap in place of `step`. `path` is the new file or directory, which is complete
  // and synchronized, or is empty. Call `done` on any thread: with OkStatus when the snapshot is
  // installed, or with an error if the Raft ignores it. The error removes what is still at `path`,
  // and so does destroying `done` without a call. The replica's next snapshot waits for either.
  // Without this function, a snapshot counts as installed when Deliver is called again.
  std::function<void(Message snap, std::string path, ContentWriter::Done done)> step_snapshot =
      nullptr;
  // A snapshot of this replica fails if its transfer makes no progress for the first time, or if
  // its installation takes longer than the second one.
  ContentTimeouts snapshot_timeouts = {absl::Seconds(60), absl::Seconds(60)};

  // --- Needed with Options::fast_election ---

  std::function<RaftState()> state = nullptr;
  // Makes the Raft grant votes at once, and `state` return no leader (etcd-raft: ForgetLeader).
  std::function<void()> forget_leader = nullptr;
  std::function<void()> campaign = nullptr;
  // How long a leader serves reads after a majority has heard it, or 0 if each read asks a
  // majority. With ReadOnlyLeaseBased, that is two election timeouts, and etcd-raft ignores
  // ForgetLeader.
  std::optional<uint64_t> lease_ms = std::nullopt;

  // --- Needed with etcd-raft's AsyncStorageWrites ---

  // Gets each MsgStorageAppend and MsgStorageApply from Send, and queues it for its thread. That
  // thread passes the message's responses to Send when it has done the work.
  std::function<void(Message)> store = nullptr;

  // --- Refusing snapshots ---

  // Decides about a MsgSnap before its data and files travel. `bytes` is their size, or 0 if the
  // sender has not announced it. An error refuses the snapshot. Your state can change until the
  // snapshot has arrived, so check it again then.
  std::function<absl::Status(const Message& snap, uint64_t bytes)> accept_snapshot = nullptr;
  // Gets the reason why a snapshot for `replica` was refused or has failed, just before
  // report_snapshot runs.
  std::function<void(uint64_t replica, const std::string& reason)> report_snapshot_error = nullptr;

  // --- Groups that sleep ---

  // Runs when the node of `replica` has connected, for the first time or after an outage, whose
  // report_unreachable comes first. A switch between RDMA and gRPC is not reported.
  std::function<void(uint64_t replica)> report_reachable = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_RAFT_CALLBACKS_H_
