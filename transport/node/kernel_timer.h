#ifndef HAWSER_TRANSPORT_NODE_KERNEL_TIMER_H_
#define HAWSER_TRANSPORT_NODE_KERNEL_TIMER_H_

// KernelTimer lets one thread sleep until a time that other threads can change.

#include <cstdint>

namespace hawser {

// A timer of the kernel. Unlike the deadline of a condition variable, it can be moved without
// waking the thread that waits for it. Thread-safe after Open.
class KernelTimer {
 public:
  KernelTimer() = default;
  ~KernelTimer() { Close(); }
  KernelTimer(const KernelTimer&) = delete;
  KernelTimer& operator=(const KernelTimer&) = delete;

  // Returns false if the process has no file descriptor left.
  bool Open();
  void Close();

  // Makes the timer expire at `due_ns` of the monotonic clock, and then after each `period_ns`
  // unless that is 0. kNever stops the timer. Has no effect unless the timer is open.
  void Set(int64_t due_ns, int64_t period_ns = 0) const;
  // Waits until the timer has expired. Returns false if a signal has interrupted the wait.
  bool Wait() const;

 private:
  int descriptor_ = -1;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_KERNEL_TIMER_H_
