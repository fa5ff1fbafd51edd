#include "transport/node/loop_owner.h"

#include <algorithm>
#include <chrono>

#include "absl/algorithm/container.h"
#include "base/this_thread.h"

namespace hawser {

bool LoopOwner::OnPoller() const { return poller_.load(std::memory_order_relaxed) == ThisThread(); }

void LoopOwner::AddNews() {
  has_had_news_ = true;
  informed_.clear();
}

bool LoopOwner::TakeNews() {
  if (!has_had_news_ || absl::c_linear_search(informed_, ThisThread())) return false;
  informed_.push_back(ThisThread());
  return true;
}

void LoopOwner::SetTimer(int64_t due_ns) {
  timer_ns_ = due_ns;
  timer_.Set(due_ns);
}

void LoopOwner::NotifyWaiting() {
  if (IsAwaited()) changed_.NotifyAll();
}

LoopOwner::Arrival LoopOwner::AwaitLoop(int64_t deadline_ns) {
  constexpr int64_t kWaitNsMax = 3600'000 * kMs;  // A longer time could overflow.
  MutexLock lock(&mu_);
  // The turn comes before any news, because messages can wait for it.
  while (state_ != State::kNobody) {
    if (TakeNews()) return Arrival::kNews;
    const int64_t left_ns = deadline_ns - clock_->NowNs();
    if (ended_ || left_ns <= 0) return Arrival::kNothing;
    ++waiting_;
    changed_.WaitFor(&mu_, std::chrono::nanoseconds(std::min(left_ns, kWaitNsMax)));
    --waiting_;
    if (state_ == State::kNobody && TakeNews()) {
      poller_.store(ThisThread(), std::memory_order_relaxed);
      return Arrival::kNews;
    }
  }
  Claim();
  return Arrival::kOwnsLoop;
}

void LoopOwner::Claim() {
  state_ = State::kPoller;
  poller_.store(ThisThread(), std::memory_order_relaxed);
  owner_has_news_.store(TakeNews(), std::memory_order_relaxed);
  // A busy poller leaves the timer running, which costs less than a system call in each round. For
  // a quiet one, that would add a wake-up to each round.
  if (is_quiet_ && timer_ns_ != kNever) SetTimer(kNever);
}

void LoopOwner::Vacate(bool shares, int64_t now_ns) {
  is_quiet_ = now_ns - left_ns_ > kAwayNs;
  left_ns_ = now_ns;
  if (!shares || stopping_) {
    state_ = State::kOwnThread;
    return SetTimer(/*due_ns=*/0);
  }
  state_ = State::kNobody;
  if (timer_ns_ == kNever) SetTimer(now_ns + kAwayNs);
}

bool LoopOwner::Return(bool callback_ran, bool shares, int64_t now_ns) {
  bool has_news = false;
  {
    MutexLock lock(&mu_);
    if (callback_ran) AddNews();
    has_news = TakeNews() || HasNews();
    Vacate(shares, now_ns);
  }
  NotifyWaiting();
  return has_news;
}

void LoopOwner::StepDown(int64_t now_ns) {
  {
    MutexLock lock(&mu_);
    AddNews();
    Vacate(/*shares=*/true, now_ns);
  }
  NotifyWaiting();
}

void LoopOwner::StandBy() {
  for (;;) {
    timer_.Wait();
    MutexLock lock(&mu_);
    const int64_t due_ns = left_ns_ + kAwayNs;
    if (state_ == State::kNobody && clock_->NowNs() < due_ns) {
      SetTimer(due_ns);
      continue;
    }
    // The next poller that returns starts the timer again.
    timer_ns_ = kNever;
    if (state_ == State::kPoller) continue;
    state_ = State::kOwnThread;
    return;
  }
}

bool LoopOwner::Announce() {
  bool is_polled = false;
  {
    MutexLock lock(&mu_);
    AddNews();
    is_polled = state_ == State::kPoller;
    if (is_polled) owner_has_news_.store(true);
  }
  NotifyWaiting();
  return is_polled;
}

void LoopOwner::Stop() {
  MutexLock lock(&mu_);
  stopping_ = true;
  if (state_ != State::kNobody) return;
  state_ = State::kOwnThread;
  SetTimer(/*due_ns=*/0);
}

void LoopOwner::End() {
  {
    MutexLock lock(&mu_);
    ended_ = true;
    AddNews();
  }
  NotifyWaiting();
}

}  // namespace hawser
