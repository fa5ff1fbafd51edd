#ifndef HAWSER_TRANSPORT_STREAM_FOLLOWER_FLOW_H_
#define HAWSER_TRANSPORT_STREAM_FOLLOWER_FLOW_H_

// FollowerFlow has the flow rules, for Rafts that replicate as etcd-raft does.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "codec/message_view.h"
#include "transport/ownership.h"
#include "transport/send_result.h"

namespace hawser {

// The positions of some entries of an append, up to and without `end`.
struct EntryRange {
  size_t begin = 0;
  size_t end = 0;
};

// Decides which entries of the appends to one follower must travel.
//
// Such a Raft repeats its probe for each response to a heartbeat, and after going back it repeats
// all that is still queued. On a slow link, the copies pile up in front of each later step. So an
// append loses the entries that are confirmed or on their way, and those that the follower would
// reject. What is left is an append that the Raft could have sent, and it always travels: its
// response corrects this state if the follower has dropped something. Therefore no rule needs a
// timer, and forgetting the state costs only repeated entries.
//
// An AppendFlow or a replica of RaftGroups owns the instances. Performs no I/O. Not thread-safe.
class FollowerFlow {
 public:
  FollowerFlow() = default;
  // Makes the state of a settled follower.
  FollowerFlow(uint64_t term, uint64_t end) : term_(term), end_(end) {}

  // Returns the entries of `append` that must travel, and assumes that they will be accepted.
  // REQUIRES: `append` has entries.
  EntryRange OnAppend(const MessageView& append, const CodecLimits& limits) {
    if (append.term != term_ || append.index != end_ || !IsSettled()) {
      return OnUnusualAppend(append, limits);
    }
    end_ += append.entries.size();
    return {0, append.entries.size()};
  }
  // Records that `part` of an append was refused. Later ones cannot reach the follower's log.
  void OnRefused(const MessageView& part);
  // Takes each MsgAppResp of the follower.
  void OnResponse(const MessageView& response);

  // Returns true if the follower's log is known to match, and no entry is missing behind it.
  bool IsSettled() const { return (probe_ & missing_) == kNone; }
  uint64_t term() const { return term_; }
  uint64_t end() const { return end_; }

 private:
  static constexpr uint64_t kNone = UINT64_MAX;

  EntryRange OnUnusualAppend(const MessageView& append, const CodecLimits& limits);
  // Returns the entries that must travel, without regard to limits.
  EntryRange NewEntries(const MessageView& append) const;

  uint64_t term_ = 0;
  // The entries up to this index are confirmed, or on their way without a gap.
  uint64_t end_ = 0;
  // Where these entries begin, until a response shows that the follower's log matches there.
  uint64_t probe_ = kNone;
  uint64_t probe_end_ = 0;  // The last entry of the first message among them.
  // The follower rejects an append that begins at this index or later.
  uint64_t missing_ = kNone;
};

// Returns the end of a first part of `range` that fits into a message. The part has at least
// one entry unless `range` is empty.
size_t EndOfPart(const MessageView& append, EntryRange range, const CodecLimits& limits);

// Returns the append that has only the entries `range` of `append`, and follows the earlier ones.
// If `append` has one more response than entries, all responses but the first stay with their
// entries. The result can then refer to `responses`.
MessageView PartOf(const MessageView& append, EntryRange range,
                   std::vector<absl::string_view>* responses);

// Calls `send(part, hold)` for the entries `rest` of `append`, in parts that `limits` allow. Stops
// at the first part that is refused, and returns the last result.
template <typename Send>
SendResult SendInParts(const MessageView& append, EntryRange rest, const CodecLimits& limits,
                       Hold hold, Send send) {
  if (rest.end - rest.begin == append.entries.size() && (rest.end == 1 || limits.Allow(append))) {
    return send(append, hold);
  }
  std::vector<absl::string_view> responses;
  for (;;) {
    const size_t end = EndOfPart(append, rest, limits);
    // The earlier parts are copied, so that the caller keeps its Hold if a later one is refused.
    const SendResult result =
        send(PartOf(append, {rest.begin, end}, &responses), end == rest.end ? hold : Hold());
    if (result != SendResult::kAccepted || end == rest.end) return result;
    rest.begin = end;
  }
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_FOLLOWER_FLOW_H_
