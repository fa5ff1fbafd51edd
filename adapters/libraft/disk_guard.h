#ifndef HAWSER_ADAPTERS_LIBRAFT_DISK_GUARD_H_
#define HAWSER_ADAPTERS_LIBRAFT_DISK_GUARD_H_

// Ends the part that a server takes in its cluster when its disk fails.

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/server_network.h"
#include "base/log_limiter.h"

namespace hawser::libraft {

// Passes the writes of libraft to the disk, and keeps their errors from libraft.
//
// libraft cannot handle these errors. A leader of version 0.15 gives the index of an entry that it
// has already sent to another entry of the same term, and version 0.22 aborts. So from the first
// failure on, no message leaves the server, and no write begins or completes. For the other
// servers, that is a crash.
//
// Each raft_io owns one. Must be used on the thread that runs the libuv loop.
class DiskGuard {
 public:
  // `io` is the raft_io of libraft. `on_failure` must call ServerNetwork::Fail.
  DiskGuard(raft_io* io, raft_io* disk, ServerNetwork* network,
            std::function<void(absl::string_view why)> on_failure)
      : io_(io), disk_(disk), network_(network), on_failure_(std::move(on_failure)) {}
  DiskGuard(const DiskGuard&) = delete;
  DiskGuard& operator=(const DiskGuard&) = delete;

  // Like the functions of a raft_io. Append returns RAFT_INVALID if the disk refuses an entry.
  int SetTerm(raft_term term);
  int SetVote(raft_id server);
  int Truncate(raft_index index);
  int Append(raft_io_append* request, const raft_entry* entries, unsigned n,
             raft_io_append_cb callback);
  int PutSnapshot(unsigned trailing, raft_io_snapshot_put* request, const raft_snapshot* snapshot,
                  raft_io_snapshot_put_cb callback);

  // Makes libraft give up its role and fail its open requests. Call it after a failure, outside of
  // libraft, and let libraft get no tick or message afterwards.
  void StopServer(raft_io_recv_cb receive);
  // Lets libraft free the writes that have not completed. Call it after raft_close.
  void ReleaseWrites();

  // Returns how many appends the disk has not ended yet.
  int open_appends() const { return open_appends_; }

 private:
  struct DiskAppend;
  struct DiskPut;

  bool failed() const { return network_->has_failed(); }
  void Check(absl::string_view action, int status);
  void EndAppend(raft_io_append* request, int status);
  void EndPut(const DiskPut& put, int status);

  raft_io* const io_;
  raft_io* const disk_;
  ServerNetwork* const network_;
  const std::function<void(absl::string_view why)> on_failure_;
  int open_appends_ = 0;
  int term_status_ = 0;  // What SetTerm returns.
  LogLimiter snapshot_log_;
  std::vector<raft_io_append*> withheld_appends_;
  std::vector<raft_io_snapshot_put*> withheld_puts_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_DISK_GUARD_H_
