// The part of FrameSender for bundles.

#include <algorithm>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "codec/bundle.h"
#include "transport/peer/frame_sender.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

// If a message has waited so long in its queue, the stream counts as congested for a while.
constexpr int64_t kBundleWaitNs = 100 * kMs;
constexpr int64_t kUnbundledNs = 1000 * kMs;
// With this limit for messages, neither a bundle nor one of its records needs a check.
constexpr uint32_t kBundleLimitBytesMin = 2 * kBundleBytesMax;

}  // namespace

bool FrameSender::TakesBundles() {
  if (stream_->closed() || (remote().features & kFeatureBundles) == 0) return false;
  const Options& options = turn_->options();
  if (std::min(options.message_bytes_max, remote().message_bytes_max) < kBundleLimitBytesMin ||
      std::min(options.message_entries_max, remote().message_entries_max) < kBundledEntriesMax) {
    return false;
  }
  for (const Lane lane : {Lane::kUrgent, Lane::kAppend}) {
    const QueuedMessage* const first = outbox_->front(lane);
    if (first != nullptr && turn_->now_ns() - first->accepted_ns >= kBundleWaitNs) {
      congested_until_ns_ = turn_->now_ns() + kUnbundledNs;
    }
  }
  return !compressed_.ShouldSaveBytes(bytes_sent()) && turn_->now_ns() >= congested_until_ns_;
}

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE void FrameSender::CountBundle(const QueuedMessage& bundle,
                                                                       uint32_t sequence) {
  BundledLogs& bundled = stream_->bundled(bundle.lane);
  if (!bundled.active()) {
    bundled.Begin(stream_->encoder(bundle.lane).slots(), [](GroupId) { return 0; });
  }
  BundledHead newest;
  ForEachBundled(RecordsOf(bundle.view), [&](const BundledHead& head) {
    groups_->Count(head.group, {1, head.payload_bytes});
    logs_->OnSent(head.group);
    if (bundled.OnRecord(head) == nullptr && AsksForVote(head.type)) NoteVoteRequest(head.group);
    if (head.type != MessageType::kApp) return;
    if (head.entries != 0) newest.record = head.record;
    if (ABSL_PREDICT_FALSE(commits_->Wants(head.group, head.entries != 0, turn_->now_ns()))) {
      WatchBundledCommit(head.bytes());
    }
  });
  if (newest.record == nullptr) return;
  const absl::string_view records = RecordsOf(bundle.view);
  ReadBundledHead(records.substr(newest.record - records.data()), &newest);
  SlotState append;
  append.group = newest.group;
  append.term = newest.term;
  append.index = newest.index + newest.entries;
  response_timer_->OnSent(append, bundle.accepted_ns);
  append_timer_->OnSent(stream_->current().link, sequence, bundle.accepted_ns);
}

ABSL_ATTRIBUTE_NOINLINE void FrameSender::WatchBundledCommit(absl::string_view record) {
  BundleReader reader;
  if (!reader.Read(record)) return;
  const MessageView& append = reader.message();
  commits_->OnAppend(reader.group(), append.commit, append.index + append.entries.size(),
                     turn_->now_ns());
}

ABSL_ATTRIBUTE_NOINLINE void FrameSender::CopySlot(Lane lane, const InFlightMessages& messages) {
  const bool is_news = lane == Lane::kAppend ? messages.type == MessageType::kApp
                                             : messages.type == MessageType::kAppResp ||
                                                   messages.type == MessageType::kHeartbeat ||
                                                   messages.type == MessageType::kHeartbeatResp;
  if (!is_news) return;
  const SlotState* const slot = stream_->encoder(lane).StateOf(messages.group);
  if (slot == nullptr) return stream_->bundled(lane).NoteMissingGroup();
  stream_->bundled(lane).Copy(*slot);
}

}  // namespace hawser
