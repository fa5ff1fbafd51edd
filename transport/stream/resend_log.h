#ifndef HAWSER_TRANSPORT_STREAM_RESEND_LOG_H_
#define HAWSER_TRANSPORT_STREAM_RESEND_LOG_H_

// ResendLog keeps the frames of a link until they have arrived, so that the link can move to
// another connection without a loss.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/strings/string_view.h"
#include "base/ring.h"
#include "transport/ownership.h"
#include "transport/stream/link_counters.h"
#include "transport/wire/frame.h"

namespace hawser {

// Refers to the frames where they are. A frame has arrived if it or a later one is acknowledged, or
// if the peer has granted its credit again. Credit therefore limits the log.
//
// Each FrameChannel has one instance. Performs no I/O. Loop thread only.
class ResendLog {
 public:
  // The frames that the peer may lack, each as a list of segments.
  struct Tail {
    uint64_t frames_before = 0;  // The number of earlier frames.
    std::vector<std::vector<absl::string_view>> frames;
  };

  // `credit` is that of the link, and must outlive the log.
  explicit ResendLog(const SendCredit* credit) : credit_(credit) {}
  ~ResendLog() { Stop(); }
  ResendLog(const ResendLog&) = delete;
  ResendLog& operator=(const ResendLog&) = delete;

  // Makes the log active. The HELLO is the only frame that it lacks.
  void Start() { active_ = true; }
  // Releases all frames, and makes the log inactive.
  void Stop();
  // Returns true if the log contains all frames that the peer may lack.
  bool active() const { return active_; }

  // Returns true if a frame of `bytes` bytes should be moved out of its memory of `capacity` bytes
  // before it is added, because many such frames would keep much memory.
  bool WantsSmallerMemory(size_t bytes, size_t capacity) const {
    return segments_.size() >= kManySegments && 4 * bytes < capacity;
  }
  // Adds a frame whose credit was spent. `bytes` stays valid until the log releases `hold`.
  // REQUIRES: active().
  ABSL_ATTRIBUTE_HOT void Add(const FrameHeader& header, absl::string_view bytes, Hold hold) {
    const bool control = !IsSequenced(header.type);
    // On an idle link, no acknowledgement releases frames.
    if (control) ReleaseGranted();
    segments_.push_back(
        {bytes, hold, header.sequence + (control ? 1 : 0), credit_->spent(), frames_++});
  }
  // Appends a segment to the last frame.
  void AddPayload(absl::string_view bytes, Hold hold) {
    const Segment last = segments_.back();
    segments_.push_back({bytes, hold, last.needed_ack, last.spent, last.frame});
  }

  // Releases the frames up to the sequenced frame `sequence`.
  void OnAck(uint32_t sequence) {
    while (!segments_.empty() && !SequenceAfter(segments_.front().needed_ack, sequence)) {
      ReleaseFront();
    }
  }
  // Releases the first `frames` frames of the link.
  void OnReceived(uint64_t frames) {
    while (!segments_.empty() && segments_.front().frame < frames) ReleaseFront();
  }
  // Replaces the segments of AddPayload by copies, and releases their Holds. Stops the log if there
  // is no memory.
  void CopyPayloads();

  // Returns the frames in the log. The result is valid until the log changes. The tail of an
  // inactive log starts after a frame that no peer has.
  Tail GetTail() const;

 private:
  static constexpr size_t kManySegments = 64;

  struct Segment {
    absl::string_view bytes;
    Hold hold;
    uint32_t needed_ack = 0;  // The first acknowledgement that shows that the frame has arrived.
    uint32_t spent = 0;       // At least the credit of the frames up to this one.
    uint64_t frame = 0;       // The number of earlier frames.
  };

  void ReleaseFront() {
    const Hold hold = segments_.front().hold;
    segments_.pop_front();
    hold.release(hold.argument);
  }
  void ReleaseGranted();

  const SendCredit* const credit_;
  bool active_ = false;
  uint64_t frames_ = 1;  // All frames of the link so far.
  Ring<Segment> segments_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_RESEND_LOG_H_
