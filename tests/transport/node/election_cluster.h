#ifndef HAWSER_TESTS_TRANSPORT_NODE_ELECTION_CLUSTER_H_
#define HAWSER_TESTS_TRANSPORT_NODE_ELECTION_CLUSTER_H_

// A cluster with fast elections, whose nodes record what they learn about the leader.

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/support/fake_node.h"

namespace hawser {

class ElectionCluster : public ::testing::Test {
 protected:
  static constexpr NodeId kLeader = 1;
  using Events = std::vector<std::string>;

  struct Voter : RaftHandler {
    void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
      events.emplace_back("message");
    }
    void OnUnreachable(NodeId node, const LossReport& report) override {}
    void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) override {
      if (node != kLeader) return;
      events.emplace_back(EvidenceName(evidence));
      if (evidence != Evidence::kHeard) lost_incarnation = incarnation;
    }
    void OnCampaign(GroupId group, uint64_t term) override { campaigns.push_back(group); }

    Events events;
    uint64_t lost_incarnation = 0;
    std::vector<GroupId> campaigns;
  };

  // Starts the nodes 1 to `count`, and lets them connect.
  void Open(NodeId count, FastElection mode) {
    for (NodeId id = 1; id <= count; ++id) ids_.push_back(id);
    for (const NodeId id : ids_) Start(id, mode);
    cluster_.RunFor(500);
    for (auto& [id, voter] : voters_) voter.events.clear();
  }
  void Start(NodeId id, FastElection mode) {
    Options options = FakeOptions(id);
    options.fast_election = mode;
    FakeNodeParts parts;
    parts.handler = &voters_[id];
    parts.rdma_ports = rdma_ports_;
    nodes_[id] = cluster_.Add(options, parts);
    for (const NodeId other : ids_) {
      if (other != id) nodes_[id]->AddPeer(other);
    }
    nodes_[id]->Start();
  }
  // Stops what the leader sends to `id`, or lets it arrive.
  void Stall(NodeId id, bool stalled) {
    cluster_.network.Stall(FakeAddress(kLeader), FakeAddress(id), stalled);
  }

  int rdma_ports_ = 0;
  std::vector<NodeId> ids_;
  std::map<NodeId, Voter> voters_;
  std::map<NodeId, FakeNode*> nodes_;
  FakeCluster cluster_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_NODE_ELECTION_CLUSTER_H_
