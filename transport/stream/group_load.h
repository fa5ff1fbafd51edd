#ifndef HAWSER_TRANSPORT_STREAM_GROUP_LOAD_H_
#define HAWSER_TRANSPORT_STREAM_GROUP_LOAD_H_

// GroupLoad finds the Raft groups that have the most messages.

#include <array>
#include <cstddef>
#include <cstdint>
#include <random>
#include <vector>

#include "absl/base/optimization.h"
#include "transport/status.h"
#include "transport/types.h"

namespace hawser {

// Counts the messages and bytes of the busiest groups in a fixed amount of memory. Nothing is
// estimated, so no group has more than it has sent.
//
// The first kGroupsMax groups are listed from their first message on. With more groups, one message
// in 128 is a sample, which gives its group a counter ("sample and hold", Estan and Varghese,
// 2002). A group keeps the counter while it has 1/256 of all messages, and is listed when it has
// proved that. It leaves the list only after a long quiet time, or for a group that is twice as
// busy, because each new group is a new time series for Prometheus.
// Each node has one instance. Loop thread only.
class GroupLoad {
 public:
  static constexpr size_t kGroupsMax = 32;

  // Counts messages of one group that are sent.
  void Count(GroupId group, Tally sent) {
    const size_t number = cells_[CellOf(group)];
    if (number != 0) counters_[number - 1].sent.Add(sent);
    until_sample_ -= static_cast<int64_t>(sent.messages);
    if (ABSL_PREDICT_FALSE(until_sample_ <= 0 || (number == 0 && !crowded_))) Sample(group, sent);
  }

  // Increases GroupStatus::restarts of `group`.
  void Restart(GroupId group) {
    const size_t number = cells_[CellOf(group)];
    if (number != 0) ++counters_[number - 1].restarts;
  }

  // Returns the listed groups, the busiest first, with what they have sent since they were listed.
  std::vector<GroupStatus> Busiest() const;
  bool IsListed(GroupId group) const {
    const size_t number = cells_[CellOf(group)];
    return number != 0 && counters_[number - 1].listed;
  }

 private:
  struct Counter {
    GroupId group = 0;
    Tally sent;                  // Since the group has had this counter.
    Tally unlisted;              // The value of `sent` when the group was listed.
    uint64_t window_start = 0;   // The messages in `sent` when the current window began.
    uint64_t earlier = 0;        // The messages of earlier windows, of which older ones count less.
    uint32_t quiet_windows = 0;  // How many of the last windows in a row had almost no messages.
    bool listed = false;
    uint32_t restarts = 0;

    uint64_t in_window() const { return sent.messages - window_start; }
    uint64_t weight() const { return earlier + in_window(); }
  };

  static constexpr int kCellBits = 12;
  static constexpr size_t kCells = size_t{1} << kCellBits;

  // Returns the cell that has the counter of `group`, or else the free cell for it.
  size_t CellOf(GroupId group) const {
    size_t cell = group * 0x9e3779b97f4a7c15u >> (64 - kCellBits);
    while (cells_[cell] != 0 && counters_[cells_[cell] - 1].group != group) {
      cell = (cell + 1) % kCells;
    }
    return cell;
  }
  void Sample(GroupId group, Tally sent);
  // Gives `group` a counter that starts with `sent`, if there is room.
  void AddCounter(GroupId group, Tally sent);
  // Lists the group of `counter` if it is busy enough.
  void TryList(Counter* counter);
  // Takes the counters from the groups that are not busy.
  void EndWindow();

  std::vector<Counter> counters_;
  int64_t until_sample_ = 1;
  bool crowded_ = false;  // True if there have been more than kGroupsMax groups.
  uint32_t samples_ = 0;  // In the current window.
  std::minstd_rand random_;
  // A hash table with the positions in `counters_`, from 1. A free cell is 0.
  std::array<uint16_t, kCells> cells_{};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_GROUP_LOAD_H_
