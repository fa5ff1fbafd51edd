#ifndef HAWSER_TRANSPORT_LINK_RDMA_SPIN_H_
#define HAWSER_TRANSPORT_LINK_RDMA_SPIN_H_

// The reasons for which the event loop polls completion queues instead of sleeping. Pure logic.

#include <algorithm>
#include <cstdint>

namespace hawser {

// The highest limit of TrafficSpin and ResponseSpin. Polling for so long costs about as much CPU
// time as a sleep and a wake-up do, so these two need no spare core.
inline constexpr uint32_t kBriefSpinUs = 50;

// Polls for a limit after each completion, while most of the time passes in waits of up to half of
// that limit. Members that sleep are too slow for TrafficSpin, but reach this rate. Waits count
// with their length, so that the few quick messages of an occasional write start no polling.
//
// With a limit of 500 us, polling begins at about 4,000 evenly spaced frames per second, or 7,000
// at random times.
//
// Each RdmaProvider has one instance. Loop thread only.
class LoadSpin {
 public:
  // Never polls if `limit_ns` is brief.
  explicit LoadSpin(int64_t limit_ns) : limit_ns_(limit_ns > kBriefSpinUs * 1000 ? limit_ns : 0) {}

  void OnCompletions(int64_t now_ns) {
    const int64_t wait_ns = now_ns - last_ns_;
    last_ns_ = now_ns;
    balance_ns_ += 2 * wait_ns <= limit_ns_ ? wait_ns : -wait_ns;
    balance_ns_ = std::clamp<int64_t>(balance_ns_, 0, kBalanceMax * limit_ns_);
    until_ns_ = balance_ns_ > kBalanceToPoll * limit_ns_ ? now_ns + limit_ns_ : 0;
  }

  // Returns until when to poll.
  int64_t until_ns() const { return until_ns_; }

 private:
  // Both are multiples of the limit.
  static constexpr int64_t kBalanceToPoll = 2;
  static constexpr int64_t kBalanceMax = 8;

  const int64_t limit_ns_;
  int64_t last_ns_ = 0;
  int64_t balance_ns_ = 0;  // The time in short waits, less the time in long ones.
  int64_t until_ns_ = 0;
};

// Polls for twice the average time between completions, if that is within a limit.
//
// Each RdmaProvider has one instance. Loop thread only.
class TrafficSpin {
 public:
  explicit TrafficSpin(int64_t limit_ns) : limit_ns_(limit_ns) {}

  void OnCompletions(int64_t now_ns) {
    // A long pause must not influence the average for long. `now_ns` can be the start of a turn.
    const int64_t gap_ns = std::clamp<int64_t>(now_ns - last_ns_, 0, 4 * limit_ns_);
    average_gap_ns_ += (gap_ns - average_gap_ns_) / 8;
    last_ns_ = now_ns;
    const bool pays = average_gap_ns_ > 0 && 2 * average_gap_ns_ <= limit_ns_;
    until_ns_ = pays ? now_ns + 2 * average_gap_ns_ : 0;
  }

  // Returns until when to poll.
  int64_t until_ns() const { return until_ns_; }

 private:
  const int64_t limit_ns_;
  int64_t last_ns_ = 0;
  int64_t average_gap_ns_ = 0;
  int64_t until_ns_ = 0;
};

// Polls after messages were sent, until the next frame of the peer or a limit.
//
// Attempts that reach the limit make further ones rare. That happens at a follower, whose messages
// have no response; if the peer writes to a disk first; and if it needs the core that polls. An
// average of response times would not notice the last case, in which polling delays the response.
//
// Each RdmaLink has one instance. Loop thread only.
class ResponseSpin {
 public:
  // If no attempt succeeds, this many sends are between two of them.
  static constexpr uint32_t kPauseMax = 1023;

  explicit ResponseSpin(int64_t limit_ns) : limit_ns_(limit_ns) {}

  // In both methods, `now` returns the time. It is only called during an attempt.
  template <typename Now>
  void OnSent(Now now) {
    if (limit_ns_ == 0) return;
    if (sends_to_skip_ > 0) {
      --sends_to_skip_;
    } else if (until_ns_ == 0) {
      until_ns_ = now() + limit_ns_;
    } else if (now() > until_ns_) {
      EndAttempt(/*success=*/false);
    }
  }
  template <typename Now>
  void OnReceived(Now now) {
    if (until_ns_ != 0) EndAttempt(/*success=*/now() <= until_ns_);
  }

  // Returns until when to poll.
  int64_t until_ns() const { return until_ns_; }

 private:
  void EndAttempt(bool success) {
    until_ns_ = 0;
    // The pause grows unless two of three attempts succeed.
    pause_ = success ? pause_ / 2 : std::min(4 * pause_ + 1, kPauseMax);
    sends_to_skip_ = success ? 0 : pause_;
  }

  const int64_t limit_ns_;
  int64_t until_ns_ = 0;  // 0 between attempts.
  uint32_t pause_ = 0;    // In sends. Follows an attempt that fails.
  uint32_t sends_to_skip_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_SPIN_H_
