#ifndef HAWSER_TRANSPORT_PEER_OUTBOX_H_
#define HAWSER_TRANSPORT_PEER_OUTBOX_H_

// Outbox accounts for every message to one peer until its outcome is known.

#include <array>
#include <cstdint>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "transport/ledger.h"
#include "transport/memory/message_pool.h"
#include "transport/peer/call_table.h"
#include "transport/stream/admission_control.h"
#include "transport/stream/send_queue.h"
#include "transport/stream/streams.h"

namespace hawser {

// Queues the messages that must wait, and records what becomes of all messages: sent, acknowledged,
// replaced or lost.
//
// Losses are collected and reported to the application together, see ReportLosses. A message of
// which some fragments were sent is not lost before its link fails, except by LoseAllQueued.
//
// A bundle counts as its messages, and becomes single messages before any rule treats them
// differently: a loss, the turns of groups, or a link that takes no bundles.
// Each Peer has one instance. Loop thread only.
// Invariant: the ledger balances, and ledger().queued is what the queue contains.
class Outbox {
 public:
  // Counts the entries of all messages.
  struct EntryCounts {
    uint64_t waiting = 0;  // In messages that are queued or in flight.
    uint64_t acknowledged = 0;
  };

  // All pointers must outlive the Outbox. `calls` is notified of messages that belong to calls.
  Outbox(NodeShared* shared, AdmissionControl* admission, const SendStream* stream,
         CallTable* calls)
      : shared_(shared),
        admission_(admission),
        stream_(stream),
        calls_(calls),
        queue_(/*takes_turns=*/shared->bundle_handler != nullptr) {}
  Outbox(const Outbox&) = delete;
  Outbox& operator=(const Outbox&) = delete;

  // Queues a message that the admission has accepted. Drops a queued heartbeat that it replaces.
  void Add(QueuedMessage* message);
  // Records a message that was encoded without being queued, and makes `hold` due.
  void AddSent(uint64_t payload_bytes, uint64_t entries, Hold hold) {
    ledger_.accepted.Add(payload_bytes);
    ledger_.in_flight.Add(payload_bytes);
    entries_.waiting += entries;
    if (!hold.empty()) shared_->messages->ReleaseLater(hold);
  }
  // Queues a copy of a message that AddSent has recorded, because its frame is not sent.
  void TakeBack(Lane lane, const DecodedMessage& message);
  // Releases a message that is not in the queue.
  void Drop(QueuedMessage* message) {
    admission_->RemoveArrays(*message);
    Left(message->lane, TallyOf(*message));
    shared_->messages->Release(message);
  }

  QueuedMessage* front(Lane lane) const { return queue_.front(lane); }
  // Replaces the queued bundles by their messages, except one that is partly sent.
  void Unbundle() {
    if (queue_.bundles() != 0) UnbundleQueues();
  }
  // Records that the first `count` messages or bundles of `lane` are in flight, and releases them.
  void Sent(Lane lane, size_t count);
  void Acknowledge(const InFlightMessages& messages);

  // --- Losses ---

  void LoseInFlight(const InFlightMessages& messages, LossReason reason);
  void LoseFront(Lane lane, LossReason reason) { Lose(queue_.Pop(lane), reason); }
  // Loses all queued messages, and reports no loss.
  void LoseAllQueued(LossReason reason);
  // Loses the queued requests of calls.
  void LoseCalls(LossReason reason);
  // Loses the queued responses to calls of the peer.
  void LoseResponses();
  // Loses appends that the peer might reject because an earlier message of their group is lost.
  void LoseBehindGap();
  // Loses all messages of `lane` that exceed the limits of the peer, and the appends behind them,
  // in one pass. REQUIRES: no message of `lane` is partly sent.
  void LoseOverLimit(Lane lane, absl::FunctionRef<bool(const QueuedMessage&)> exceeds);
  // Loses messages of `lane` that have waited for `waited_ns` or longer. Messages of calls are lost
  // when their callers no longer wait. Returns false if it leaves some to the next turn, which it
  // requests.
  bool Expire(Lane lane, int64_t waited_ns);
  // Returns when to call Expire for the oldest urgent message that is not part of a call; the
  // maximum value if there is none.
  int64_t UrgentExpiryNs(int64_t waited_ns) const;
  // Keeps only the newest urgent message of each group and type.
  void KeepNewestUrgent();

  // Makes the next ReportLosses report an outage even if nothing is lost.
  void OpenOutage() { outage_.open = true; }
  // Calls OnUnreachable with all losses since the last report. Returns false if there is nothing to
  // report.
  bool ReportLosses();

  // Records that messages have left the queue of `lane`, which can make OnWritable due.
  void Left(Lane lane, Tally tally) {
    if (admission_->Leave(lane, tally)) writable_due_ = true;
  }
  // Calls OnWritable if a queue that has refused messages is half empty.
  void ReportWritable() {
    if (writable_due_) CallOnWritable();
  }
  // Must be called whenever timers run, and be followed by ReportWritable.
  void Tick();

  // Frees memory if most of it was not needed since the last call.
  void Trim() { queue_.Trim(); }

  bool empty() const { return ledger_.queued.messages == 0; }
  bool lacks_memory() const { return admission_->lacks_memory(); }
  Tally queued(Lane lane) const { return queue_.tally(lane); }
  const Ledger& ledger() const { return ledger_; }
  // REQUIRES: neither `ledger` nor the Outbox has messages that are queued or in flight.
  void RestoreLedger(const Ledger& ledger) { ledger_ = ledger; }
  const EntryCounts& entries() const { return entries_; }
  // Returns the totals of TakeBack by lane. These messages were accepted, so they can exceed a
  // queue's limit.
  const std::array<Tally, kLaneCount>& taken_back() const { return taken_back_; }

 private:
  // The losses that were not reported yet.
  struct Outage {
    void Add(GroupId group, Tally messages, bool snapshot, LossReason reason);

    bool open = false;  // Must be reported, even if no message was lost.
    std::array<Tally, kLossReasonCount> by_reason;
    absl::btree_map<GroupId, GroupLoss> groups;
  };

  // Puts a message that the ledger has counted into the queue.
  void Place(QueuedMessage* message);
  void PlaceBundle(QueuedMessage* bundle);
  void UnbundleQueues();
  // Places the records of `bundle` whose group `is_out` selects as single messages, and then the
  // rest of the bundle.
  void Split(QueuedMessage* bundle, absl::FunctionRef<bool(GroupId)> is_out);
  void PlaceRecord(const QueuedMessage& bundle, const BundledHead& head, BundleReader* reader);
  void ReportBundle(const QueuedMessage& bundle, LossReason reason);

  template <typename Which>
  void LoseIf(Lane lane, Which which, LossReason reason);
  void Lose(QueuedMessage* message, LossReason reason);
  void CallOnWritable();

  NodeShared* const shared_;
  AdmissionControl* const admission_;
  const SendStream* const stream_;
  CallTable* const calls_;
  SendQueue queue_;
  Ledger ledger_;
  EntryCounts entries_;
  Outage outage_;
  bool writable_due_ = false;
  int writable_calls_ = 0;         // Since the last Tick.
  int64_t urgent_expired_ns_ = 0;  // When Expire has last lost an urgent message.
  std::array<Tally, kLaneCount> taken_back_;
};

// Returns the message of `lane` of which some fragments were sent, or nullptr.
inline const QueuedMessage* PartlySent(const SendStream& stream, const SendQueue& queue,
                                       Lane lane) {
  return stream.fragments(lane).left > 0 ? queue.front(lane) : nullptr;
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_OUTBOX_H_
