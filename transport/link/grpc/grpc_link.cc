#include "transport/link/grpc/grpc_link.h"

#include <utility>

#include "absl/base/attributes.h"
#include "base/big_endian.h"

namespace hawser {
namespace {

// Writes the head of a gRPC message that contains one frame of `bytes` bytes, so that it ends at
// `end`. Returns the first byte of the head: 0 for "not compressed", the length of the message, and
// tag and length of field 1 of `Frames`.
ABSL_ATTRIBUTE_HOT char* WriteMessageHead(size_t bytes, char* end) {
  constexpr uint8_t kFrameTag = 0x0a;
  size_t length_bytes = 1;
  for (size_t rest = bytes >> 7; rest != 0; rest >>= 7) ++length_bytes;
  char* const begin = end - length_bytes - 6;
  begin[0] = 0;
  StoreBig32(static_cast<uint32_t>(1 + length_bytes + bytes), begin + 1);
  begin[5] = static_cast<char>(kFrameTag);
  char* at = begin + 6;
  for (; at + 1 < end; bytes >>= 7) *at++ = static_cast<char>((bytes & 0x7f) | 0x80);
  *at = static_cast<char>(bytes);
  return begin;
}

}  // namespace

[[gnu::flatten]] ABSL_ATTRIBUTE_HOT void GrpcLink::Send(FrameBuffer frame, size_t bytes) {
  TakeOver(frame);
  char* const begin = WriteMessageHead(bytes, frame.data);
  source_.unsent.Push({begin, static_cast<size_t>(frame.data - begin) + bytes, frame.data, {}});
}

void GrpcLink::SendGathered(FrameBuffer frame, size_t bytes,
                            absl::Span<const GatherSegment> segments, Hold done) {
  TakeOver(frame);
  size_t whole = bytes;
  for (const GatherSegment& segment : segments) whole += segment.bytes.size();
  char* const begin = WriteMessageHead(whole, frame.data);
  source_.unsent.Push({begin, static_cast<size_t>(frame.data - begin) + bytes, frame.data,
                       segments.empty() ? done : Hold()});
  for (size_t i = 0; i < segments.size(); ++i) {
    const bool last = i + 1 == segments.size();
    source_.unsent.Push(
        {segments[i].bytes.data(), segments[i].bytes.size(), nullptr, last ? done : Hold()});
  }
}

[[gnu::flatten]] ABSL_ATTRIBUTE_HOT void GrpcLink::Flush() {
  if (!up_ || source_.unsent.empty()) return;
  owner_->Flush(this);
  was_blocked_ = was_blocked_ || !source_.unsent.empty() || owner_->blocked();
}

void GrpcLink::Close() {
  events_ = nullptr;
  source_.closed = true;
  owner_->OnClosed(this);
}

void GrpcLink::OnData(ReadBuffer* buffer, absl::string_view bytes) {
  ReceiveBuffer* holder;
  absl::string_view frame;
  bool complete = false;
  // A frame that arrived in parts keeps its buffer until the next call of Next, like a lease.
  while ((!bytes.empty() || reader_.part_bytes() != 0) && events_ != nullptr &&
         reader_.Next(buffer, &bytes, &holder, &frame)) {
    complete = true;
    events_->OnFrame(holder, frame);
  }
  if (events_ == nullptr) return;
  if (reader_.error() != nullptr) {
    events_->OnProtocolError(reader_.error());
  } else if (!complete) {
    events_->OnPartialFrame();
  }
}

void GrpcLink::OnWritable() {
  if (!notice_due()) return;
  was_blocked_ = false;
  if (events_ != nullptr) events_->OnLinkWritable();
}

void GrpcLink::Down(CloseReason reason, absl::string_view text, bool refused) {
  up_ = false;
  // The user closes the link in OnProtocolError, which resets events_.
  if (events_ != nullptr && reason == CloseReason::kBadFrame) events_->OnProtocolError(text);
  source_.closed = true;
  LinkEvents* const events = std::exchange(events_, nullptr);
  if (events == nullptr) return;
  if (reason == CloseReason::kUnauthenticated) {
    events->OnLinkUnauthenticated(text);
  } else if (refused) {
    events->OnLinkRefused(text);
  } else {
    events->OnLinkDown(text);
  }
}

}  // namespace hawser
