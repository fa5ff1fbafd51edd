#include "transport/peer/drain_protocol.h"

#include <algorithm>

namespace hawser {

void DrainProtocol::Start(const PeerLinks& links) {
  if (state_ != DrainState::kNone) return;
  state_ = DrainState::kDraining;
  ++number_;
  timeout_.Stop();
  Notify(links);
}

void DrainProtocol::Notify(const PeerLinks& links) {
  peer_is_done_ = false;
  for (Session* link : links) {
    if (link != nullptr) link->role.drain.due_ = true;
  }
}

void DrainProtocol::OnLinkGone(const PeerLinks& links) {
  response_due_ = response_due_ && IsPeerDraining(links);
  // The peer's response may have been lost with the link.
  if (draining() && !peer_is_done_) Notify(links);
}

void DrainProtocol::OnControl(Session* link, DrainStep step, uint32_t number,
                              const PeerLinks& links) {
  switch (step) {
    case DrainStep::kAsk:
      link->role.drain.asked_ = true;
      response_due_ = true;
      asked_number_ = number;
      break;
    case DrainStep::kDone:
      peer_is_done_ = peer_is_done_ || number == number_;
      break;
    case DrainStep::kOff:
      for (Session* other : links) {
        if (other != nullptr) other->role.drain.asked_ = false;
      }
      response_due_ = false;
      break;
  }
}

bool DrainProtocol::IsPeerDraining(const PeerLinks& links) const {
  // The peer asks on each link, so its drain is forgotten with the last of them.
  return std::any_of(links.begin(), links.end(), [](const Session* link) {
    return link != nullptr && link->role.drain.asked_;
  });
}

void DrainProtocol::SendDue(Session* link, bool nothing_left) {
  const auto send = [link](DrainStep step, uint32_t number) {
    return link->frames().SendControl(FrameType::kControl, EncodeDrain(step, number));
  };
  const DrainStep step = state_ == DrainState::kNone ? DrainStep::kOff : DrainStep::kAsk;
  link->role.drain.due_ = link->role.drain.due_ && !send(step, number_);
  response_due_ = response_due_ && !(nothing_left && send(DrainStep::kDone, asked_number_));
}

bool DrainProtocol::TryComplete(bool has_links) {
  if (!draining()) return false;
  if (has_links && !peer_is_done_) {
    if (!timeout_.running()) timeout_.Start(turn_->options().tuning.hello_timeout_ms * kMs);
    if (!timeout_.Expired()) return false;
  }
  state_ = DrainState::kDrained;
  return true;
}

}  // namespace hawser
