#ifndef HAWSER_TRANSPORT_STREAM_GROUP_TURNS_H_
#define HAWSER_TRANSPORT_STREAM_GROUP_TURNS_H_

// GroupTurns orders the backlogs of groups, so that each gets the same share of a slow link.

#include <algorithm>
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
// (fair queueing). So a small append passes the large ones of other
// groups. The messages of a group keep their order.
//
// Each SendQueue has one instance, which does not own the messages. Loop thread only.
class GroupTurns {
 public:
  bool empty() const { return turns_.empty(); }
  bool Has(GroupId group) const {
    const auto found = backlogs_.find(group);
    return found != backlogs_.end() && found->second.first != nullptr;
  }

  void Push(QueuedMessage* message) {
    Backlog& backlog = backlogs_[message->group];
    message->next = nullptr;
    if (backlog.first == nullptr) {
      backlog.bytes = std::max(backlog.bytes, share_bytes_);
      AddTurn(&backlog, *message);
    }
    (backlog.first == nullptr ? backlog.first : backlog.last->next) = message;
    backlog.last = message;
  }

  // REQUIRES: !empty().
  QueuedMessage* Pop() {
    Backlog& backlog = backlogs_.at(turns_.top().second);
    turns_.pop();
    QueuedMessage* const message = backlog.first;
    unshared_bytes_ += BytesOf(*message);
    share_bytes_ = std::max(share_bytes_ + unshared_bytes_ / backlogs_.size(),
                            backlog.bytes - std::min(backlog.bytes, largest_bytes_));
    unshared_bytes_ %= backlogs_.size();
    backlog.first = message->next;
    if (backlog.first != nullptr) {
      AddTurn(&backlog, *backlog.first);
    } else if (!std::exchange(backlog.is_listed, true)) {
      idle_.emplace(backlog.bytes, message->group);
    }
    ForgetIdleGroups();
    return message;
  }

 private:
  // A group keeps its entry without messages while it has sent more than its share.
  struct Backlog {
    QueuedMessage* first = nullptr;
    QueuedMessage* last = nullptr;
    uint64_t bytes = 0;      // What the group will have sent after `first`.
    bool is_listed = false;  // In `idle_`.
  };
  // Backlog::bytes and its group.
  using Turn = std::pair<uint64_t, GroupId>;
  using Turns = std::priority_queue<Turn, std::vector<Turn>, std::greater<>>;

  // A message without payload also needs time.
  static uint64_t BytesOf(const QueuedMessage& message) { return 64 + message.payload_bytes; }

  void AddTurn(Backlog* backlog, const QueuedMessage& message) {
    largest_bytes_ = std::max(largest_bytes_, BytesOf(message));
    backlog->bytes += BytesOf(message);
    turns_.emplace(backlog->bytes, message.group);
  }

  void ForgetIdleGroups() {
    if (turns_.empty()) *this = GroupTurns();
    while (!idle_.empty() && idle_.top().first <= share_bytes_) {
      const auto found = backlogs_.find(idle_.top().second);
      idle_.pop();
      Backlog& backlog = found->second;
      if (backlog.first != nullptr) {
        backlog.is_listed = false;
      } else if (backlog.bytes > share_bytes_) {
        idle_.emplace(backlog.bytes, found->first);
      } else {
        backlogs_.erase(found);
      }
    }
  }

  absl::flat_hash_map<GroupId, Backlog> backlogs_;
  Turns turns_;
  Turns idle_;  // Has each group without messages, and some that have got new ones since.
  // What each group would have sent if all sent at once. A new backlog begins here, so a small
  // message passes the large ones of a whole round. It lags at most `largest_bytes_` behind.
  uint64_t share_bytes_ = 0;
  uint64_t unshared_bytes_ = 0;  // The remainder of the division among the groups.
  uint64_t largest_bytes_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_GROUP_TURNS_H_
