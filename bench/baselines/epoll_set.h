#ifndef HAWSER_BENCH_BASELINES_EPOLL_SET_H_
#define HAWSER_BENCH_BASELINES_EPOLL_SET_H_

// Waits for events of sockets.

#include <sys/epoll.h>

#include <array>
#include <cstdint>

#include "absl/types/span.h"

namespace hawser::bench {

// An EpollSet waits for events of its sockets, or for Wake() or WakeAt().
//
// Threads: one thread calls Wait(), and one calls WakeAt(); any thread may call Wake().
class EpollSet {
 public:
  // The tag of the event that Wake() or WakeAt() causes.
  static constexpr uint32_t kWakeTag = UINT32_MAX;

  // If `spin` is true, Wait() returns immediately, even without an event.
  explicit EpollSet(bool spin);
  ~EpollSet();
  EpollSet(const EpollSet&) = delete;
  EpollSet& operator=(const EpollSet&) = delete;

  // Reports each change of `fd` once, as an event with `tag` in data.u32. If `fd` is readable or
  // writable now, the first event is reported immediately.
  void Add(int fd, uint32_t tag);

  // Waits for events and returns them. They are valid until the next call.
  absl::Span<const epoll_event> Wait();
  void Wake();
  // Causes an event when NowNs() reaches `time_ns`, instead of at the time of an earlier call.
  // The time 0 causes no event.
  void WakeAt(int64_t time_ns);

 private:
  const int timeout_ms_;
  const int epoll_fd_;
  const int wake_fd_;
  const int timer_fd_;
  int64_t timer_ns_ = 0;
  std::array<epoll_event, 16> events_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_EPOLL_SET_H_
