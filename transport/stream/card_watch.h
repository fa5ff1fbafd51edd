#ifndef HAWSER_TRANSPORT_STREAM_CARD_WATCH_H_
#define HAWSER_TRANSPORT_STREAM_CARD_WATCH_H_

// CardWatch decides when the frames of a silent RDMA link are carried over to gRPC.

#include <cstdint>

#include "base/clock.h"
#include "transport/stream/transitions.h"

namespace hawser {

// Tells a failed RDMA path from a peer that is slow or stopped, and from a failed network.
//
// The acknowledgements of the peer prove that the path works, at no cost. If they stop, the card is
// asked to confirm a frame, which needs no process at the other end. If the card does not, the peer
// must respond on gRPC, because a card recovers from a shared outage sooner than TCP does.
//
// Each Peer has one instance. Performs no I/O and reads no clock.
class CardWatch {
 public:
  enum class State : uint8_t {
    kOff,         // Messages use no link whose card can be asked.
    kResting,     // All messages are known to have arrived, or there is no credit to ask.
    kAwaitsAck,   // The peer may still acknowledge them.
    kAwaitsCard,  // The card was asked to confirm them.
    kAwaitsGrpc,  // The card has confirmed nothing in time, and gRPC has got a PING.
  };
  enum class Action : uint8_t { kNone, kAskCard, kPingGrpc, kCarryOver };

  struct Facts {
    int64_t now_ns = 0;
    int64_t round_trip_ns = 0;  // The shortest one of the RDMA link.
    uint32_t sent = 0;          // The last sequenced frame on that link.
    uint32_t acked = 0;
    bool may_ask = false;  // There is credit for the frame that the card confirms.
    // The following facts are needed only if has_asked() is true.
    uint64_t unconfirmed = 0;  // The frames without a completion, up to that of kAskCard.
    bool has_news = false;     // The card has completions that were not handled.
    bool grpc_has_responded = false;
  };

  // `limit_ns` is Tuning::rdma_silent_ms. `transitions` must outlive the object.
  CardWatch(int64_t limit_ns, TransitionCounts* transitions)
      : limit_ns_(limit_ns), transitions_(transitions) {}

  State state() const { return state_; }
  bool has_asked() const { return state_ >= State::kAwaitsCard; }

  // Returns what to do now. Must be called when frames were sent in kResting, when timers run, and
  // when a PONG has arrived. After kCarryOver, the state is kOff.
  Action Look(const Facts& facts);
  // Must be called after kAskCard, with the first value of Facts::unconfirmed.
  void OnAsked(uint64_t unconfirmed) { unconfirmed_ = unconfirmed; }
  // Must be called instead of Look while there is no link to watch.
  void Stop() { SetState(State::kOff); }

  // Return from when Look may find something to do, and when it must be called.
  int64_t early_ns() const { return due_ns_ - (state_ == State::kAwaitsAck ? limit_ns_ / 20 : 0); }
  int64_t due_ns() const { return due_ns_; }

 private:
  void SetState(State next, int64_t due_ns = kNever);
  // Watches the frames after `arrived`, if there are any.
  void Restart(const Facts& facts, uint32_t arrived);
  void AwaitCard(const Facts& facts);
  Action LookAtCard(const Facts& facts);

  const int64_t limit_ns_;
  TransitionCounts* const transitions_;
  State state_ = State::kOff;
  int64_t due_ns_ = kNever;
  uint32_t acked_ = 0;    // The acknowledgement at the last Restart.
  uint32_t covered_ = 0;  // The last sequenced frame for which the card need not be asked.
  uint64_t unconfirmed_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_CARD_WATCH_H_
