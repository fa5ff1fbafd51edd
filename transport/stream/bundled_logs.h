#ifndef HAWSER_TRANSPORT_STREAM_BUNDLED_LOGS_H_
#define HAWSER_TRANSPORT_STREAM_BUNDLED_LOGS_H_

// BundledLogs keeps for the status what the codec would know if no message travelled in a bundle.

#include <cstdint>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "codec/bundle.h"
#include "codec/codec_counters.h"
#include "codec/message_view.h"
#include "codec/slot_table.h"
#include "transport/types.h"

namespace hawser {

// Records have no slots in the codec. With the first bundle of an epoch, this class therefore
// copies the codec's slots, and from then on follows both records and single messages. It keeps
// only their terms and indexes. After a rejection, `commit` is its hint.
//
// Each direction and lane of a stream has one instance. Loop thread only.
class BundledLogs {
 public:
  BundledLogs() = default;
  BundledLogs(const BundledLogs&) = delete;
  BundledLogs& operator=(const BundledLogs&) = delete;

  // Returns true if the slots of this object replace those of the codec.
  bool active() const { return active_; }
  // Takes over the slots of the codec. `hint_of(group)` returns the hint of a rejection.
  template <typename HintOf>
  void Begin(const SlotTable& codec, HintOf hint_of) {
    active_ = true;
    if (codec.misses_groups()) slots_.NoteMissingGroup();
    for (uint32_t i = 0; i < codec.size(); ++i) {
      SlotState* const slot = Copy(*codec.Get(i));
      if (slot->rejected()) slot->commit = hint_of(slot->group);
    }
  }
  void EndEpoch() {
    active_ = false;
    Clear();
  }

  // Takes a record, and returns its slot, or nullptr if its type has none. REQUIRES: active().
  ABSL_ATTRIBUTE_ALWAYS_INLINE const SlotState* OnRecord(const BundledHead& head) {
    const bool is_rejection = (head.flags & bundle_flags::kRejection) != 0;
    if (ABSL_PREDICT_FALSE(is_rejection || !counters_.CountMissed(head.type, head.record_bytes))) {
      return OnDecodedRecord(head.bytes());
    }
    const bool has_index = head.type == MessageType::kApp || head.type == MessageType::kAppResp;
    if (!has_index && !IsHeartbeat(head.type)) return nullptr;
    SlotState* const slot = FindOrAdd(head.group);
    if (has_index) {
      slot->index = head.index + head.entries;
      slot->last_count = head.entries;
      slot->marks = 0;
    } else {
      slot->MarkHeartbeat(head.type, head.term);
    }
    slot->term = head.term;
    return slot;
  }
  // Takes a single message, and returns like OnRecord. REQUIRES: active().
  const SlotState* OnMessage(GroupId group, const MessageView& message);
  // Takes the codec's slot after a single message, if that is not at hand. REQUIRES: active().
  SlotState* Copy(const SlotState& codec) { return &(*FindOrAdd(codec.group) = codec); }
  // Takes a request for a vote.
  void OnVoteRequest(GroupId group);
  // Takes the place of Copy if the codec has no slot for the group.
  void NoteMissingGroup() { slots_.NoteMissingGroup(); }

  const SlotTable& slots() const { return slots_; }
  const SlotState* StateOf(GroupId group) const { return index_.StateOf(group); }
  uint32_t NumberOf(GroupId group) const { return index_.Find(group); }
  // Like MessageDecoder::ConfirmedIndex.
  uint64_t ConfirmedIndex(GroupId group) const;
  // Counts the records of all epochs.
  const CodecCounters& counters() const { return counters_; }

 private:
  static bool IsHeartbeat(MessageType type) {
    return type == MessageType::kHeartbeat || type == MessageType::kHeartbeatResp;
  }
  ABSL_ATTRIBUTE_ALWAYS_INLINE SlotState* FindOrAdd(GroupId group) {
    SlotState* const slot = index_.Lookup(group).state;
    return ABSL_PREDICT_TRUE(slot != nullptr) ? slot : Add(group);
  }
  SlotState* Add(GroupId group);
  const SlotState* OnDecodedRecord(absl::string_view record);
  void Clear();

  bool active_ = false;
  SlotTable slots_;
  GroupIndex index_{&slots_};
  CodecCounters counters_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_BUNDLED_LOGS_H_
