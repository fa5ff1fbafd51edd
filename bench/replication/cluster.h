#ifndef HAWSER_BENCH_REPLICATION_CLUSTER_H_
#define HAWSER_BENCH_REPLICATION_CLUSTER_H_

// Runs a leader and its followers as processes and measures the cost of a replication phase.

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bench/replicate.pb.h"
#include "bench/replication/member_process.h"
#include "bench/support/placement.h"

namespace hawser::bench {

// What the clusters of all measurements of a run have in common.
struct ClusterPlan {
  // The cores of each member on this machine, the leader's first.
  CorePlan cores;
  // IP addresses. The leader runs on the first host, which is this machine. The followers run on
  // the others in turn, or on this machine if there is only one host.
  std::vector<std::string> hosts;
  // The credentials of each member, the leader's first. Empty: no TLS.
  std::vector<Credentials> credentials;
  // The address of the leader's admin server, such as "127.0.0.1:7101". Follower i, counted from 0,
  // uses the port i + 1 above it, if it runs on this machine. Empty: no admin servers.
  std::string admin_address;
  bool count_system_calls = false;
};

// A Cluster holds the connected processes of one measurement.
//
// The Cluster owns the processes; the destructor ends them.
//
// Threads: the coordinator's.
class Cluster {
 public:
  // Starts and connects the members. Hawser's leader records its links in `record_directory` unless
  // it is empty.
  static absl::StatusOr<std::unique_ptr<Cluster>> Start(const ClusterPlan& plan,
                                                        const Workload& workload,
                                                        const std::string& record_directory);

  // Runs one phase. Returns an error if it takes longer than `timeout_ms`, and Aborted if a member
  // exits without reporting an error.
  absl::StatusOr<Measurement> RunPhase(const PhaseGoal& goal, int timeout_ms);

  // Stops all processes. Returns an error if one of them fails.
  absl::Status Stop();

  // Returns the descriptions of the members' machines, the leader's first, without repetitions.
  std::vector<Host> Hosts() const;

 private:
  struct Member {
    std::unique_ptr<MemberProcess> process;
    Host host;
    // Responses received while waiting for another member.
    std::deque<Response> unread;
  };
  // What the members and the machine have used.
  struct Meters;

  Cluster() = default;

  absl::Status StartMember(const ClusterPlan& plan, int number);
  // Sends the setup to a member and waits until it is ready.
  absl::Status SetUp(const ClusterPlan& plan, int number, Setup setup,
                     std::vector<std::string>* followers);
  absl::StatusOr<Meters> ReadMeters();
  // Returns the next response of `member`. Returns an error if any member reports one, or if the
  // run is interrupted.
  absl::StatusOr<Response> Expect(Member* member, int timeout_ms);
  // Waits until at least one member has sent a response, and stores the received responses. Returns
  // an error if a member reported one.
  absl::Status ReceiveAny(int timeout_ms);

  Member& leader() { return members_.front(); }

  Workload workload_;
  // The network device whose traffic is counted.
  std::string device_;
  // The leader, then the followers.
  std::vector<Member> members_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_CLUSTER_H_
