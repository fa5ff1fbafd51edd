#ifndef HAWSER_TRANSPORT_STREAM_ADMISSION_CONTROL_H_
#define HAWSER_TRANSPORT_STREAM_ADMISSION_CONTROL_H_

// AdmissionControl decides, on any thread, whether a message to a peer can be queued.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "transport/lane.h"
#include "transport/memory/memory_budget.h"
#include "transport/memory/message_pool.h"
#include "transport/options.h"
#include "transport/send_result.h"
#include "transport/status.h"
#include "transport/stream/append_flow.h"
#include "transport/stream/epoch_numbers.h"
#include "transport/stream/queue_shares.h"
#include "transport/types.h"

namespace hawser {

class Peer;

// The options message_bytes_max and message_entries_max, as a peer has announced them.
struct alignas(8) MessageLimits {
  uint32_t bytes_max = UINT32_MAX;
  uint32_t entries_max = UINT32_MAX;
};

// Counts the messages to one node that have been accepted and have not left the queues.
//
// The PeerDirectory makes an instance for each node that was ever a peer, and owns it.
// Threads: TryEnter, AddArrays, Refuse, refused, Open, Remove, Drain and Resume can be called on
// any thread, the other methods on the loop thread. Invariant: messages and bytes of a lane are
// between 0 and their limits, except that a queue that is half empty accepts one message of any
// size, and that responses to calls and the content of transfers are always accepted.
class AdmissionControl {
 public:
  enum class State : uint8_t {
    kRemoved,       // The node is not a peer.
    kOpen,          // Messages are accepted.
    kNotConnected,  // There has been no link for a while: only urgent messages are accepted.
  };

  AdmissionControl(NodeId node, const Options& options, std::shared_ptr<MemoryBudget> budget)
      : node_(node),
        budget_(std::move(budget)),
        messages_max_{options.tuning.urgent_queue_messages_max,
                      options.tuning.append_queue_messages_max,
                      options.tuning.bulk_queue_messages_max},
        bytes_max_{options.tuning.urgent_queue_bytes_max, options.append_queue_bytes_max,
                   options.bulk_queue_bytes_max} {}

  // The kinds of messages that are accepted differently.
  enum class Kind : uint8_t {
    kMessage,   // Refused if there has been no link for a while, or the queue is full.
    kCall,      // Waits for a link.
    kTransfer,  // Waits for a link. TransferTable limits the number of these messages.
  };

  // Accepts a message of `bytes` payload bytes, or returns why it is refused.
  SendResult TryEnter(Lane lane, uint64_t bytes, Kind kind = Kind::kMessage) {
    const State state = state_.load(std::memory_order_acquire);
    if (state == State::kRemoved) return SendResult::kUnknownPeer;
    if (draining()) return Count(SendResult::kDraining);
    if (state == State::kNotConnected && lane != Lane::kUrgent && kind == Kind::kMessage) {
      return Count(SendResult::kNotConnected);
    }
    Queue& queue = queues_[static_cast<int>(lane)];
    const Tally queued = queue.Add({1, bytes}, budget_.get());
    if (kind != Kind::kTransfer) {
      if (queued.messages >= messages_max_[static_cast<int>(lane)]) {
        return Refuse(lane, bytes, SendResult::kQueueMessages);
      }
      const uint64_t bytes_max = bytes_max_[static_cast<int>(lane)];
      if (queued.bytes + std::min(bytes, bytes_max / 2) > bytes_max) {
        return Refuse(lane, bytes, SendResult::kQueueBytes);
      }
      // The new message does not count, or a large one would never enter a queue that is in use.
      const int64_t units = queue.UnitsWith(queued);
      if (lane != Lane::kUrgent && units != 0 &&
          budget_->IsExceededBy(units,
                                queue.UnitsWith({queued.messages + 1, queued.bytes + bytes}))) {
        queue.full_units.store(units, std::memory_order_relaxed);
        return Refuse(lane, bytes, SendResult::kQueueBytes);
      }
    }
    // A drain that has started meanwhile either sees this message in empty(), or is seen here.
    if (draining()) {
      queue.Subtract({1, bytes}, budget_.get());
      return Count(SendResult::kDraining);
    }
    return SendResult::kAccepted;
  }

