#ifndef HAWSER_BENCH_REPLICATION_CONTESTANT_H_
#define HAWSER_BENCH_REPLICATION_CONTESTANT_H_

// The interface of a contestant. A contestant is one way to carry messages between a leader and its
// followers.
//
// ReplicaLeader and ReplicaFollower decide, for all contestants alike, what is sent, when a
// follower responds, and what counts as committed. A contestant only carries messages and chooses
// its own threads and buffers. bench/baselines/tcp_leader.cc is an example.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "bench/replication/replica_leader.h"
#include "bench/support/workload.h"

namespace hawser::bench {

// Ends the measurement with an error. May be called from any thread; does not return.
using FailFn = std::function<void(const std::string& why)>;

// A LeaderSide sends the appends of a leader to its followers.
//
// There is one per leader process. A contestant implements Connect(), SendWhatIsReady() and, if its
// work is done by the member's thread, WaitUntilIdle(). It passes each response to Acknowledge()
// and then calls SendAndNotify().
//
// Threads: Connect(), RunPhase() and the destructor are called by the member's thread. In an open
// loop, AppendDue() is called by a thread of its own during RunPhase(), or by WaitUntilIdle() if
// AppendsOnMemberThread() says so. mu_ guards the state of the replication.
class LeaderSide {
 public:
  explicit LeaderSide(FailFn fail) : fail_(std::move(fail)) {}
  virtual ~LeaderSide() = default;

  // Connects to the followers at the given addresses, such as "127.0.0.1:7001". Returns when
  // messages can flow in both directions.
  virtual absl::Status Connect(const std::vector<std::string>& followers) = 0;

  // Replicates entries until the goal is reached and leader->Idle() is true. Returns the result.
  virtual Measurement RunPhase(const PhaseGoal& goal, ReplicaLeader* leader)
      ABSL_LOCKS_EXCLUDED(mu_);

  // Appends and sends the entries that are due in an open loop. Returns when the next ones are due,
  // or 0 outside of a phase.
  int64_t AppendDue() ABSL_LOCKS_EXCLUDED(mu_);

  // Returns the number of messages refused or lost since the start. Contestants that cannot lose
  // messages return 0.
  virtual uint64_t drops() const { return 0; }
  // Sets Measurement::waited_seconds for the time since the last call, if the contestant knows it.
  virtual void TakeWaits(Measurement* /*measurement*/) {}
  // Returns why messages have not used the contestant's link since the last call, or "" if they
  // have.
  virtual std::string TakeDeparture() { return ""; }

 protected:
  // Sends the messages that leader_->NextMessage() returns. May release mu_ while it sends.
  virtual void SendWhatIsReady() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) = 0;

  // Returns true if the phase is over.
  virtual bool Idle() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return leader_->Idle(); }

  // Returns when Idle() is true. A contestant whose work is done by the member's thread does it
  // here.
  virtual void WaitUntilIdle() ABSL_LOCKS_EXCLUDED(mu_);

  // Records that a follower, counted from 0, has all entries up to `index`.
  void Acknowledge(int follower, uint64_t index) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  // Sends what is ready, and ends WaitUntilIdle() if the phase is over.
  void SendAndNotify() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const FailFn fail_;
  mutable Mutex mu_;
  CondVar changed_;
  // Null before the first phase.
  ReplicaLeader* leader_ ABSL_GUARDED_BY(mu_) = nullptr;
};

// A FollowerSide receives the appends and sends the responses of a follower.
//
// There is one per follower process.
//
// Threads: Listen(), Serve() and the destructor are called by the member's thread, in this order.
// One other thread may call Stop() and TakeDeparture() after Listen().
class FollowerSide {
 public:
  virtual ~FollowerSide() = default;

  // Listens at the IP address `host` for the leader. Returns the port, which the kernel chooses.
  virtual absl::StatusOr<int> Listen(const std::string& host) = 0;

  // Passes each append to a ReplicaFollower and sends the responses that it asks for, until Stop().
  virtual void Serve() = 0;
  virtual void Stop() = 0;

  // Returns why responses have not used the contestant's link since the last call, or "" if they
  // have.
  virtual std::string TakeDeparture() { return ""; }
};

// A contestant's name, its abilities, and the factories of its two sides.
struct Contestant {
  const char* name;
  const char* description;
  // True if the contestant can poll instead of blocking (--placement=spin).
  bool can_spin;
  // True if the contestant can use TLS (--tls).
  bool can_tls;
  // True if the contestant can send different data in each entry (--records).
  bool can_vary;
  // True if the contestant needs RDMA ports.
  bool needs_rdma;
  std::unique_ptr<LeaderSide> (*make_leader)(const Setup& setup, FailFn fail);
  std::unique_ptr<FollowerSide> (*make_follower)(const Setup& setup, FailFn fail);
  // True if the contestant compresses data. Without --records, all data would be equal.
  bool needs_records = false;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_CONTESTANT_H_
