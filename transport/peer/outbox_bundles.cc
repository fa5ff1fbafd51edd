// The methods of Outbox that take bundles apart.

#include <cstring>

#include "absl/base/attributes.h"
#include "base/check.h"
#include "codec/bundle.h"
#include "transport/peer/outbox.h"

namespace hawser {

ABSL_ATTRIBUTE_NOINLINE void Outbox::PlaceBundle(QueuedMessage* bundle) {
  if (!admission_->takes_bundles()) return Split(bundle, [](GroupId) { return true; });
  const GroupTurns& turns = queue_.turns();
  const bool may_overtake = bundle->lane == Lane::kAppend && !turns.empty() &&
                            !shared_->turn->HasBug(PlantedBug::kBundleOvertakes);
  if (!may_overtake) return queue_.Push(bundle);
  Split(bundle, [&](GroupId group) { return turns.Has(group); });
}

void Outbox::UnbundleQueues() {
  size_t begun = 0;
  for (const Lane lane : kLanes) {
    const QueuedMessage* const partly_sent = PartlySent(*stream_, queue_, lane);
    begun += partly_sent != nullptr && IsBundle(*partly_sent) ? 1 : 0;
  }
  if (queue_.bundles() == begun) return;
  for (const Lane lane : {Lane::kUrgent, Lane::kAppend}) {
    const QueuedMessage* const partly_sent = PartlySent(*stream_, queue_, lane);
    // All messages leave the queue and return, so that those of each group keep their order.
    queue_.RemoveIf(
        lane, [&](const QueuedMessage& message) { return &message != partly_sent; },
        [&](QueuedMessage* message) {
          IsBundle(*message) ? Split(message, [](GroupId) { return true; }) : Place(message);
        });
  }
}

void Outbox::Split(QueuedMessage* bundle, absl::FunctionRef<bool(GroupId)> is_out) {
  // The pool has copied the entry and its records, because a bundle has no Hold.
  auto* const entry = const_cast<EntryView*>(bundle->view.entries.data());
  char* const kept = const_cast<char*>(entry->data.data());
  size_t kept_bytes = 0;
  BundleTotals totals;
  BundleReader reader;
  HAWSER_CHECK(ForEachBundled(entry->data, [&](const BundledHead& head) {
    if (is_out(head.group)) return PlaceRecord(*bundle, head, &reader);
    std::memmove(kept + kept_bytes, head.record, head.record_bytes);
    kept_bytes += head.record_bytes;
    ++totals.messages;
    totals.entries += head.entries;
    totals.payload_bytes += head.payload_bytes;
  }));
  if (kept_bytes == 0) return shared_->messages->Release(bundle);
  bundle->view = BundleMessage({kept, kept_bytes}, totals, entry);
  bundle->payload_bytes = kept_bytes;
  queue_.Push(bundle);
}

void Outbox::PlaceRecord(const QueuedMessage& bundle, const BundledHead& head,
                         BundleReader* reader) {
  HAWSER_CHECK(reader->ReadBody(head));
  QueuedMessage* const message =
      shared_->messages->Make(reader->message(), Hold(), /*on_loop_thread=*/true);
  if (message == nullptr) {
    const Tally tally = {1, head.payload_bytes};
    ledger_.LoseQueued(tally.bytes, LossReason::kExpired);
    entries_.waiting -= head.entries;
    outage_.Add(head.group, tally, /*snapshot=*/false, LossReason::kExpired);
    return Left(bundle.lane, tally);
  }
  message->group = head.group;
  message->lane = bundle.lane;
  message->accepted_ns = bundle.accepted_ns;
  admission_->AddArrays(message);
  Place(message);
}

void Outbox::ReportBundle(const QueuedMessage& bundle, LossReason reason) {
  GroupId group = 0;
  ForEachBundled(RecordsOf(bundle.view), [&](const BundledHead& head) {
    if (!shared_->turn->HasBug(PlantedBug::kBundleLossMisreported)) group = head.group;
    outage_.Add(group, {1, head.payload_bytes}, /*snapshot=*/false, reason);
  });
}

}  // namespace hawser
