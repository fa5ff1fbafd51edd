#ifndef HAWSER_BENCH_REPLICATION_GROUP_MAP_H_
#define HAWSER_BENCH_REPLICATION_GROUP_MAP_H_

// Distributes the benchmark's log over many Raft groups.

#include <cstdint>

namespace hawser::bench {

// A GroupMap assigns message k of the log to group k % groups, counting from 0. Each group
// therefore has its own log, which grows by one message per round. Entry indexes start at 1. The
// leader and its followers use equal GroupMaps. One group needs no division, because the
// contestants without groups make none.
class GroupMap {
 public:
  GroupMap(int groups, int entries_per_message)
      : groups_(static_cast<uint64_t>(groups)),
        entries_(static_cast<uint64_t>(entries_per_message)) {}

  // Returns the group of the message that contains entry `index` of the whole log.
  uint64_t GroupOf(uint64_t index) const {
    return groups_ == 1 ? 0 : (index - 1) / entries_ % groups_;
  }
  // Returns the index in its group's log of entry `index` of the whole log.
  uint64_t IndexInGroup(uint64_t index) const {
    if (groups_ == 1) return index;
    return (index - 1) / entries_ / groups_ * entries_ + (index - 1) % entries_ + 1;
  }
  // Returns how many of the first `count` entries of the whole log belong to `group`. `count` must
  // be the end of a message.
  uint64_t CountInGroup(uint64_t count, uint64_t group) const {
    if (groups_ == 1) return count;
    const uint64_t messages = count / entries_;
    return (messages / groups_ + (messages % groups_ > group ? 1 : 0)) * entries_;
  }
  // Returns the index in the whole log of entry `index` of the log of `group`.
  uint64_t IndexInLog(uint64_t group, uint64_t index) const {
    if (groups_ == 1) return index;
    return ((index - 1) / entries_ * groups_ + group) * entries_ + (index - 1) % entries_ + 1;
  }

 private:
  uint64_t groups_;
  uint64_t entries_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_GROUP_MAP_H_
