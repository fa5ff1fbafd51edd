#ifndef HAWSER_TRANSPORT_STREAM_TURN_H_
#define HAWSER_TRANSPORT_STREAM_TURN_H_

// Turn contains the time of the event loop, and other things that all parts of a node use.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/log.h"
#include "transport/memory/checked_hold.h"
#include "transport/options.h"
#include "transport/stream/member_table.h"
#include "transport/stream/transitions.h"

namespace hawser {

// Bugs that tests add to a node to prove that the simulation finds them. Only builds with
// --config=planted-bugs and builds with sanitizers contain them. Always kNone outside of tests.
enum class PlantedBug : uint8_t {
  kNone,
  kNoEpochFence,        // Messages of fenced epochs are delivered.
  kPredictorNotReset,   // Decoders keep their state when an epoch ends.
  kAckBeforeHandler,    // Frames are acknowledged before the handler has returned.
  kCreditLeaked,        // The credit of some frames is never granted again.
  kSwitchIgnored,       // Frames of the next epoch do not wait for the end of the current one.
  kHeartbeatUncounted,  // Heartbeats that a newer one has replaced are missing in the ledger.
  kLostWakeup,          // A message that arrives just before the event loop sleeps does not wake
                        // it.
  kTieWrong,            // If both nodes connect at the same time, each one keeps its own link.
  kSlowIsDead,          // A link is closed if a PING has no response within 350 ms.
  // The simulation of elections finds the following bugs.
  kResetCounts,       // A link that fails counts as the end of the peer's process.
  kOneVoterSuffices,  // A voter campaigns as soon as it has lost the leader itself.
  // The simulation in tests/transport/transfers finds the following bugs.
  kTransferOffsetIgnored,  // Content is written wherever the receiver is.
  kTransferForgotten,      // The receiver keeps the transfers of callers that have gone.
  // The simulation of RaftGroups finds the following bugs.
  kBundleOvertakes,        // A bundle passes earlier messages that wait for their group's turn.
  kBundleLossMisreported,  // The messages of a lost bundle are reported for the group 0.
  kBundleStaysOpen,        // A single message passes the records of the bundle that is written.
  kMoveLeavesRecords,      // MoveGroup does not pass on the records that wait for a group.
};

// True if this build contains the bugs.
#ifdef HAWSER_PLANTED_BUGS
inline constexpr bool kHasPlantedBugs = true;
#else
inline constexpr bool kHasPlantedBugs = false;
#endif

// Holds the time of the current turn, and when the next one is due.
//
// Each node has one instance. The event loop sets the time; everything else reads it here, so that
// tests and the simulation control the time. Loop thread only, except for EndDeliveryAt.
class Turn {
 public:
  // The interval of the timers that run for every link, see BeatAfter.
  static constexpr int64_t kBeatNs = 100 * kMs;

  // `options` and `clock` must outlive the Turn. `seed` determines the random numbers.
  Turn(const Options* options, const Clock* clock, uint64_t seed, PlantedBug planted_bug,
       uint32_t counters_start = 0)
      : options_(options),
        clock_(clock),
        planted_bug_(planted_bug),
        counters_start_(counters_start),
        beat_phase_ns_(static_cast<int64_t>(seed % kBeatNs)),
        random_(static_cast<uint32_t>(seed)),
        members_(options->node_id) {}
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

  const Options& options() const { return *options_; }
  // Returns true if the Holds of the application must be replaced by a CheckedHold. Any thread.
  bool checks_holds() const { return checks_holds_; }

  MemberTable& members() { return members_; }
  const MemberTable& members() const { return members_; }
  // Returns the name of `node` for log lines.
  std::string NameOf(NodeId node) const { return members_.NameOrId(node); }
  LogScope MakeLogScope() const {
    return LogScope(options_->node_id, &options_->log_sink, &members_.own_name());
  }

  int64_t now_ns() const { return now_ns_; }
  // Starts a turn at `now_ns`, or updates its time.
  void set_now(int64_t now_ns) {
    now_ns_ = now_ns;
    messages_ = 0;
    clock_due_ = 2;
  }

