#include "tools/card/counts.h"

#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <ctime>

#include "tools/card/card.h"
#include "tools/card/interpose.h"
#include "tools/card/timers.h"

namespace hawser::card {
namespace {

// Threads count in different cache lines, so that counting does not slow down the others.
struct alignas(64) Line {
  std::atomic<uint64_t> counters[kCounters];
};

constexpr unsigned kLines = 64;
Line lines[kLines];
std::atomic<unsigned> threads{0};
[[gnu::tls_model("initial-exec")]] thread_local Line* own_line = nullptr;

uint64_t Sum(Counter counter) {
  uint64_t sum = 0;
  for (const Line& line : lines) sum += line.counters[counter].load(std::memory_order_relaxed);
  return sum;
}

}  // namespace

void Count(Counter counter) {
  if (own_line == nullptr) {
    own_line = &lines[threads.fetch_add(1, std::memory_order_relaxed) % kLines];
  }
  own_line->counters[counter].fetch_add(1, std::memory_order_relaxed);
}

Counts ReadCounts() {
  return {Sum(kWorkRequests),  Sum(kDoorbells),   Sum(kPolls),     Sum(kArms),
          Sum(kNotifications), Sum(kSystemCalls), Sum(kClockReads)};
}

Counts operator-(const Counts& later, const Counts& earlier) {
  Counts counts = later;
  counts.work_requests -= earlier.work_requests;
  counts.doorbells -= earlier.doorbells;
  counts.polls -= earlier.polls;
  counts.arms -= earlier.arms;
  counts.notifications -= earlier.notifications;
  counts.system_calls -= earlier.system_calls;
  counts.clock_reads -= earlier.clock_reads;
  return counts;
}

int64_t NowNs() {
  timespec now;
  HAWSER_NEXT(clock_gettime)(CLOCK_MONOTONIC, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace hawser::card

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  hawser::card::Count(hawser::card::kClockReads);
  const int result = HAWSER_NEXT(clock_gettime)(clock, time);
  if (result == 0 && clock == CLOCK_MONOTONIC) hawser::card::ReleaseDueTimers(*time);
  return result;
}

// Defines a function that counts a system call and makes it.
// NOLINTBEGIN(bugprone-macro-parentheses): lists of parameters and arguments
#define HAWSER_COUNTED(Result, name, parameters, arguments) \
  extern "C" Result name parameters {                       \
    hawser::card::Count(hawser::card::kSystemCalls);        \
    return HAWSER_NEXT(name) arguments;                     \
  }
// NOLINTEND(bugprone-macro-parentheses)

HAWSER_COUNTED(ssize_t, read, (int fd, void* data, size_t bytes), (fd, data, bytes))
HAWSER_COUNTED(ssize_t, readv, (int fd, const iovec* segments, int count), (fd, segments, count))
HAWSER_COUNTED(ssize_t, recv, (int fd, void* data, size_t bytes, int flags),
               (fd, data, bytes, flags))
HAWSER_COUNTED(ssize_t, recvmsg, (int fd, msghdr* message, int flags), (fd, message, flags))
HAWSER_COUNTED(ssize_t, write, (int fd, const void* data, size_t bytes), (fd, data, bytes))
HAWSER_COUNTED(ssize_t, writev, (int fd, const iovec* segments, int count), (fd, segments, count))
HAWSER_COUNTED(ssize_t, send, (int fd, const void* data, size_t bytes, int flags),
               (fd, data, bytes, flags))
HAWSER_COUNTED(ssize_t, sendmsg, (int fd, const msghdr* message, int flags), (fd, message, flags))
HAWSER_COUNTED(int, getsockopt,
               (int fd, int level, int name, void* value, socklen_t* bytes) noexcept,
               (fd, level, name, value, bytes))
HAWSER_COUNTED(int, poll, (pollfd * polled, nfds_t count, int ms), (polled, count, ms))
HAWSER_COUNTED(int, epoll_wait, (int fd, epoll_event* events, int count, int ms),
               (fd, events, count, ms))
HAWSER_COUNTED(int, epoll_ctl, (int fd, int change, int watched, epoll_event* event) noexcept,
               (fd, change, watched, event))
HAWSER_COUNTED(int, eventfd_write, (int fd, eventfd_t value), (fd, value))
HAWSER_COUNTED(int, sched_yield, () noexcept, ())
