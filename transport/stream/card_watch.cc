#include "transport/stream/card_watch.h"

#include <utility>

namespace hawser {
namespace {

// The part of the limit in which an acknowledgement is awaited. With the defaults, that outlasts
// Tuning::ack_delay_ms, and the rest outlasts a fabric that pauses for 12 ms.
constexpr int64_t kAckPercent = 30;

}  // namespace

void CardWatch::SetState(State next, int64_t due_ns) {
  if (next != state_) transitions_->Change(Machine::kCardWatch, &state_, next);
  due_ns_ = due_ns;
}

void CardWatch::Restart(const Facts& facts, uint32_t arrived) {
  acked_ = facts.acked;
  covered_ = arrived;
  if (facts.sent == arrived || facts.sent == facts.acked) return SetState(State::kResting);
  SetState(State::kAwaitsAck, facts.now_ns + facts.round_trip_ns + limit_ns_ * kAckPercent / 100);
}

void CardWatch::AwaitCard(const Facts& facts) {
  SetState(State::kAwaitsCard,
           facts.now_ns + 2 * facts.round_trip_ns + limit_ns_ * (100 - kAckPercent) / 100);
}

CardWatch::Action CardWatch::Look(const Facts& facts) {
  if (state_ <= State::kResting || facts.acked != acked_) {
    Restart(facts, state_ == State::kResting ? covered_ : facts.acked);
    return Action::kNone;
  }
  if (has_asked()) return LookAtCard(facts);
  if (facts.now_ns < due_ns_) return Action::kNone;
  if (!facts.may_ask) {
    Restart(facts, facts.sent);
    return Action::kNone;
  }
  covered_ = facts.sent;
  AwaitCard(facts);
  return Action::kAskCard;
}

CardWatch::Action CardWatch::LookAtCard(const Facts& facts) {
  if (facts.unconfirmed == 0) {
    Restart(facts, covered_);
  } else if (std::exchange(unconfirmed_, facts.unconfirmed) > facts.unconfirmed) {
    AwaitCard(facts);  // The card works through a deep queue.
  } else if (facts.has_news) {
    // The next turn handles the completions, and looks again.
    if (state_ == State::kAwaitsGrpc) due_ns_ = facts.now_ns;
  } else if (state_ == State::kAwaitsCard) {
    if (facts.now_ns < due_ns_) return Action::kNone;
    SetState(State::kAwaitsGrpc);
    return Action::kPingGrpc;
  } else if (facts.grpc_has_responded) {
    Stop();
    return Action::kCarryOver;
  } else {
    due_ns_ = kNever;
  }
  return Action::kNone;
}

}  // namespace hawser
