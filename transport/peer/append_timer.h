#ifndef HAWSER_TRANSPORT_PEER_APPEND_TIMER_H_
#define HAWSER_TRANSPORT_PEER_APPEND_TIMER_H_

// AppendTimer and ResponseTimer measure how long appends take.

#include <cstdint>

#include "codec/message_codec.h"
#include "transport/peer/session.h"
#include "transport/stream/link_counters.h"
#include "transport/types.h"

namespace hawser {

// Measures one append at a time, from Send until the peer has acknowledged it.
//
// Each Peer has one instance. Loop thread only.
class AppendTimer {
 public:
  // Records that an append, which was accepted at `accepted_ns`, is sent in the frame `sequence` of
  // `link`. Measures it if no other append is being measured.
  void OnSent(const Session* link, uint32_t sequence, int64_t accepted_ns) {
    if (link_ != nullptr) return;
    link_ = link;
    sequence_ = sequence;
    accepted_ns_ = accepted_ns;
  }
  // Records that all frames of `link` up to `sequence` are acknowledged. Returns the time that the
  // measured append has taken, or -1 if it is not among them.
  int64_t OnAck(const Session* link, uint32_t sequence, int64_t now_ns) {
    if (link != link_ || SequenceAfter(sequence_, sequence)) return -1;
    link_ = nullptr;
    return now_ns - accepted_ns_;
  }
  // Ends the measurement, because the append is lost.
  void Cancel() { link_ = nullptr; }

  // Returns how long the measured append has waited, or 0 if there is none.
  int64_t waiting_ns(int64_t now_ns) const { return link_ == nullptr ? 0 : now_ns - accepted_ns_; }

 private:
  const Session* link_ = nullptr;  // Null if no append is being measured.
  uint32_t sequence_ = 0;
  int64_t accepted_ns_ = 0;
};

// Measures one append at a time, from Send until the Raft of the peer has responded to it.
//
// Each Peer has one instance. Loop thread only.
class ResponseTimer {
 public:
  // Records that an append with entries, which was accepted at `accepted_ns`, is sent. `append` is
  // the state of its group. Measures the append if no other one is being measured.
  void OnSent(const SlotState& append, int64_t accepted_ns) {
    if (waits_) return;
    waits_ = true;
    group_ = append.group;
    term_ = append.term;
    index_ = append.index;
    accepted_ns_ = accepted_ns;
  }
  // Must be called when a frame with responses was received, if waits() is true. Returns the time
  // that the measured append has taken, or -1 if the peer has not responded to it.
  int64_t OnResponses(const MessageDecoder& responses, int64_t now_ns) {
    const SlotState* const last = responses.StateOf(group_);
    if (last == nullptr || last->term < term_) return -1;
    // In a later term, the peer may never respond.
    if (last->term > term_) waits_ = false;
    if (!waits_ || last->rejected || last->index < index_) return -1;
    waits_ = false;
    return now_ns - accepted_ns_;
  }
  // Ends the measurement, because the append is lost.
  void Cancel() { waits_ = false; }

  bool waits() const { return waits_; }
  // Returns how long the measured append has waited. Returns 0 if there is none, or if the peer
  // does not respond to appends with messages of Raft.
  int64_t waiting_ns(const MessageDecoder& responses, int64_t now_ns) const {
    return waits_ && responses.ConfirmedIndex(group_) != 0 ? now_ns - accepted_ns_ : 0;
  }

 private:
  bool waits_ = false;
  GroupId group_ = 0;
  uint64_t term_ = 0;
  uint64_t index_ = 0;
  int64_t accepted_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_APPEND_TIMER_H_
