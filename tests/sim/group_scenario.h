#ifndef HAWSER_TESTS_SIM_GROUP_SCENARIO_H_
#define HAWSER_TESTS_SIM_GROUP_SCENARIO_H_

// The cluster, the load and the faults that a seed of the simulation of RaftGroups stands for.

#include <array>
#include <cstdint>
#include <string>

#include "transport/options.h"
#include "transport/stream/turn.h"
#include "transport/types.h"

namespace hawser {

enum class GroupAction : uint8_t {
  kPropose,      // Some leaders get entries.
  kHeartbeats,   // Some leaders send heartbeats.
  kChatter,      // Some replicas send messages that do not concern their logs.
  kElect,        // A leader begins a new term, and probes its followers.
  kMove,         // Groups move to other threads.
  kRemove,       // A replica is removed, and added again later.
  kStallWorker,  // A worker does nothing for a while.
  kCutRdma,      // An RDMA link fails.
  kStallLink,    // Nothing travels in one direction for a while.
  // The following actions can lose messages.
  kCut,      // All links between two nodes fail.
  kOutage,   // Like kCut, but no new link can be made for a while.
  kRestart,  // A process dies or stops, and starts again later with the same logs.
  kDrain,    // A node drains a peer, and updates it later.
};
inline constexpr int kGroupActionCount = 13;

const char* GroupActionName(GroupAction action);

// Each group has a replica on each node. Groups are numbered from 0, and nodes from 1.
struct GroupScenario {
  GroupId IdOf(int group) const { return first_group + group * group_stride; }
  NodeId LeaderOf(int group) const { return 1 + group % leading_nodes; }
  uint64_t ReplicaOf(int group, NodeId node) const {
    return has_replica_ids ? node * 1000 + group % 7 : node;
  }
  NodeId NodeOf(uint64_t replica) const { return has_replica_ids ? replica / 1000 : replica; }

  uint64_t seed = 0;
  NodeId nodes = 2;
  int groups = 1;
  NodeId leading_nodes = 1;
  GroupId first_group = 0;
  GroupId group_stride = 1;
  bool has_replica_ids = false;
  std::array<int, 5> threads{};     // By node.
  NodeId node_without_bundles = 0;  // 0 if all nodes take bundles.
  int rdma_ports = 0;
  int64_t delay_us = 50;
  int64_t bytes_per_second = 0;  // Of the paths of gRPC; 0 for no limit.

  int64_t trouble_ms = 0;
  int64_t action_gap_us = 0;
  std::array<uint32_t, kGroupActionCount> actions{};
  // True if gRPC always works, so that no accepted message may be lost.
  bool is_lossless = false;
  // True if the queues have their default limits, which no seed reaches.
  bool has_roomy_queues = false;
  // True if leaders send more than the stalled workers of their followers may keep.
  bool has_backlog = false;

  uint64_t first_index = 0;        // The logs begin after this index.
  uint32_t large_percent = 0;      // The share of entries of about 8 KiB or more.
  uint32_t irregular_percent = 0;  // The share of entries and messages with rare fields.
  size_t append_bytes_max = 0;     // MaxSizePerMsg of etcd-raft.
  size_t inflight_max = 0;         // MaxInflightMsgs of etcd-raft.
  // The shares of a worker's runs that send a batch, and that do not have the event loop.
  uint32_t batch_percent = 0;
  uint32_t beside_loop_percent = 0;
  uint32_t send_in_step_percent = 0;
  int64_t wake_us_max = 0;  // How long a worker needs to wake up.

  Options options;  // Of all nodes, without their ids.
  PlantedBug planted_bug = PlantedBug::kNone;
};

// Returns the scenario of `seed`, which is always the same.
GroupScenario DrawGroupScenario(uint64_t seed);

// Returns a description for humans.
std::string DescribeGroupScenario(const GroupScenario& scenario);

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_SCENARIO_H_
