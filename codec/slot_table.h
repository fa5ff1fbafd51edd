#ifndef HAWSER_CODEC_SLOT_TABLE_H_
#define HAWSER_CODEC_SLOT_TABLE_H_

// The state that encoder and decoder of a lane keep for each group.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <vector>

#include "codec/message_view.h"
#include "codec/tag.h"

namespace hawser {

// The state of one group (docs/reference/codec_format.md). `index` and `commit` change with every
// message and are not adjacent, because a compiler may load two adjacent fields at once. Such a
// load has to wait if one of them has just been stored.
struct SlotState {
  // The bits of `marks`, which is not part of the format. An append or its response clears them.
  static constexpr uint8_t kRejected = 1;  // The last response to an append was a rejection.
  static constexpr uint8_t kOutdated = 2;  // `index` belongs to an earlier term.
  static constexpr uint8_t kLeads = 4;     // The sender has sent a heartbeat in this term.
  static constexpr uint8_t kAsks = 8;      // It has asked for a vote, and has not responded since.

  bool rejected() const { return (marks & kRejected) != 0; }
  bool has_index() const { return (marks & kOutdated) == 0; }
  // Must be called with a heartbeat or its response, before `term` changes.
  void MarkHeartbeat(MessageType type, uint64_t message_term) {
    if (type == MessageType::kHeartbeat) {
      marks = kLeads | kOutdated;
    } else {
      marks = message_term == term ? marks & (kRejected | kOutdated | kLeads) : kOutdated;
    }
  }

  uint64_t group = 0;
  uint64_t term = 0;
  uint64_t to = 0;
  uint64_t from = 0;
  uint64_t index = 0;
  // If a leader sends n entries in each message, about n entries are committed between two
  // messages. The prediction `commit + last_count` therefore keeps the distance between the end of
  // the log and the commit index.
  uint32_t last_count = 0;
  uint16_t zero_fields = 0;
  uint8_t entry_zeros = 0;
  uint8_t marks = 0;
  uint64_t commit = 0;
};

static_assert(sizeof(SlotState) <= 56, "a group may use at most 56 bytes");

// Updates `slot` after `message` was encoded or decoded.
void UpdateSlot(const MessageView& message, SlotState* slot);

// Returns true if `message` is a response with a commit index, as raft-rs sends them. The encoder
// makes such a response store the commit index in its slot.
inline bool IsResponseWithCommit(const MessageView& message) {
  return message.commit != 0 &&
         (message.type == MessageType::kAppResp || message.type == MessageType::kHeartbeatResp);
}

// Returns a sum of the state that must be equal at both ends before a message.
inline uint64_t StateSum(uint64_t messages, const SlotState& state, uint32_t slot) {
  return messages + state.index + state.commit + state.term + (uint64_t{slot} << 48);
}

// Returns the checksum of a short form with this tag and these fields.
//
// It detects lost, repeated and reordered messages. Every message increases the sum of the state by
// 1, and an append also by the amount that it adds to index and commit index. If the sum differs by
// d between the ends, the checksum differs for every |d| below 144, and for about 255 of 256 larger
// values. The multiplier is 2^64 divided by the golden ratio, so its multiples stay as far from 0
// as possible.
//
// The checksum also changes with any single bit of the fields, because no 8 consecutive bits of the
// multiplier are all ones or all zeros. The other bytes outside the payload have other checks. The
// tag, the slot number and the prefix of a page have a parity bit. The field `total` protects the
// lengths in MIXED. Contexts, record headers and WHOLE have a CRC-32C.
inline uint8_t ShortCheck(uint64_t fields, uint64_t state_sum) {
  return static_cast<uint8_t>(((fields + state_sum) * 0x9e3779b97f4a7c15u) >> 56);
}

// The slots of one lane, by number. Slots never move in memory.
//
// Each encoder and each decoder has one table. Clear() keeps the memory of the first chunk for the
// next epoch.
class SlotTable {
 public:
  uint32_t size() const { return size_; }
  // REQUIRES: slot < size().
  SlotState* Get(uint32_t slot) { return &chunks_[slot / kChunk][slot % kChunk]; }
  const SlotState* Get(uint32_t slot) const { return &chunks_[slot / kChunk][slot % kChunk]; }
  // Loads the slot into the processor cache.
  void Prefetch(uint32_t slot) const {
    const SlotState* const state = &chunks_[slot / kChunk][slot % kChunk];
    __builtin_prefetch(state, 1);
    __builtin_prefetch(&state->commit, 1);
  }
  // Opens the next slot for `group` and returns it. All other fields are 0.
  SlotState* Open(uint64_t group);
  // Empties the open slot `slot`, gives it to `group`, and returns it.
  SlotState* Reopen(uint32_t slot, uint64_t group);
  // Closes all slots from number `size` on.
  void Truncate(uint32_t size) { size_ = size; }
  void Clear();

