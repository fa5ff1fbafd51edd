#ifndef HAWSER_ADAPTERS_LIBRAFT_SNAPSHOT_INSTALLER_H_
#define HAWSER_ADAPTERS_LIBRAFT_SNAPSHOT_INSTALLER_H_

// Receives snapshots and passes them to libraft.

#include <cstdint>
#include <deque>
#include <memory>

#include "absl/status/status.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/raft_members.h"
#include "adapters/libraft/raft_messages.h"
#include "base/log_limiter.h"
#include "transport/content.h"

namespace hawser::libraft {

// Passes the snapshots that have arrived to libraft, one after the other. Reports success to the
// sender when libraft has installed the snapshot.
//
// libraft drops a snapshot that arrives while it installs another one. While libraft takes a
// snapshot itself, version 0.15 drops a snapshot that arrives, and version 0.22 crashes later. This
// class therefore waits until libraft is ready.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class SnapshotInstaller {
 public:
  // `io` is the raft_io that was passed to raft_init. The pointers must outlive this object.
  SnapshotInstaller(raft_io* io, const RaftMembers* members) : io_(io), members_(members) {}
  SnapshotInstaller(const SnapshotInstaller&) = delete;
  SnapshotInstaller& operator=(const SnapshotInstaller&) = delete;

  // Limits the snapshots that wait for libraft. The one that has arrived last is always kept.
  void set_waiting_bytes_max(uint64_t bytes) { waiting_bytes_max_ = bytes; }

  // Returns a writer that receives the data of `message`, a snapshot without data. The writer owns
  // the memory of `message`, and must not outlive this object.
  std::unique_ptr<ContentWriter> MakeWriter(const raft_message& message);

  // Passes snapshots to `receive`, and reports those that are installed. Must be called before
  // every tick of libraft.
  void Advance(raft_io_recv_cb receive);

  // Frees the snapshots that were not passed to libraft.
  void Clear() { installs_.clear(); }

 private:
  class Writer;
  // A snapshot that has arrived.
  struct Install {
    OwnedRaftMessage message;  // Null after the snapshot was passed to libraft or dropped.
    ContentWriter::Done done;
    raft_index last_index = 0;
    bool installing = false;  // libraft has begun to install the snapshot.
    absl::Status status;      // Why the snapshot was not passed to libraft, if it was not.
  };

  const raft& server() const { return *static_cast<const raft*>(io_->data); }
  // Adds `message`, a snapshot that has arrived. Calls `done` with the result.
  void Add(OwnedRaftMessage message, ContentWriter::Done done);
  // Drops the oldest waiting snapshots until another one of `bytes` bytes is within the limit.
  void MakeRoom(uint64_t bytes);
  // Returns an error if libraft could not install a snapshot with this index. libraft 0.15 would
  // then confirm the next snapshot with the same index without installing it.
  absl::Status Check(raft_index last_index) const;
  // Passes a snapshot to libraft. Returns false if this must wait until there is a leader.
  bool Pass(raft_io_recv_cb receive, Install* install);
  // Returns the result of a snapshot that was passed to libraft.
  absl::Status ResultOf(const Install& install) const;

  raft_io* const io_;
  const RaftMembers* const members_;
  std::deque<Install> installs_;
  uint64_t waiting_bytes_max_ = 0;
  LogLimiter failure_log_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_SNAPSHOT_INSTALLER_H_
