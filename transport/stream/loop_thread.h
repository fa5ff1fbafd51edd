#ifndef HAWSER_TRANSPORT_STREAM_LOOP_THREAD_H_
#define HAWSER_TRANSPORT_STREAM_LOOP_THREAD_H_

// LoopThread is the thread of an event loop, as other threads and lower layers see it.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "base/this_thread.h"
#include "transport/lane.h"
#include "transport/link/link.h"
#include "transport/memory/message_pool.h"

namespace hawser {

// Passes messages, which are frequent and need no lock, and commands, which are rare, from any
// thread to the loop thread.
//
// Each node has one instance, the base of its Loop. One thread at a time is the loop thread. In
// LoopMode::kThread, this is the Loop's own thread. In LoopMode::kPoll, it is the thread inside
// Loop::Turn, or between TryEnter and Leave. In LoopMode::kShared, the LoopOwner chooses it.
// While the loop thread sleeps, except in LoopMode::kPoll, a thread inside Loop::WriteDuringSleep
// may use what other comments reserve for the loop thread. No message is missed when the event loop
// goes to sleep: the loop first sets `sleeping_` and then checks for messages, while other threads
// first add a message and then check `sleeping_`.
class LoopThread {
 public:
  using Command = absl::AnyInvocable<void() &&>;

  // `links` must exist until StopCommands has returned and no thread calls Submit.
  explicit LoopThread(LinkWaiter* links) : links_(links) {}
  LoopThread(const LoopThread&) = delete;
  LoopThread& operator=(const LoopThread&) = delete;

  // --- Any thread ---

  // Returns true on the loop thread.
  bool OnLoopThread() const { return ThisThread() == thread_id_.load(std::memory_order_relaxed); }

  // Returns true if messages of other threads wait for TakeMessages.
  bool HasMessages() const { return messages_.load(std::memory_order_relaxed) != nullptr; }
  // Passes a message to the loop thread.
  void Submit(QueuedMessage* message) { Submit(message, message); }
  // Passes the messages from `newest` to `oldest`, which are linked by `next`, to the loop thread.
  void Submit(QueuedMessage* newest, QueuedMessage* oldest) {
    QueuedMessage* head = messages_.load(std::memory_order_relaxed);
    do {
      oldest->next = head;
    } while (!messages_.compare_exchange_weak(head, newest));
    if (sleeping_.load()) links_->Wake();
  }

  // Runs `command` in the next turn. Returns false after StopCommands.
  bool Post(Command command) {
    MutexLock lock(&mu_);
    if (stopped_) return false;
    commands_.push_back(std::move(command));
    has_commands_.store(true);
    if (sleeping_.load()) links_->Wake();
    return true;
  }
  // Refuses all further commands.
  void StopCommands() {
    MutexLock lock(&mu_);
    stopped_ = true;
  }

  // --- Loop thread only ---

  // Returns true if messages or commands of other threads were not handled yet. A message that is
  // sent now must wait behind them.
  bool InboxWaits() const {
    return has_backlog_ || messages_.load(std::memory_order_relaxed) != nullptr ||
           has_commands_.load(std::memory_order_relaxed);
  }
  // Records that the loop thread has queued a message, possibly outside of a turn.
  ABSL_ATTRIBUTE_HOT void set_unsent() {
    if (ABSL_PREDICT_TRUE(unsent_)) return;
    if (!in_turn_ && sleeps_on_fd_.load(std::memory_order_relaxed) &&
        sleeping_.load(std::memory_order_relaxed)) {
      links_->Wake();
    }
    unsent_ = true;
  }

  // Moves all messages to the lists of their lanes, which must be empty, and returns their number.
  // The messages of each thread are in the order of the calls of Submit. Call TakeMessages before
  // TakeCommands, so that no command is missed that was posted before one of the messages.
  size_t TakeMessages(std::array<MessageList, kLaneCount>* lanes) {
    if (messages_.load(std::memory_order_relaxed) == nullptr) return 0;
    size_t count = 0;
    for (QueuedMessage* newest = messages_.exchange(nullptr); newest != nullptr; ++count) {
      QueuedMessage* const message = std::exchange(newest, newest->next);
      __builtin_prefetch(message->previous, /*rw=*/1);
      (*lanes)[static_cast<int>(message->lane)].PushFront(message);
    }
    return count;
  }
  std::vector<Command> TakeCommands() {
    std::vector<Command> commands;
    if (!has_commands_.load()) return commands;
    MutexLock lock(&mu_);
    commands.swap(commands_);
    has_commands_.store(false);
    return commands;
  }

 protected:
  // Must be called before the event loop waits. Returns false if there are messages or commands.
  // Then the loop must not wait.
  bool Sleep() {
    if (has_backlog_) return false;
    sleeping_.store(true);
    if (messages_.load() == nullptr && !has_commands_.load()) return true;
    sleeping_.store(false);
    return false;
  }
  void Awake() { sleeping_.store(false, std::memory_order_relaxed); }

  LinkWaiter* const links_;
  std::atomic<uintptr_t> thread_id_{0};    // ThisThread of the loop thread; 0 if there is none.
  std::atomic<bool> sleeps_on_fd_{false};  // True if the application waits for the descriptor of
                                           // Loop::WaitFd.
  // The following members are only used on the loop thread.
  bool in_turn_ = false;
  bool has_backlog_ = false;  // True if something was taken from the inbox, and not handled yet.
  bool unsent_ = false;

 private:
  std::atomic<QueuedMessage*> messages_{nullptr};
  std::atomic<bool> sleeping_{false};
  std::atomic<bool> has_commands_{false};
  Mutex mu_;
  std::vector<Command> commands_ ABSL_GUARDED_BY(mu_);
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_LOOP_THREAD_H_