  // Accepts the messages of a bundle if all of them fit into the first half of their queue.
  // Otherwise counts nothing, because the caller sends them one by one.
  bool TryEnterBundle(Lane lane, Tally messages) {
    if (state() != State::kOpen) return false;
    shares_.OnBundle();
    Queue& queue = queues_[static_cast<int>(lane)];
    const Tally queued = queue.Add(messages, budget_.get()) + messages;
    if (!IsCrowded(lane, queued, /*counts_memory=*/true) && !draining()) return true;
    CancelBundle(lane, messages);
    return false;
  }
  // Undoes a successful TryEnterBundle.
  void CancelBundle(Lane lane, Tally messages) {
    queues_[static_cast<int>(lane)].Subtract(messages, budget_.get());
  }

  // Refuses a message that has entered its queue, and returns `result`. OnWritable will follow.
  SendResult Refuse(Lane lane, uint64_t bytes, SendResult result) {
    Queue& queue = queues_[static_cast<int>(lane)];
    queue.Subtract({1, bytes}, budget_.get());
    queue.refused.store(true, std::memory_order_relaxed);
    return Count(result);
  }

  // Returns true if a message may try to enter the second half of its queue. One group must leave
  // room there for the others, and the reads of clients for responses and votes.
  bool HasShare(GroupId group, const MessageView& message) {
    const bool is_read =
        message.type == MessageType::kReadIndex || message.type == MessageType::kReadIndexResp;
    const Lane lane = LaneOfType(message.type);
    Queue& queue = queues_[static_cast<int>(lane)];
    const Tally queued = queue.tally();
    const bool crowded = IsCrowded(lane, queued, /*counts_memory=*/!is_read);
    if (!crowded && (is_read || shares_.IsSettledFor(group))) return true;
    if (!is_read) {
      MutexLock lock(&mu_);
      if (!crowded) shares_.OnRoom(group);
      const bool is_proposal = message.type == MessageType::kProp;
      if (!crowded || shares_.Admit(group, is_proposal, PayloadBytes(message), queued)) return true;
    }
    queue.refused.store(true, std::memory_order_relaxed);
    return false;
  }

  // Counts a message that is refused, and returns `result`, which must be one of SendRefusal().
  SendResult Count(SendResult result) {
    const int refusal = static_cast<int>(result) - static_cast<int>(SendResult::kNotConnected);
    HAWSER_CHECK(refusal >= 0 && refusal < kSendRefusalCount);
    refused_[refusal].fetch_add(1, std::memory_order_relaxed);
    return result;
  }

  // Accepts a response to a call. The number of responses is limited by the number of calls.
  void Enter(Lane lane, uint64_t bytes) {
    queues_[static_cast<int>(lane)].Add({1, bytes}, budget_.get());
  }

  // Returns true if `bytes` bytes that have entered are more than a share of the budget.
  bool IsOverShare(uint64_t bytes) const { return budget_->IsExceededBy(UnitsOf({0, bytes})); }

  // Counts the array of entries of a message that has entered. Like payloads, arrays change no
  // shared counter while the queue is too short to fill a unit with them.
  void AddArrays(QueuedMessage* message) {
    const size_t bytes = message->view.entries.size() * sizeof(EntryView);
    if (bytes <= sizeof(EntryView) || bytes * entered(message->lane).messages < kUnitBytes) return;
    message->array_bytes = static_cast<uint32_t>(bytes);
    ChangeArrays(message->lane, message->array_bytes);
  }
  // Must be called before Leave.
  void RemoveArrays(const QueuedMessage& message) {
    if (message.array_bytes != 0) ChangeArrays(message.lane, -int64_t{message.array_bytes});
  }

