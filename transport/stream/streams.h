#ifndef HAWSER_TRANSPORT_STREAM_STREAMS_H_
#define HAWSER_TRANSPORT_STREAM_STREAMS_H_

// SendStream keeps the epochs of the sending direction of a stream, and what is in flight in them.
// ReceiveStream decides which received frames can be consumed now, and which must wait.

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/ring.h"
#include "codec/message_codec.h"
#include "transport/close_reason.h"
#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/ownership.h"
#include "transport/stream/bundled_logs.h"
#include "transport/stream/frame_writer.h"
#include "transport/stream/in_flight_lane.h"
#include "transport/stream/transitions.h"
#include "transport/types.h"
#include "transport/wire/frame.h"

namespace hawser {

class Session;

// The state of the sending direction. See "Epochs" in docs/reference/wire_format.md.
enum class SendState : uint8_t {
  kClosed,     // No epoch is open. The next one starts after a FENCE of the peer.
  kOpen,       // One epoch is open, on one link.
  kSwitching,  // Two epochs are open. The previous one, on another link, is not completely
               // acknowledged.
};

// Tracks which link carries the current epoch, the codec's state in it, and the messages in flight.
//
// Links only serve as identities here. Each Peer has one instance. Loop thread only.
// Invariant: the previous epoch has messages in flight only in the state kSwitching.
class SendStream {
 public:
  struct Epoch {
    uint32_t number = 0;      // 0 if there was no epoch yet.
    Session* link = nullptr;  // Null if the epoch has ended.
    // The last sequence number of the link that was sent in the epoch, and the last one that was
    // acknowledged.
    uint32_t sent = 0;
    uint32_t acked = 0;
    std::array<InFlightLane, kLaneCount> in_flight;  // By lane.

    bool empty() const {
      return std::all_of(in_flight.begin(), in_flight.end(),
                         [](const InFlightLane& lane) { return lane.empty(); });
    }
  };

  // The encoded bytes of a message that is sent in fragments. The payload stays in the message,
  // which must remain in its queue until the last fragment was sent.
  struct Fragments {
    EncodedSegments segments;
    size_t left = 0;    // Number of bytes that were not sent; 0 if no message is being sent.
    uint16_t next = 0;  // Number of the next fragment.

    // Copies the next `bytes` bytes to `out` and skips them.
    void Take(size_t bytes, char* out);
    void Skip(size_t bytes);
    // Returns and skips up to `bytes` bytes of the codec, which precede the payload.
    absl::string_view TakeHead(size_t bytes) {
      if (!in_head()) return absl::string_view();
      const absl::string_view head = Rest().substr(0, bytes);
      Skip(head.size());
      return head;
    }
    bool in_head() const { return segment_ == 0; }
    // Describes the next `bytes` bytes as `*codec_bytes` bytes of the codec, followed by segments
    // of the payload. Returns the number of segments, or 0 if the bytes cannot be described like
    // this.
    size_t Segments(size_t bytes, size_t* codec_bytes,
                    absl::Span<absl::string_view> payload_segments) const;
    // Returns the bytes that are left of the head and of the next `count` segments behind it.
    size_t BytesOfSegments(size_t count) const;
    void End() {
      left = segment_ = at_ = next = 0;
      // A single segment is a copy of the whole message.
      if (segments.segments().size() == 1) segments = EncodedSegments();
    }

   private:
    // Returns the rest of the current segment.
    absl::string_view Rest() const { return segments.segments()[segment_].bytes.substr(at_); }

    size_t segment_ = 0;
    size_t at_ = 0;
  };

  SendStream(const CodecLimits& limits, TransitionCounts* transitions);

  // Opens epoch `number` on `link`, whose last sequence number is `sent`. REQUIRES: nothing is in
  // flight.
  void Open(uint32_t number, Session* link, uint32_t sent, const DecoderAbilities& decoder);
  // Ends the current epoch in order and opens epoch `number` on another link. REQUIRES:
  // MaySwitch().
  void Switch(uint32_t number, Session* link, uint32_t sent, const DecoderAbilities& decoder);
  // Records that everything in the previous epoch is acknowledged.
  void SwitchDone();
  // Closes the epochs because their link failed or the peer fenced them. Messages, also those of
  // open frames, stay in flight until Settle or Drain.
  void Fail();

  // Returns true if the previous switch is complete, no message was sent in part, and no frame is
  // open.
  bool MaySwitch() const { return state_ == SendState::kOpen && !fragmenting() && !writing(); }
  bool fragmenting() const {
    return std::any_of(fragments_.begin(), fragments_.end(),
                       [](const Fragments& fragments) { return fragments.left > 0; });
  }
  // Returns true if a frame is open.
  bool writing() const {
    return std::any_of(writers_.begin(), writers_.end(),
                       [](const FrameWriter& writer) { return writer.is_open(); });
  }

