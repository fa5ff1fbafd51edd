#ifndef HAWSER_ADAPTERS_LIBRAFT_DISK_CAPACITY_H_
#define HAWSER_ADAPTERS_LIBRAFT_DISK_CAPACITY_H_

// Lets a leader of libraft 0.22 learn which followers have a full disk.

#include <sys/stat.h>

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "codec/message_view.h"

namespace hawser::libraft {

// Carries the reserved disk space of a follower to its leader, which refuses entries with
// RAFT_NOSPACE unless a majority has enough (raft_set_capacity_threshold).
//
// libraft only compares that space with a threshold. A follower therefore marks its responses while
// it has too little, and all other responses keep their short form and can be merged. Does nothing
// with libraft 0.15.
//
// A disk with room has a reserve of two to three segments, which libraft counts in KiB and in 16
// bits. With small or large segments, that figure falls below the threshold, and stays there
// because no entries are accepted any more. Such a server takes no part.
//
// Each ServerNetwork owns one. Not thread-safe.
class DiskCapacity {
 public:
  // Must be called right after raft_uv has started, and has prepared its segments in `directory`.
  void ReadSegmentSize(const std::string& directory) {
    struct stat file = {};
    if (stat((directory + "/open-1").c_str(), &file) == 0) segment_kib_ = file.st_size / 1024;
  }

  int64_t segment_kib() const { return segment_kib_; }

  // Must be called before each tick of `server`.
  void Observe(const raft& server) {
#ifdef HAWSER_LIBRAFT_0_22
    const bool is_low = server.capacity < server.capacity_threshold;
    const bool is_telling =
        2 * segment_kib_ >= server.capacity_threshold && 3 * segment_kib_ <= UINT16_MAX;
    takes_part_ = takes_part_ || (is_telling && !is_low);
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

  int64_t segment_kib_ = 0;
  uint64_t low_ticks_ = 0;
  [[maybe_unused]] bool takes_part_ = false;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_DISK_CAPACITY_H_
