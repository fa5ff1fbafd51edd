#ifndef HAWSER_TRANSPORT_MEMORY_MESSAGE_BATCH_H_
#define HAWSER_TRANSPORT_MEMORY_MESSAGE_BATCH_H_

// MessageBatch collects the copies of the messages that a thread passes to the event loop at once.

#include <array>
#include <cstddef>
#include <utility>

#include "codec/message_view.h"
#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/ownership.h"
#include "transport/types.h"

namespace hawser {

// Small messages for one queue are copied into shared pieces of memory, which need one lock each,
// and which the event loop reads in order. A piece stays until its last message has left. So it
// serves only one queue, and only after so many messages that its unused part hardly counts.
//
// Each call of Node::SendPart has one instance. Not thread-safe.
class MessageBatch {
 public:
  explicit MessageBatch(MessagePool* pool) : pool_(pool) {}

  // Like MessagePool::Make. The result must be passed to the event loop with the other messages.
  QueuedMessage* Add(NodeId node, Lane lane, const MessageView& message, Hold hold) {
    // A heartbeat can leave before its neighbors, because a newer one replaces it.
    Queue* const queue = message.type == MessageType::kHeartbeat ? nullptr : Find(node, lane);
    const bool shares = queue != nullptr && ++queue->messages > kSingleMessages && hold.empty();
    QueuedMessage* const copy =
        shares ? pool_->MakeInPiece(message, &queue->piece) : pool_->Make(message, hold);
    if (copy == nullptr) return nullptr;
    copy->previous = std::exchange(recent_[messages_.size() % recent_.size()], copy);
    messages_.PushFront(copy);
    return copy;
  }

  // Returns the messages, the newest first.
  MessageList& messages() { return messages_; }

 private:
  static constexpr size_t kSingleMessages = 16;

  struct Queue {
    NodeId node = 0;
    Lane lane = Lane::kUrgent;
    size_t messages = 0;
    MessagePool::Piece piece;
  };

  // Returns null if the batch has messages for too many other queues.
  Queue* Find(NodeId node, Lane lane) {
    for (Queue& each : queues_) {
      if (each.messages == 0) return &(each = {node, lane, 0, {}});
      if (each.node == node && each.lane == lane) return &each;
    }
    return nullptr;
  }

  MessagePool* const pool_;
  std::array<Queue, 12> queues_;
  MessageList messages_;
  // Each message points to a much earlier one, which the event loop can load before it gets there.
  std::array<QueuedMessage*, 12> recent_{};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_MESSAGE_BATCH_H_
