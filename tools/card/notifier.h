#ifndef HAWSER_TOOLS_CARD_NOTIFIER_H_
#define HAWSER_TOOLS_CARD_NOTIFIER_H_

// The notifications of a completion queue.

#include <atomic>
#include <cstdint>

#include "tools/card/shared_memory.h"

namespace hawser::card {

// A Notifier causes one event on a completion channel for each Arm, with the first completion that
// follows. The card has no thread, so the process that causes the completion also causes the event.
//
// Each completion queue has one, and each queue pair has one for the queue of its peer. They share
// their state. Thread-safe after Create or Open, which return false and set errno on failure.
class Notifier {
 public:
  // `channel` is the eventfd of the completion channel.
  bool Create(Descriptor channel);
  // Takes the descriptors of a notifier of another process.
  bool Open(Descriptor memory, Descriptor channel);

  int memory_fd() const { return memory_.fd(); }
  int channel_fd() const { return channel_.get(); }

  // Asks for an event. A request for all completions is not narrowed by a later one.
  void Arm(bool solicited_only);

  // Reports a completion that can be polled from `due_ns` on. Failures count as solicited.
  void Notify(bool solicited, int64_t due_ns);

  // Takes an event, and waits until its completion is due. Returns false if there is none.
  // REQUIRES: one thread at a time.
  bool TakeEvent();

 private:
  enum class Armed : uint32_t { kNo, kSolicited, kAll };
  struct State {
    std::atomic<Armed> armed;
    std::atomic<uint32_t> events;
    std::atomic<int64_t> due_ns;
  };

  State& state() const { return *memory_.At<State>(); }

  SharedMemory memory_;
  Descriptor channel_;
};

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_NOTIFIER_H_
