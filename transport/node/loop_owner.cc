#include "transport/node/loop_owner.h"

#include "absl/algorithm/container.h"
#include "base/this_thread.h"

namespace hawser {
namespace {

// Returns a number for the calling thread. Unlike with ThisThread, no later thread gets it again.
uint64_t SerialOfThisThread() {
  static std::atomic<uint64_t> last{0};
  thread_local uint64_t serial = 0;
  if (serial == 0) serial = ++last;
  return serial;
}

}  // namespace

bool LoopOwner::OnPoller() const { return poller_.load(std::memory_order_relaxed) == ThisThread(); }

bool LoopOwner::TakeNews() {
  if (const uint64_t news = news_.load(); news != informed_news_) {
    informed_news_ = news;
    informed_.clear();
  }
  const uint64_t thread = SerialOfThisThread();
  if (informed_news_ == 0 || absl::c_linear_search(informed_, thread)) return false;
  informed_.push_back(thread);
  return true;
}

void LoopOwner::SetTimer(int64_t due_ns) {
  timer_ns_ = due_ns;
  timer_.Set(due_ns);
}

LoopOwner::Arrival LoopOwner::AwaitLoop(int64_t deadline_ns) {
  for (bool has_waited = false;; has_waited = true) {
    const uint32_t changes = changes_.count();
    if (const std::optional<Arrival> arrival = Arrive(has_waited)) return *arrival;
    const int64_t left_ns = deadline_ns - clock_->NowNs();
    if (left_ns <= 0) return Arrival::kNothing;
    changes_.Wait(changes, left_ns);
  }
}

std::optional<LoopOwner::Arrival> LoopOwner::Arrive(bool has_waited) {
  MutexLock lock(&mu_);
  if (state_ != State::kNobody) {
    if (TakeNews()) return Arrival::kNews;
    return ended_ ? std::optional(Arrival::kNothing) : std::nullopt;
  }
  poller_.store(ThisThread(), std::memory_order_relaxed);
  // A thread that has just come runs a turn even if it has news, because its messages can wait.
  if (has_waited && TakeNews()) return Arrival::kNews;
  Claim();
  return Arrival::kOwnsLoop;
}

void LoopOwner::Claim() {
  // Announce changes news_ and then reads the state, so one of the two threads sees the other.
  state_ = State::kPoller;
  owner_informed_news_ = TakeNews() ? std::nullopt : std::optional(informed_news_);
  // A busy poller leaves the timer running, which costs less than a system call in each round. For
  // a quiet one, that would add a wake-up to each round.
  if (is_quiet_ && timer_ns_ != kNever) SetTimer(kNever);
}

void LoopOwner::Vacate(bool shares, int64_t now_ns) {
  is_quiet_ = now_ns - left_ns_ > kAwayNs / 4;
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
    if (callback_ran) ++news_;
    has_news = TakeNews() || HasNews();
    Vacate(shares, now_ns);
  }
  changes_.Notify();
  return has_news;
}

void LoopOwner::StepDown(int64_t now_ns) {
  {
    MutexLock lock(&mu_);
    ++news_;
    Vacate(/*shares=*/true, now_ns);
  }
  changes_.Notify();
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
  ++news_;
  changes_.Notify();
  return state_ == State::kPoller;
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
    ++news_;
    ended_ = true;
  }
  changes_.Notify();
}

}  // namespace hawser
