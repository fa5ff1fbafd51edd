#ifndef HAWSER_BENCH_CARD_COMMIT_MEASURE_H_
#define HAWSER_BENCH_CARD_COMMIT_MEASURE_H_

// Starts the processes of one measurement on the card.

#include <optional>

#include "bench/card/commit/case.h"
#include "bench/card/commit/members.h"

namespace hawser::card {

// Measures a case for `seconds` with new processes. The leader has the first core. The followers,
// and then Case::other_thread, have the next ones, and share the last if there are too few. Returns
// nothing if a process fails or hangs. REQUIRES: this process has a card, and one thread.
std::optional<Result> Measure(const Case& what, double seconds);

}  // namespace hawser::card

#endif  // HAWSER_BENCH_CARD_COMMIT_MEASURE_H_
