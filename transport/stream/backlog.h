#ifndef HAWSER_TRANSPORT_STREAM_BACKLOG_H_
#define HAWSER_TRANSPORT_STREAM_BACKLOG_H_

// Backlog divides the messages and commands of other threads among the turns of the event loop.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/stream/loop_thread.h"
#include "transport/tuning.h"

namespace hawser {

// Contains what the event loop has taken from its inbox, and has not handled yet.
//
// A turn that handles everything gets longer under load, and then sends less. So each step handles
// a limited number of commands, and of messages of each lane: urgent messages do not wait behind
// appends. Commands run before the messages that were taken with them, because the command that
// adds a peer is posted before the messages to that peer.
// Each Loop has one instance. Loop thread only, except for IsFull.
class Backlog {
 public:
  using Command = LoopThread::Command;

  static constexpr size_t kStepMessages = 4096;
  static constexpr size_t kStepCommands = 1024;
  // A lane holds as many messages as the queues of this many peers: one message of every group for
  // all its followers, if groups have up to five replicas.
  static constexpr size_t kPeersHeld = 4;

  explicit Backlog(const Tuning& tuning)
      : messages_max_{kPeersHeld * tuning.urgent_queue_messages_max,
                      kPeersHeld * tuning.append_queue_messages_max,
                      kPeersHeld * tuning.bulk_queue_messages_max} {}

  // Takes all messages and commands of `inbox`, unless earlier commands have not run yet.
  void Take(LoopThread* inbox) {
    if (!commands_.empty()) return;
    taken_ += inbox->TakeMessages(&behind_commands_);
    commands_ = inbox->TakeCommands();
  }

  // Runs the next commands, and calls `enqueue(message)` for the next messages.
  template <typename Enqueue>
  void Step(Enqueue enqueue) {
    if (!commands_.empty()) RunCommands();
    for (int lane = 0; lane < kLaneCount && has_messages(); ++lane) {
      MessageList& list = ready_[lane];
      if (commands_.empty()) list.Append(&behind_commands_[lane]);
      size_t count = 0;
      for (; count < kStepMessages && !list.empty(); ++count) enqueue(list.Pop());
      if (count == 0) continue;
      handled_[lane] += count;
      taken_ -= count;
      const bool full = list.size() > messages_max_[lane];
      if (full != IsFull(static_cast<Lane>(lane))) full_[lane].store(full);
    }
    if (!waiters_.empty()) RunWaiters();
  }

  // Makes Step run `command` after all messages that were taken until now.
  void RunAfterMessages(Command command) {
    Waiter waiter = {handled_, std::move(command)};
    for (int lane = 0; lane < kLaneCount; ++lane) {
      waiter.handled[lane] += ready_[lane].size() + behind_commands_[lane].size();
    }
    waiters_.push_back(std::move(waiter));
  }

  bool has_messages() const { return taken_ != 0; }
  bool empty() const { return !has_messages() && commands_.empty() && waiters_.empty(); }
  // Returns true if the event loop is so far behind that messages of `lane` should be refused. Any
  // thread.
  bool IsFull(Lane lane) const {
    return full_[static_cast<int>(lane)].load(std::memory_order_relaxed);
  }

 private:
  // A command that waits until this many messages of each lane were handled.
  struct Waiter {
    std::array<uint64_t, kLaneCount> handled;
    Command command;
  };

  void RunCommands() {
    for (size_t count = 0; count < kStepCommands && commands_run_ < commands_.size(); ++count) {
      std::exchange(commands_[commands_run_++], nullptr)();
    }
    if (commands_run_ < commands_.size()) return;
    commands_ = std::vector<Command>();
    commands_run_ = 0;
  }
  void RunWaiters() {
    for (size_t count = 0; count < kStepCommands && !waiters_.empty(); ++count) {
      for (int lane = 0; lane < kLaneCount; ++lane) {
        if (handled_[lane] < waiters_.front().handled[lane]) return;
      }
      Command command = std::move(waiters_.front().command);
      waiters_.pop_front();
      std::move(command)();
    }
  }

  const std::array<size_t, kLaneCount> messages_max_;
  std::vector<Command> commands_;
  size_t commands_run_ = 0;
  // These four are by lane.
  std::array<MessageList, kLaneCount> behind_commands_;
  std::array<MessageList, kLaneCount> ready_;
  std::array<uint64_t, kLaneCount> handled_{};
  std::array<std::atomic<bool>, kLaneCount> full_{};
  size_t taken_ = 0;  // The number of messages in all lists.
  std::deque<Waiter> waiters_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_BACKLOG_H_
