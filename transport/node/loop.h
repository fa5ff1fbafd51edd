#ifndef HAWSER_TRANSPORT_NODE_LOOP_H_
#define HAWSER_TRANSPORT_NODE_LOOP_H_

// Loop is the event loop of a node.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <thread>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "transport/link/link.h"
#include "transport/node/core.h"
#include "transport/node/loan.h"
#include "transport/node/loop_owner.h"
#include "transport/node/sharing_policy.h"
#include "transport/node/spinner.h"
#include "transport/options.h"
#include "transport/stream/backlog.h"
#include "transport/stream/loop_thread.h"

namespace hawser {

// Runs a Core turn by turn, in the threads of the application, in its own thread, or in both.
//
// Each node has one instance. A turn handles messages and commands of other threads, sends what is
// due, handles the events of links, and sends what these have caused. The Core gets its time from
// the Loop, or from the same replaceable Clock. The comments of the methods say where they can be
// called.
//
// TryEnter admits one thread at a time. LoopOwner decides whose turn it is in LoopMode::kShared,
// and Loan lets a sender borrow the sleeping loop. A thread that sends or describes never waits for
// the loop, and uses the inbox instead. A turn waits for such a thread, which leaves soon, or has
// it repeat the event of WaitFd. Stop waits until the loop has ended.
class Loop final : public LoopThread, public LinkAcceptor {
 public:
  // All pointers must outlive the Loop, except that it does not use `core` in its destructor.
  Loop(const Options& options, Core* core, Backlog* backlog, LinkWaiter* links, const Clock* clock);
  ~Loop() override;

  // Makes the calling thread the loop thread until it calls Leave. Returns false if there is
  // another loop thread. Not for LoopMode::kThread. Must not be called on the loop thread.
  bool TryEnter() {
    uintptr_t nobody = 0;
    return thread_id_.compare_exchange_strong(nobody, ThisThread());
  }
  void Leave() {
    thread_id_.store(0);
    if (waiter_.load() != Waiter::kNone) NotifyWaiter();
  }
  // Like TryEnter, for a thread that uses the Core outside of a turn. With `shares_time`, a message
  // that joins unsent ones gets their time, as it would inside a turn. In
  // LoopMode::kShared, returns false for all threads except the poller.
  bool TryEnterBetweenTurns(bool shares_time) {
    if (mode_ == LoopMode::kShared) return TryEnterAsPoller();
    if (!TryEnter()) return false;
    if (!shares_time || !unsent_) core_->turn()->set_now(clock_->NowNs());
    return true;
  }
  void LeaveBetweenTurns() {
    if (mode_ == LoopMode::kShared) WriteFirstMessages();
    Leave();
  }

  // Count a thread that may call TryEnter or Submit, and for which the loop must therefore wait
  // before it ends. Any thread.
  void BeginVisit() { visitors_.fetch_add(1); }
  void EndVisit() { visitors_.fetch_sub(1); }
  // Waits until all visits have ended. Visitors never wait for the loop, so they leave soon.
  void AwaitVisitors() const {
    while (visitors_.load() != 0) std::this_thread::yield();
  }

  // Returns true on the loop thread inside a turn. Any thread.
  bool InTurn() const { return OnLoopThread() && in_turn_; }

  // Starts to accept and make connections. Except in LoopMode::kPoll, starts the thread, and
  // returns false if the system has no thread or file descriptor left.
  bool Start();

