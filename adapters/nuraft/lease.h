#ifndef HAWSER_ADAPTERS_NURAFT_LEASE_H_
#define HAWSER_ADAPTERS_NURAFT_LEASE_H_

// Compares the expiry of NuRaft's leadership with the options for fast elections.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <stdexcept>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "transport/options.h"

namespace hawser {

// Returns how long a leader can lead after the last responses of a quorum, or 0 if that is no
// lease. NuRaft promises that leaders do not overlap only if the leadership expires no later than
// an election can begin. The expiry is checked once in each heartbeat interval.
inline int64_t NuRaftLeaseMs(const ::nuraft::raft_params& params) {
  const int64_t heartbeat_ms = params.heart_beat_interval_;
  int64_t expiry_ms = params.leadership_expiry_;
  if (expiry_ms == 0) {
    expiry_ms = heartbeat_ms * ::nuraft::raft_server::get_raft_limits().leadership_limit_;
  }
  if (expiry_ms < 0 || expiry_ms > params.election_timeout_lower_bound_) return 0;
  return expiry_ms + heartbeat_ms;
}

// Returns InvalidArgument if Options::fast_election could replace a leader with `params` within
// its lease. NuRaftTransport::listen refuses a server with such parameters. Returns OK if
// leadership_expiry_ is negative, or above election_timeout_lower_bound_ as by default: NuRaft then
// lets two leaders overlap, so no read may rely on a lease.
//
// Call this function before raft_server::update_params. A server whose lease has become too long
// logs an error. As a follower, it relies on its timers. As a leader, it steps down when the
// longest lease that the options allow has ended.
inline absl::Status NuRaftCheckFastElection(const Options& options,
                                            const ::nuraft::raft_params& params) {
  absl::Status status = options.ValidateLease(NuRaftLeaseMs(params));
  if (status.ok()) return status;
  return absl::InvalidArgumentError(absl::StrCat(
      status.message(), " (the lease is leadership_expiry_ plus heart_beat_interval_; if no read ",
      "relies on it, set leadership_expiry_ above election_timeout_lower_bound_)"));
}

// Shuts `server` down and throws std::invalid_argument if NuRaftCheckFastElection fails for it,
// because NuRaft's listen has no result. The server could otherwise become a leader that the others
// replace within its lease.
inline void NuRaftRefuseLongLease(const Options& options, ::nuraft::raft_server* server) {
  const absl::Status status = NuRaftCheckFastElection(options, server->get_current_params());
  if (status.ok()) return;
  server->shutdown();
  throw std::invalid_argument(std::string(status.message()));
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_LEASE_H_
