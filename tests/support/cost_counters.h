#ifndef HAWSER_TESTS_SUPPORT_COST_COUNTERS_H_
#define HAWSER_TESTS_SUPPORT_COST_COUNTERS_H_

// Counts heap allocations, mutex locks and copied bytes of the whole program.
//
// Replaces malloc, pthread_mutex_lock and memcpy in programs that link this library. Sanitizers
// replace the same functions, so nothing is counted under them.

#include <cstdint>

namespace hawser {

struct Costs {
  uint64_t allocations = 0;
  uint64_t locks = 0;
  uint64_t copied_bytes = 0;  // Without short copies, for which the compiler calls no function.
};

// Returns false if this build cannot count.
bool CountsCosts();

// Starts or stops counting. For programs with one thread.
void CountCosts(bool on);

// Stops counting. Returns what was counted since the previous call.
Costs TakeCosts();

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_COST_COUNTERS_H_
