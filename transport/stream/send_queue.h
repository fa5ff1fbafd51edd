#ifndef HAWSER_TRANSPORT_STREAM_SEND_QUEUE_H_
#define HAWSER_TRANSPORT_STREAM_SEND_QUEUE_H_

// SendQueue contains the messages that wait to be sent.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/check.h"
#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/stream/group_turns.h"
#include "transport/types.h"

namespace hawser {

// Contains the queued messages of one peer, by lane, in the order in which they were accepted. If
// groups take turns, a backlog of appends waits in GroupTurns, and moves to its list bit by bit.
//
// A turn sends only a few thousand messages of each lane. Three rare events make the event loop
// scan a whole queue: an outage begins or ends, a message exceeds the peer's limits, or the loop
// resumes after a pause. In the first two cases, the losses of all groups are reported together.
//
// The AdmissionControl limits the number of messages. Each peer has one instance, which does not
// own the messages. Loop thread only.
// Invariant: heartbeats_ contains the queued heartbeat of each group that a newer one can replace.
class SendQueue {
 public:
  explicit SendQueue(bool takes_turns = false) : takes_turns_(takes_turns) {}

  // REQUIRES: if `message` is a bundle, none of its groups waits for its turn.
  void Push(QueuedMessage* message) {
    lists_[static_cast<int>(message->lane)].tally.Add(TallyOf(*message));
    bundles_ += IsBundle(*message) ? 1 : 0;
    if (TakesTurn(*message) && listed_bytes_ >= kListedBytesMax) return turns_.Push(message);
    Link(message);
    if (!IsReplaceable(*message)) return;
    heartbeats_[message->group] = message;
    heartbeats_peak_ = std::max(heartbeats_peak_, heartbeats_.size());
  }

  // Removes and returns the queued heartbeat that `newer` replaces, or returns nullptr if there is
  // none. Both must have the same group, sender, receiver and term, and no context.
  QueuedMessage* TakeSuperseded(const QueuedMessage& newer) {
    if (!IsReplaceable(newer) || heartbeats_.empty()) return nullptr;
    auto found = heartbeats_.find(newer.group);
    if (found == heartbeats_.end()) return nullptr;
    QueuedMessage* older = found->second;
    const bool same = older->view.from == newer.view.from && older->view.to == newer.view.to &&
                      older->view.term == newer.view.term;
    if (!same) return nullptr;
    Remove(older);
    return older;
  }

  // Returns the first message of `lane`, or nullptr.
  QueuedMessage* front(Lane lane) const { return lists_[static_cast<int>(lane)].head; }

  QueuedMessage* Pop(Lane lane) {
    QueuedMessage* message = front(lane);
    HAWSER_CHECK(message != nullptr);
    Remove(message);
    return message;
  }

  // Removes every message of `lane` for which `is_out(message)` is true. Then calls `take(message)`
  // for each of them, in order. Ends at the first message that was accepted after `until_ns`.
  // Returns false if it has ended earlier, because it has removed `count_max` messages.
  template <typename IsOut, typename Take>
  bool RemoveIf(Lane lane, IsOut is_out, Take take,
                int64_t until_ns = std::numeric_limits<int64_t>::max(),
                size_t count_max = std::numeric_limits<size_t>::max()) {
    if (lane == Lane::kAppend) EndTurns();
    // All messages are removed before the first call of `take`, which may queue or replace other
    // messages.
    QueuedMessage* out = nullptr;
    QueuedMessage** end = &out;
    size_t count = 0;
    for (QueuedMessage* message = front(lane); message != nullptr && count < count_max;) {
      if (message->accepted_ns > until_ns) break;
      QueuedMessage* next = message->next;
      if (is_out(*message)) {
        Remove(message);
        *end = message;
        message->next = nullptr;
        end = &message->next;
        ++count;
      }
      message = next;
    }
    while (out != nullptr) take(std::exchange(out, out->next));
    return count < count_max;
  }

  // Removes a message that is in the queue, and does not wait for its turn.
  void Remove(QueuedMessage* message) {
    List& list = lists_[static_cast<int>(message->lane)];
    (message->previous == nullptr ? list.head : message->previous->next) = message->next;
    (message->next == nullptr ? list.tail : message->next->previous) = message->previous;
    list.tally.Subtract(TallyOf(*message));
    bundles_ -= IsBundle(*message) ? 1 : 0;
    ForgetHeartbeat(*message);
    if (!TakesTurn(*message)) return;
    listed_bytes_ -= ListedBytes(*message);
    while (listed_bytes_ < kListedBytesMax && !turns_.empty()) Link(turns_.Pop());
  }
  // Fixes the order of the messages that wait for their turn.
  void EndTurns() {
    while (!turns_.empty()) Link(turns_.Pop());
  }

  // Frees memory if most of it was not needed since the last call.
  void Trim() {
    const size_t peak = std::exchange(heartbeats_peak_, heartbeats_.size());
    if (heartbeats_.capacity() > std::max(kKeptHeartbeats, 4 * peak)) heartbeats_.rehash(0);
  }

  const GroupTurns& turns() const { return turns_; }
  size_t bundles() const { return bundles_; }
  Tally tally(Lane lane) const { return lists_[static_cast<int>(lane)].tally; }
  bool empty() const {
    for (const List& list : lists_) {
      if (list.head != nullptr) return false;
    }
    return true;
  }

 private:
  static constexpr size_t kKeptHeartbeats = 256;
  // Fills the largest write. Further messages wait for their turn.
  static constexpr uint64_t kListedBytesMax = 256 << 10;

  struct List {
    QueuedMessage* head = nullptr;
    QueuedMessage* tail = nullptr;
    Tally tally;
  };

  bool TakesTurn(const QueuedMessage& message) const {
    return takes_turns_ && message.lane == Lane::kAppend && !IsBundle(message);
  }
  static uint64_t ListedBytes(const QueuedMessage& message) { return message.payload_bytes + 64; }

  void Link(QueuedMessage* message) {
    List& list = lists_[static_cast<int>(message->lane)];
    message->next = nullptr;
    message->previous = list.tail;
    (list.head == nullptr ? list.head : list.tail->next) = message;
    list.tail = message;
    if (TakesTurn(*message)) listed_bytes_ += ListedBytes(*message);
  }

  static bool IsReplaceable(const QueuedMessage& message) {
    return message.view.type == MessageType::kHeartbeat && message.lane == Lane::kUrgent &&
           message.view.context.empty();
  }

  void ForgetHeartbeat(const QueuedMessage& message) {
    if (!IsReplaceable(message)) return;
    auto found = heartbeats_.find(message.group);
    if (found != heartbeats_.end() && found->second == &message) heartbeats_.erase(found);
  }

  const bool takes_turns_;
  std::array<List, kLaneCount> lists_;
  GroupTurns turns_;           // Is empty while listed_bytes_ is below kListedBytesMax.
  uint64_t listed_bytes_ = 0;  // Of the messages in the list that have had their turn.
  size_t bundles_ = 0;
  absl::flat_hash_map<GroupId, QueuedMessage*> heartbeats_;
  size_t heartbeats_peak_ = 0;  // The largest size of heartbeats_ since the last Trim.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_SEND_QUEUE_H_
