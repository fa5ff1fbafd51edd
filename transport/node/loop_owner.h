#ifndef HAWSER_TRANSPORT_NODE_LOOP_OWNER_H_
#define HAWSER_TRANSPORT_NODE_LOOP_OWNER_H_

// LoopOwner decides which thread runs the event loop in LoopMode::kShared.
//
// A Raft with a thread of its own is woken by the loop's thread, which a message has woken before.
// That second wake-up takes most of a small commit. So the Raft's thread, here called the poller,
// runs the loop itself while it waits, and the loop's own thread stands by on a timer.
//
//   from         to           when
//   kOwnThread   kNobody      the own thread must wake a poller anyway, because a callback has run
//   kNobody      kPoller      a poller arrives
//   kPoller      kNobody      the poller returns to the application
//   kPoller      kOwnThread   it returns, and SharingPolicy says so or the loop stops
//   kNobody      kOwnThread   no poller has arrived for kAwayNs, or the loop stops
//
// No thread ever takes the loop from another one, so a poller needs no wake-up to get it.

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "transport/node/event_count.h"
#include "transport/node/kernel_timer.h"

namespace hawser {

// Knows the owner of the loop, and which pollers have not returned since the last news. News is a
// callback or a call of Wake, after which the application may have work.
//
// Each Loop has one instance, which only LoopMode::kShared uses. Thread-safe.
class LoopOwner {
 public:
  // How long the loop can be without an owner. Under load, the own thread wakes up this often.
  static constexpr int64_t kAwayNs = 2 * kMs;

  // Why AwaitLoop has returned.
  enum class Arrival : uint8_t {
    kOwnsLoop,  // The poller must run the loop, and then call Return.
    kNews,
    kNothing,  // The deadline has passed, or the loop has ended.
  };

  // `clock` must be the monotonic clock, and outlive the LoopOwner.
  explicit LoopOwner(const Clock* clock) : clock_(clock) {}

  // Returns false if the process has no file descriptor left. Must precede StandBy.
  bool Open() { return timer_.Open(); }

  // --- Pollers ---

  // Makes the calling thread the owner if there is none. Otherwise waits for that, for news, or
  // until `deadline_ns`.
  Arrival AwaitLoop(int64_t deadline_ns);
  // Returns true if there is news for the poller that owns the loop.
  bool HasNews() const { return owner_informed_news_ != news_.load(); }
  // Gives the loop up, to the own thread unless `shares`. Returns true if the caller has news.
  bool Return(bool callback_ran, bool shares, int64_t now_ns);

  // --- The own thread ---

  // Returns true if a poller waits, which Announce or StepDown would wake.
  bool IsAwaited() const { return changes_.has_waiters(); }
  // Like Announce, but also gives the loop up.
  void StepDown(int64_t now_ns);
  // Waits until the own thread owns the loop.
  void StandBy();

  // --- Any thread ---

  // Returns true on the thread that has last owned the loop as a poller, or was woken to do so.
  bool OnPoller() const;
  // Returns when the loop was last given up. REQUIRES: the calling thread owns the loop.
  int64_t left_ns() const { return left_ns_; }
  // Reports news to all pollers. Returns true if one of them runs the loop, which must be woken.
  // Takes no lock.
  bool Announce();
  // Gives the loop to the own thread for good, as soon as no poller has it.
  void Stop();
  // Makes AwaitLoop return at once from now on.
  void End();

 private:
  enum class State : uint8_t { kOwnThread, kPoller, kNobody };

  // Returns true if the calling thread has not returned since the last news, and records that it
  // does so now.
  bool TakeNews() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns the result of AwaitLoop, or nothing if the caller must wait.
  std::optional<Arrival> Arrive(bool has_waited);
  void Claim() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Vacate(bool shares, int64_t now_ns) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void SetTimer(int64_t due_ns) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Clock* const clock_;
  KernelTimer timer_;  // Wakes the own thread in StandBy.
  // Must be notified after each change for which AwaitLoop waits, and without mu_, which the woken
  // thread needs first.
  EventCount changes_;
  std::atomic<uint64_t> news_{0};  // How often there was news.

  Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  // The threads that have returned since news_ became informed_news_. One flag for all would let a
  // poller take the wake-up of another one.
  std::vector<uint64_t> informed_ ABSL_GUARDED_BY(mu_);
  uint64_t informed_news_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t timer_ns_ ABSL_GUARDED_BY(mu_) = kNever;
  // True if the last two returns were so far apart that few rounds would share an expiry.
  bool is_quiet_ ABSL_GUARDED_BY(mu_) = false;

  // The following members change only with mu_.
  std::atomic<State> state_{State::kOwnThread};
  std::atomic<uintptr_t> poller_{0};
  int64_t left_ns_ = 0;
  std::optional<uint64_t>
      owner_informed_news_;  // What the owner has seen, unless it has missed news.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_LOOP_OWNER_H_
