#ifndef HAWSER_TOOLS_CARD_COUNTS_H_
#define HAWSER_TOOLS_CARD_COUNTS_H_

// Adds to the counts that ReadCounts returns.

namespace hawser::card {

enum Counter {
  kWorkRequests,
  kDoorbells,
  kPolls,
  kArms,
  kNotifications,
  kSystemCalls,
  kClockReads,
  kCounters,
};

// Adds 1 to a counter. Thread-safe.
void Count(Counter counter);

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_COUNTS_H_
