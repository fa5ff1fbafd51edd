#ifndef HAWSER_TRANSPORT_STREAM_GROUP_TURNS_H_
#define HAWSER_TRANSPORT_STREAM_GROUP_TURNS_H_

// GroupTurns orders the backlogs of groups, so that each gets the same share of a slow link.

#include <cstdint>
#include <functional>
#include <queue>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "transport/memory/message_pool.h"
#include "transport/types.h"

namespace hawser {

// The next message is the one that would be complete first if all groups sent at the same rate
// ("self-clocked fair queueing", Golestani, 1994). So a small append passes the large ones of other
// groups. The messages of a group keep their order.
//
// Each SendQueue has one instance, which does not own the messages. Loop thread only.
class GroupTurns {
 public:
  bool empty() const { return turns_.empty(); }
  bool Has(GroupId group) const { return backlogs_.contains(group); }

  void Push(QueuedMessage* message) {
    Backlog& backlog = backlogs_[message->group];
    message->next = nullptr;
    if (backlog.first == nullptr) AddTurn(*message);
    (backlog.first == nullptr ? backlog.first : backlog.last->next) = message;
    backlog.last = message;
  }

  // REQUIRES: !empty().
  QueuedMessage* Pop() {
    served_bytes_ = turns_.top().first;
    const auto backlog = backlogs_.find(turns_.top().second);
    turns_.pop();
    QueuedMessage* const message = backlog->second.first;
    backlog->second.first = message->next;
    message->next != nullptr ? AddTurn(*message->next) : backlogs_.erase(backlog);
    return message;
  }

 private:
  struct Backlog {
    QueuedMessage* first = nullptr;
    QueuedMessage* last = nullptr;
  };
  // The value of `served_bytes_` after the first message of a group, and that group.
  using Turn = std::pair<uint64_t, GroupId>;

  // A message without payload also needs time.
  static constexpr uint64_t kMessageBytes = 64;

  void AddTurn(const QueuedMessage& message) {
    turns_.emplace(served_bytes_ + kMessageBytes + message.payload_bytes, message.group);
  }

  absl::flat_hash_map<GroupId, Backlog> backlogs_;
  std::priority_queue<Turn, std::vector<Turn>, std::greater<>> turns_;
  uint64_t served_bytes_ = 0;  // What a group has sent that has always had a backlog.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_GROUP_TURNS_H_
