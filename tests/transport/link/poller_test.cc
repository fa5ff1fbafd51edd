// Tests EpollPoller: descriptors, wake-ups, the timer, and users that are destroyed.

#include "transport/link/poller.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <functional>
#include <string>
#include <thread>

namespace hawser {
namespace {

// Watches one end of a socket pair. The test writes to the other end.
class Watched : public DescriptorEvents {
 public:
  explicit Watched(Poller* poller, uint32_t events = EPOLLIN) : poller_(poller) {
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends_), 0);
    EXPECT_TRUE(poller_->Watch(ends_[0], events, this).ok());
  }
  ~Watched() override {
    poller_->Forget(ends_[0], this);
    close(ends_[0]);
    close(ends_[1]);
  }
  int OnReady(uint32_t events) override {
    ++calls;
    last_events = events;
    if (on_ready) on_ready();
    return 1;
  }
  void Write() { EXPECT_EQ(write(ends_[1], "x", 1), 1); }
  void Read() {
    char byte;
    EXPECT_EQ(read(ends_[0], &byte, 1), 1);
  }

  int calls = 0;
  uint32_t last_events = 0;
  std::function<void()> on_ready;

 private:
  Poller* const poller_;
  int ends_[2];
};

class PollerTest : public ::testing::Test {
 protected:
  bool Readable() const {
    pollfd waiting = {poller_->descriptor(), POLLIN, 0};
    return poll(&waiting, 1, 0) == 1;
  }

  const std::unique_ptr<EpollPoller> poller_ = *EpollPoller::Create();
};

TEST_F(PollerTest, ReadyDescriptorIsReportedToItsUser) {
  Watched first(poller_.get());
  Watched second(poller_.get());
  EXPECT_EQ(poller_->Wait(0), 0);
  second.Write();
  EXPECT_EQ(poller_->Wait(kNever), 1);
  EXPECT_EQ(poller_->Dispatch(), 1);
  EXPECT_EQ(first.calls, 0);
  EXPECT_EQ(second.calls, 1);
  EXPECT_EQ(second.last_events, static_cast<uint32_t>(EPOLLIN));
}

TEST_F(PollerTest, EdgeTriggeredDescriptorIsReportedOncePerChange) {
  Watched watched(poller_.get(), EPOLLIN | EPOLLET);
  watched.Write();
  EXPECT_EQ(poller_->Wait(kNever), 1);
  poller_->Dispatch();
  EXPECT_EQ(poller_->Wait(0), 0);
  watched.Write();
  EXPECT_EQ(poller_->Wait(kNever), 1);
  poller_->Dispatch();
}

TEST_F(PollerTest, UserForgottenDuringDispatchIsNotCalled) {
  auto first = std::make_unique<Watched>(poller_.get());
  auto second = std::make_unique<Watched>(poller_.get());
  // The user that is called first destroys the other one.
  first->on_ready = [&] { second.reset(); };
  second->on_ready = [&] { first.reset(); };
  first->Write();
  second->Write();
  EXPECT_EQ(poller_->Wait(kNever), 2);
  EXPECT_EQ(poller_->Dispatch(), 1);
  EXPECT_EQ((first == nullptr) + (second == nullptr), 1);
}

TEST_F(PollerTest, WakeEndsCurrentOrNextWait) {
  poller_->Wake();
  poller_->Wake();
  EXPECT_EQ(poller_->Wait(kNever), 0);
  for (int i = 0; i < 100; ++i) {
    std::thread waker([this] { poller_->Wake(); });
    EXPECT_EQ(poller_->Wait(kNever), 0);
    waker.join();
  }
}

TEST_F(PollerTest, WaitEndsAtDeadline) {
  const int64_t deadline_ns = poller_->NowNs() + 3 * kMs;
  while (poller_->NowNs() < deadline_ns) EXPECT_EQ(poller_->Wait(deadline_ns), 0);
}

TEST_F(PollerTest, DescriptorIsReadableWhileEventsArePending) {
  Watched watched(poller_.get(), EPOLLIN | EPOLLET);
  EXPECT_FALSE(Readable());
  watched.Write();
  EXPECT_TRUE(Readable());
  poller_->Wait(0);
  poller_->Dispatch();
  EXPECT_FALSE(Readable());
  poller_->Wake();
  EXPECT_TRUE(Readable());
  poller_->Wait(0);
  EXPECT_FALSE(Readable());
}