  // Records that messages have left their queue. Returns true if the queue has refused a message
  // and is now half empty: then OnWritable must be called.
  bool Leave(Lane lane, Tally left) {
    Queue& queue = queues_[static_cast<int>(lane)];
    const Tally queued = queue.Subtract(left, budget_.get());
    const bool writable =
        queue.refused.load(std::memory_order_relaxed) &&
        queued.messages <= messages_max_[static_cast<int>(lane)] / 2 &&
        queued.bytes <= bytes_max_[static_cast<int>(lane)] / 2 &&
        queue.UnitsWith(queued) <= queue.full_units.load(std::memory_order_relaxed) / 2;
    if (!writable) return false;
    queue.full_units.store(Queue::kNeverFull, std::memory_order_relaxed);
    return queue.refused.exchange(false, std::memory_order_relaxed);
  }

  // Returns true from when the budget refuses a message until its queue is half empty.
  bool lacks_memory() const {
    return std::any_of(queues_.begin(), queues_.end(), [](const Queue& queue) {
      return queue.full_units.load(std::memory_order_relaxed) != Queue::kNeverFull;
    });
  }

  // Makes the node a peer, or removes it.
  void Open() {
    membership_.store(Membership::kPeer);
    draining_.store(0);
    state_.store(State::kOpen);
  }
  void Remove() {
    removals_.fetch_add(1, std::memory_order_relaxed);
    membership_.store(Membership::kRemoved);
    state_.store(State::kRemoved);
    draining_.store(0);
  }
  // Returns how often the node was removed. Any thread.
  uint32_t removals() const { return removals_.load(std::memory_order_relaxed); }
  // Refuses all messages from now on, until Resume.
  void Drain() { draining_.fetch_or(kDrainingHere); }
  void Resume() { draining_.fetch_and(static_cast<uint8_t>(~kDrainingHere)); }
  // Refuses all messages while the peer drains.
  void set_draining_there(bool draining) {
    if (draining) {
      draining_.fetch_or(kDrainingThere);
    } else {
      draining_.fetch_and(static_cast<uint8_t>(~kDrainingThere));
    }
  }
  bool draining_there() const { return (draining_.load() & kDrainingThere) != 0; }
  bool draining() const { return draining_.load() != 0; }
  bool empty() const {
    for (const Queue& queue : queues_) {
      if (queue.tally().messages != 0) return false;
    }
    return true;
  }
  // Accepts messages to a node that is not a peer yet.
  void Admit() { state_.store(State::kOpen); }
  // Stops accepting messages to a node that is not a peer. Has no effect if the node has become a
  // peer meanwhile.
  void Expel() {
    if (membership_.load() == Membership::kPeer) return;
    state_.store(State::kRemoved);
    if (membership_.load() == Membership::kPeer) state_.store(State::kOpen);
  }
  // Returns true if the application has added the node and not removed it. Any thread.
  bool is_peer() const { return membership_.load() == Membership::kPeer; }
  // Returns true if the node was removed and was not added again. Any thread.
  bool was_removed() const { return membership_.load() == Membership::kRemoved; }
  // Records whether the peer is connected. Does not change the state of a removed node.
  void set_connected(bool connected) {
    State expected = connected ? State::kNotConnected : State::kOpen;
    const State desired = connected ? State::kOpen : State::kNotConnected;
    state_.compare_exchange_strong(expected, desired, std::memory_order_acq_rel);
  }
  State state() const { return state_.load(std::memory_order_acquire); }
  // Returns true if messages can be sent without entering a queue. Loop thread only.
  bool open() const {
    return peer != nullptr && state_.load(std::memory_order_relaxed) == State::kOpen && !draining();
  }

  // Returns true if a sender could probably write its message itself. Any thread.
  bool seems_idle() const { return seems_idle_.load(std::memory_order_relaxed); }
  void set_seems_idle(bool idle) { seems_idle_.store(idle, std::memory_order_relaxed); }

  // Returns the messages of `lane` that were accepted and have not left. Any thread.
  Tally entered(Lane lane) const { return queues_[static_cast<int>(lane)].tally(); }