  // Calls `take` for each message that `link` acknowledges up to sequence number `ack`.
  template <typename Take>
  void Acknowledge(const Session* link, uint32_t ack, Take take) {
    if (link == previous_.link) AcknowledgeIn(&previous_, ack, take);
    if (link == current_.link) AcknowledgeIn(&current_, ack, take);
  }
  // Records a frame of the current epoch.
  void AddFrame(Lane lane, uint32_t sequence, uint32_t frame_bytes) {
    current_.sent = sequence;
    current_.in_flight[static_cast<int>(lane)].AddFrame(sequence, frame_bytes);
  }
  // Records that a queued message is in flight. Its last frame must be completed next.
  void AddMessage(QueuedMessage* message) {
    InFlightLane* const lane = in_flight_lane(message->lane);
    if (IsBundle(*message)) return lane->AddBundle(message);
    lane->AddMessage(message->group, message->view.type, message->role, message->payload_bytes,
                     message->view.entries.size());
  }
  // Encodes a queued message into the fragments of its lane, which must have ended.
  void BeginFragments(const QueuedMessage& message) {
    Fragments& parts = fragments(message.lane);
    MessageEncoder& encoder = writer(message.lane).encoder();
    encoder.EncodeSegments(message.group, message.view, message.call, &parts.segments);
    parts.left = parts.segments.total_bytes();
  }
  // Returns the messages of the current epoch in `lane`, to which the caller adds.
  InFlightLane* in_flight_lane(Lane lane) { return &current_.in_flight[static_cast<int>(lane)]; }

  BundledLogs& bundled(Lane lane) { return bundled_[static_cast<int>(lane)]; }
  const BundledLogs& bundled(Lane lane) const { return bundled_[static_cast<int>(lane)]; }

  // Handles a FENCE: the peer has consumed `epoch` up to `sequence`, and all epochs before it.
  // Calls `take` for each message that this acknowledges. Returns false if that cannot be true.
  template <typename Take>
  bool Settle(uint32_t epoch, uint32_t sequence, Take take) {
    Epoch* fenced = epoch == current_.number    ? &current_
                    : epoch == previous_.number ? &previous_
                                                : nullptr;
    // The peer consumed nothing of the epochs that are in flight.
    if (fenced == nullptr || epoch == 0) return true;
    if (SequenceAfter(sequence, fenced->sent) || SequenceAfter(fenced->acked, sequence)) {
      return false;
    }
    if (fenced == &current_) AcknowledgeIn(&previous_, previous_.sent, take);
    AcknowledgeIn(fenced, sequence, take);
    return true;
  }
  // Removes all messages in flight and calls `take` for each. Drops the open frames.
  template <typename Take>
  void Drain(Take take) {
    for (FrameWriter& writer : writers_) writer.Drop();
    for (Epoch* epoch : {&previous_, &current_}) {
      for (InFlightLane& lane : epoch->in_flight) lane.Drain(take);
    }
  }

  void Trim() {
    for (Epoch* epoch : {&previous_, &current_}) {
      for (InFlightLane& lane : epoch->in_flight) lane.Trim();
    }
  }

  SendState state() const { return state_; }
  bool closed() const { return state_ == SendState::kClosed; }
  const Epoch& current() const { return current_; }
  // Returns the epoch before the current one. It has ended, but may not be acknowledged yet.
  const Epoch& previous() const { return previous_; }
  FrameWriter& writer(Lane lane) { return writers_[static_cast<int>(lane)]; }
  const MessageEncoder& encoder(Lane lane) const {
    return writers_[static_cast<int>(lane)].encoder();
  }
  Fragments& fragments(Lane lane) { return fragments_[static_cast<int>(lane)]; }
  const Fragments& fragments(Lane lane) const { return fragments_[static_cast<int>(lane)]; }

  Tally in_flight(Lane lane) const {
    const int i = static_cast<int>(lane);
    return previous_.in_flight[i].tally() + current_.in_flight[i].tally();
  }
  // Returns the size of all frames of `lane` that are not acknowledged.
  uint64_t unacked_bytes(Lane lane) const {
    const int i = static_cast<int>(lane);
    return previous_.in_flight[i].frame_bytes() + current_.in_flight[i].frame_bytes();
  }

