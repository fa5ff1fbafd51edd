#ifndef HAWSER_TRANSPORT_NODE_LOAN_H_
#define HAWSER_TRANSPORT_NODE_LOAN_H_

// Loan lends the state of the event loop to another thread while the loop's own thread sleeps.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <thread>

namespace hawser {

// A lock that the loop thread holds except during its sleep, and for which no other thread waits.
//
// Each Loop has one instance.
class Loan {
 public:
  // --- The loop thread ---

  void Offer() { state_.store(State::kOffered, std::memory_order_release); }
  // Ends the offer. Waits for a borrower, which makes at most one write that does not block.
  void TakeBack() {
    for (int attempt = 0; !Change(State::kOffered, State::kKept); ++attempt) {
      if (attempt < kYieldsMax) {
        std::this_thread::yield();
      } else {
        // A thread with a real-time priority does not yield to the borrower.
        std::this_thread::sleep_for(std::chrono::microseconds(10));
      }
    }
  }

  // --- Other threads ---

  // Returns true if the calling thread may use the state of the event loop until it calls Return.
  bool TryBorrow() {
    return state_.load(std::memory_order_relaxed) == State::kOffered &&
           Change(State::kOffered, State::kBorrowed);
  }
  void Return() { Offer(); }

 private:
  enum class State : uint8_t { kKept, kOffered, kBorrowed };
  static constexpr int kYieldsMax = 200;

  bool Change(State from, State to) {
    return state_.compare_exchange_strong(from, to, std::memory_order_acquire);
  }

  std::atomic<State> state_{State::kKept};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_LOAN_H_
