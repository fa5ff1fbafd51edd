#include "transport/peer/carried_link.h"

#include <algorithm>

#include "base/check.h"
#include "transport/memory/receive_memory.h"

namespace hawser {

CarriedLink::CarriedLink(Link* old, CarryOverNotice begin, FrameChannel* carrier,
                         LinkEvents* events)
    : old_(old),
      carrier_(carrier),
      events_(events),
      remote_address_(old->remote_address()),
      remains_(old->card()->HandOver()),
      begin_(std::move(begin)) {
  begin_.frames_before = remains_.frames_before;
  unsent_.emplace_back(FrameType::kControl, EncodeCarryOver(begin_));
  for (; !remains_.frames.empty(); remains_.frames.pop_front()) Enqueue(remains_.frames.front());
}

// --- Sending ---

FrameBuffer CarriedLink::Allocate(size_t bytes) {
  return {open_frames_.emplace_back(bytes + remains_.protection_bytes, '\0').data(), bytes};
}

std::string CarriedLink::TakeOpenFrame(FrameBuffer frame) {
  const auto found =
      std::find_if(open_frames_.begin(), open_frames_.end(),
                   [&](const std::string& open) { return open.data() == frame.data; });
  HAWSER_CHECK(found != open_frames_.end());
  std::string bytes = std::move(*found);
  open_frames_.erase(found);
  return bytes;
}

void CarriedLink::Send(FrameBuffer frame, size_t bytes) {
  std::string complete = TakeOpenFrame(frame);
  if (has_trailer()) bytes = remains_.protect(complete.data(), bytes);
  Enqueue({complete.data(), bytes});
  blocked_frames_ = blocked_ ? blocked_frames_ + 1 : 0;
}

void CarriedLink::Enqueue(absl::string_view frame) {
  // A part needs one unit of credit, which the smallest window has to spare.
  const size_t room = std::min<size_t>(carrier_->frame_bytes_max(), kGrpcCreditUnitBytes) -
                      carrier_->trailer_bytes() - kFrameHeaderBytes - kCarriedHeadBytes;
  for (size_t at = 0; at < frame.size(); at += room) {
    const CarriedPart part = {begin_.link_id, static_cast<uint32_t>(frame.size()),
                              frame.substr(at, room)};
    unsent_.emplace_back(FrameType::kCarried, EncodeCarried(part));
  }
}

void CarriedLink::SendDone() {
  if (std::exchange(sent_done_, true)) return;
  unsent_.emplace_back(FrameType::kControl,
                       EncodeCarryOver({begin_.link_id, CarryOverNotice::Step::kDone}));
  Flush();
}

void CarriedLink::Flush() {
  while (!unsent_.empty() && carrier_->SendControl(unsent_.front().first, unsent_.front().second)) {
    unsent_.pop_front();
  }
  blocked_ = !unsent_.empty();
  carrier_->Flush();
}

void CarriedLink::Close() {
  if (old_ != nullptr) std::exchange(old_, nullptr)->Close();
}

// --- Receiving ---

void CarriedLink::GiveUpOldLink() {
  if (old_ != nullptr) old_->card()->GiveUp();
}

void CarriedLink::OnPart(const CarriedPart& part, size_t frame_bytes_max) {
  if (part.frame_bytes > frame_bytes_max) {
    return events_->OnProtocolError("a carried frame is larger than a slot");
  }
  if (joined_.empty()) {
    ReceiveBlock* const made = ReceiveBlock::Make(part.frame_bytes);
    if (made == nullptr) return events_->OnProtocolError("out of memory for a carried frame");
    joined_ = Lease(made);
    joined_bytes_ = 0;
  }
  auto* const block = static_cast<ReceiveBlock*>(joined_.buffer());
  if (part.frame_bytes != block->size() || part.bytes.size() > block->size() - joined_bytes_) {
    return events_->OnProtocolError("the parts of a carried frame do not have its size");
  }
  joined_bytes_ += part.bytes.copy(block->data() + joined_bytes_, part.bytes.size());
  if (joined_bytes_ < block->size()) return events_->OnPartialFrame();
  const Lease complete = std::exchange(joined_, Lease());
  if (repeated_ > 0) {
    --repeated_;
    return;
  }
  uint32_t bytes = part.frame_bytes;
  const char* const error = has_trailer() ? remains_.restore(block->data(), &bytes) : nullptr;
  if (error != nullptr) return events_->OnProtocolError(error);
  events_->OnFrame(block, {block->data(), bytes});
}

}  // namespace hawser
