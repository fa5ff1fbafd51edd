#ifndef HAWSER_ADMIN_SERVER_WATCH_CALL_H_
#define HAWSER_ADMIN_SERVER_WATCH_CALL_H_

// Implements one call of WatchStreams.

#include <grpcpp/grpcpp.h>

#include <memory>
#include <set>

#include "admin/admin.grpc.pb.h"
#include "admin/server/status_poller.h"
#include "base/mutex.h"

namespace hawser::admin {

// Sends the changes since the last update, one update at a time. While an update is being sent, new
// snapshots are skipped; afterwards the newest one is used. The memory for a slow caller is
// therefore limited to one update.
//
// AdminService creates one WatchCall for each call. The object holds a reference to itself until
// gRPC calls OnDone. The poller and gRPC call it on their threads.
class WatchCall : public grpc::ServerWriteReactor<StreamsUpdate>,
                  public StatusPoller::Watcher,
                  public std::enable_shared_from_this<WatchCall> {
 public:
  // `context` and `poller` must outlive the call.
  WatchCall(grpc::CallbackServerContext* context, const WatchStreamsRequest* request,
            StatusPoller* poller, uint32_t stalled_ms);

  // Starts watching, or finishes the call if there are too many watchers. `self` points to this
  // object.
  void Begin(const std::shared_ptr<WatchCall>& self);

  // StatusPoller::Watcher.
  void OnSnapshot(const SharedSnapshot& snapshot) override;

 private:
  // grpc::ServerWriteReactor.
  void OnWriteDone(bool ok) override;
  void OnCancel() override;
  void OnDone() override;

  void Write(const Snapshot& snapshot) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Finishes the call, unless it is finished already.
  void End(const grpc::Status& status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool Wants(const Stream& stream) const;

  grpc::CallbackServerContext* const context_;
  const bool counters_;
  const std::set<uint64_t> nodes_;  // The nodes to watch, or empty for all.
  StatusPoller* const poller_;
  const int64_t stalled_ns_;
  std::shared_ptr<WatchCall> self_;  // Reset by OnDone.

  Mutex mu_;
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  bool stalled_ ABSL_GUARDED_BY(mu_) = false;
  bool writing_ ABSL_GUARDED_BY(mu_) = false;
  int64_t write_began_ns_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t seen_ ABSL_GUARDED_BY(mu_) = 0;        // The number of the last snapshot that was used.
  uint64_t skipped_ ABSL_GUARDED_BY(mu_) = 0;     // Snapshots skipped since the last update.
  std::set<uint64_t> told_ ABSL_GUARDED_BY(mu_);  // The streams that were sent to the caller.
  StreamsUpdate update_;                          // The update that is being sent.
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_WATCH_CALL_H_