TEST_F(PollerTest, TimerMakesDescriptorReadableAtEarliestTime) {
  const int64_t now_ns = poller_->NowNs();
  poller_->SetTimer(now_ns + 3600 * 1000 * kMs);
  poller_->SetTimer(now_ns + 2 * kMs);
  // No time leaves the timer as it is.
  poller_->SetTimer(kNever);
  pollfd waiting = {poller_->descriptor(), POLLIN, 0};
  EXPECT_EQ(poll(&waiting, 1, 10000), 1);
  EXPECT_GE(poller_->NowNs(), now_ns + 2 * kMs);
  EXPECT_EQ(poller_->Wait(0), 0);
  EXPECT_FALSE(Readable());
  poller_->SetTimer(0);
  EXPECT_EQ(poll(&waiting, 1, 10000), 1);
}

TEST_F(PollerTest, TimerMovesToAMuchLaterTime) {
  const int64_t passed_ns = poller_->NowNs() - 200 * kMs;
  pollfd waiting = {poller_->descriptor(), POLLIN, 0};
  poller_->SetTimer(passed_ns);
  ASSERT_EQ(poll(&waiting, 1, 10000), 1);
  poller_->SetTimer(passed_ns + 3600 * 1000 * kMs);
  EXPECT_FALSE(Readable());
}

