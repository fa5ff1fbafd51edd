#ifndef HAWSER_BENCH_CONTESTANTS_HAWSER_NODE_H_
#define HAWSER_BENCH_CONTESTANTS_HAWSER_NODE_H_

// The code that the leader and the follower of the Hawser contestants share.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "admin/admin_server.h"
#include "bench/support/workload.h"
#include "transport/options.h"
#include "transport/raft_handler.h"
#include "transport/transport.h"

namespace hawser::bench {

// Returns the loop mode of a contestant whose transport has a thread.
inline LoopMode ThreadMode(const Setup& setup) {
  return SharesLoop(setup.workload()) ? LoopMode::kShared : LoopMode::kThread;
}

// A HawserNode runs a Transport in the loop mode of the contestant.
//
// There is one per member process. The handler must outlive it.
//
// Threads: the member's thread, except for Wake() and TakeDeparture(). Except in LoopMode::kThread,
// this thread also polls the transport.
class HawserNode {
 public:
  // `link` is the only kind of link that the node uses.
  HawserNode(const Setup& setup, LoopMode mode, LinkKind link)
      : setup_(setup), mode_(mode), link_(link) {}
  ~HawserNode() { Stop(); }

  // Starts the transport and returns its port, which the kernel chooses.
  absl::StatusOr<int> Listen(RaftHandler* handler);
  // Together, these two replace Listen for a transport that the caller makes, starts and owns.
  absl::StatusOr<Options> MakeOptions() const;
  absl::StatusOr<int> Attach(Transport* started);
  void Stop();
  // Stops an attached transport, which the caller may then destroy.
  void Detach();

  // Adds a peer and restricts its stream to the kind of link.
  absl::Status AddPeer(uint64_t node, std::vector<std::string> addresses);
  // Waits until all peers are connected over the kind of link. A stream over RDMA begins on gRPC.
  absl::Status WaitForLinks();

  // Returns why a stream has not used RDMA all the time since the last call, or "" if all have, or
  // if the node's kind of link is gRPC.
  std::string TakeDeparture();

  // Polls until `done` returns true. `done` is called after each turn and each Wake().
  // REQUIRES: polls().
  void PollUntil(const std::function<bool()>& done);
  // Makes PollUntil() call `done` again. May be called from any thread.
  void Wake();

  // Stops writing log lines. From now on, callbacks report errors, and the end of connections to
  // peers is expected.
  void StopLogging();

  bool polls() const { return mode_ != LoopMode::kThread; }
  Transport& transport() { return *transport_; }

 private:
  absl::Status ServeAdmin();

  const Setup setup_;
  const LoopMode mode_;
  const LinkKind link_;
  std::vector<PeerStatus> peers_before_;  // At the last call of TakeDeparture().
  std::unique_ptr<Transport> owned_;
  Transport* transport_ = nullptr;
  std::unique_ptr<admin::AdminServer> admin_;  // Null if the setup has no admin address.
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_CONTESTANTS_HAWSER_NODE_H_
