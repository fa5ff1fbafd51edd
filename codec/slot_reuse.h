#ifndef HAWSER_CODEC_SLOT_REUSE_H_
#define HAWSER_CODEC_SLOT_REUSE_H_

// SlotReuse decides when a group gets the slot of a group that has gone.

#include <cstddef>
#include <cstdint>
#include <vector>

namespace hawser {

// Finds slots whose groups have become silent (docs/reference/codec_format.md, "Groups").
//
// The codec has no clock and is not notified when a group ends, so time is the number of messages
// in the lane. A long silence alone proves nothing, because the lane may have more groups than
// slots. A group therefore waits until its own messages span as many messages as there are slots,
// and takes only a slot that has been silent for several such spans. Groups that send in turn never
// take each other's slots.
//
// The encoder gives each group a new slot until the first page is full, or the table if that is
// smaller. From then on, with n open slots, it looks at 8 random slots for a group without one:
// - If none has been silent for 4 times n, and 4 times the wait of the group, the group gets a new
//   slot, if the limit allows it.
// - If one has, and the group has waited for less than n, the group keeps waiting, and its message
//   is a record without state.
// - If one has, and the group has waited for n or more, the group gets that slot.
//
// Each encoder has one object, which uses no memory before Start(). Each decision looks at a fixed
// number of slots.
class SlotReuse {
 public:
  // What a group without a slot should do.
  struct Advice {
    enum class Kind : uint8_t {
      kGrow,   // No slot seems to be idle: open another one, if the limit allows it.
      kWait,   // There are idle slots, but too little is known about the group.
      kReuse,  // Take `slot`.
    };
    Kind kind = Kind::kGrow;
    uint32_t slot = 0;
  };

  // Begins to watch the `slots` slots that are open. They count as used at `now`.
  void Start(uint32_t slots, uint64_t now);
  bool started() const { return !last_use_.empty(); }
  // Returns to the state before Start(), and frees all memory.
  void Clear() { *this = SlotReuse(); }

  // The following functions require started().

  // Returns what `group` should do. `current` is the slot of the last message, which is never idle.
  Advice Advise(uint64_t group, uint32_t current, uint64_t now) const;
  // Records that `slot` was in use until `now`.
  void OnUsed(uint32_t slot, uint64_t now) { last_use_[slot] = static_cast<uint32_t>(now); }
  // Records that `group` has got `slot`, which is an idle slot or the next new one.
  void OnAssigned(uint64_t group, uint32_t slot, uint64_t now);
  // Records that a message of `group` was sent without a slot.
  void OnWaiting(uint64_t group, uint64_t now);

 private:
  // A group without a slot. Times have 32 bits: if one wraps around, or if two groups have the same
  // mark, a decision is only less good.
  struct Waiter {
    uint32_t mark = 0;  // Bits of the group's hash, or 0 if the cell is free.
    uint32_t since = 0;
  };

  size_t CellOf(uint64_t group) const;
  // Returns for how long `group` has been waiting, or 0.
  uint32_t SpanOf(uint64_t group, uint64_t now) const;

  std::vector<uint32_t> last_use_;  // By slot.
  std::vector<Waiter> waiters_;     // A hash table in which groups displace each other.
};

}  // namespace hawser

#endif  // HAWSER_CODEC_SLOT_REUSE_H_
