#ifndef HAWSER_TRANSPORT_STREAM_MESSAGE_RUN_H_
#define HAWSER_TRANSPORT_STREAM_MESSAGE_RUN_H_

// MessageRun merges consecutive appends, or responses to appends: when they have arrived
// (Options::merge_runs), or before they are sent (Options::flow_rules).

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/base/optimization.h"
#include "codec/message_codec.h"
#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser {

// Collects consecutive messages that a Raft can handle as one message.
//
// A run consists of appends that continue each other, or of successful responses whose indexes do
// not fall. Its messages have the same group, sender, receiver and term, and no other fields than
// those that a run can represent. The run refers to the data of their entries, but not to their
// arrays. It allocates memory only for a run that is longer than all earlier ones, and in
// ReleaseArrays.
// Each FrameReceiver and each call of SendInRuns has one instance. Not thread-safe.
class MessageRun {
 public:
  // Whether the entries of a run can have unknown_fields.
  enum class EntryFields : uint8_t { kKnown, kAny };

  // A run has at most as many entries and encoded bytes as `limits` allow for one message.
  explicit MessageRun(const CodecLimits& limits, EntryFields fields = EntryFields::kKnown)
      : entries_max_(limits.entries_max), bytes_max_(limits.message_bytes_max), fields_(fields) {}

  bool empty() const { return originals_.messages == 0; }

  // Begins the run with `first`. Returns false if `first` cannot be a part of any run. REQUIRES:
  // empty().
  bool Begin(const DecodedMessage& first);
  // Adds `next` to the run. Returns false and changes nothing if `next` does not continue the run.
  // REQUIRES: !empty().
  bool Continue(const DecodedMessage& next) {
    // The decoder has predicted all other fields of a single entry.
    return Continue(next.group, next.message, next.bytes, /*is_mergeable=*/next.is_single_entry);
  }
  bool Continue(GroupId group, const MessageView& message, size_t bytes, bool is_mergeable = false);

  // Returns the message that stands for the run. It is valid until the next call of Begin or
  // Continue. REQUIRES: !empty().
  const DecodedMessage& Merged() {
    merged_.message.entries = entries_;
    return merged_;
  }
  // Returns the number and the payload of the messages in the run.
  Tally originals() const { return originals_; }

  // Passes the array of the merged message to `keep`. The run never changes it again.
  void ReleaseArrays(KeepArrays keep);

  // Allocates the memory for the longest run.
  void Reserve() { entries_.reserve(entries_max_); }
  void Clear() { originals_ = {}; }

 private:
  // Returns true if a run can represent all fields of `message`.
  bool IsMergeable(const MessageView& message) const;
  bool ContinuesAppends(const MessageView& append, size_t bytes) const;
  // Adds the entries of `message`, and counts it.
  void Add(const MessageView& message);

  const size_t entries_max_;
  const size_t bytes_max_;
  const EntryFields fields_;
  DecodedMessage merged_;
  std::vector<EntryView> entries_;
  // The index and the term at which the next append must begin.
  uint64_t last_index_ = 0;
  uint64_t last_term_ = 0;
  Tally originals_;
};

inline bool MessageRun::ContinuesAppends(const MessageView& append, size_t bytes) const {
  return append.index == last_index_ && append.log_term == last_term_ &&
         entries_.size() + append.entries.size() <= entries_max_ &&
         merged_.bytes + bytes <= bytes_max_;
}

inline void MessageRun::Add(const MessageView& message) {
  ++originals_.messages;
  for (const EntryView& entry : message.entries) {
    entries_.push_back(entry);
    last_index_ = entry.index;
    last_term_ = entry.term;
    originals_.bytes += entry.data.size();
  }
}

inline bool MessageRun::Continue(GroupId group, const MessageView& message, size_t bytes,
                                 bool is_mergeable) {
  MessageView& run = merged_.message;
  // Equal zero_fields exclude calls, and keep a field from being both 0 and not 0.
  if (group != merged_.group || message.type != run.type || message.term != run.term ||
      message.from != run.from || message.to != run.to || message.zero_fields != run.zero_fields ||
      message.commit < run.commit) {
    return false;
  }
  if (ABSL_PREDICT_FALSE(!is_mergeable) && !IsMergeable(message)) return false;
  if (run.type == MessageType::kApp) {
    if (!ContinuesAppends(message, bytes)) return false;
    merged_.bytes += bytes;
  } else {
    if (message.index < run.index || message.log_term != run.log_term) return false;
    run.index = message.index;
  }
  run.commit = message.commit;
  Add(message);
  return true;
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_MESSAGE_RUN_H_