 private:
  template <typename Take>
  ABSL_ATTRIBUTE_HOT static void AcknowledgeIn(Epoch* epoch, uint32_t ack, Take take) {
    epoch->acked = ack;
    for (InFlightLane& lane : epoch->in_flight) {
      if (!lane.empty()) lane.Acknowledge(ack, take);
    }
  }
  void SetState(SendState next) { transitions_->Change(Machine::kSend, &state_, next); }
  void BeginEpoch(uint32_t number, Session* link, uint32_t sent, const DecoderAbilities& decoder);

  TransitionCounts* const transitions_;
  SendState state_ = SendState::kClosed;
  Epoch current_;
  Epoch previous_;
  std::array<FrameWriter, kLaneCount> writers_;  // By lane.
  std::array<Fragments, kLaneCount> fragments_;  // By lane.
  std::array<BundledLogs, kLaneCount> bundled_;  // By lane.
};

// The state of the receiving direction. See "Epochs" in docs/reference/wire_format.md.
enum class ReceiveState : uint8_t {
  kFenced,   // Nothing is consumed until the peer responds to the newest FENCE with a START.
  kLive,     // The frames of one epoch are consumed.
  kEnded,    // SWITCH has ended the epoch, and the START of the next one has not arrived.
  kHolding,  // The START of the next epoch has arrived on another link, but SWITCH has not. Frames
             // of the next epoch are held.
};

// A frame of the next epoch, which is consumed when the current epoch has ended.
struct HeldFrame {
  FrameHeader header;
  absl::string_view body;
  size_t frame_bytes = 0;
  ReceiveBuffer* buffer = nullptr;
  Lease lease;  // Keeps `buffer`.
};

// Tracks the epochs of the receiving direction of a stream.
//
// Links only serve as identities here. Each Peer has one instance. Loop thread only.
// Invariants: there is a live link in the states kLive and kHolding; frames are held only in
// kHolding.
class ReceiveStream {
 public:
  enum class Route : uint8_t { kConsume, kHold, kBadEpoch };

  explicit ReceiveStream(TransitionCounts* transitions) : transitions_(transitions) {}

  // Handles a START that responds to the newest FENCE. Returns why the link must be closed, or
  // kNone. Afterwards the state is kLive if the epoch has started, or kHolding.
  CloseReason OnStart(Session* link, uint32_t epoch);
  // Handles a SWITCH. Returns kNone or kBadEpoch. Afterwards the state is kEnded, or kLive if the
  // next epoch has started: then the held frames must be consumed.
  CloseReason OnSwitch(Session* link, uint32_t next_epoch);

  // Returns what to do with a frame that arrives on `link`.
  Route RouteOf(const Session* link) const;
  void Hold(HeldFrame frame) { held_.push_back(std::move(frame)); }
  // Removes the first held frame and returns it. REQUIRES: has_held().
  HeldFrame TakeHeld();
  bool has_held() const { return !held_.empty(); }
  size_t held_count() const { return held_.size(); }

  // Records that a frame of the current epoch was consumed.
  void OnConsumed(uint32_t sequence) { consumed_ = {epoch_, sequence}; }

  // Ends all epochs that have started. Held frames must be removed by the caller.
  void Fence();
  // Records that `link` has ended. Returns true if the direction has failed and must be fenced.
  bool OnLinkGone(const Session* link);
  // Forgets the epochs of another process of the peer.
  void Forget();

  ReceiveState state() const { return state_; }
  bool fenced() const { return state_ == ReceiveState::kFenced; }
  bool switching() const {
    return state_ == ReceiveState::kEnded || state_ == ReceiveState::kHolding;
  }
  // Returns true if the SWITCH is missing and may wait behind other frames: some were consumed
  // since the START, or since the last call.
  bool TakeProgress();
  Session* live() const { return live_; }
  Session* next() const { return next_; }
  uint32_t epoch() const { return epoch_; }
  // The last frame that was consumed on any link, as a FENCE reports it.
  struct Position {
    uint32_t epoch = 0;
    uint32_t sequence = 0;  // The sequence number on the epoch's link.
  };
  Position consumed() const { return consumed_; }

 private:
  void SetState(ReceiveState next) { transitions_->Change(Machine::kReceive, &state_, next); }
  void GoLive(Session* link, uint32_t epoch);

  TransitionCounts* const transitions_;
  ReceiveState state_ = ReceiveState::kFenced;
  uint32_t epoch_ = 0;
  Session* live_ = nullptr;
  uint32_t next_epoch_ = 0;       // Set in kEnded and kHolding.
  Session* next_ = nullptr;       // Set in kHolding.
  uint32_t consumed_before_ = 0;  // The sequence number in `consumed_` for TakeProgress.
  Position consumed_;
  Ring<HeldFrame> held_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_STREAMS_H_
