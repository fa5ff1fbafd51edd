#ifndef HAWSER_TOOLS_CARD_TIMERS_H_
#define HAWSER_TOOLS_CARD_TIMERS_H_

// Holds the timers of the process (HoldTimers).

#include <ctime>

namespace hawser::card {

// Lets the held timers expire that are due at `now`, which a thread has read from CLOCK_MONOTONIC.
// That thread may rely on them from now on. Thread-safe.
void ReleaseDueTimers(const timespec& now);

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_TIMERS_H_
