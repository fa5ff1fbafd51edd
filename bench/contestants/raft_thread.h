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

// A RaftThread passes received messages to a function, in their order. For the contestants whose
// names end in _thread, it owns a thread that does this. For those whose names end in _shared, the
// member's thread calls HandleInbox(). The others do not use it.
//
// There is one per member process.
//
// Threads: callbacks call Deliver(), and the member's thread the other methods.
class RaftThread {
 public:
  using Handler = std::function<void(NodeId from, GroupId group, const MessageView& message)>;

  RaftThread(const Workload& workload, Handler handler);
  ~RaftThread() { Stop(); }

  // Returns true if messages must be passed to Deliver() instead of being handled at once.
  bool is_used() const { return is_used_; }
  // REQUIRES: is_used().
  void Deliver(NodeId from, GroupId group, OwnedMessage message);
  // Handles the messages that wait.
  void HandleInbox();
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
  std::vector<Received> batch_;  // The messages that are being handled.
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_CONTESTANTS_RAFT_THREAD_H_
