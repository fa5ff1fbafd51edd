// The part of FrameSender for messages that get frames of their own: those that need fragments, and
// those whose payload the link reads where it is.

#include <algorithm>
#include <utility>

#include "absl/container/fixed_array.h"
#include "base/little_endian.h"
#include "codec/history_body.h"
#include "transport/peer/frame_sender.h"

namespace hawser {
namespace {

// If an RDMA frame has room for so many payloads, copying them costs less than a frame for each.
constexpr size_t kSharedPayloadsMin = 8;
// Copying smaller entries costs less than a segment for each.
constexpr size_t kGatheredEntryBytesMin = 1024;
constexpr size_t kFragmentHeadBytes = sizeof(uint32_t);

// Describes the next `bytes` bytes as `*codec_bytes` bytes, and segments that the link can read
// where they are. Returns the number of segments, or 0 if all bytes must be copied.
size_t FindSegments(const FrameChannel& frames, const SendStream::Fragments& fragments,
                    size_t bytes, size_t* codec_bytes, absl::Span<GatherSegment> segments) {
  if (bytes < kSegmentsBytesMin || segments.empty()) return 0;
  absl::FixedArray<absl::string_view, kGatherSegmentsMax> payload(
      std::min({frames.gather_max(), segments.size(), bytes / kGatheredEntryBytesMin}));
  const size_t count = fragments.Segments(bytes, codec_bytes, absl::MakeSpan(payload));
  for (size_t i = 0; i < count; ++i) {
    segments[i].bytes = payload[i];
    if (!frames.link()->MayGather(&segments[i])) return 0;
  }
  return count > 0 && bytes - *codec_bytes >= kSegmentsBytesMin ? count : 0;
}

// Returns the size of the next fragment on an RDMA link. It is less than `bytes` if the NIC can
// then read the fragment in place.
size_t CutForNic(const FrameChannel& frames, const SendStream::Fragments& fragments, size_t bytes) {
  if (bytes <= kFragmentBytesMin || frames.link()->has_trailer()) return bytes;
  const size_t cut = fragments.BytesOfSegments(frames.gather_max());
  if (cut >= bytes || cut < kFragmentBytesMin) return bytes;
  GatherSegment segments[kRdmaGatherSegmentsMax];
  size_t codec = 0;
  return FindSegments(frames, fragments, cut, &codec, absl::MakeSpan(segments)) > 0 ? cut : bytes;
}

}  // namespace

bool FrameSender::PrefersSharedFrame(uint64_t payload_bytes) const {
  if (frames().kind() == LinkKind::kRdma) {
    return payload_bytes * kSharedPayloadsMin <= frames().frame_bytes_max();
  }
  // Only a large write has enough of these payloads to fill a large frame.
  return payload_bytes < kFragmentBytesMin && frames().limits().HasLargeWrites();
}

bool FrameSender::IsSentAlone(const QueuedMessage& message, bool has_company) const {
  if (message.payload_bytes < kSegmentsBytesMin) return false;
  const bool shares = has_company && PrefersSharedFrame(message.payload_bytes);
  return !shares && CanGather(message.view, message.payload_bytes);
}

bool FrameSender::CanGather(const MessageView& view, uint64_t payload_bytes) const {
  const size_t segments = view.entries.size() + (view.snapshot != nullptr ? 1 : 0);
  if (segments == 0 || segments > frames().gather_max()) return false;
  if (payload_bytes < segments * kGatheredEntryBytesMin) return false;
  GatherSegment first;
  first.bytes = view.snapshot != nullptr ? view.snapshot->data : view.entries[0].data;
  return frames().link()->MayGather(&first);
}

bool FrameSender::RingTakesFragments(Lane lane, size_t bytes) const {
  if (lane != Lane::kAppend || stream_->closed() || frames().kind() != LinkKind::kRdma ||
      !outbox_->empty() || !frames().writable() || IsPeerStricter() ||
      bytes > remote().message_bytes_max) {
    return false;
  }
  const size_t frame_bytes = FrameBytesMax(lane);
  const size_t body_bytes = frame_bytes - kFrameHeaderBytes;
  if (bytes <= body_bytes) return false;
  const auto count = static_cast<uint32_t>((kFragmentHeadBytes + bytes) / body_bytes + 1);
  return frames().link()->HasSlotsFor(count) &&
         frames().send_credit().MaySpend(count, kCreditLeftByAppendAndBulk) &&
         bytes_sent_ - acked_bytes() + count * frame_bytes <= frames().limits().window_bytes;
}

void FrameSender::CopyIntoRing(GroupId group, const MessageView& message, uint64_t payload_bytes) {
  constexpr Lane kLane = Lane::kAppend;
  CloseFrames();  // Urgent messages go first.
  QueuedMessage borrowed(message, Hold(), payload_bytes);
  borrowed.group = group;
  borrowed.lane = kLane;
  borrowed.accepted_ns = turn_->now_ns();
  stream_->BeginFragments(borrowed);
  const SendStream::Fragments& fragments = stream_->fragments(kLane);
  const size_t room = FrameBytesMax(kLane);
  // The message can be smaller than its bound.
  const bool whole = kFrameHeaderBytes + fragments.left <= room;
  outbox_->AddSent(payload_bytes, message.entries.size(), Hold());
  while (fragments.left > 0) SendFragment(&borrowed, room, whole, /*segments=*/{});
  frames().UpdateLimits();
}

void FrameSender::SendQueuedFragment(Lane lane, size_t room, bool whole) {
  QueuedMessage* const message = outbox_->front(lane);
  const SendStream::Fragments& fragments = stream_->fragments(lane);
  if (fragments.left == 0) stream_->BeginFragments(*message);
  // A snapshot is one more segment. A frame that is compressed must be contiguous.
  const size_t wanted = compressed_.TriesHistory(lane) ? 0 : message->view.entries.size() + 1;
  absl::FixedArray<GatherSegment, kGatherSegmentsMax> segments(
      std::min(wanted, kGatherSegmentsMax));
  SendFragment(message, room, whole, absl::MakeSpan(segments));
  // Until now the message was in its queue: it is not lost if the link fails before the end.
  if (fragments.left == 0) outbox_->Sent(lane, 1);
}

void FrameSender::SendFragment(QueuedMessage* message, size_t room, bool whole,
                               absl::Span<GatherSegment> segments) {
  const Lane lane = message->lane;
  SendStream::Fragments& fragments = stream_->fragments(lane);
  FrameHeader header;
  header.type = whole ? FrameType::kData : FrameType::kFragment;
  header.lane = lane;
  header.count = whole ? 1 : std::exchange(fragments.next, NextFragment(fragments.next));
  header.first = header.count == 0;
  header.sequence = frames().send().Next();
  const auto left = static_cast<uint32_t>(fragments.left);
  const size_t head = kFrameHeaderBytes + (header.first ? kFragmentHeadBytes : 0);
  const bool tries_history = compressed_.TriesHistory(lane);
  // A fragment that does not shrink needs more room as a part of the history.
  const size_t spare = tries_history && !whole ? kHistoryHeadBytes : 0;
  size_t bytes = std::min(room - head - spare, fragments.left);
  if (!whole && !segments.empty() && frames().kind() == LinkKind::kRdma) {
    bytes = CutForNic(frames(), fragments, bytes);
  }
  const bool last = bytes == fragments.left;
  header.last = last && !whole;

  size_t copied = bytes;
  const size_t count = FindSegments(frames(), fragments, bytes, &copied, segments);
  if (count == 0) copied = bytes;
  const FrameBuffer memory = frames().Allocate(
      tries_history ? std::min(room, head + bytes + kHistoryHeadBytes) : head + copied);
  if (header.first) StoreLittle<uint32_t>(left, memory.data + kFrameHeaderBytes);
  fragments.Take(copied, memory.data + head);
  if (last) {
    stream_->AddMessage(message);
    StartTimers(lane, header.sequence, message->accepted_ns);
  }
  if (count == 0 && compressed_.HasHistory(lane)) {
    SendWithHistory(header, memory, head + bytes);
  } else if (count == 0) {
    CountFrame(header, head + bytes + frames().trailer_bytes());
    frames().SendFrame(header, memory, head + bytes);
  } else {
    fragments.Skip(bytes - copied);
    if (compressed_.HasHistory(lane)) compressed_.CountFrame(header, head + bytes, head + bytes);
    CountFrame(header, head + bytes);
    frames().SendGathered(header, memory, head + copied, segments.first(count), message);
  }
  if (last) fragments.End();
}

}  // namespace hawser
