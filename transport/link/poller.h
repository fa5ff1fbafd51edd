#ifndef HAWSER_TRANSPORT_LINK_POLLER_H_
#define HAWSER_TRANSPORT_LINK_POLLER_H_

// Poller waits for descriptors, for wake-ups from other threads, and for a deadline. LinkPoller
// polls all links of a node and sleeps while there are no events.

#include <sys/epoll.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "transport/link/link.h"

namespace hawser {

// Receives the events of one or more descriptors, on the loop thread.
class DescriptorEvents {
 public:
  // Handles `events`, which are flags of epoll (EPOLLIN, EPOLLOUT, EPOLLRDHUP, ...). Returns the
  // number of link events that were handled.
  virtual int OnReady(uint32_t events) = 0;

 protected:
  virtual ~DescriptorEvents() = default;
};

// Lets a transport sleep until there is something to do.
//
// Each transport has one instance, which watches both its sockets and its RDMA channels. RDMA tests
// use an implementation with virtual time.
//
// Threads: Wake and WakeAgain may be called from any thread, all other methods only from the thread
// that polls.
class Poller {
 public:
  virtual ~Poller() = default;

  // Reports `events` of `descriptor` to `user` until Forget is called. With EPOLLET, reports one
  // event per change instead of one per Wait. Returns ResourceExhausted if the system refuses.
  virtual absl::Status Watch(int descriptor, uint32_t events, DescriptorEvents* user) = 0;

  // Stops watching `descriptor`, and drops the events that Wait has collected for `user`. Must be
  // called before `descriptor` is closed.
  virtual void Forget(int descriptor, DescriptorEvents* user) = 0;

  // Waits until a descriptor is ready, Wake is called, or `deadline_ns` (monotonic clock) has
  // passed. Does not wait if `deadline_ns` is 0. Returns the number of ready descriptors. If the
  // number is not 0, Dispatch must be called before the next Wait.
  virtual int Wait(int64_t deadline_ns) = 0;

  // Returns true if Wake was called before or during the last Wait.
  virtual bool woken() const = 0;

  // Returns true if Wake was called, and no Wait has noticed that yet. Makes no system call.
  virtual bool wake_pending() const { return false; }

  // Returns true if the last Wait has noticed a call of Wake, or the end of the timer.
  virtual bool interrupted() const { return true; }

  // Returns true if the last Wait has found all ready descriptors, and none of them can stay ready
  // without a new event.
  virtual bool found_all() const { return false; }

  // Calls OnReady for the descriptors that Wait found ready. Returns the number of link events that
  // were handled.
  virtual int Dispatch() = 0;

  // Makes the current Wait return, or the next one if no Wait is running. May be called from any
  // thread.
  virtual void Wake() = 0;

  // Like Wake, but causes a new event of descriptor() even if no Wait has followed the last call.
  virtual void WakeAgain() { Wake(); }

  // Returns a descriptor for the event loop of an application. The descriptor is readable while
  // Wait would return immediately, and once the time given to SetTimer has passed.
  virtual int descriptor() const = 0;

  // Makes descriptor() readable at `deadline_ns` or earlier. Makes a system call only if the timer
  // was set to a later time, or to a much earlier one.
  virtual void SetTimer(int64_t deadline_ns) = 0;

  // Returns the time of the monotonic clock that deadlines refer to.
  virtual int64_t NowNs() const = 0;
};

// Implements Poller with epoll, an eventfd and a timerfd.
class EpollPoller final : public Poller {
 public:
  // Returns ResourceExhausted if the process has no file descriptor left.
  static absl::StatusOr<std::unique_ptr<EpollPoller>> Create();
  ~EpollPoller() override;
  EpollPoller(const EpollPoller&) = delete;
  EpollPoller& operator=(const EpollPoller&) = delete;

  absl::Status Watch(int descriptor, uint32_t events, DescriptorEvents* user) override;
  void Forget(int descriptor, DescriptorEvents* user) override;
  int Wait(int64_t deadline_ns) override;
  int Dispatch() override;
  bool woken() const override { return was_woken_; }
  bool wake_pending() const override { return woken_.load(std::memory_order_relaxed); }
  bool interrupted() const override { return interrupted_; }
  bool found_all() const override { return found_all_; }
  void Wake() override;
  void WakeAgain() override;
  int descriptor() const override { return epoll_; }
  void SetTimer(int64_t deadline_ns) override;
  int64_t NowNs() const override;

 private:
  static constexpr int kEventsMax = 64;

  EpollPoller() = default;
  absl::Status Add(int descriptor, uint32_t events, void* tag);

  int epoll_ = -1;
  int wake_ = -1;
  int timer_ = -1;
  int64_t timer_ns_ = kNever;  // When the timer expires; the maximum value if the timer is not set.
  std::array<epoll_event, kEventsMax> events_{};
  int first_ = 0;  // events_[first_, count_) were not dispatched yet.
  int count_ = 0;
  bool was_woken_ = false;    // What woken() returns.
  bool interrupted_ = false;  // What interrupted() returns.
  bool found_all_ = false;    // What found_all() returns.
  // The users of descriptors that are not edge-triggered, once for each descriptor.
  std::vector<const void*> level_triggered_;
  std::atomic<bool> woken_{false};
};

// First asks each provider for events that no descriptor reports, then waits for descriptors.
//
// A Poll whose deadline has passed always checks the descriptors. Other calls that have found
// events in memory, and PollMemory, check them every 200 us.
//
// Each transport has one instance. Threads: see LinkWaiter.
class LinkPoller final : public LinkWaiter {
 public:
  // `poller` and `providers` must outlive the LinkPoller.
  LinkPoller(Poller* poller, std::vector<LinkProvider*> providers)
      : poller_(poller), providers_(std::move(providers)) {}

  void Start(LinkAcceptor* acceptor) override;
  int Poll(int64_t deadline_ns) override;
  int PollMemory(int64_t now_ns) override;
  int64_t SpinUntilNs(bool has_spare_core) const override;
  void Wake() override { poller_->Wake(); }
  void WakeAgain() override { poller_->WakeAgain(); }
  bool AnyNeedsPoll() const override;
  bool woken() const override { return poller_->wake_pending() || (waited_ && poller_->woken()); }
  int WaitFd() override { return poller_->descriptor(); }
  bool PrepareWaitFd(int64_t deadline_ns) override;
  bool KeepWaitFd(int64_t deadline_ns) override;
  bool TookAllEvents() const override { return waited_ && poller_->found_all(); }
  void Shutdown() override;

 private:
  int PollProviders(int64_t now_ns);
  int PrepareSleep();
  bool HasWork() const;
  int64_t NextDeadlineNs() const;
  // Waits for ready descriptors and handles their events. Returns the number of events.
  int WaitAndDispatch(int64_t deadline_ns);

  Poller* const poller_;
  const std::vector<LinkProvider*> providers_;
  LinkAcceptor* acceptor_ = nullptr;
  int64_t last_wait_ns_ = 0;
  // True if the last wait was ended only by ready descriptors. A provider without work need not be
  // asked for other events then: a timer, a wake-up or PrepareSleep announces them.
  bool calm_ = false;
  bool waited_ = false;  // True if the last Poll has checked the descriptors.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_POLLER_H_
