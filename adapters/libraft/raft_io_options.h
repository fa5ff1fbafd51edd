#ifndef HAWSER_ADAPTERS_LIBRAFT_RAFT_IO_OPTIONS_H_
#define HAWSER_ADAPTERS_LIBRAFT_RAFT_IO_OPTIONS_H_

// The options of the C-Raft adapter for C++. hawser_raft_io.h has the options for C.

#include <cstdint>

#include "transport/options.h"
#include "transport/types.h"

namespace hawser::libraft {

struct RaftIoOptions {
  RaftIoOptions() {
    transport.listen_address.clear();
    transport.merge_runs = true;
  }

  // The options of the transport. The adapter sets node_id and loop_mode. If listen_address is
  // empty, which is the default here, the adapter sets it to the server's address in libraft.
  // merge_runs is on by default here. With fast_election, raft_start fails unless pre-vote is on.
  // raft_init fails with flow_rules.
  Options transport;
  // The Raft group of this server, for processes that run several groups.
  GroupId group = 0;
  // Maximum bytes of entries in one message. libraft 0.15 sends all entries that a follower lacks
  // in one message; the adapter sends the first of them, up to this limit, and libraft sends the
  // rest after the follower has responded. With libraft 0.22, which limits the number of entries,
  // appends are not cut at this size. A larger append is repeated only after a rejection.
  uint32_t append_bytes_max = 1024 * 1024;
  // Maximum bytes of entries queued for one follower. Appends beyond this limit are refused, and
  // libraft retries them with the next heartbeat. With libraft 0.22, only appends that repeat
  // entries are refused.
  uint32_t append_queue_bytes_max = 8 * 1024 * 1024;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_RAFT_IO_OPTIONS_H_
