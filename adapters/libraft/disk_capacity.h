#ifndef HAWSER_ADAPTERS_LIBRAFT_DISK_CAPACITY_H_
#define HAWSER_ADAPTERS_LIBRAFT_DISK_CAPACITY_H_

// Lets a leader of libraft 0.22 learn which followers have a full disk.

#include <cstdint>

#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "codec/message_view.h"

namespace hawser::libraft {

// Carries the reserved disk space of a follower to its leader, which refuses entries with
// RAFT_NOSPACE unless a majority has enough (raft_set_capacity_threshold).
//
// libraft only compares that space with a threshold. A follower therefore marks its responses while
// it has too little, and all other responses keep their short form and can be merged. A server
// takes part once its own disk has reached the threshold: with small segments, it never does, and
// would refuse all entries. Does nothing with libraft 0.15.
//
// Each RaftNetwork owns one. Not thread-safe.
class DiskCapacity {
 public:
  // Must be called before each tick of `server`.
  void Observe(const raft& server) {
#ifdef HAWSER_LIBRAFT_0_22
    const bool is_low = server.capacity < server.capacity_threshold;
    takes_part_ = takes_part_ || !is_low;
    low_ticks_ = takes_part_ && is_low ? low_ticks_ + 1 : 0;
#endif
  }

  // Marks `view` if it is a response to an append, and the disk of this server is full.
  void Mark(MessageView* view) const {
    const bool is_full = low_ticks_ >= kLowTicksMin;
    if (is_full && view->type == MessageType::kAppResp) view->context = kDiskFull;
  }

  // Sets the capacity in `result`, which was made from `view`.
  void Read(const MessageView& view, raft_append_entries_result* result) const {
#ifdef HAWSER_LIBRAFT_0_22
    if (!takes_part_) return;
    result->features = kFeatureCapacity;
    result->capacity = view.context == kDiskFull ? 0 : UINT16_MAX;
#endif
  }

 private:
  static constexpr absl::string_view kDiskFull = "disk full";
  static constexpr uint16_t kFeatureCapacity = 1;  // MESSAGE__FEATURE_CAPACITY is not exported.
  // A burst of entries can use up the reserve for a moment, although the disk has room.
  static constexpr uint64_t kLowTicksMin = 5;

  uint64_t low_ticks_ = 0;
  bool takes_part_ = false;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_DISK_CAPACITY_H_
