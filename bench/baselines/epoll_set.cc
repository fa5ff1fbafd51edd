#include "bench/baselines/epoll_set.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>

#include "base/check.h"

namespace hawser::bench {

EpollSet::EpollSet(bool spin)
    : timeout_ms_(spin ? 0 : -1),
      epoll_fd_(epoll_create1(EPOLL_CLOEXEC)),
      wake_fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      timer_fd_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
  HAWSER_CHECK(epoll_fd_ >= 0 && wake_fd_ >= 0 && timer_fd_ >= 0);
  Add(wake_fd_, kWakeTag);
  Add(timer_fd_, kWakeTag);
}

EpollSet::~EpollSet() {
  close(timer_fd_);
  close(wake_fd_);
  close(epoll_fd_);
}

void EpollSet::Add(int fd, uint32_t tag) {
  // Events are edge-triggered, so that no system call is needed to start or stop waiting for a
  // writable socket.
  epoll_event event = {};
  event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
  event.data.u32 = tag;
  HAWSER_CHECK(epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, fd, &event) == 0);
}

absl::Span<const epoll_event> EpollSet::Wait() {
  const int count =
      epoll_wait(epoll_fd_, events_.data(), static_cast<int>(events_.size()), timeout_ms_);
  // epoll_wait returns -1 when a signal interrupts it. Report no events in this case.
  return {events_.data(), static_cast<size_t>(std::max(count, 0))};
}

void EpollSet::Wake() {
  const uint64_t one = 1;
  HAWSER_CHECK(write(wake_fd_, &one, sizeof(one)) == sizeof(one));
}

void EpollSet::WakeAt(int64_t time_ns) {
  // A timeout of epoll_pwait2 would start and cancel a timer of the kernel in each wait.
  if (time_ns == timer_ns_) return;
  timer_ns_ = time_ns;
  itimerspec timer = {};
  timer.it_value = {time_ns / 1'000'000'000, time_ns % 1'000'000'000};
  HAWSER_CHECK(timerfd_settime(timer_fd_, TFD_TIMER_ABSTIME, &timer, nullptr) == 0);
}

}  // namespace hawser::bench
