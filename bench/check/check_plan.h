#ifndef HAWSER_BENCH_CHECK_CHECK_PLAN_H_
#define HAWSER_BENCH_CHECK_CHECK_PLAN_H_

// The settings that the steps of a check share.

#include <string>
#include <vector>

#include "bench/replicate.pb.h"

namespace hawser::bench::check {

struct CheckPlan {
  // The IP address of this machine, and then that of the partner. A rehearsal has only the first.
  std::vector<std::string> hosts;
  // Has the user's options of the nodes, and says whether the card is emulated.
  Workload workload;
  // How long false alarms are counted, under load and again at rest.
  double seconds = 0;
  // True if one of the two devices uses iWARP.
  bool has_iwarp = false;
};

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_CHECK_PLAN_H_
