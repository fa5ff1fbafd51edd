#include "transport/peer/outbox.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"

namespace hawser {
namespace {

// How many messages of a lane expire in one turn.
constexpr size_t kExpiredMax = 4096;
// Urgent messages expire in this many steps, so that not each of them needs a timer.
constexpr int64_t kExpirySteps = 16;
// OnWritable can send messages that make it due again. After this many calls, it waits for the
// timers of the next turn.
constexpr int kWritableCallsMax = 64;

// Returns `entries`, or 0 for calls, whose requests and responses have the form of an entry.
uint64_t RaftEntries(MessageType type, uint64_t entries) {
  return type == kCallType || type == kCallResponseType ? 0 : entries;
}

uint64_t RaftEntries(const QueuedMessage& message) {
  return IsBundle(message) ? TotalsOf(message.view).entries
                           : RaftEntries(message.view.type, message.view.entries.size());
}

}  // namespace

[[gnu::flatten]] void Outbox::Add(QueuedMessage* message) {
  const Tally tally = TallyOf(*message);
  entries_.waiting += RaftEntries(*message);
  ledger_.accepted.Add(tally);
  ledger_.queued.Add(tally);
  IsBundle(*message) ? PlaceBundle(message) : Place(message);
}

void Outbox::Place(QueuedMessage* message) {
  if (QueuedMessage* older = queue_.TakeSuperseded(*message)) {
    if (!shared_->turn->HasBug(PlantedBug::kHeartbeatUncounted)) {
      ledger_.Supersede(older->payload_bytes);
    }
    Drop(older);
  }
  queue_.Push(message);
}

void Outbox::TakeBack(Lane lane, const DecodedMessage& message) {
  const Tally tally = {1, PayloadBytes(message.message)};
  QueuedMessage* const queued = shared_->messages->Make(message.message, Hold());
  if (queued == nullptr) {
    const MessageView& view = message.message;
    return LoseInFlight(
        {message.group, 0, 0, view.type, CallRole::kNone, tally, view.entries.size()},
        LossReason::kLinkLost);
  }
  queued->group = message.group;
  queued->lane = lane;
  queued->accepted_ns = shared_->turn->now_ns();
  ledger_.in_flight.Subtract(tally);
  ledger_.queued.Add(tally);
  taken_back_[static_cast<int>(lane)].Add(tally);
  admission_->Enter(lane, tally.bytes);
  admission_->AddArrays(queued);
  queue_.Push(queued);
}

void Outbox::Sent(Lane lane, size_t count) {
  Tally tally;
  for (size_t i = 0; i < count; ++i) {
    QueuedMessage* const message = queue_.Pop(lane);
    tally.Add(TallyOf(*message));
    if (message->role != CallRole::kNone) calls_->OnSent(message);
    admission_->RemoveArrays(*message);
    shared_->messages->Release(message);
  }
  ledger_.Post(tally);
  Left(lane, tally);
}

ABSL_ATTRIBUTE_HOT void Outbox::Acknowledge(const InFlightMessages& messages) {
  ledger_.Acknowledge(messages.tally);
  const uint64_t entries = RaftEntries(messages.type, messages.entries);
  entries_.waiting -= entries;
  entries_.acknowledged += entries;
  if (messages.bundle != nullptr) shared_->messages->Release(messages.bundle);
  if (messages.type != MessageType::kSnap) return;
  for (uint64_t i = 0; i < messages.tally.messages; ++i) {
    shared_->turn->NoteCallback();
    shared_->handler->OnSnapshotAcknowledged(admission_->node(), messages.group);
  }
}

ABSL_ATTRIBUTE_NOINLINE void Outbox::CallOnWritable() {
  if (writable_calls_ == kWritableCallsMax) return shared_->turn->WakeAt(shared_->turn->now_ns());
  ++writable_calls_;
  writable_due_ = false;
  shared_->turn->NoteCallback();
  shared_->handler->OnWritable(admission_->node());
}

void Outbox::Tick() {
  writable_calls_ = 0;
  // An empty queue owes OnWritable if there was no memory for a message, or if its last message
  // left while another thread refused one.
  for (const Lane lane : kLanes) {
    if (admission_->entered(lane).messages == 0) Left(lane, {});
  }
}

// --- Losses ---

void Outbox::Outage::Add(GroupId group, Tally messages, bool snapshot, LossReason reason) {
  open = true;
  by_reason[static_cast<int>(reason)].Add(messages);
  GroupLoss& loss = groups[group];
  loss.group = group;
  if (loss.messages == 0 || reason == LossReason::kOverPeerLimit) loss.reason = reason;
  loss.messages += messages.messages;
  loss.snapshot = loss.snapshot || snapshot;
}

void Outbox::LoseInFlight(const InFlightMessages& messages, LossReason reason) {
  ledger_.LoseInFlight(messages.tally, reason);
  entries_.waiting -= RaftEntries(messages.type, messages.entries);
  if (messages.bundle != nullptr) {
    ReportBundle(*messages.bundle, reason);
    return shared_->messages->Release(messages.bundle);
  }
  if (IsUntold(messages.role)) return;
  outage_.Add(messages.group, messages.tally, messages.type == MessageType::kSnap, reason);
}

void Outbox::Lose(QueuedMessage* message, LossReason reason) {
  const Tally tally = TallyOf(*message);
  ledger_.queued.Subtract(tally);
  ledger_.lost[static_cast<int>(reason)].Add(tally);
  entries_.waiting -= RaftEntries(*message);
  if (IsBundle(*message)) {
    ReportBundle(*message, reason);
  } else if (!IsUntold(message->role)) {
    outage_.Add(message->group, tally, message->view.type == MessageType::kSnap, reason);
  }
  if (message->role != CallRole::kNone) calls_->OnLost(message, reason);
  Drop(message);
}

template <typename Which>
void Outbox::LoseIf(Lane lane, Which which, LossReason reason) {
  const QueuedMessage* const partly_sent = PartlySent(*stream_, queue_, lane);
  queue_.RemoveIf(
      lane, [&](const QueuedMessage& message) { return &message != partly_sent && which(message); },
      [&](QueuedMessage* message) { Lose(message, reason); });
}

void Outbox::LoseAllQueued(LossReason reason) {
  for (const Lane lane : kLanes) {
    while (queue_.front(lane) != nullptr) LoseFront(lane, reason);
  }
  outage_ = Outage();
  admission_->OnLoss();
}

void Outbox::LoseCalls(LossReason reason) {
  const auto which = [](const QueuedMessage& message) { return message.caller != nullptr; };
  for (const Lane lane : kLanes) LoseIf(lane, which, reason);
}

void Outbox::LoseResponses() {
  const auto which = [](const QueuedMessage& message) {
    return message.role == CallRole::kResponse;
  };
  for (const Lane lane : kLanes) LoseIf(lane, which, LossReason::kExpired);
}

void Outbox::LoseBehindGap() {
  if (outage_.groups.empty()) return;
  Unbundle();
  const auto which = [this](const QueuedMessage& message) {
    return !IsUntold(message.role) && outage_.groups.contains(message.group);
  };
  LoseIf(Lane::kAppend, which, LossReason::kBehindGap);
}

void Outbox::LoseOverLimit(Lane lane, absl::FunctionRef<bool(const QueuedMessage&)> exceeds) {
  Unbundle();
  absl::flat_hash_set<GroupId> gaps;
  const auto is_out = [&](const QueuedMessage& message) {
    const bool is_append = lane == Lane::kAppend && !IsUntold(message.role);
    if (!exceeds(message)) return is_append && gaps.contains(message.group);
    if (is_append) gaps.insert(message.group);
    return true;
  };
  queue_.RemoveIf(lane, is_out, [&](QueuedMessage* message) {
    Lose(message, exceeds(*message) ? LossReason::kOverPeerLimit : LossReason::kBehindGap);
  });
  if (lane != Lane::kAppend) LoseBehindGap();
}

bool Outbox::Expire(Lane lane, int64_t waited_ns) {
  Unbundle();
  if (lane == Lane::kAppend) queue_.EndTurns();
  const QueuedMessage* const partly_sent = PartlySent(*stream_, queue_, lane);
  // A call that has ended must not be sent, however young it is.
  std::vector<QueuedMessage*> abandoned = calls_->AbandonedRequests(lane);
  abandoned.erase(std::remove(abandoned.begin(), abandoned.end(), partly_sent), abandoned.end());
  for (QueuedMessage* const request : abandoned) queue_.Remove(request);
  for (QueuedMessage* const request : abandoned) Lose(request, LossReason::kExpired);
  const int64_t now_ns = shared_->turn->now_ns();
  const auto is_out = [=](const QueuedMessage& message) {
    return message.caller == nullptr && &message != partly_sent;
  };
  const auto lose = [&](QueuedMessage* message) {
    if (lane == Lane::kUrgent) urgent_expired_ns_ = now_ns;
    Lose(message, LossReason::kExpired);
  };
  const bool complete = queue_.RemoveIf(lane, is_out, lose, now_ns - waited_ns, kExpiredMax);
  if (!complete) shared_->turn->WakeAt(now_ns);
  return complete;
}

int64_t Outbox::UrgentExpiryNs(int64_t waited_ns) const {
  const QueuedMessage* message = queue_.front(Lane::kUrgent);
  while (message != nullptr && message->caller != nullptr) message = message->next;
  if (message == nullptr) return kNever;
  return std::max(message->accepted_ns + waited_ns, urgent_expired_ns_ + waited_ns / kExpirySteps);
}

void Outbox::KeepNewestUrgent() {
  Unbundle();
  // The queue can only be read from the oldest message to the newest, so the messages of each group
  // and type are counted first, and then all but the last one are lost.
  absl::flat_hash_map<std::pair<GroupId, MessageType>, int> waiting;
  const auto key = [](const QueuedMessage& message) {
    return std::make_pair(message.group, message.view.type);
  };
  for (const QueuedMessage* message = queue_.front(Lane::kUrgent); message != nullptr;
       message = message->next) {
    ++waiting[key(*message)];
  }
  const auto which = [&](const QueuedMessage& message) {
    return --waiting[key(message)] > 0 && message.role == CallRole::kNone;
  };
  LoseIf(Lane::kUrgent, which, LossReason::kExpired);
}

bool Outbox::ReportLosses() {
  if (!outage_.open) return false;
  admission_->OnLoss();
  // The Holds of lost messages are released before the loss is reported.
  shared_->ReleaseHolds();
  const Outage outage = std::exchange(outage_, Outage());
  std::vector<GroupLoss> groups;
  for (const auto& entry : outage.groups) groups.push_back(entry.second);
  LossReport report;
  report.by_reason = outage.by_reason;
  report.groups = groups;
  shared_->turn->NoteCallback();
  shared_->handler->OnUnreachable(admission_->node(), report);
  return true;
}

}  // namespace hawser