  // Runs a turn, which waits until `deadline_ns` if there is nothing to do. Returns the number of
  // link events, or -1 if another thread is inside Turn. LoopMode::kPoll only. Any thread.
  int Turn(int64_t deadline_ns) { return EnterTurn(deadline_ns, /*more=*/nullptr); }
  // Runs a turn that does not wait. Returns true if work may be left that causes no new event of
  // WaitFd. If another thread has entered between turns, can return false at once: that thread then
  // causes a new event when it leaves. LoopMode::kPoll only. Any thread.
  bool TurnOnce();
  // Implements Transport::Poll in LoopMode::kShared. Any thread.
  int Poll(int64_t deadline_ns);
  // Makes Turn or Poll return. Any thread.
  void Wake() { mode_ == LoopMode::kShared ? WakePollers() : links_->Wake(); }
  // Returns true if threads that send must stay out, because they would keep all turns out. Any
  // thread.
  bool IsTurnOverdue() const {
    return missed_turns_.load(std::memory_order_relaxed) >= kMissedTurnsMax;
  }

  // Runs `send`, and sends the messages that it has queued. REQUIRES: the calling thread has
  // entered between turns. Call RunDownIfStoppedInTurn after Leave.
  void SendTogether(absl::FunctionRef<void()> send);
  // Writes a message that was checked on the calling thread, and returns true, if that saves the
  // loop's own thread a wake-up. Runs no callback. Must not be called on the loop thread.
  bool WriteDuringSleep(AdmissionControl* admission, Lane lane, GroupId group,
                        const MessageView& message, Hold hold);
  // Sends signs of life if the next turn is late. REQUIRES: the calling thread has entered between
  // turns.
  void ShowLife();
  // Closes everything if Stop was called. If another thread is the loop thread, that thread does
  // it. REQUIRES: the calling thread is no visitor.
  void RunDownIfStopped();
  // Like RunDownIfStopped, but leaves the work to a thread that waits inside Stop.
  void RunDownIfStoppedInTurn() {
    if (stop_deadline_ns_.load() >= 0 && !stop_waits_.load()) RunDownIfStopped();
  }

  // Returns when Turn must be called even if there are no link events.
  int64_t NextDeadlineNs() const;

  // Returns a file descriptor that is readable when Turn has work, or -1 if there is none. Any
  // thread.
  int WaitFd();

  // Runs the event loop until all messages are acknowledged or `deadline_ns` has passed, and then
  // closes everything. If another thread is inside a turn, that thread does the work. REQUIRES: the
  // calling thread is not inside a turn, and visits that begin from now on do nothing.
  void Stop(int64_t deadline_ns);
  // Makes the event loop stop like Stop, but after the current turn.
  void StopAtEndOfTurn(int64_t deadline_ns) {
    core_->turn()->EndDeliveryAt(deadline_ns);
    owner_.Stop();  // Comes first, because a poller that sees the deadline must not get the loop.
    stop_deadline_ns_.store(deadline_ns);
  }
  bool ended() const { return ended_.load(); }

 private:
  static constexpr int64_t kNoWait = 0;
  // After this many turns in a row have left the loop to another thread, senders stay out.
  static constexpr int kMissedTurnsMax = 2;
  // How a turn waits for the thread that has entered between turns.
  enum class Waiter : uint8_t { kNone, kOnWaitFd, kInTurn };

