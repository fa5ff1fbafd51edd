#ifndef HAWSER_BENCH_REPLICATION_REPLICATE_OPTIONS_H_
#define HAWSER_BENCH_REPLICATION_REPLICATE_OPTIONS_H_

// Parses and checks the flags of bench/replicate.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "bench/replicate.pb.h"
#include "bench/replication/cluster.h"
#include "bench/support/placement.h"

namespace hawser::bench {

// The values of the flags, not yet checked.
struct ReplicateFlags {
  // IP addresses. The leader runs on the first host.
  std::vector<std::string> hosts = {"127.0.0.1"};
  // 0: one follower for each host after the first, or two if there is only one host.
  int followers = 0;
  std::vector<std::string> entry_bytes = {"64"};
  std::vector<std::string> depth = {"1", "16", "256"};
  // Empty: a closed loop at each depth.
  std::vector<std::string> rate;
  int64_t entries = 0;
  double seconds = 0.5;
  int rounds = 5;
  int turns = 1;
  // Empty: all contestants that can run.
  std::vector<std::string> contestants;
  // Empty: "one" for one host, "free" for several.
  std::string placement;
  std::string storage = "none";
  std::string records;
  std::string options;
  bool registered_memory = false;
  int entries_per_message = 1;
  int ack_every = 1;
  int groups = 1;
  int threads = 1;
  std::string admin_address;
  bool tls = false;
  bool count_system_calls = false;
  double timeout_seconds = 60;
};

// What the machine offers for a run.
struct Machine {
  // The cores that the run may use.
  std::vector<int> cores;
  // True if the transport can accept RDMA connections at the first host's address.
  bool has_rdma_port = false;
  bool has_emulated_card = false;
  // Why the transport cannot do that. Empty if the address just belongs to no RDMA device.
  std::string rdma_obstacle = {};
};

// The checked options of a run.
struct ReplicateOptions {
  // Sorted by entry size, then load, then contestant.
  std::vector<Workload> workloads;
  // The value of Results::not_run.
  std::vector<std::string> not_run;
  // With TLS, the caller adds the credentials.
  ClusterPlan cluster;
  Placement placement = Placement::kOne;
  bool tls = false;
  // True if the rates rise until a contestant cannot follow.
  bool is_sweep = false;
  PhaseGoal warm_up;
  PhaseGoal goal;
  int rounds = 0;
  // The measurements of each workload in a round.
  int turns = 1;
  int timeout_ms = 0;
};

// Checks the value of --options, and adds it to `workload`.
absl::Status ParseNodeOptions(absl::string_view text, Workload* workload);

// Parses the flags. An error names the flag and how to correct it.
absl::StatusOr<ReplicateOptions> ParseReplicateOptions(const ReplicateFlags& flags,
                                                       const Machine& machine);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_REPLICATE_OPTIONS_H_
