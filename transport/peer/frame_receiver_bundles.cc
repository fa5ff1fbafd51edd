// The part of FrameReceiver for bundles.

#include "absl/base/attributes.h"
#include "codec/bundle.h"
#include "transport/peer/frame_receiver.h"

namespace hawser {

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE CloseReason
FrameReceiver::DeliverBundle(const MessageView& bundle, Lane lane, ReceiveBuffer* buffer) {
  const BundleTotals announced = TotalsOf(bundle);
  if (bundle_handler_ == nullptr || lane == Lane::kBulk || bundle.entries.size() != 1 ||
      (bundle.zero_fields & kCallBit) != 0 || RecordsOf(bundle).size() > kBundleBytesMax ||
      announced.messages == 0 || announced.messages > RecordsOf(bundle).size()) {
    return CloseReason::kBadMessage;
  }
  if (records_.size() < announced.messages) records_.resize(announced.messages);
  const absl::Span<BundledHead> records(records_.data(), announced.messages);
  absl::string_view rest = RecordsOf(bundle);
  BundleTotals totals;
  for (BundledHead& head : records) {
    if (ReadBundledHead(rest, &head) == nullptr) return CloseReason::kBadMessage;
    rest.remove_prefix(head.record_bytes);
    totals.entries += head.entries;
    totals.payload_bytes += head.payload_bytes;
  }
  if (!rest.empty() || totals.entries != announced.entries ||
      totals.payload_bytes != announced.payload_bytes) {
    return CloseReason::kBadMessage;
  }
  if (!turn_->BeforeMessage()) return CloseReason::kLocalStop;
  received_.Add({announced.messages, announced.payload_bytes});
  BundledLogs& bundled = bundled_[static_cast<int>(lane)];
  if (!bundled.active()) {
    const MessageDecoder& codec = decoder(lane);
    bundled.Begin(codec.slots(), [&](GroupId group) { return codec.ConfirmedIndex(group); });
  }
  for (const BundledHead& head : records) {
    if (bundled.OnRecord(head) == nullptr && AsksForVote(head.type)) NoteVoteRequest(head.group);
  }
  if (flow_rules_ && merge_runs_) NoteCommits(records);
  // The urgent lane keeps its credit at the limit of the leases, so its bundles could exceed that.
  const bool lends = lane != Lane::kUrgent || !leases_->OverHalf();
  bundle_handler_->OnBundle(node_, records, lends ? Lease::Borrow(buffer) : Lease());
  return CloseReason::kNone;
}

ABSL_ATTRIBUTE_NOINLINE void FrameReceiver::NoteCommits(absl::Span<const BundledHead> records) {
  BundleReader reader;
  admission_->WithFlow([&](AppendFlow& flow) {
    for (const BundledHead& head : records) {
      if (reader.ReadBody(head)) flow.OnReceived(head.group, reader.message());
    }
  });
}

}  // namespace hawser
