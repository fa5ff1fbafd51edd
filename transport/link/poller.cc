#include "transport/link/poller.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/base/attributes.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/monotonic.h"

namespace hawser {
namespace {

constexpr int64_t kSecondNs = 1000 * kMs;
constexpr int64_t kAtOnce = 0;
// How often descriptors are polled while providers report events by other means.
constexpr int64_t kDescriptorsNs = 200 * 1000;
// How long closed links may take to send the flushed frames.
constexpr int64_t kFlushNs = 200 * kMs;
// How often links that are still sending after Close are polled.
constexpr int64_t kLingerLookNs = kMs;

}  // namespace

absl::StatusOr<std::unique_ptr<EpollPoller>> EpollPoller::Create() {
  std::unique_ptr<EpollPoller> poller(new EpollPoller);
  poller->epoll_ = epoll_create1(EPOLL_CLOEXEC);
  poller->wake_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  poller->timer_ = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
  if (poller->epoll_ < 0 || poller->wake_ < 0 || poller->timer_ < 0) {
    return absl::ResourceExhaustedError(
        "no file descriptor left for the event loop; raise the limit of open files (ulimit -n)");
  }
  // Edge-triggered descriptors report one event per write or expiry, so they need not be read.
  absl::Status status = poller->Add(poller->wake_, EPOLLIN | EPOLLET, &poller->wake_);
  if (status.ok()) status = poller->Add(poller->timer_, EPOLLIN | EPOLLET, &poller->timer_);
  if (!status.ok()) return status;
  return poller;
}

EpollPoller::~EpollPoller() {
  for (const int descriptor : {timer_, wake_, epoll_}) {
    if (descriptor >= 0) close(descriptor);
  }
}

int64_t EpollPoller::NowNs() const { return MonotonicNs(); }

absl::Status EpollPoller::Add(int descriptor, uint32_t events, void* tag) {
  epoll_event event{};
  event.events = events;
  event.data.ptr = tag;
  if (epoll_ctl(epoll_, EPOLL_CTL_ADD, descriptor, &event) == 0) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("epoll_ctl failed with errno ", errno));
}

absl::Status EpollPoller::Watch(int descriptor, uint32_t events, DescriptorEvents* user) {
  absl::Status status = Add(descriptor, events, user);
  if (status.ok() && (events & EPOLLET) == 0) level_triggered_.push_back(user);
  return status;
}

void EpollPoller::Forget(int descriptor, DescriptorEvents* user) {
  if (epoll_ctl(epoll_, EPOLL_CTL_DEL, descriptor, nullptr) == 0) {
    const auto found = std::find(level_triggered_.begin(), level_triggered_.end(), user);
    if (found != level_triggered_.end()) level_triggered_.erase(found);
  }
  for (int i = first_; i < count_; ++i) {
    if (events_[i].data.ptr == user) events_[i].data.ptr = nullptr;
  }
}

ABSL_ATTRIBUTE_HOT int EpollPoller::Wait(int64_t deadline_ns) {
  HAWSER_CHECK(first_ == count_);
  first_ = 0;
  was_woken_ = interrupted_ = false;
  // A timeout of epoll_wait would start and cancel a kernel timer in every call, which is expensive
  // in virtual machines.
  if (deadline_ns > 0) SetTimer(deadline_ns);
  // epoll_wait fails only if a signal interrupts it.
  const int found = epoll_wait(epoll_, events_.data(), kEventsMax, deadline_ns > 0 ? -1 : 0);
  count_ = std::max(found, 0);
  // After a Wait that can sleep, nobody relies on an edge-triggered event of descriptor().
  found_all_ = deadline_ns == 0 && found >= 0 && found < kEventsMax;
  int ready = 0;
  for (int i = 0; i < count_; ++i) {
    const void* const tag = events_[i].data.ptr;
    if (tag == &wake_) {
      woken_.store(false);
      was_woken_ = true;
    } else if (tag == &timer_) {
      timer_ns_ = kNever;
    } else {
      ++ready;
      found_all_ = found_all_ && !absl::c_linear_search(level_triggered_, tag);
      continue;
    }
    events_[i].data.ptr = nullptr;
    interrupted_ = true;
  }
  if (ready == 0) count_ = 0;
  return ready;
}

ABSL_ATTRIBUTE_HOT int EpollPoller::Dispatch() {
  int handled = 0;
  while (first_ < count_) {
    const epoll_event event = events_[first_++];
    if (event.data.ptr == nullptr) continue;
    handled += static_cast<DescriptorEvents*>(event.data.ptr)->OnReady(event.events);
  }
  return handled;
}

void EpollPoller::Wake() {
  if (!woken_.exchange(true)) WakeAgain();
}

void EpollPoller::WakeAgain() {
  const uint64_t one = 1;
  HAWSER_CHECK(write(wake_, &one, sizeof(one)) == sizeof(one));
}

void EpollPoller::SetTimer(int64_t deadline_ns) {
  // Transport::Poll converts the same absl::Time to a slightly different deadline in each call.
  constexpr int64_t kSlackNs = 5000;
  // A timer that is early costs a wake-up. Only an idle node moves its deadline this far.
  constexpr int64_t kIdleStepNs = 100 * kMs;
  const bool far = deadline_ns != kNever && deadline_ns - kIdleStepNs >= timer_ns_;
  if (deadline_ns >= timer_ns_ - kSlackNs && !far) return;
  timer_ns_ = deadline_ns;
  itimerspec time{};
  // The value 0 would disarm the timer.
  const int64_t ns = std::max<int64_t>(deadline_ns, 1);
  time.it_value = {ns / kSecondNs, ns % kSecondNs};
  HAWSER_CHECK(timerfd_settime(timer_, TFD_TIMER_ABSTIME, &time, nullptr) == 0);
}

