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
    misses_in_a_row_.fetch_add(1, std::memory_order_relaxed);
    missed_.exchange(true);
    return true;
  }

  // Records that the receiving thread has entered the loop.
  void OnEntered() { misses_in_a_row_.store(0, std::memory_order_relaxed); }

  // Returns true if senders must stay out of the loop, because they would keep all turns out.
  bool HasPriority() const {
    return misses_in_a_row_.load(std::memory_order_relaxed) >= kMissesInARowMax;
  }

  // Causes an event if a turn was missed. The caller must have left the loop.
  void Repeat() {
    if (missed_.exchange(false)) eventfd_write(event_, 1);
  }

 private:
  static constexpr int kMissesInARowMax = 2;

  std::atomic<int> event_{-1};
  std::atomic<bool> missed_{false};
  std::atomic<int> misses_in_a_row_{0};
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_MISSED_TURN_H_