  LinkEvents* OnAccepted(Link* link) override { return core_->OnAccepted(link); }
  void BeforeEvents() override {
    Awake();
    core_->turn()->set_now(clock_->NowNs());
  }
  int64_t events_ns() const override { return core_->turn()->now_ns(); }
  bool BeforeSleep() override {
    // An event that has led to nothing, such as a late notification, has withdrawn the
    // announcement.
    if (OwesNews() || !MaySleep()) return false;
    if (mode_ != LoopMode::kPoll) loan_.Offer(core_->turn()->now_ns());
    return true;
  }
  void AfterSleep() override {
    if (mode_ != LoopMode::kPoll) loan_.TakeBack();
  }
  void OnRefused(CloseReason reason) override { core_->CountRefused(reason); }
  // Handles a limited part of the messages and commands of other threads.
  void TakeInbox() {
    if (InboxWaits() || !backlog_->empty()) StepBacklog();
  }
  void StepBacklog();
  // Announces that the loop will wait. Returns false if it must not, because there are new
  // messages, or Holds to release.
  bool MaySleep();
  // Polls the links for as long as that pays, and then sleeps until `deadline_ns`. Returns the
  // number of events. `returns_soon` means that the application can be asked for another turn
  // without an event of WaitFd.
  int WaitForLinks(int64_t deadline_ns, bool returns_soon);
  void RunThread();
  // Implements Turn and TurnOnce. See EndTurn for `more`.
  int EnterTurn(int64_t deadline_ns, bool* more);
  // Waits until the calling thread, which is the only one inside EnterTurn, can become the loop
  // thread. Returns false instead if the loop stops, or if `may_miss` and a new event will follow.
  bool AwaitEntry(bool may_miss);
  void NotifyWaiter();
  int RunTurn(int64_t deadline_ns, bool* more = nullptr);
  // Prepares the descriptor of WaitFd, so that it becomes readable when the next turn is due. If
  // `more` is not null, sets it instead if the next turn is due already, or if the loop polls.
  // Follows Core::FinishTurn.
  void EndTurn(bool* more);
  void RunDown();

  // --- LoopMode::kShared (loop_shared.cc) ---

  // Returns true if the turn must not wait, because Poll must return after a callback.
  bool OwesNews() const { return mode_ == LoopMode::kShared && core_->turn()->callback_ran(); }
  // Implement Wake and TryEnterBetweenTurns.
  void WakePollers();
  bool TryEnterAsPoller();
  // Writes what the poller has just sent to peers that had nothing since the last turn, if the
  // SharingPolicy says so.
  void WriteFirstMessages();
  // Makes the thread that has got the loop from the LoopOwner the loop thread.
  void EnterAsOwner();
  // Runs the loop until there is news, it stops, or `deadline_ns` has passed, and then gives it up.
  // Returns true if there is news. A callback that throws ends the process, as on the own thread,
  // because the loop would keep its owner for ever.
  bool RunAsPoller(int64_t deadline_ns) noexcept;
  // Returns true if messages or commands wait for a turn.
  bool HasWaitingWork() const { return InboxWaits() || core_->HasUnwritten(); }
  // Sets the time of the turn when the poller calls the transport, and returns it. Adds the pause
  // before that call to delayed_ns_ if work has waited meanwhile.
  int64_t EndPause();
  // Reports to the SharingPolicy what the absence of the poller has cost. Returns true if it has
  // run a turn to find that out.
  bool CatchUp();
  // Wakes the pollers if a callback has run on the own thread. If one of them gets the loop,
  // returns only when the own thread has it again.
  void PassNews();
  // Runs the first turn of the own thread after it has stood by.
  void TakeOver();

  const LoopMode mode_;
  Core* const core_;
  Backlog* const backlog_;
  const Clock* const clock_;
  Spinner spinner_;
  std::atomic<bool> turning_{false};           // True if a thread is inside Turn.
  std::atomic<int64_t> stop_deadline_ns_{-1};  // -1 if Stop was not called.
  std::atomic<bool> stop_waits_{false};        // True if Stop was called outside of a turn.
  std::atomic<bool> ended_{false};
  std::atomic<Waiter> waiter_{Waiter::kNone};
  std::atomic<int> missed_turns_{0};  // Since the last turn that has run.
  Loan loan_{clock_};
  Mutex mu_;
  CondVar ended_changed_;  // Used with mu_.
  CondVar left_;           // Used with mu_. Notified for Waiter::kInTurn.
  std::thread thread_;
  LoopOwner owner_{clock_};
  SharingPolicy sharing_;
  bool turn_has_sent_ = false;    // True if the last turn has had messages of the loop thread.
  int64_t delayed_ns_ = 0;        // How long work has waited in the poller's current absence.
  size_t busy_peers_ = 0;         // Core::busy_peers when the poller has entered between turns.
  std::atomic<int> visitors_{0};  // Away from the members above, because each Send changes it.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_LOOP_H_
