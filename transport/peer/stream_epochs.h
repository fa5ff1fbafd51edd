#ifndef HAWSER_TRANSPORT_PEER_STREAM_EPOCHS_H_
#define HAWSER_TRANSPORT_PEER_STREAM_EPOCHS_H_

// StreamEpochs starts, switches and ends the epochs of a stream. See "Epochs" in
// docs/reference/wire_format.md.

#include <array>
#include <cstdint>

#include "codec/message_codec.h"
#include "transport/close_reason.h"
#include "transport/peer/session.h"
#include "transport/stream/epoch_numbers.h"
#include "transport/stream/frame_timeout.h"
#include "transport/stream/streams.h"
#include "transport/stream/turn.h"

namespace hawser {

// The links of a peer. Entries can be null.
using PeerLinks = std::array<Session*, 4>;

// Exchanges FENCE, START and SWITCH with the peer, in both directions.
//
// A failure of a link ends the epochs on it. The receiver then sends a FENCE, which reports what it
// has consumed, and the sender responds with the START of a new epoch. An orderly move to another
// link is a SWITCH on the old link and a START on the new one.
// Does not handle messages: the methods return what the caller must do with them.
// Each Peer has one instance. Loop thread only.
class StreamEpochs {
 public:
  // Both pointers must outlive the object.
  StreamEpochs(Turn* turn, EpochNumbers* last, const CodecLimits& limits)
      : turn_(turn),
        last_(last),
        send_(limits, turn_->transitions()),
        receive_(turn_->transitions()) {}
  StreamEpochs(const StreamEpochs&) = delete;
  StreamEpochs& operator=(const StreamEpochs&) = delete;

  // --- Links ---

  // Adds the FENCE that `link` will carry to `hello`. `same_process` is false if the link leads to
  // a new process of the peer. REQUIRES: the peer has no link.
  void AnnounceFence(Session* link, bool same_process, Hello* hello);
  // Prepares a new link: decides which FENCE it must carry. `links` are the others. Returns false
  // if there is nothing to fence.
  bool OnAttached(Session* link, const PeerLinks& links);
  // Sends the FENCE and the request for one that are due on `link`.
  void SendDue(Session* link);
  // Records that `link` has ended; `links` are the others. Returns true if the receiving direction
  // has failed: then the caller must call Fence.
  bool OnLinkGone(const Session* link, const PeerLinks& links);
  void OnAllLinksGone() {
    // The peer repeats a FENCE that has no response, or sends a newer one. Only then an epoch
    // starts.
    if (std::exchange(start_due_, false)) fence_seen_ = 0;
  }
  // Forgets what another process of the peer has announced. REQUIRES: the receiving direction is
  // fenced.
  void OnOtherProcess();
  // Returns true if an epoch uses `link`, or has to be settled on it.
  bool Uses(const Session* link) const {
    return SendsOn(link) || receive_.live() == link || receive_.next() == link;
  }
  // Returns true if the end of `link` would end the sending direction.
  bool SendsOn(const Session* link) const {
    return (!send_.closed() && sending() == link) ||
           (send_.state() == SendState::kSwitching && send_.previous().link == link);
  }

  // --- Receiving ---

  // Ends the epochs of the receiving direction, and makes all `links` carry a FENCE. Frames that
  // were held are dropped.
  void Fence(const PeerLinks& links);
  // Handles a request for a FENCE. Returns true if the caller must call Fence, and FenceUpTo(epoch)
  // after that.
  bool IsFenceNeeded(uint32_t epoch) const { return EpochAfter(epoch, fenced_up_to_); }
  void FenceUpTo(uint32_t epoch) { fenced_up_to_ = epoch; }
  // Handle a START and a SWITCH. Return why the link must be closed, or kNone.
  CloseReason OnStart(Session* link, uint32_t epoch, uint32_t fence);
  CloseReason OnSwitch(Session* link, uint32_t next_epoch);
  // Returns true if only one of START and SWITCH has arrived within switch_timeout_ms. Must be
  // called whenever the timers of the node run.
  bool IsSwitchOverdue();
  // Returns true if `fence` is the number of a FENCE that has not arrived yet. 0 is no FENCE.
  bool IsNewFence(uint32_t fence) const { return EpochAfter(fence, fence_seen_); }

  // --- Sending ---

  enum class FenceResult : uint8_t { kRepeated, kImpossible, kFenced };
  // Handles a FENCE, which reports that `epoch` was consumed up to `sequence`. Calls `take` for
  // each message that this acknowledges. After kFenced, the messages that are still in flight are
  // lost, and the links that FailSend returns must be closed.
  template <typename Take>
  FenceResult OnFence(uint32_t epoch, uint32_t sequence, uint32_t fence, Take take) {
    if (!IsNewFence(fence)) return FenceResult::kRepeated;
    if (EpochAfter(epoch, last_->epoch)) return FenceResult::kImpossible;
    if (!send_.Settle(epoch, sequence, take)) return FenceResult::kImpossible;
    fence_seen_ = fence;
    failed_epoch_ = 0;
    start_due_ = true;
    return FenceResult::kFenced;
  }
  // Closes the sending direction and returns the links of its epochs.
  std::array<Session*, 2> FailSend();

  bool CanStart(const Session* link) const;
  void Start(Session* link, const PeerLinks& links);
  // Moves the stream to `link` if that is possible now. Returns true if it has moved.
  bool TrySwitch(Session* link);
  // Returns true if everything before the last switch has just become acknowledged.
  bool CheckSwitchDone();

  SendStream& send() { return send_; }
  const SendStream& send() const { return send_; }
  ReceiveStream& receive() { return receive_; }
  const ReceiveStream& receive() const { return receive_; }
  Session* sending() const { return send_.current().link; }
  uint32_t fence_sent() const { return fence_sent_; }
  bool complete() const { return !send_.closed() && !receive_.fenced(); }

 private:
  uint32_t NextEpoch() { return EpochNumbers::Next(&last_->epoch, turn_->counters_start()); }
  uint32_t NextFence() { return EpochNumbers::Next(&last_->fence, turn_->counters_start()); }
  void StartSwitchTimeout() {
    switch_timeout_.Start(turn_->options().tuning.switch_timeout_ms * kMs);
  }

  Turn* const turn_;
  EpochNumbers* const last_;
  SendStream send_;
  ReceiveStream receive_;

  // Sending.
  uint32_t fence_seen_ = 0;    // The number of the peer's newest FENCE.
  bool start_due_ = false;     // The peer's newest FENCE has no START as its response yet.
  uint32_t failed_epoch_ = 0;  // The epoch that the peer must fence because its link failed; or 0.
  uint64_t start_ping_ = 0;    // A PING that follows the last START.
  uint64_t switch_ping_ = 0;   // A PING that follows the last SWITCH.

  // Receiving.
  uint32_t fence_sent_ = 0;    // The number of this node's newest FENCE.
  uint32_t fenced_up_to_ = 0;  // The peer's newest epoch that this FENCE has ended.
  FrameTimeout switch_timeout_{turn_};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_STREAM_EPOCHS_H_
