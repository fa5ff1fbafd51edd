#ifndef HAWSER_BENCH_REPLICATION_READY_LOOP_H_
#define HAWSER_BENCH_REPLICATION_READY_LOOP_H_

// Members that use their network as a port of etcd-raft does.
//
// Each thread of a member waits in Deliver, steps each message, and then sends the Readies of its
// groups together. The leader makes a protobuf message with a copy of the data for each append and
// follower, and a follower makes one for each response. Groups and threads are numbered from 0, and
// a group belongs to the thread `group % threads` on all members.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "bench/replication/contestant.h"
#include "raftpb/hawser_raftpb.pb.h"

namespace hawser::bench {

// The network of one member.
//
// Threads: only `thread` calls Send(), Deliver() and Pause() with its number. Any thread may call
// TakeDeparture(), and Wake() once for each thread. The member's thread calls the other methods.
class ReadyNetwork {
 public:
  // The network can use the same object for the next message.
  using Step = std::function<void(int thread, uint64_t group, const raftpb::Message&)>;
  // A group and its messages.
  using Ready = std::pair<uint64_t, std::vector<raftpb::Message>>;

  // The deadline of a Deliver that only a message or Wake() ends.
  static constexpr int64_t kNoDeadline = INT64_MAX;

  virtual ~ReadyNetwork() = default;

  // These three are those of LeaderSide and FollowerSide.
  virtual absl::Status Connect(const std::vector<std::string>& followers) = 0;
  virtual absl::StatusOr<int> Listen(const std::string& host) = 0;
  virtual std::string TakeDeparture() { return ""; }

  // Sends the messages of `readies` without blocking. May move from them.
  virtual void Send(int thread, absl::Span<Ready> readies) = 0;
  // Steps the messages that have arrived. Waits for one until NowNs() reaches `deadline_ns`.
  virtual void Deliver(int thread, int64_t deadline_ns) = 0;
  // Takes the place of Deliver at a leader that expects no response before `deadline_ns`.
  virtual void Pause(int thread, int64_t deadline_ns) { Deliver(thread, deadline_ns); }
  virtual void Wake(int thread) = 0;
};

using MakeReadyNetwork = std::unique_ptr<ReadyNetwork> (*)(const Setup& setup,
                                                           ReadyNetwork::Step step, FailFn fail);

std::unique_ptr<LeaderSide> NewReadyLeader(const Setup& setup, MakeReadyNetwork make, FailFn fail);
std::unique_ptr<FollowerSide> NewReadyFollower(const Setup& setup, MakeReadyNetwork make,
                                               FailFn fail);

// The factories of a contestant with the network that kMake makes.
template <MakeReadyNetwork kMake>
std::unique_ptr<LeaderSide> MakeReadyLeader(const Setup& setup, FailFn fail) {
  return NewReadyLeader(setup, kMake, std::move(fail));
}
template <MakeReadyNetwork kMake>
std::unique_ptr<FollowerSide> MakeReadyFollower(const Setup& setup, FailFn fail) {
  return NewReadyFollower(setup, kMake, std::move(fail));
}

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_READY_LOOP_H_
