#ifndef HAWSER_BENCH_CONTESTANTS_RAFT_THREAD_H_
#define HAWSER_BENCH_CONTESTANTS_RAFT_THREAD_H_

// Handles messages on a thread other than the transport's, as a Raft with its own thread does.

#include <functional>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "bench/support/workload.h"
#include "transport/owned_message.h"
#include "transport/types.h"

namespace hawser::bench {

// A RaftThread passes received messages to a function, in their order. Only the contestants
// hawser_thread and hawser_rdma_thread use it, and only for them does it own a thread.
//
// There is one per member process.
//
// Threads: the transport's thread calls Deliver(), and the member's thread the other methods.
class RaftThread {
 public:
  using Handler = std::function<void(NodeId from, GroupId group, const MessageView& message)>;

  RaftThread(const Workload& workload, Handler handler);
  ~RaftThread() { Stop(); }

  // Returns true if messages must be passed to Deliver() instead of being handled at once.
  bool is_used() const { return is_used_; }
  // REQUIRES: is_used().
  void Deliver(NodeId from, GroupId group, OwnedMessage message);
  // Ends the thread. Messages that wait are not handled.
  void Stop();

 private:
  struct Received {
    NodeId from;
    GroupId group;
    OwnedMessage message;
  };

  void Run();

  const bool is_used_;
  const Handler handler_;
  Mutex mu_;
  CondVar changed_;
  std::vector<Received> inbox_ ABSL_GUARDED_BY(mu_);
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_CONTESTANTS_RAFT_THREAD_H_
