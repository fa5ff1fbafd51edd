#include "transport/stream/streams.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "transport/stream/epoch_numbers.h"

namespace hawser {

void SendStream::Fragments::Take(size_t bytes, char* out) {
  while (bytes > 0) {
    const absl::string_view part = Rest().substr(0, bytes);
    out = std::copy(part.begin(), part.end(), out);
    Skip(part.size());
    bytes -= part.size();
  }
}

void SendStream::Fragments::Skip(size_t bytes) {
  HAWSER_CHECK(bytes <= left);
  left -= bytes;
  while (bytes > 0) {
    const size_t rest = Rest().size();
    const size_t step = std::min(bytes, rest);
    bytes -= step;
    at_ += step;
    if (step < rest) return;
    ++segment_;
    at_ = 0;
  }
}

size_t SendStream::Fragments::Segments(size_t bytes, size_t* codec_bytes,
                                       absl::Span<absl::string_view> payload_segments) const {
  HAWSER_CHECK(bytes <= left);
  *codec_bytes = 0;
  size_t count = 0;
  size_t at = at_;
  for (size_t segment = segment_; bytes > 0; ++segment) {
    const EncodedSegments::Segment& here = segments.segments()[segment];
    const absl::string_view part = here.bytes.substr(std::exchange(at, 0), bytes);
    bytes -= part.size();
    if (!here.borrowed) {
      if (count > 0) return 0;
      *codec_bytes += part.size();
    } else if (count < payload_segments.size()) {
      payload_segments[count++] = part;
    } else {
      return 0;
    }
  }
  return count;
}

size_t SendStream::Fragments::BytesOfSegments(size_t count) const {
  const size_t end = std::min(std::max<size_t>(segment_, 1) + count, segments.segments().size());
  size_t bytes = Rest().size();
  for (size_t i = segment_ + 1; i < end; ++i) bytes += segments.segments()[i].bytes.size();
  return bytes;
}

SendStream::SendStream(const CodecLimits& limits, TransitionCounts* transitions)
    : transitions_(transitions),
      writers_{FrameWriter(limits), FrameWriter(limits), FrameWriter(limits)} {}

void SendStream::BeginEpoch(uint32_t number, Session* link, uint32_t sent,
                            const DecoderAbilities& decoder) {
  current_.number = number;
  current_.link = link;
  current_.sent = current_.acked = sent;
  for (FrameWriter& writer : writers_) writer.encoder().Reset(decoder);
  for (BundledLogs& logs : bundled_) logs.EndEpoch();
}

void SendStream::Open(uint32_t number, Session* link, uint32_t sent,
                      const DecoderAbilities& decoder) {
  HAWSER_CHECK(current_.empty() && previous_.empty());
  SetState(SendState::kOpen);
  previous_.link = nullptr;
  // Everything before this epoch is settled. If an earlier process of the peer returns, its FENCE
  // may name the previous epoch, whose acknowledgements are now those of another process. The FENCE
  // must not be compared with them.
  previous_.number = 0;
  BeginEpoch(number, link, sent, decoder);
}

void SendStream::Switch(uint32_t number, Session* link, uint32_t sent,
                        const DecoderAbilities& decoder) {
  HAWSER_CHECK(MaySwitch() && link != current_.link);
  SetState(SendState::kSwitching);
  std::swap(previous_, current_);
  HAWSER_CHECK(current_.empty());
  BeginEpoch(number, link, sent, decoder);
}

void SendStream::SwitchDone() {
  HAWSER_CHECK(previous_.empty());
  SetState(SendState::kOpen);
  previous_.link = nullptr;
}

void SendStream::Fail() {
  if (closed()) return;
  SetState(SendState::kClosed);
  current_.link = previous_.link = nullptr;
  for (Fragments& fragments : fragments_) fragments.End();
  for (FrameWriter& writer : writers_) writer.Drop();
}

void ReceiveStream::GoLive(Session* link, uint32_t epoch) {
  SetState(ReceiveState::kLive);
  live_ = link;
  epoch_ = epoch;
  next_ = nullptr;
  next_epoch_ = 0;
}

CloseReason ReceiveStream::OnStart(Session* link, uint32_t epoch) {
  // A peer that removes this node and adds it again can respond twice to one FENCE. It has closed
  // the link of the first START, which may arrive last.
  if (!fenced() && link != live_ && EpochAfter(epoch_, epoch)) return CloseReason::kLinkError;
  if (!EpochAfter(epoch, epoch_)) return CloseReason::kBadEpoch;
  switch (state_) {
    case ReceiveState::kFenced:
      GoLive(link, epoch);
      return CloseReason::kNone;
    case ReceiveState::kLive:
      // Neither a failure nor a SWITCH has ended the epoch of this link.
      if (link == live_) return CloseReason::kBadEpoch;
      SetState(ReceiveState::kHolding);
      next_ = link;
      next_epoch_ = epoch;
      consumed_before_ = consumed_.sequence;
      return CloseReason::kNone;
    case ReceiveState::kEnded:
      if (link == live_ || epoch != next_epoch_) return CloseReason::kBadEpoch;
      GoLive(link, epoch);
      return CloseReason::kNone;
    case ReceiveState::kHolding:
      return CloseReason::kBadEpoch;
  }
  return CloseReason::kBadEpoch;
}

CloseReason ReceiveStream::OnSwitch(Session* link, uint32_t next_epoch) {
  if (link != live_ || !EpochAfter(next_epoch, epoch_)) return CloseReason::kBadEpoch;
  if (state_ == ReceiveState::kLive) {
    SetState(ReceiveState::kEnded);
    next_epoch_ = next_epoch;
    return CloseReason::kNone;
  }
  if (state_ != ReceiveState::kHolding || next_epoch != next_epoch_) return CloseReason::kBadEpoch;
  GoLive(next_, next_epoch_);
  return CloseReason::kNone;
}

bool ReceiveStream::TakeProgress() {
  const uint32_t before = std::exchange(consumed_before_, consumed_.sequence);
  return state_ == ReceiveState::kHolding && before != consumed_.sequence;
}

ReceiveStream::Route ReceiveStream::RouteOf(const Session* link) const {
  const bool consumes = state_ == ReceiveState::kLive || state_ == ReceiveState::kHolding;
  if (consumes && link == live_) return Route::kConsume;
  if (state_ == ReceiveState::kHolding && link == next_) return Route::kHold;
  return Route::kBadEpoch;
}

HeldFrame ReceiveStream::TakeHeld() {
  HeldFrame frame = std::move(held_.front());
  held_.pop_front();
  return frame;
}

void ReceiveStream::Fence() {
  if (!fenced()) SetState(ReceiveState::kFenced);
  // An epoch that was only announced ends together with the live one.
  if (next_epoch_ != 0) epoch_ = next_epoch_;
  next_epoch_ = 0;
  live_ = next_ = nullptr;
}

bool ReceiveStream::OnLinkGone(const Session* link) {
  if (fenced()) return false;
  if (state_ == ReceiveState::kEnded) {
    // Everything that the link carried was consumed.
    if (link == live_) live_ = nullptr;
    return false;
  }
  return link == live_ || link == next_;
}

void ReceiveStream::Forget() {
  HAWSER_CHECK(fenced() && !has_held());
  epoch_ = 0;
  consumed_ = Position();
}

}  // namespace hawser
