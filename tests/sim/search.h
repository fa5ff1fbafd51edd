#ifndef HAWSER_TESTS_SIM_SEARCH_H_
#define HAWSER_TESTS_SIM_SEARCH_H_

// Searches for a schedule that breaks a promise. See docs/internals/simulation.md.
//
// The schedules run in child processes, so that a failed check or a crash counts as a failure. The
// functions must therefore be called before the program starts threads.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/types/span.h"
#include "tests/sim/search_schedule.h"

namespace hawser {

struct SearchResult {
  uint64_t schedules = 0;
  // The first broken promise, and a command that runs the shortest schedule that was found for it.
  // Empty if all schedules have passed.
  std::string failure;
};

// Places each event after each turn that has moved a frame.
SearchResult SearchSingleEvents(const SearchSetup& setup);

struct SearchStep {
  std::string event;        // The name of an event, or "" for each event.
  size_t turns = SIZE_MAX;  // At most so many of these turns lie between the step before and this.
  size_t stride = 1;        // The event is tried only at this distance from its last placement.
};

// Places the events of `steps`, in this order, after all combinations of such turns.
SearchResult SearchSequence(const SearchSetup& setup, absl::Span<const SearchStep> steps);

// Runs one combination of up to five events for each seed, and all its beginnings.
SearchResult SearchCombinations(uint64_t first_seed, uint64_t seeds);

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SEARCH_H_