TEST_F(PollerTest, CreateWithoutFreeDescriptorReturnsErrorThatNamesLimit) {
  rlimit before{};
  getrlimit(RLIMIT_NOFILE, &before);
  const rlimit none = {0, before.rlim_max};
  setrlimit(RLIMIT_NOFILE, &none);
  const auto poller = EpollPoller::Create();
  setrlimit(RLIMIT_NOFILE, &before);
  ASSERT_FALSE(poller.ok());
  EXPECT_EQ(poller.status().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_NE(poller.status().message().find("ulimit -n"), absl::string_view::npos);
}

// A provider without descriptors.
struct TimerProvider : LinkProvider {
  const std::string& listen_address() const override { return address; }
  void Start(LinkAcceptor* /*acceptor*/) override {}
  Link* Dial(const std::string& /*address*/, LinkEvents* /*events*/) override { return nullptr; }
  void Shutdown() override {}
  int64_t NextDeadlineNs() const override { return deadline_ns; }
  int PollOnce(int64_t /*now_ns*/) override {
    ++polls;
    return events;
  }

  int events = 0;  // Of each poll.
  int polls = 0;
  std::string address;
  int64_t deadline_ns = kNever;
};

TEST_F(PollerTest, WaitForLinksEndsAtTheFirstDeadlineOfAProvider) {
  TimerProvider first;
  TimerProvider second;
  LinkPoller links(poller_.get(), {&first, &second});
  const int64_t late_ns = poller_->NowNs() + 20000 * kMs;
  for (TimerProvider* provider : {&first, &second}) {
    provider->deadline_ns = poller_->NowNs() + 5 * kMs;
    links.Poll(late_ns);
    EXPECT_GE(poller_->NowNs(), provider->deadline_ns);
    ASSERT_LT(poller_->NowNs(), late_ns);
    provider->deadline_ns = poller_->NowNs() + 5 * kMs;
    links.PrepareWaitFd(kNever);
    pollfd waiting = {links.WaitFd(), POLLIN, 0};
    EXPECT_EQ(poll(&waiting, 1, 20000), 1);
    links.Poll(/*deadline_ns=*/0);
    provider->deadline_ns = kNever;
  }
}

TEST_F(PollerTest, EachWaitReportsWhetherWakeOrTimerHasEndedIt) {
  poller_->Wake();
  poller_->Wait(kNever);
  EXPECT_TRUE(poller_->woken());
  EXPECT_TRUE(poller_->interrupted());
  poller_->Wait(0);
  EXPECT_FALSE(poller_->woken());
  EXPECT_FALSE(poller_->interrupted());
  poller_->Wait(poller_->NowNs());
  EXPECT_FALSE(poller_->woken());
  EXPECT_TRUE(poller_->interrupted());
}

TEST_F(PollerTest, DestroyedPollerHasClosedItsDescriptor) {
  const int descriptor = (*EpollPoller::Create())->descriptor();
  EXPECT_EQ(fcntl(descriptor, F_GETFD), -1);
}

struct CountingAcceptor : LinkAcceptor {
  LinkEvents* OnAccepted(Link* /*link*/) override { return nullptr; }
  void BeforeEvents() override { ++announced; }

  bool BeforeSleep() override { return ++sleeps <= sleeps_max; }
  void AfterSleep() override { ++wakes; }

  int announced = 0;
  int sleeps = 0;
  int sleeps_max = 1;
  int wakes = 0;
};

// The acceptor is awake after the first event, and may have got work without a call of Wake.
TEST_F(PollerTest, AcceptorIsAskedAgainBeforeSleepThatFollowsEventWithoutWork) {
  struct Notified : TimerProvider, DescriptorEvents {
    int OnReady(uint32_t /*events*/) override {
      polls = 0;
      return 0;
    }
    bool HasWork() const override { return polls == 0; }
  } provider;
  const int channel = eventfd(1, EFD_CLOEXEC);
  ASSERT_TRUE(poller_->Watch(channel, EPOLLIN | EPOLLET, &provider).ok());
  CountingAcceptor acceptor;
  LinkPoller links(poller_.get(), {&provider});
  links.Start(&acceptor);
  const int64_t deadline_ns = poller_->NowNs() + 60000 * kMs;
  EXPECT_EQ(links.Poll(deadline_ns), 0);
  EXPECT_LT(poller_->NowNs(), deadline_ns);
  EXPECT_EQ(acceptor.sleeps, 2);
  EXPECT_EQ(acceptor.wakes, 1);
  poller_->Forget(channel, &provider);
  close(channel);
}

TEST_F(PollerTest, AcceptorIsCalledBeforeEventOfDescriptor) {
  CountingAcceptor acceptor;
  LinkPoller links(poller_.get(), {});
  links.Start(&acceptor);
  Watched watched(poller_.get());
  watched.on_ready = [&acceptor] { EXPECT_EQ(acceptor.announced, 1); };
  watched.Write();
  EXPECT_EQ(links.Poll(kNever), 1);
}

TEST_F(PollerTest, BusyDescriptorSparesPollsOfProviders) {
  Watched watched(poller_.get());
  watched.Write();
  TimerProvider first;
  TimerProvider second;
  LinkPoller links(poller_.get(), {&first, &second});
  for (int i = 0; i < 5; ++i) EXPECT_EQ(links.Poll(kNever), 1);
  EXPECT_EQ(second.polls, 1);
}

TEST_F(PollerTest, PollMemoryChecksDescriptorsEvery200Microseconds) {
  Watched watched(poller_.get());
  watched.Write();
  TimerProvider provider;
  LinkPoller links(poller_.get(), {&provider});
  for (int64_t us = 1000; us < 2000; ++us) links.PollMemory(us * 1000);
  EXPECT_EQ(provider.polls, 1000);
  EXPECT_EQ(watched.calls, 5);
  EXPECT_FALSE(links.TookAllEvents());
}

TEST_F(PollerTest, WakeIsVisibleBeforeAndAfterPollMemoryHasTakenItsEvent) {
  LinkPoller links(poller_.get(), {});
  links.PollMemory(kMs);
  EXPECT_FALSE(links.woken());
  links.Wake();
  links.PollMemory(kMs);
  EXPECT_TRUE(Readable());
  EXPECT_TRUE(links.woken());
  links.PollMemory(2 * kMs);
  EXPECT_FALSE(Readable());
  EXPECT_TRUE(links.woken());
  links.PollMemory(2 * kMs);
  EXPECT_FALSE(links.woken());
}

// Otherwise, the next Wake would cause no event for an edge-triggered event loop.
TEST_F(PollerTest, PollWithoutWaitTakesTheEventOfWakeAlthoughProviderIsBusy) {
  TimerProvider provider;
  provider.events = 1;
  LinkPoller links(poller_.get(), {&provider});
  for (int i = 0; i < 100; ++i) {
    links.Wake();
    EXPECT_EQ(links.Poll(/*deadline_ns=*/0), 1);
    ASSERT_FALSE(Readable());
  }
}

}  // namespace
}  // namespace hawser
