#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_ORDER_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_ORDER_H_

// Keeps the order of a client's requests when some of them take another way than appends.

#include <cstddef>
#include <list>
#include <mutex>
#include <utility>

#include "absl/functional/any_invocable.h"

namespace hawser {

// Starts the requests of one rpc_client in order. A snapshot object is not ordered with other
// calls, so it is alone: it starts when all earlier requests have ended, and later ones wait for
// its end. Only NuRaft's stream mode has several open requests. Each client has one instance.
//
// Threads: every method can be called on any thread.
class NuRaftOrder {
 public:
  // Sends a request, or ends it with an error if it is `dropped`.
  using Start = absl::AnyInvocable<void(bool dropped) &&>;

  // Calls `start` now or later. End must be called when the request has ended.
  void Add(bool alone, Start start) {
    std::unique_lock<std::mutex> lock(mu_);
    waiting_.push_back({alone, std::move(start)});
    StartWaiting(&lock);
  }

  // Drops the requests that wait now, when it is their turn.
  void DropWaiting() {
    const std::lock_guard<std::mutex> lock(mu_);
    for (Request& request : waiting_) request.dropped = true;
  }

  void End() {
    std::unique_lock<std::mutex> lock(mu_);
    --open_;
    alone_ = false;
    StartWaiting(&lock);
  }

 private:
  struct Request {
    bool alone;
    Start start;
    bool dropped = false;
  };

  void StartWaiting(std::unique_lock<std::mutex>* lock) {
    if (std::exchange(starting_, true)) return;
    while (!waiting_.empty() && !alone_ && (open_ == 0 || !waiting_.front().alone)) {
      Request next = std::move(waiting_.front());
      alone_ = next.alone;
      waiting_.pop_front();
      ++open_;
      lock->unlock();
      std::exchange(next.start, nullptr)(next.dropped);
      lock->lock();
    }
    starting_ = false;
  }

  std::mutex mu_;  // Guards the members below.
  std::list<Request> waiting_;
  size_t open_ = 0;
  bool alone_ = false;     // True if the open request must be the only one.
  bool starting_ = false;  // True while a thread starts requests.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_ORDER_H_
