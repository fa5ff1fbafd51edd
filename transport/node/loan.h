#ifndef HAWSER_TRANSPORT_NODE_LOAN_H_
#define HAWSER_TRANSPORT_NODE_LOAN_H_

// Loan lends the state of the event loop to another thread while the loop thread sleeps.

#include <atomic>
#include <csignal>
#include <cstdint>

#include "base/clock.h"

namespace hawser {

// A lock that the loop thread holds except during its sleep, and for which no other thread waits.
//
// The whole node waits for a borrower, which must therefore run as surely as the loop thread. Its
// priority is not lower, and no signal handler interrupts it. If one is slow nevertheless, for
// example because its cgroup is throttled, no thread borrows for kDistrustNs.
// Each Loop has one instance.
class Loan {
 public:
  static constexpr int64_t kSlowNs = 20 * kMs;
  static constexpr int64_t kDistrustNs = 60000 * kMs;

  // `clock` must outlive the Loan.
  explicit Loan(const Clock* clock);

  // --- The loop thread ---

  // Records the priority of the calling thread. Must be called before Offer.
  void SetLender();
  void Offer(int64_t now_ns) {
    if (now_ns >= trusts_ns_) state_.store(State::kOffered, std::memory_order_release);
  }
  // Ends the offer. Waits for a borrower, which makes at most one write that does not block.
  void TakeBack() {
    if (!TryTakeBack()) AwaitReturn();
  }

  // --- Other threads ---

  // Returns true if the calling thread may use the state of the event loop until it calls Return.
  bool TryBorrow();
  void Return();

 private:
  enum class State : uint8_t { kKept, kOffered, kBorrowed };

  bool TryTakeBack() {
    State state = State::kOffered;
    return state_.compare_exchange_strong(state, State::kKept, std::memory_order_acquire) ||
           state == State::kKept;
  }
  void AwaitReturn();

  std::atomic<State> state_{State::kKept};
  std::atomic<int> lender_rank_{0};
  const Clock* const clock_;
  int64_t trusts_ns_ = 0;   // Offer has no effect before this time.
  sigset_t deferred_;       // The signals that wait while a thread borrows.
  sigset_t borrower_mask_;  // The signals that the borrower had blocked before.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_LOAN_H_
