#include "transport/node/loan.h"

#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <initializer_list>
#include <thread>

namespace hawser {
namespace {

// Returns a number that is higher for threads that the scheduler prefers.
int RankOfThisThread() {
  constexpr int kBeyondNice = 21;
  // musl's wrappers of both system calls always fail.
  const int policy = static_cast<int>(syscall(SYS_sched_getscheduler, 0)) & ~SCHED_RESET_ON_FORK;
  if (policy == SCHED_IDLE) return -kBeyondNice;
  // On Linux, each thread has a nice value of its own.
  if (policy == SCHED_OTHER || policy == SCHED_BATCH) return -getpriority(PRIO_PROCESS, 0);
  sched_param parameters = {};
  syscall(SYS_sched_getparam, 0, &parameters);
  return kBeyondNice + parameters.sched_priority;
}

// Returns RankOfThisThread, for whose system calls only one call in 256 pays.
int RecentRankOfThisThread() {
  thread_local struct {
    int rank;
    uint8_t uses;
  } recent = {0, 0};
  if (recent.uses++ == 0) recent.rank = RankOfThisThread();
  return recent.rank;
}

}  // namespace

Loan::Loan(const Clock* clock) : clock_(clock) {
  sigfillset(&deferred_);
  // The kernel ends the process if a thread causes one of these while it is blocked.
  for (const int caused : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGTRAP}) {
    sigdelset(&deferred_, caused);
  }
  sigemptyset(&borrower_mask_);
}

void Loan::SetLender() { lender_rank_.store(RecentRankOfThisThread(), std::memory_order_relaxed); }

bool Loan::TryBorrow() {
  State state = state_.load(std::memory_order_acquire);
  if (state != State::kOffered || RecentRankOfThisThread() < lender_rank_.load()) return false;
  // Garbage collectors and profilers stop threads in signal handlers.
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &deferred_, &before);
  if (!state_.compare_exchange_strong(state, State::kBorrowed, std::memory_order_acquire)) {
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return false;
  }
  borrower_mask_ = before;
  return true;
}

void Loan::Return() {
  const sigset_t before = borrower_mask_;
  state_.store(State::kOffered, std::memory_order_release);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Loan::AwaitReturn() {
  constexpr int kYieldsMax = 200;
  const int64_t since_ns = clock_->NowNs();
  for (int attempt = 0; !TryTakeBack(); ++attempt) {
    if (attempt < kYieldsMax) {
      std::this_thread::yield();
    } else {
      // A thread with a real-time priority does not yield to the borrower.
      std::this_thread::sleep_for(std::chrono::microseconds(10));
    }
  }
  const int64_t now_ns = clock_->NowNs();
  if (now_ns - since_ns >= kSlowNs) trusts_ns_ = now_ns + kDistrustNs;
}

}  // namespace hawser
