#include "codec/slot_table.h"

#include <algorithm>
#include <cstring>

namespace hawser {
namespace {

constexpr size_t kCellsMin = 16;

// Further cases would turn the switch of UpdateSlot into an indirect jump.
[[gnu::noinline]] void MarkOther(MessageType type, SlotState* slot) {
  if (type == MessageType::kVote || type == MessageType::kPreVote) slot->marks |= SlotState::kAsks;
}

}  // namespace

void UpdateSlot(const MessageView& message, SlotState* slot) {
  switch (message.type) {
    case MessageType::kApp:
      slot->index = message.index;
      slot->commit = message.commit;
      slot->marks = 0;
      if (!message.entries.empty()) {
        slot->index = message.entries.back().index;
        slot->entry_zeros = message.entries.back().zero_fields;
      }
      break;
    case MessageType::kAppResp:
      slot->index = message.index;
      slot->marks = message.reject ? SlotState::kRejected : 0;
      break;
    case MessageType::kHeartbeat:
      slot->commit = message.commit;
      [[fallthrough]];
    case MessageType::kHeartbeatResp:
      slot->MarkHeartbeat(message.type, message.term);
      break;
    default:
      return MarkOther(message.type, slot);
  }
  slot->last_count =
      message.type == MessageType::kApp ? static_cast<uint32_t>(message.entries.size()) : 0;
  slot->from = message.from;
  slot->to = message.to;
  slot->term = message.term;
  slot->zero_fields = message.zero_fields;
}

SlotState* SlotTable::Open(uint64_t group) {
  if (size_ / kChunk == chunks_.size()) chunks_.emplace_back(new SlotState[kChunk]);
  return Reopen(size_++, group);
}

SlotState* SlotTable::Reopen(uint32_t slot, uint64_t group) {
  SlotState* const state = Get(slot);
  *state = SlotState();
  state->group = group;
  return state;
}

void SlotTable::Clear() {
  if (chunks_.size() > 1) chunks_.resize(1);
  size_ = 0;
  misses_groups_ = false;
}

void GroupIndex::SetCell(size_t at, uint32_t cell) {
  std::memcpy(memory_.get() + kCellBytes * at, &cell, kCellBytes);
}

void GroupIndex::Place(uint64_t group, uint32_t slot) {
  const Hash hash = HashOf(group);
  size_t at = hash.home & mask_;
  while (Cell(at) != 0) at = (at + 1) & mask_;
  SetCell(at, hash.mark << kSlotBits | slot);
}

void GroupIndex::FreeCell(size_t at) {
  for (size_t next = (at + 1) & mask_; Cell(next) != 0; next = (next + 1) & mask_) {
    const size_t home = HashOf(slots_->Get(Cell(next) % kSlotsMax)->group).home;
    // A cell must not move to a place before its home.
    if (((next - home) & mask_) < ((next - at) & mask_)) continue;
    SetCell(at, Cell(next));
    at = next;
  }
  SetCell(at, 0);
}

void GroupIndex::Resize(size_t cells) {
  memory_.reset(new unsigned char[kCellBytes * cells + kBytesBehind]());
  cells_ = memory_.get();
  mask_ = cells - 1;
  for (uint32_t old = 0; old < used_; ++old) Place(slots_->Get(old)->group, old);
}

void GroupIndex::Add(uint64_t group, uint32_t slot) {
  if ((used_ + 1) * 4 > (mask_ + 1) * 3) Resize(std::max(kCellsMin, 2 * (mask_ + 1)));
  Place(group, slot);
  ++used_;
}

void GroupIndex::Reassign(uint32_t slot, uint64_t group) {
  const size_t home = HashOf(slots_->Get(slot)->group).home;
  for (size_t at = home & mask_; Cell(at) != 0; at = (at + 1) & mask_) {
    if (Cell(at) % kSlotsMax != slot) continue;
    FreeCell(at);
    Place(group, slot);
    return;
  }
}

void GroupIndex::Clear() {
  memory_.reset();
  cells_ = kNoCells;
  mask_ = 0;
  used_ = 0;
}

}  // namespace hawser
