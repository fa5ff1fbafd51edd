#ifndef HAWSER_BENCH_CHECK_CHECK_NODE_H_
#define HAWSER_BENCH_CHECK_CHECK_NODE_H_

// The process of a node that sends entries and snapshots to its peer, and compares those that it
// receives. It is a process of its own, so that a crash of the transport still ends in a report.

namespace hawser::bench::check {

// The name of such a MemberProcess.
inline constexpr char kNodeName[] = "check";

// Responds to the requests on the control channel until that is closed. Returns the exit status.
int RunNode();

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_CHECK_NODE_H_
