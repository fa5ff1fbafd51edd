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
// A peer that was there a moment ago is likely to be back soon. The delay is therefore at most an
// eighth of the time since the peer was lost. For 12 s, a request to connect that gets no response
// is also repeated, so that the end of a gap in the network is noticed at once. The more peers are
// dialed in this way, the longer are the intervals, so that all get about 400 requests in a second.
//
// During such a gap, the request is repeated every 20 ms, and later every 60 ms, at all addresses
// of the peer. The link resumes on the first connection that works, unless the old one has
// recovered by then. A handshake is retried in the same way, up to three times, if its packets stay
// unacknowledged or no HELLO arrives for 500 ms.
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
    next_address_ = working_address_ = 0;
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
  // True if the previous attempt has got no response to its HELLO.
  bool timed_out() const { return timed_out_; }
  void set_timed_out(bool timed_out) { timed_out_ = timed_out; }
  // Records that the attempt has led to the peer.
  void OnReached() {
    if (tried_current_) working_address_ = next_address_ - 1;
  }

  // --- A peer that was there a moment ago ---

  // Records that a link has failed or is late. The peer was last heard at `heard_ns`.
  void OnLost(int64_t heard_ns, int64_t round_trip_ns) {
    heard_ns_ = heard_ns;
    round_trip_ns_ = round_trip_ns;
    if (attempt_ == nullptr) next_address_ = working_address_;
  }
  // Returns true if the peer was lost so recently that requests to connect are repeated.
  bool IsEager(int64_t now_ns) const {
    return heard_ns_ != kNever && now_ns < heard_ns_ + kRepeatingNs;
  }
  // Sets the number of the node's peers for which IsEager is true.
  void set_eager_peers(int64_t peers) { spacing_ns_ = peers * kRequestNs; }
  // Schedules the next repetition. Must be called after each request to connect.
  void ScheduleRepeat(int64_t now_ns) {
    repeat_ns_ = kNever;
    if (!IsEager(now_ns)) return;
    const int64_t steps = now_ns < heard_ns_ + kFirstStepsNs ? 1 : 3;
    const int64_t due_ns =
        now_ns + std::max({steps * kRepeatStepNs, round_trip_ns_ / 4, spacing_ns_});
    // All peers use the same times, so that the node wakes up once for them.
    repeat_ns_ = due_ns - due_ns % kRepeatStepNs;
  }
  void StopRepeating() { repeat_ns_ = kNever; }
  // Counts a handshake that is stuck, and returns true if a new attempt should
  // replace it. That does not help on a path that drops large packets, so it happens only thrice.
  bool MayReplaceHandshake() { return ++replaced_handshakes_ <= 3; }
  // Returns when the attempt must repeat its request to connect.
  int64_t RepeatNs() const { return attempt_ == nullptr ? kNever : repeat_ns_; }
  // Returns how long a response to a repeated request can take.
  int64_t PatienceNs() const { return kRepeatStepNs + 2 * round_trip_ns_; }
  // Returns true if an attempt without a response should make way for one to the next address.
  bool IsNextAddressDue(int64_t now_ns) const {
    return addresses_.size() > 1 && now_ns >= tried_ns_ + kAddressNs + PatienceNs();
  }
  // Moves the next attempt to the time of the next repetition, if there is one. For attempts that
  // have not reached the machine of the peer.
  void RetryAsRepeat() {
    at_ns_ = std::min(at_ns_, std::max(repeat_ns_, tried_ns_ + delay_ns_min_));
  }

  // --- Delays ---

  // Schedules the next attempt after a link has failed. With `slowly`, uses the longest delay,
  // because connecting cannot succeed before somebody changes something.
  void Schedule(int64_t now_ns, bool slowly) {
    const int64_t share_ns = heard_ns_ == kNever ? kNever : (now_ns - heard_ns_) / kAwayShare;
    const int64_t delay_ns =
        slowly ? delay_ns_max_
               : std::min(delay_ns_, std::max({delay_ns_min_, share_ns, spacing_ns_}));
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
    failures_ = replaced_handshakes_ = 0;
    timed_out_ = false;
    heard_ns_ = repeat_ns_ = kNever;
  }
  // Returns how many attempts have failed in a row, including this one.
  uint64_t CountFailure() { return ++failures_; }

 private:
  static constexpr int64_t kAwayShare = 8;
  // A request is repeated after one step at first, and after three steps later.
  static constexpr int64_t kRepeatStepNs = 20 * kMs;
  static constexpr int64_t kFirstStepsNs = 1000 * kMs;
  static constexpr int64_t kRepeatingNs = 12000 * kMs;
  static constexpr int64_t kRequestNs = 1000 * kMs / 400;
  // How long one of several addresses is tried (RFC 8305, section 8).
  static constexpr int64_t kAddressNs = 250 * kMs;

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
  size_t working_address_ = 0;  // The value of next_address_ that has last led to the peer.
  int64_t at_ns_ = 0;
  int64_t tried_ns_ = 0;
  bool tried_current_ = false;
  bool timed_out_ = false;
  int64_t hurried_ns_ = 0;
  int64_t heard_ns_ = kNever;  // When a peer that is lost was last heard.
  int64_t round_trip_ns_ = 0;
  int64_t spacing_ns_ = 0;  // The shortest interval that the other peers leave to this one.
  int64_t repeat_ns_ = kNever;
  uint64_t failures_ = 0;
  uint64_t replaced_handshakes_ = 0;
  Session* attempt_ = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_DIALER_H_
