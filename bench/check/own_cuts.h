#ifndef HAWSER_BENCH_CHECK_OWN_CUTS_H_
#define HAWSER_BENCH_CHECK_OWN_CUTS_H_

// Cuts RDMA for this process alone, without privileges and without the help of the transport.
//
// A queue pair in the error state drops all packets. If its failed completions are hidden as well,
// neither node is told, as when a switch fails. Verbs post and poll through a table of functions in
// the context of each device. librdmacm opens a device once for the whole process, so the cut can
// replace two of these functions.

#include <atomic>

#include "absl/status/status.h"

namespace hawser::bench::check {

// Replaces the functions. REQUIRES: is called once, before the process uses RDMA.
absl::Status PrepareCuts();

// Cuts the queue pair that sends the next frame, and hides all failed completions until EndCut().
// Both functions can be called from any thread.
void BeginCut();
void EndCut();

// The errno with which the driver has refused a cut, or 0. The queue pair then stays as it was.
inline std::atomic<int> cut_error{0};

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_OWN_CUTS_H_
