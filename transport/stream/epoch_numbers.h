#ifndef HAWSER_TRANSPORT_STREAM_EPOCH_NUMBERS_H_
#define HAWSER_TRANSPORT_STREAM_EPOCH_NUMBERS_H_

// The numbers of epochs and fences. They have 32 bits and wrap around, and 0 means "none".

#include <cstdint>

#include "transport/wire/frame.h"

namespace hawser {

// Returns true if the epoch or fence `a` is later than `b`. Every number is later than 0.
constexpr bool EpochAfter(uint32_t a, uint32_t b) {
  return a != 0 && (b == 0 || SequenceAfter(a, b));
}

// The last numbers that this node has used for one other node.
//
// Each node id has its own instance, because only numbers that differ by less than 2^31 can be
// compared. It outlives the Peer, so that a peer that is removed and added again never gets an old
// number. Loop thread only.
struct EpochNumbers {
  // Advances `*last` and returns it. The first number follows `start`.
  static uint32_t Next(uint32_t* last, uint32_t start) {
    if (*last == 0) *last = start;
    if (++*last == 0) *last = 1;
    return *last;
  }

  uint32_t epoch = 0;
  uint32_t fence = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_EPOCH_NUMBERS_H_