  // Returns how many messages were refused, by SendRefusal().
  std::array<uint64_t, kSendRefusalCount> refused() const {
    return {
        refused_[0].load(std::memory_order_relaxed), refused_[1].load(std::memory_order_relaxed),
        refused_[2].load(std::memory_order_relaxed), refused_[3].load(std::memory_order_relaxed)};
  }

  // Returns the limits of the peer's last links. Any thread.
  MessageLimits peer_limits() const { return peer_limits_.load(std::memory_order_relaxed); }
  // Returns the limits of the peer's links, or no limits if it has none. Any thread.
  MessageLimits link_limits() const { return link_limits_.load(std::memory_order_relaxed); }
  void OnLinks(MessageLimits limits) {
    link_limits_.store(limits);
    if (peer_limits_.exchange(limits).bytes_max < limits.bytes_max) set_too_large({}, 0);
  }
  void OnNoLinks() { link_limits_.store(MessageLimits()); }

  // Record and return the last message that has exceeded a limit. Any thread.
  void set_too_large(TooLargeMessage message, int64_t now_ns) {
    MutexLock lock(&mu_);
    too_large_ = std::move(message);
    too_large_ns_ = now_ns;
  }
  TooLargeMessage too_large(int64_t now_ns) const {
    MutexLock lock(&mu_);
    return now_ns - too_large_ns_ < kTooLargeShownNs ? too_large_ : TooLargeMessage();
  }

  // Calls `use` with the state of Options::flow_rules, and returns its result. Any thread.
  template <typename Use>
  auto WithFlow(Use use) {
    MutexLock lock(&mu_);
    return use(flow_);
  }
  // Makes the flow rules forget what is on its way, because messages may have been lost.
  void OnLoss() {
    losses_.fetch_add(1, std::memory_order_relaxed);
    WithFlow([](AppendFlow& flow) { flow.OnLoss(); });
  }
  // Returns the number of calls of OnLoss, for those who keep a FollowerFlow. Any thread.
  uint32_t losses() const { return losses_.load(std::memory_order_relaxed); }

  // Returns true if bundles would probably travel as they are. Any thread.
  bool takes_bundles() const { return takes_bundles_.load(std::memory_order_relaxed); }
  void set_takes_bundles(bool takes) { takes_bundles_.store(takes, std::memory_order_relaxed); }

  // Returns Hello::unconfirmed_bytes_max of the peer. Any thread.
  uint64_t unconfirmed_bytes_max() const {
    return unconfirmed_max_.load(std::memory_order_relaxed);
  }
  void set_unconfirmed_bytes_max(uint64_t bytes) { unconfirmed_max_.store(bytes); }
  // Returns a pointer of which each follower keeps a copy while it shares these bytes. Any thread.
  const std::shared_ptr<void>& unconfirmed_share() const { return unconfirmed_share_; }

  NodeId node() const { return node_; }
  const std::shared_ptr<MemoryBudget>& budget() const { return budget_; }

  // The peer, or nullptr. Loop thread only.
  Peer* peer = nullptr;
  EpochNumbers epoch_numbers;  // Loop thread only.

 private:
  // What AddPeer and RemovePeer have last decided about the node.
  enum class Membership : uint8_t { kNone, kPeer, kRemoved };

  static constexpr int64_t kTooLargeShownNs = 60'000 * kMs;
  static constexpr uint8_t kDrainingHere = 1;
  static constexpr uint8_t kDrainingThere = 2;

  // What takes a unit of the MemoryBudget. Copies are rounded up to powers of two, so a payload
  // and an array of entries count twice. A message needs about 512 bytes besides.
  static constexpr uint64_t kUnitBytes = (uint64_t{1} << MemoryBudget::kUnitBits) / 2;
  static constexpr uint64_t kUnitMessages = (uint64_t{1} << MemoryBudget::kUnitBits) / 512;
  static int64_t UnitsOf(Tally queued) {
    return static_cast<int64_t>(queued.bytes / kUnitBytes + queued.messages / kUnitMessages);
  }

