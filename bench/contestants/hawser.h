#ifndef HAWSER_BENCH_CONTESTANTS_HAWSER_H_
#define HAWSER_BENCH_CONTESTANTS_HAWSER_H_

// Contestants hawser, hawser_poll and hawser_rdma: replication over the public API,
// transport/transport.h.
//
// hawser: The transport runs its own thread and calls OnMessage() there, which contains the logic
// of leader and follower. hawser_poll: The member's thread does everything inside
// Transport::Poll(). Long entries are sent with a Hold on memory that never changes, and short
// ones are copied into a frame. hawser_rdma: The same as hawser, but over RDMA instead of gRPC.
// hawser_thread and hawser_rdma_thread: A RaftThread runs the logic of leader and follower.
// hawser_shared and hawser_rdma_shared: The member's thread runs that logic, and waits in Poll() in
// LoopMode::kShared. hawser_network and hawser_rdma_network: A Ready loop uses RaftNetwork, or
// RaftGroups if there are several groups.

#include <memory>

#include "bench/replication/contestant.h"
#include "bench/replication/ready_loop.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeHawserLeader(const Setup& setup, FailFn fail);
std::unique_ptr<LeaderSide> MakeHawserPollLeader(const Setup& setup, FailFn fail);
std::unique_ptr<LeaderSide> MakeHawserRdmaLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeHawserFollower(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeHawserPollFollower(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeHawserRdmaFollower(const Setup& setup, FailFn fail);
std::unique_ptr<ReadyNetwork> MakeHawserNetwork(const Setup& setup, ReadyNetwork::Step step,
                                                FailFn fail);
std::unique_ptr<ReadyNetwork> MakeHawserRdmaNetwork(const Setup& setup, ReadyNetwork::Step step,
                                                    FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_CONTESTANTS_HAWSER_H_
