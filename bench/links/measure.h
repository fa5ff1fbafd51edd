#ifndef HAWSER_BENCH_LINKS_MEASURE_H_
#define HAWSER_BENCH_LINKS_MEASURE_H_

// The two processes that measure a link.

#include <sys/types.h>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bench/links/link_case.h"
#include "bench/replication/control_channel.h"

namespace hawser::bench {

// Runs the measuring process, which dials and sends messages. `responding` is the pid of the
// responding process.
absl::StatusOr<LinkResult> RunMeasuring(const LinkCase& c, ControlChannel* other, pid_t responding);

// Runs the responding process until the link is closed.
absl::Status RunResponding(const LinkCase& c, ControlChannel* other);

// The number of messages that may be in flight in a stream test, and the number of messages after
// which the responding process sends an acknowledgement.
struct StreamWindow {
  uint64_t messages;
  uint64_t ack_every;
};
StreamWindow WindowOf(const LinkCase& c);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_LINKS_MEASURE_H_
