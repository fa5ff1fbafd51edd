#ifndef HAWSER_ADAPTERS_C_MISSED_TURN_H_
#define HAWSER_ADAPTERS_C_MISSED_TURN_H_

// Lets hawser_turn return instead of waiting for a thread that writes to the network.

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>

namespace hawser {

// Repeats the event of the node's descriptor for a turn that has found another thread in the loop.
//
// Transport::Wake is not sufficient. It causes no event if it was called before and nobody has
// polled since, and the missed turn may have been the result of that earlier call.
//
// There is one per node. Threads: any.
class MissedTurn {
 public:
  MissedTurn() = default;
  MissedTurn(const MissedTurn&) = delete;
  MissedTurn& operator=(const MissedTurn&) = delete;
  ~MissedTurn() {
    if (event_ >= 0) close(event_);
  }

  // Uses the epoll descriptor `descriptor` for the events. Must be called at most once.
  void AttachTo(int descriptor) {
    const int event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (event < 0) return;
    // Each write is one edge, so nobody needs to read.
    epoll_event watched = {};
    watched.events = EPOLLIN | EPOLLET;
    if (epoll_ctl(descriptor, EPOLL_CTL_ADD, event, &watched) == 0) {
      event_ = event;
    } else {
      close(event);
    }
  }

  // Requests an event from the next Repeat. Returns false if there can be no event.
  bool Record() {
    if (event_ < 0) return false;
    missed_.exchange(true);
    return true;
  }

  // Causes an event if a turn was missed. The caller must have left the loop.
  void Repeat() {
    if (missed_.exchange(false)) eventfd_write(event_, 1);
  }

 private:
  std::atomic<int> event_{-1};
  std::atomic<bool> missed_{false};
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_MISSED_TURN_H_
