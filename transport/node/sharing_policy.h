#ifndef HAWSER_TRANSPORT_NODE_SHARING_POLICY_H_
#define HAWSER_TRANSPORT_NODE_SHARING_POLICY_H_

// SharingPolicy decides whether the application's thread may run the event loop, and when it writes
// its messages. Pure logic.

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/clock.h"

namespace hawser {

// A thread that runs the loop while it waits saves a wake-up in each round of its Raft. But the
// loop stands still while that thread is away, for example in a sync, and work can wait for it.
// The policy keeps the balance of both. When the balance turns negative, the loop's own thread
// keeps the loop for so long that the loss is one part in kKeepFactor of the time.
//
// A Raft that sends one message to each peer and then syncs loses nothing, because these are
// written at once. The messages of a Raft that sends many wait for its return, and share a write.
// Calls and large messages wait too.
//
// Each Loop has one instance. Loop thread only.
class SharingPolicy {
 public:
  // Returns true if the application's thread may have the loop.
  bool Shares(int64_t now_ns) const { return now_ns >= kept_until_ns_; }

  // Records a call of Send or SendBatch during an absence. `is_first` means that it is the first
  // one for a peer. Returns true if its messages should be written now.
  bool OnSend(bool is_first) {
    sent_ = std::max(sent_, is_first ? Sent::kOnce : Sent::kRepeatedly);
    return is_first && sent_before_ != Sent::kRepeatedly;
  }

  // Records that callbacks have run on the application's thread.
  void OnWakeUpSaved() { balance_ns_ = std::min(balance_ns_ + kSavedNs, kBalanceNsMax); }

  // Records an absence of the application's thread, which has delayed work by `lost_ns`.
  void OnAbsence(int64_t lost_ns, int64_t now_ns) {
    if (sent_ != Sent::kNever) sent_before_ = std::exchange(sent_, Sent::kNever);
    balance_ns_ -= std::min(lost_ns, kLostNsMax);
    if (balance_ns_ >= 0) return;
    kept_until_ns_ = now_ns - kKeepFactor * balance_ns_;
    balance_ns_ = 0;
  }

 private:
  // How often the application has sent to one peer during an absence.
  enum class Sent : uint8_t { kNever, kOnce, kRepeatedly };

  // About what a round saves, which would otherwise change threads twice.
  static constexpr int64_t kSavedNs = 20000;
  // Savings up to this amount pay for an occasional long absence.
  static constexpr int64_t kBalanceNsMax = 8 * kMs;
  // A longer loss counts as this one, because the whole process may have been paused.
  static constexpr int64_t kLostNsMax = 3 * kMs;
  static constexpr int64_t kKeepFactor = 100;

  Sent sent_ = Sent::kNever;
  Sent sent_before_ = Sent::kNever;  // In the last absence in which it has sent anything.
  int64_t balance_ns_ = 0;
  int64_t kept_until_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_SHARING_POLICY_H_
