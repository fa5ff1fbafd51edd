#include "codec/slot_reuse.h"

#include <algorithm>

#include "codec/tag.h"

namespace hawser {
namespace {

// A slot is idle if it has been silent for this many spans of the group that wants it.
constexpr uint64_t kIdleSpans = 4;
// The number of random slots that a decision looks at.
constexpr uint64_t kSlotSamples = 8;
// The table of waiting groups has one cell for two slots, and at least this many.
constexpr uint32_t kWaitersMin = 16;

// Returns bits that look random, also for consecutive numbers.
uint64_t Scrambled(uint64_t number) {
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15u;
  number *= kOdd;
  return (number ^ (number >> 32)) * kOdd;
}

// Maps scrambled bits to a number below `limit`.
uint32_t ScaledTo(uint64_t limit, uint64_t bits) {
  return static_cast<uint32_t>(((bits >> 32) * limit) >> 32);
}

uint32_t WaiterMark(uint64_t group) { return static_cast<uint32_t>(Scrambled(group)) | 1; }

}  // namespace

void SlotReuse::Start(uint32_t slots, uint64_t now) {
  last_use_.assign(slots, static_cast<uint32_t>(now));
  waiters_.assign(std::max(kWaitersMin, slots / 2), Waiter());
}

size_t SlotReuse::CellOf(uint64_t group) const {
  return ScaledTo(waiters_.size(), Scrambled(group));
}

uint32_t SlotReuse::SpanOf(uint64_t group, uint64_t now) const {
  const Waiter& waiter = waiters_[CellOf(group)];
  return waiter.mark == WaiterMark(group) ? static_cast<uint32_t>(now) - waiter.since : 0;
}

SlotReuse::Advice SlotReuse::Advise(uint64_t group, uint32_t current, uint64_t now) const {
  const auto slots = static_cast<uint32_t>(last_use_.size());
  const uint32_t span = SpanOf(group, now);
  const uint64_t silence_min = kIdleSpans * std::max(span, slots);
  for (uint64_t sample = 0; sample < kSlotSamples; ++sample) {
    // The slots of the first page are tried first, because their numbers are shorter.
    const uint32_t range = sample < kSlotSamples / 2 ? std::min(slots, kPageSlots) : slots;
    const uint32_t slot = ScaledTo(range, Scrambled(now * kSlotSamples + sample));
    const uint32_t silence = static_cast<uint32_t>(now) - last_use_[slot];
    if (silence > silence_min && slot != current) {
      return {span >= slots ? Advice::Kind::kReuse : Advice::Kind::kWait, slot};
    }
  }
  return {};
}

void SlotReuse::OnAssigned(uint64_t group, uint32_t slot, uint64_t now) {
  if (slot == last_use_.size()) last_use_.emplace_back();
  OnUsed(slot, now);
  Waiter& waiter = waiters_[CellOf(group)];
  if (waiter.mark == WaiterMark(group)) waiter = Waiter();
}

void SlotReuse::OnWaiting(uint64_t group, uint64_t now) {
  Waiter& waiter = waiters_[CellOf(group)];
  const uint32_t mark = WaiterMark(group);
  if (waiter.mark != 0) {
    // A wait lasts long enough to succeed. Then it begins again, because a span that keeps growing
    // would ask for ever longer silence.
    if (static_cast<uint32_t>(now) - waiter.since < 2 * last_use_.size()) return;
    // Only every fourth message displaces another group, so that groups that rarely send can
    // complete a span, too.
    if (waiter.mark != mark && Scrambled(now) >> 62 != 0) return;
  }
  waiter = {mark, static_cast<uint32_t>(now)};
}

}  // namespace hawser
