#ifndef HAWSER_BENCH_REPLICATION_REMOTE_SETUP_H_
#define HAWSER_BENCH_REPLICATION_REMOTE_SETUP_H_

// Limits what a leader may ask of a member on another machine.

#include "absl/status/status.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// Returns an error if an option of `workload` is invalid, or can name a file or an address.
absl::Status CheckRemoteOptions(const Workload& workload);

// Returns an error if `setup` has arrived over a network at the socket `control_fd`, and asks for
// more than a follower that listens at that socket's IP address.
absl::Status CheckRemoteSetup(const Setup& setup, int control_fd);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_REMOTE_SETUP_H_