  // Records that a group has lost its slot, or has sent a message without one. No encoder does so.
  void NoteMissingGroup() { misses_groups_ = true; }
  // Returns true if a group without a slot may nevertheless have sent messages since Clear().
  bool misses_groups() const { return misses_groups_; }

 private:
  static constexpr uint32_t kChunk = 32;

  std::vector<std::unique_ptr<SlotState[]>> chunks_;
  uint32_t size_ = 0;
  bool misses_groups_ = false;
};

// Finds the slot of a group in an open-addressing hash table, at most three quarters of which are
// used.
//
// Each encoder has one. The table stores slot numbers; the groups are in the SlotTable. Each cell
// also has some bits of the group's hash, so that Find() rarely reads the slot of another group,
// which is probably not in the processor cache.
class GroupIndex {
 public:
  static constexpr uint32_t kNotFound = kSlotsMax;

  explicit GroupIndex(SlotTable* slots) : slots_(slots) {}

  // The slot of a group and its state, or kNotFound and null.
  struct Found {
    uint32_t slot = kNotFound;
    SlotState* state = nullptr;
  };
  Found Lookup(uint64_t group) const {
    const Hash hash = HashOf(group);
    for (size_t at = hash.home;; ++at) {
      const uint32_t cell = Cell(at & mask_);
      if (cell == 0) return {};
      if (cell >> kSlotBits != hash.mark) continue;
      SlotState* const state = slots_->Get(cell % kSlotsMax);
      if (state->group == group) return {cell % kSlotsMax, state};
    }
  }
  uint32_t Find(uint64_t group) const { return Lookup(group).slot; }
  // Returns the state of `group`, or nullptr if it has no slot.
  const SlotState* StateOf(uint64_t group) const { return Lookup(group).state; }
  // REQUIRES: Find(group) == kNotFound.
  void Add(uint64_t group, uint32_t slot);
  // Makes `slot` the slot of `group` instead of the group that it still has in the SlotTable. Does
  // nothing if `slot` was not added. REQUIRES: Find(group) == kNotFound.
  void Reassign(uint32_t slot, uint64_t group);
  void Clear();

 private:
  // A cell is a mark followed by a slot number in the low bits. A free cell is 0.
  static constexpr size_t kCellBytes = 3;
  static constexpr unsigned kSlotBits = 17;
  static constexpr uint32_t kCellMask = (1 << (8 * kCellBytes)) - 1;
  // A cell is read as four bytes.
  static constexpr size_t kBytesBehind = 1;
  static constexpr unsigned char kNoCells[kCellBytes + kBytesBehind] = {};
  static_assert(kSlotsMax == 1 << kSlotBits, "a cell must have room for any slot number");

  struct Hash {
    size_t home;
    uint32_t mark;  // Always odd, so that a used cell is never 0.
  };
  static Hash HashOf(uint64_t group) {
    const uint64_t hash = group * 0x9e3779b97f4a7c15u;
    return {static_cast<size_t>(hash >> 38), static_cast<uint32_t>(hash >> 57) | 1};
  }
  uint32_t Cell(size_t at) const {
    uint32_t cell;
    std::memcpy(&cell, cells_ + kCellBytes * at, sizeof(cell));
    return cell & kCellMask;
  }
  void SetCell(size_t at, uint32_t cell);
  void Place(uint64_t group, uint32_t slot);
  // Frees the cell `at`, and moves later cells so that Find() still reaches them.
  void FreeCell(size_t at);
  void Resize(size_t cells);

  SlotTable* const slots_;
  // Points to mask_ + 1 cells: those in memory_, or kNoCells.
  const unsigned char* cells_ = kNoCells;
  size_t mask_ = 0;
  std::unique_ptr<unsigned char[]> memory_;
  uint32_t used_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_CODEC_SLOT_TABLE_H_
