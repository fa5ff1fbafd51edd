#ifndef HAWSER_BENCH_SUPPORT_INTERRUPTION_H_
#define HAWSER_BENCH_SUPPORT_INTERRUPTION_H_

// Lets a benchmark store its results before Ctrl-C ends it.

namespace hawser::bench {

// Postpones the effect of SIGINT and SIGTERM until EndIfInterrupted. The signals still interrupt a
// system call that waits. A signal that the process ignores stays ignored.
void PostponeInterruption();

// True if a postponed signal has arrived.
bool IsInterrupted();

// Ends the process with the postponed signal, so that a calling shell stops too. Returns if no
// signal has arrived.
void EndIfInterrupted();

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_INTERRUPTION_H_
