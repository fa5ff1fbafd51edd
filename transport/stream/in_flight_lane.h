#ifndef HAWSER_TRANSPORT_STREAM_IN_FLIGHT_LANE_H_
#define HAWSER_TRANSPORT_STREAM_IN_FLIGHT_LANE_H_

// InFlightLane contains the messages of a lane that wait for their acknowledgement.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "base/ring.h"
#include "codec/message_view.h"
#include "transport/memory/message_pool.h"
#include "transport/types.h"
#include "transport/wire/frame.h"

namespace hawser {

// Consecutive messages that have the same group, type and role, and end in the same frame.
struct InFlightMessages {
  GroupId group = 0;
  uint32_t last_sequence = 0;  // The number of the frame.
  uint32_t frame_bytes = 0;    // The size of the frame if these are its last messages, otherwise 0.
  MessageType type = MessageType::kHup;
  CallRole role = CallRole::kNone;
  Tally tally;
  uint64_t entries = 0;
  // The bundle that has these messages, or nullptr. Only its records know their groups, so it is
  // kept until the messages are acknowledged or lost.
  QueuedMessage* bundle = nullptr;
};

// Contains what was sent in one lane and is not acknowledged.
//
// A message is in flight as soon as it is encoded. Its frame gets a number when it is complete.
// Each epoch has one instance for each lane. Loop thread only.
// Invariant: the numbers of complete frames increase from front to back.
class InFlightLane {
 public:
  // Adds a message that ends in the next frame.
  void AddMessage(GroupId group, MessageType type, CallRole role, uint64_t payload_bytes,
                  uint64_t entries) {
    if (ABSL_PREDICT_FALSE(open_.group != group || open_.type != type || open_.role != role)) {
      EndRun();
      open_.group = group;
      open_.type = type;
      open_.role = role;
    }
    open_.tally.Add(payload_bytes);
    open_.entries += entries;
  }
  // Adds a bundle that ends in the next frame. Whoever takes its messages must release it.
  void AddBundle(QueuedMessage* bundle) {
    EndRun();
    MessagePool::Pin(bundle);
    open_.type = kBundleType;
    open_.tally = TallyOf(*bundle);
    open_.entries = TotalsOf(bundle->view).entries;
    open_.bundle = bundle;
  }
  // Adds a frame. All messages since the last frame end in it, or none if it contains a fragment.
  void AddFrame(uint32_t sequence, uint32_t frame_bytes) {
    for (; ended_ > 0; --ended_) runs_[runs_.size() - ended_].last_sequence = sequence;
    open_.last_sequence = sequence;
    open_.frame_bytes = frame_bytes;
    PushOpen();
    frame_bytes_ += frame_bytes;
    ++frames_;
    peak_ = std::max(peak_, runs_.size());
  }

  // Calls `visit(messages)` for the messages since the last frame.
  template <typename Visit>
  void ForEachOpenRun(Visit visit) const {
    for (size_t left = ended_; left > 0; --left) visit(runs_[runs_.size() - left]);
    if (open_.tally.messages != 0) visit(open_);
  }
  // Removes the messages since the last frame.
  void DropOpen() {
    for (; ended_ > 0; --ended_) {
      runs_tally_.Subtract(runs_[runs_.size() - 1].tally);
      runs_.pop_back();
    }
    open_ = InFlightMessages();
  }

  // Removes everything up to the sequence number `ack`, and calls `take(messages)` for all messages
  // that were added together.
  template <typename Take>
  void Acknowledge(uint32_t ack, Take take) {
    while (runs_.size() > ended_ && !SequenceAfter(runs_.front().last_sequence, ack)) {
      TakeFront(take);
    }
  }

  // Removes everything, and calls `take` like Acknowledge.
  template <typename Take>
  void Drain(Take take) {
    EndRun();
    ended_ = 0;
    while (!runs_.empty()) TakeFront(take);
  }

  // Frees memory if most of it was not needed since the last call.
  void Trim() { runs_.ShrinkTo(std::max(kKeptRuns, 2 * std::exchange(peak_, runs_.size()))); }

  bool empty() const { return runs_.empty() && open_.tally.messages == 0; }
  // Returns the size of all complete frames.
  uint64_t frame_bytes() const { return frame_bytes_; }
  uint64_t frames() const { return frames_; }
  Tally tally() const { return runs_tally_ + open_.tally; }

 private:
  static constexpr size_t kKeptRuns = 256;

  [[gnu::noinline]] ABSL_ATTRIBUTE_HOT void PushOpen() {
    runs_tally_.Add(open_.tally);
    runs_.push_back(open_);
    open_ = InFlightMessages();
  }
  // Ends the newest run, whose frame is not complete.
  void EndRun() {
    if (open_.tally.messages == 0) return;
    PushOpen();
    ++ended_;
  }
  template <typename Take>
  void TakeFront(Take take) {
    const InFlightMessages run = runs_.front();
    runs_.pop_front();
    runs_tally_.Subtract(run.tally);
    frame_bytes_ -= run.frame_bytes;
    frames_ -= run.frame_bytes != 0;
    if (run.tally.messages != 0) take(run);
  }

  Ring<InFlightMessages> runs_;
  Tally runs_tally_;       // The sum of `runs_`.
  size_t ended_ = 0;       // The number of runs at the end of `runs_` whose frame is not complete.
  InFlightMessages open_;  // The newest messages. Empty if their frame is complete.
  uint64_t frame_bytes_ = 0;
  uint64_t frames_ = 0;
  size_t peak_ = 0;  // The largest size of runs_ since the last Trim.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_IN_FLIGHT_LANE_H_