void LinkPoller::Start(LinkAcceptor* acceptor) {
  acceptor_ = acceptor;
  for (LinkProvider* provider : providers_) provider->Start(acceptor);
}

int LinkPoller::PollProviders(int64_t now_ns) {
  int handled = 0;
  for (LinkProvider* provider : providers_) handled += provider->PollOnce(now_ns);
  return handled;
}

int LinkPoller::PrepareSleep() {
  int handled = 0;
  for (LinkProvider* provider : providers_) handled += provider->PrepareSleep();
  return handled;
}

ABSL_ATTRIBUTE_HOT bool LinkPoller::HasWork() const {
  for (const LinkProvider* provider : providers_) {
    if (provider->HasWork()) return true;
  }
  return false;
}

bool LinkPoller::AnyNeedsPoll() const {
  return std::any_of(providers_.begin(), providers_.end(),
                     [](const LinkProvider* provider) { return provider->NeedsPoll(); });
}

ABSL_ATTRIBUTE_HOT int64_t LinkPoller::SpinUntilNs(bool has_spare_core) const {
  int64_t until_ns = 0;
  for (const LinkProvider* provider : providers_) {
    until_ns = std::max(until_ns, provider->SpinUntilNs(has_spare_core));
  }
  return until_ns;
}

ABSL_ATTRIBUTE_HOT int64_t LinkPoller::NextDeadlineNs() const {
  int64_t deadline_ns = kNever;
  for (const LinkProvider* provider : providers_) {
    deadline_ns = std::min(deadline_ns, provider->NextDeadlineNs());
  }
  return deadline_ns;
}

ABSL_ATTRIBUTE_HOT int LinkPoller::WaitAndDispatch(int64_t deadline_ns) {
  waited_ = true;
  if (deadline_ns != kAtOnce && acceptor_ != nullptr && !acceptor_->BeforeSleep()) {
    deadline_ns = kAtOnce;
  }
  const int ready = poller_->Wait(deadline_ns);
  if (deadline_ns != kAtOnce && acceptor_ != nullptr) acceptor_->AfterSleep();
  if (ready == 0) return 0;
  if (acceptor_ != nullptr) acceptor_->BeforeEvents();
  return poller_->Dispatch();
}

[[gnu::flatten]] ABSL_ATTRIBUTE_HOT int LinkPoller::Poll(int64_t deadline_ns) {
  waited_ = false;
  if (std::exchange(calm_, false) && deadline_ns > 0 && !HasWork()) {
    if (const int handled = PrepareSleep(); handled > 0) return handled;
    const int handled = WaitAndDispatch(std::min(deadline_ns, NextDeadlineNs()));
    calm_ = !poller_->interrupted();
    if (handled > 0 || poller_->interrupted()) return handled;
  }
  int64_t now_ns = poller_->NowNs();
  int handled = PollProviders(now_ns);
  if (handled > 0 && now_ns < deadline_ns && now_ns - last_wait_ns_ < kDescriptorsNs) {
    return handled;
  }
  while (true) {
    if (handled == 0 && now_ns < deadline_ns) handled = PrepareSleep();
    const bool at_once = handled > 0 || HasWork();
    handled += WaitAndDispatch(at_once ? kAtOnce : std::min(deadline_ns, NextDeadlineNs()));
    last_wait_ns_ = now_ns = poller_->NowNs();
    calm_ = !poller_->interrupted();
    if (handled > 0 || !HasWork() || poller_->woken()) return handled;
    handled = PollProviders(now_ns);
    if (handled > 0 || now_ns >= deadline_ns) return handled;
  }
}

ABSL_ATTRIBUTE_NOINLINE int LinkPoller::PollMemory(int64_t now_ns) {
  waited_ = calm_ = false;
  const int handled = PollProviders(now_ns);
  if (now_ns - last_wait_ns_ < kDescriptorsNs) return handled;
  last_wait_ns_ = now_ns;
  return handled + WaitAndDispatch(kAtOnce);
}

bool LinkPoller::PrepareWaitFd(int64_t deadline_ns) {
  // The events that PrepareSleep handled may have produced frames to send.
  if (PrepareSleep() > 0 || HasWork()) return false;
  poller_->SetTimer(std::min(deadline_ns, NextDeadlineNs()));
  return true;
}

bool LinkPoller::KeepWaitFd(int64_t deadline_ns) {
  if (AnyNeedsPoll()) return false;
  poller_->SetTimer(std::min(deadline_ns, NextDeadlineNs()));
  return true;
}

void LinkPoller::Shutdown() {
  const auto lingers = [this] {
    return std::any_of(providers_.begin(), providers_.end(),
                       [](const LinkProvider* provider) { return provider->Lingers(); });
  };
  const int64_t deadline_ns = poller_->NowNs() + kFlushNs;
  for (int64_t now_ns; lingers() && (now_ns = poller_->NowNs()) < deadline_ns;) {
    if (PollProviders(now_ns) + PrepareSleep() > 0) continue;
    WaitAndDispatch(std::min(deadline_ns, now_ns + kLingerLookNs));
  }
  for (LinkProvider* provider : providers_) provider->Shutdown();
}

}  // namespace hawser
