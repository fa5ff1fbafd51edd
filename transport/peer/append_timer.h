#ifndef HAWSER_TRANSPORT_PEER_APPEND_TIMER_H_
#define HAWSER_TRANSPORT_PEER_APPEND_TIMER_H_

// AppendTimer and ResponseTimer measure how long appends take.

#include <cstdint>
#include <optional>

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
// A group may never respond, for example because the peer has deleted its replica. So a later
// append of another group is watched as well. Its response shows that the peer is not slow, and
// ends both measurements if the first one has lasted for long. Each Peer has one instance. Loop
// thread only. `Responses` is the FollowerLogs, which depend on this class.
class ResponseTimer {
 public:
  // Records that an append with entries, which was accepted at `accepted_ns`, is sent. `append` is
  // the state of its group.
  void OnSent(const SlotState& append, int64_t accepted_ns) {
    const Append sent = {append.group, append.term, append.index, accepted_ns};
    if (!first_ || first_is_unknown_) {
      Cancel();
      first_ = sent;
      waiting_since_ns_ = accepted_ns;
    } else if (sent.group != first_->group &&
               (!later_ || accepted_ns - later_->accepted_ns >= kLaterNs)) {
      later_ = sent;
      if (!waiting_since_ns_) waiting_since_ns_ = accepted_ns;
    }
  }
  // Must be called when a frame with responses was received, if waits() is true. Returns the time
  // that a measured append has taken, or -1 if the peer has not responded to any.
  template <typename Responses>
  int64_t OnResponses(const Responses& responses, int64_t now_ns) {
    const SlotState* const last = responses.LastResponse(first_->group);
    first_is_unknown_ = last == nullptr;
    int64_t took_ns = -1;
    if (Confirms(last, *first_)) {
      took_ns = now_ns - first_->accepted_ns;
    } else if (later_ && Confirms(responses.LastResponse(later_->group), *later_)) {
      const int64_t later_ns = later_->accepted_ns;
      if (later_ns - first_->accepted_ns >= kLaterNs) took_ns = now_ns - later_ns;
      later_.reset();
      waiting_since_ns_.reset();
    }
    // In a later term, the peer may never respond.
    if (took_ns >= 0 || (last != nullptr && last->term > first_->term)) Cancel();
    return took_ns;
  }
  // Ends the measurement, because the append is lost.
  void Cancel() { *this = ResponseTimer(); }
  // Ends the measurement if it waits for `group`, which will not respond.
  void Cancel(GroupId group) {
    if (first_ && first_->group == group) Cancel();
    if (later_ && later_->group == group) later_.reset();
  }

  bool waits() const { return first_.has_value(); }
  // Returns how long the peer has responded to none of the watched appends. Returns 0 if there is
  // none, or if the peer does not respond to appends with messages of Raft.
  template <typename Responses>
  int64_t waiting_ns(const Responses& responses, int64_t now_ns) const {
    if (!first_ || !waiting_since_ns_ || responses.ConfirmedIndex(first_->group) == 0) return 0;
    return now_ns - *waiting_since_ns_;
  }
  // Returns true if the last response in the group of the measured append was a rejection.
  template <typename Responses>
  bool IsRejected(const Responses& responses) const {
    const SlotState* const last = first_ ? responses.LastResponse(first_->group) : nullptr;
    return last != nullptr && last->rejected();
  }

 private:
  struct Append {
    GroupId group;
    uint64_t term;
    uint64_t index;
    int64_t accepted_ns;
  };

  // Groups overtake each other all the time. Two measurements at once would favor the faster group.
  static constexpr int64_t kLaterNs = 500'000'000;

  // Returns true if `last`, which can be null, is the state after a response to `append`.
  static bool Confirms(const SlotState* last, const Append& append) {
    return last != nullptr && last->term == append.term && last->has_index() && !last->rejected() &&
           last->index >= append.index;
  }

  std::optional<Append> first_;
  std::optional<Append> later_;
  std::optional<int64_t>
      waiting_since_ns_;  // Empty from the response to later_ until the next one.
  // True if responses have arrived, but none of the group of first_. It may have no slot for them.
  bool first_is_unknown_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_APPEND_TIMER_H_
