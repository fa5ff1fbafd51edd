#ifndef HAWSER_TESTS_COSTS_COUNTING_H_
#define HAWSER_TESTS_COSTS_COUNTING_H_

// Makes each run execute the same instructions, and tells callgrind which of them count.
//
// The program's clock stands still, and only one thread runs at a time.

#include <condition_variable>
#include <cstdint>
#include <mutex>

namespace lockstep {

// Moves the clock of all threads.
void AdvanceClock(int64_t ns);

// Returns how often the clock was read while a Counting existed, and starts again at 0.
uint64_t TakeClockReads();

// While an instance exists and `on` is true, the work of the calling thread is counted.
class Counting {
 public:
  explicit Counting(bool on);
  Counting(const Counting&) = delete;
  Counting& operator=(const Counting&) = delete;
  ~Counting();

 private:
  const bool on_;
};

// Stops the thread of an event loop whenever it would sleep, until the main thread lets it run.
class LoopGate {
 public:
  // Puts the gate in front of the calling thread's epoll_wait.
  void Attach();
  // Returns when the loop has handled its events and would sleep again. Main thread only.
  void RunUntilIdle(bool counted);
  // Waits for RunUntilIdle. Only for epoll_wait.
  void Pass();

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool waiting_ = false;
  bool counted_ = false;
};

}  // namespace lockstep

#endif  // HAWSER_TESTS_COSTS_COUNTING_H_
