#ifndef HAWSER_TRANSPORT_STREAM_DIALER_H_
#define HAWSER_TRANSPORT_STREAM_DIALER_H_

// Dialer decides when and where to connect to a peer.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"

namespace hawser {

class Session;

// Tries the addresses of a peer in turn. The delay between the attempts doubles from a minimum to a
// maximum. Each delay is reduced by a random amount of up to half, so that nodes that lost their
// connections at the same time do not reconnect at the same time.
//
// Each Peer has one instance for each kind of link. Performs no I/O. Loop thread only.
class Dialer {
 public:
  Dialer(int64_t delay_ns_min, int64_t delay_ns_max, uint64_t seed)
      : delay_ns_min_(delay_ns_min),
        delay_ns_max_(delay_ns_max),
        delay_ns_(delay_ns_min),
        random_(seed | 1) {}

  // Replaces the addresses. The first attempt starts at `at_ns`.
  void set_addresses(std::vector<std::string> addresses, int64_t at_ns) {
    tried_current_ = false;
    addresses_ = std::move(addresses);
    next_address_ = 0;
    delay_ns_ = delay_ns_min_;
    at_ns_ = at_ns;
  }
  const std::vector<std::string>& addresses() const { return addresses_; }

  // Returns when to start the next attempt; the maximum value if there is no address, or an attempt
  // has not ended.
  int64_t DueNs() const {
    const bool may_dial = attempt_ == nullptr && !addresses_.empty();
    return may_dial ? at_ns_ : kNever;
  }
  // Returns the address for an attempt that starts now.
  const std::string& NextAddress(int64_t now_ns) {
    tried_ns_ = now_ns;
    tried_current_ = true;
    return addresses_[next_address_++ % addresses_.size()];
  }
  // Returns true if the addresses were not set since the last attempt has started.
  bool tried_current_address() const { return tried_current_; }

  // The link of the attempt that has not ended, or nullptr.
  Session* attempt() const { return attempt_; }
  void set_attempt(Session* attempt) { attempt_ = attempt; }

  // Schedules the next attempt after a link has failed. With `slowly`, uses the longest delay,
  // because connecting cannot succeed before somebody changes something.
  void Schedule(int64_t now_ns, bool slowly) {
    const int64_t delay_ns = slowly ? delay_ns_max_ : delay_ns_;
    delay_ns_ = std::min(delay_ns_max_, 2 * delay_ns);
    at_ns_ = now_ns + delay_ns / 2 +
             static_cast<int64_t>(Random() % static_cast<uint64_t>(delay_ns / 2 + 1));
  }
  // Schedules the next attempt after an attempt has failed. The delay counts from the start of the
  // attempt, which may have ended with a timeout.
  void Retry(int64_t now_ns, bool slowly) {
    Schedule(tried_ns_, slowly);
    at_ns_ = std::max(at_ns_, now_ns);
  }
  // Schedules the next attempt at once, and further ones after short delays, because a process that
  // is dying can still accept a connection. Links that keep failing get the usual delay.
  void Hurry(int64_t now_ns) {
    at_ns_ = std::max(now_ns, hurried_ns_ + delay_ns_min_);
    hurried_ns_ = at_ns_;
    delay_ns_ = kMs;
  }
  // Schedules the next attempt at `at_ns`, independently of the delay.
  void Postpone(int64_t at_ns) { at_ns_ = at_ns; }
  // Resets the delay after a successful attempt.
  void Succeeded() {
    delay_ns_ = delay_ns_min_;
    failures_ = 0;
  }
  // Returns how many attempts have failed in a row, including this one.
  uint64_t CountFailure() { return ++failures_; }

 private:
  // xorshift64 (Marsaglia 2003).
  uint64_t Random() {
    random_ ^= random_ << 13;
    random_ ^= random_ >> 7;
    random_ ^= random_ << 17;
    return random_;
  }

  const int64_t delay_ns_min_;
  const int64_t delay_ns_max_;
  int64_t delay_ns_;  // The next delay, without jitter.
  uint64_t random_;
  std::vector<std::string> addresses_;
  size_t next_address_ = 0;
  int64_t at_ns_ = 0;
  int64_t tried_ns_ = 0;
  bool tried_current_ = false;
  int64_t hurried_ns_ = 0;
  uint64_t failures_ = 0;
  Session* attempt_ = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_DIALER_H_