  // Makes timers run at `deadline_ns` or earlier.
  void WakeAt(int64_t deadline_ns) {
    if (deadline_ns < next_deadline_ns_) WakeBetween(deadline_ns, deadline_ns);
  }
  // Makes timers run in the first turn after `due_ns`, for which the node wakes up at `deadline_ns`
  // unless something else wakes it.
  void WakeBetween(int64_t due_ns, int64_t deadline_ns) {
    due_ns_ = std::min(due_ns_, due_ns);
    next_deadline_ns_ = std::min(next_deadline_ns_, deadline_ns);
  }
  bool timers_due() const { return now_ns_ >= due_ns_; }
  int64_t next_deadline_ns() const { return next_deadline_ns_; }
  // Returns the first beat after `time_ns`. The periodic timers of all links use the same beats, so
  // that a node wakes up once for them, however many peers it has. Each node has its own beats.
  int64_t BeatAfter(int64_t time_ns) const {
    return time_ns + kBeatNs - (time_ns + beat_phase_ns_) % kBeatNs;
  }
  // Runs `work` at the end of the turn, for example a callback of the application that must not run
  // inside the function that has caused it.
  void AtEnd(absl::AnyInvocable<void() &&> work) {
    at_end_.push_back(std::move(work));
    WakeAt(now_ns_);
  }
  // Runs what was passed to AtEnd, and returns true if that has added further work. A callback can
  // repeat a refused call without end, so such work waits for the next turn.
  bool RunWorkAtEnd() {
    if (!at_end_.empty()) NoteCallback();
    for (auto& work : std::exchange(at_end_, {})) std::move(work)();
    return !at_end_.empty();
  }
  // Forgets the deadline. Must be called before timers run and set the next one.
  void ClearDeadline() { due_ns_ = next_deadline_ns_ = kNever; }

  // Must be called with each callback of the application, after which Transport::Poll returns in
  // LoopMode::kShared. A needless call does no harm. BeforeMessage and RunWorkAtEnd include it.
  void NoteCallback() { callback_ran_ = true; }
  // Return true if NoteCallback was called since the last TakeCallbackRan.
  bool callback_ran() const { return callback_ran_; }
  bool TakeCallbackRan() { return std::exchange(callback_ran_, false); }

  // Counts a response to a call other than an append. Its caller is often not the Raft's thread.
  void CountResponse() { ++responses_; }
  uint64_t responses() const { return responses_; }

  // --- Long turns ---

  // Must be called before each message that is delivered to the application. Calls the function of
  // OnLongTurn from time to time if the application takes long. Returns false if the transport must
  // stop now. Then the message must not be delivered.
  bool BeforeMessage() {
    if (ABSL_PREDICT_FALSE(++messages_ >= clock_due_)) LookAtClock();
    rejected_ = false;
    NoteCallback();
    return !out_of_time_;
  }
  // Records that the application has no memory for the message that is being delivered.
  void RejectMessage() { rejected_ = true; }
  // Returns true if RejectMessage was called since BeforeMessage.
  bool message_rejected() const { return rejected_; }
  // Sets the function that acknowledges messages in the middle of a turn.
  void OnLongTurn(std::function<void()> acknowledge) { acknowledge_ = std::move(acknowledge); }
  // Delivers no message after `deadline_ns`. Any thread.
  void EndDeliveryAt(int64_t deadline_ns) { end_delivery_ns_.store(deadline_ns); }

  // Returns a random number for jitter.
  uint32_t Random() { return random_(); }
  // Counts and checks the transitions of all state machines of the node.
  TransitionCounts* transitions() { return &transitions_; }
  // Returns true if a test has planted `bug` in this node. The compiler removes this check from
  // builds without planted bugs.
  bool HasBug(PlantedBug bug) const { return kHasPlantedBugs && planted_bug_ == bug; }
  // Returns NodeParts::counters_start.
  uint32_t counters_start() const { return counters_start_; }

 private:
  // In a turn that takes longer, messages are acknowledged before its end.
  static constexpr int64_t kLongTurnNs = 5 * kMs;
  static constexpr uint32_t kMessagesBetweenLooks = 16;

  ABSL_ATTRIBUTE_NOINLINE void LookAtClock() {
    // If the application is fast, the clock is read once for 16 messages, otherwise for each
    // message.
    clock_due_ = messages_ + kMessagesBetweenLooks;
    const int64_t now_ns = clock_->CoarseNowNs();
    out_of_time_ = now_ns >= end_delivery_ns_.load(std::memory_order_relaxed);
    if (now_ns - now_ns_ < kLongTurnNs) return;
    now_ns_ = now_ns;
    clock_due_ = messages_ + 1;
    acknowledge_();
  }

  const Options* const options_;
  const Clock* const clock_;
  const PlantedBug planted_bug_;
  const bool checks_holds_ = IsSelfCheckOn();
  const uint32_t counters_start_;
  const int64_t beat_phase_ns_;
  int64_t now_ns_ = 0;
  int64_t due_ns_ = kNever;  // At most `next_deadline_ns_`.
  int64_t next_deadline_ns_ = kNever;
  uint32_t messages_ = 0;   // Number of messages delivered in this turn.
  uint32_t clock_due_ = 2;  // The number of the message before which the clock is read next.
  bool out_of_time_ = false;
  bool rejected_ = false;
  bool callback_ran_ = false;
  uint64_t responses_ = 0;
  std::atomic<int64_t> end_delivery_ns_{kNever};
  std::function<void()> acknowledge_ = [] {};
  std::vector<absl::AnyInvocable<void() &&>> at_end_;
  std::minstd_rand random_;
  TransitionCounts transitions_;
  MemberTable members_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_TURN_H_
