// The methods of FrameSender for large payloads: fragments, and segments that the link reads where
// they are.

#include <algorithm>

#include "base/little_endian.h"
#include "transport/peer/frame_sender.h"

namespace hawser {
namespace {

constexpr size_t kFragmentHeadBytes = sizeof(uint32_t);

// Describes the next `bytes` bytes as `*codec_bytes` bytes, and segments that the link can read
// where they are. Returns the number of segments, or 0 if all bytes must be copied.
size_t FindSegments(const FrameChannel& frames, const SendStream::Fragments& fragments,
                    size_t bytes, size_t* codec_bytes, GatherSegment* segments) {
  if (bytes < kSegmentsBytesMin) return 0;
  absl::string_view payload[kGatherSegmentsMax];
  const size_t count = fragments.Segments(
      bytes, codec_bytes,
      absl::MakeSpan(payload, std::min(frames.gather_max(), kGatherSegmentsMax)));
  for (size_t i = 0; i < count; ++i) {
    segments[i].bytes = payload[i];
    if (!frames.link()->MayGather(&segments[i])) return 0;
  }
  return count > 0 && bytes - *codec_bytes >= kSegmentsBytesMin ? count : 0;
}

}  // namespace

bool FrameSender::IsSentAlone(const QueuedMessage& message) const {
  if (message.payload_bytes < kSegmentsBytesMin) return false;
  const MessageView& view = message.view;
  const size_t segments = view.entries.size() + (view.snapshot != nullptr ? 1 : 0);
  if (segments == 0 || segments > frames().gather_max()) return false;
  GatherSegment first;
  first.bytes = view.snapshot != nullptr ? view.snapshot->data : view.entries[0].data;
  return frames().link()->MayGather(&first);
}

void FrameSender::SendFragment(Lane lane, size_t room, bool whole) {
  SendStream::Fragments& fragments = stream_->fragments(lane);
  QueuedMessage* const message = outbox_->front(lane);
  FrameHeader header;
  header.type = whole ? FrameType::kData : FrameType::kFragment;
  header.lane = lane;
  header.count = whole ? 1 : fragments.next++;
  header.first = header.count == 0;
  header.sequence = frames().send().Next();
  if (whole || header.first) stream_->BeginFragments(*message);
  const auto left = static_cast<uint32_t>(fragments.left);
  const size_t head = kFrameHeaderBytes + (header.first ? kFragmentHeadBytes : 0);
  const size_t bytes = std::min(room - head, fragments.left);
  const bool last = bytes == fragments.left;
  header.last = last && !whole;

  GatherSegment segments[kGatherSegmentsMax];
  size_t copied = bytes;
  const size_t count = FindSegments(frames(), fragments, bytes, &copied, segments);
  if (count == 0) copied = bytes;
  const FrameBuffer memory = frames().Allocate(head + copied);
  if (header.first) StoreLittle<uint32_t>(left, memory.data + kFrameHeaderBytes);
  fragments.Take(copied, memory.data + head);
  fragments.Skip(bytes - copied);
  if (last) {
    stream_->AddMessage(*message);
    StartTimers(lane, header.sequence, message->accepted_ns);
  }
  if (count == 0) {
    CountFrame(header, head + bytes + frames().trailer_bytes());
    frames().SendFrame(header, memory, head + bytes);
  } else {
    CountFrame(header, head + bytes);
    frames().SendGathered(header, memory, head + copied, absl::MakeConstSpan(segments, count),
                          MessagePool::Pin(message));
  }
  if (!last) return;
  // Until now the message was in its queue: it is not lost if the link fails before the end.
  fragments.End();
  outbox_->Sent(lane, {1, message->payload_bytes});
}

}  // namespace hawser