  // The messages of a lane. One atomic number contains the number of messages in its upper 22 bits,
  // and the number of bytes in the others, because each atomic change takes as long as dozens of
  // instructions. Options limit both numbers to less.
  struct Queue {
    // Returns the tally before the addition.
    Tally Add(Tally added, MemoryBudget* budget) {
      const uint64_t before = content.fetch_add(Pack(added));
      Record(before, before + Pack(added), budget);
      return Unpack(before);
    }
    // Returns the tally after the subtraction.
    Tally Subtract(Tally left, MemoryBudget* budget) {
      const uint64_t before = content.fetch_sub(Pack(left), std::memory_order_relaxed);
      Record(before, before - Pack(left), budget);
      return Unpack(before - Pack(left));
    }
    static void Record(uint64_t before, uint64_t after, MemoryBudget* budget) {
      if (((before ^ after) & ~Pack({kUnitMessages - 1, kUnitBytes - 1})) == 0) return;
      budget->Change(UnitsOf(Unpack(before)), UnitsOf(Unpack(after)));
    }
    Tally tally() const { return Unpack(content.load()); }
    // Returns the units of the queue if it contains `queued`.
    int64_t UnitsWith(Tally queued) const {
      return UnitsOf(queued) + array_bytes.load(std::memory_order_relaxed) / int64_t{kUnitBytes};
    }

    static uint64_t Pack(Tally tally) { return tally.messages << kBytesBits | tally.bytes; }
    static Tally Unpack(uint64_t packed) {
      return {packed >> kBytesBits, packed & ((uint64_t{1} << kBytesBits) - 1)};
    }

    static constexpr int kBytesBits = 42;
    static constexpr int64_t kNeverFull = INT64_MAX;
    std::atomic<uint64_t> content{0};
    std::atomic<int64_t> array_bytes{0};
    std::atomic<bool> refused{false};
    std::atomic<int64_t> full_units{kNeverFull};  // The size at which the budget has refused more.
  };

  // Returns true if `queued` is more than half of what the queue of `lane` may contain.
  bool IsCrowded(Lane lane, Tally queued, bool counts_memory) const {
    const int number = static_cast<int>(lane);
    return queued.messages > messages_max_[number] / 2 || queued.bytes > bytes_max_[number] / 2 ||
           (counts_memory && budget_->IsExceededBy(2 * queues_[number].UnitsWith(queued)));
  }

  void ChangeArrays(Lane lane, int64_t bytes) {
    const int64_t before = queues_[static_cast<int>(lane)].array_bytes.fetch_add(bytes);
    budget_->Change(before / int64_t{kUnitBytes}, (before + bytes) / int64_t{kUnitBytes});
  }

  const NodeId node_;
  const std::shared_ptr<MemoryBudget> budget_;
  const std::array<uint32_t, kLaneCount> messages_max_;
  const std::array<uint64_t, kLaneCount> bytes_max_;

  std::atomic<Membership> membership_{Membership::kNone};
  std::atomic<State> state_{State::kRemoved};
  std::atomic<uint8_t> draining_{0};  // A combination of kDrainingHere and kDrainingThere.
  std::atomic<bool> seems_idle_{false};
  std::atomic<bool> takes_bundles_{false};
  std::atomic<uint32_t> removals_{0};
  std::atomic<uint32_t> losses_{0};
  std::atomic<uint64_t> unconfirmed_max_{0};
  const std::shared_ptr<void> unconfirmed_share_ = std::make_shared<char>();
  std::atomic<MessageLimits> peer_limits_{MessageLimits()};
  std::atomic<MessageLimits> link_limits_{MessageLimits()};
  std::array<Queue, kLaneCount> queues_;
  std::array<std::atomic<uint64_t>, kSendRefusalCount> refused_{};

  mutable Mutex mu_;
  AppendFlow flow_ ABSL_GUARDED_BY(mu_);
  QueueShares shares_;  // Guarded by mu_, except for OnBundle and IsSettledFor.
  TooLargeMessage too_large_ ABSL_GUARDED_BY(mu_);
  int64_t too_large_ns_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_ADMISSION_CONTROL_H_
