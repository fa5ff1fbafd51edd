#ifndef HAWSER_TESTS_TRANSPORT_ELECTIONS_ELECTION_CLUSTER_H_
#define HAWSER_TESTS_TRANSPORT_ELECTIONS_ELECTION_CLUSTER_H_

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
  static constexpr uint64_t kTerm = 7;
  using Events = std::vector<std::string>;
  using Nodes = std::vector<NodeId>;

  struct Voter : RaftHandler {
    void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
      events.emplace_back("message");
    }
    void OnUnreachable(NodeId node, const LossReport& report) override {}
    void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) override {
      if (node != kLeader) return;
      events.emplace_back(EvidenceName(evidence));
      if (evidence == Evidence::kHeard) losses_before_heard = losses.size();
      if (evidence != Evidence::kHeard) lost_incarnation = incarnation;
    }
    void OnCampaign(GroupId group, uint64_t term) override { campaigns.push_back(group); }
    void OnLeaderLost(const LeaderLoss& loss) override { losses.push_back(loss); }
    void OnUnwatched(NodeId node, uint64_t incarnation) override {
      if (node == kLeader) events.emplace_back("unwatched");
    }

    Events events;
    uint64_t lost_incarnation = 0;
    std::vector<GroupId> campaigns;
    std::vector<LeaderLoss> losses;
    size_t losses_before_heard = 0;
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
    options.peer_idle_ms = 1000;
    FakeNodeParts parts;
    parts.handler = &voters_[id];
    parts.rdma_ports = rdma_ports_;
    nodes_[id] = cluster_.Add(options, parts);
    for (const NodeId other : ids_) {
      if (other != id) nodes_[id]->AddPeer(other);
    }
    nodes_[id]->Start();
  }
  // Makes `voters` the members of `group` at node `id`.
  void SetVoters(NodeId id, const Nodes& voters, GroupId group = 0) {
    std::vector<GroupMember> members;
    for (const NodeId voter : voters) members.push_back({voter, /*votes=*/true, ""});
    ASSERT_TRUE(nodes_[id]->node()->SetMembers(group, members).ok());
  }
  // Makes all nodes voters that follow kLeader in the groups below `groups`.
  void FollowLeader(GroupId groups = 1) {
    for (const NodeId id : ids_) {
      for (GroupId group = 0; group < groups; ++group) {
        SetVoters(id, ids_, group);
        nodes_[id]->node()->ReportLeader(group, kLeader, kTerm);
      }
    }
    cluster_.Settle();
  }
  // Stops what the leader sends to `id`, or lets it arrive.
  void Stall(NodeId id, bool stalled) {
    cluster_.network.Stall(FakeAddress(kLeader), FakeAddress(id), stalled);
  }
  // Returns the node of each campaign in the next `ms` milliseconds.
  Nodes Candidates(int64_t ms) {
    cluster_.RunFor(ms);
    Nodes candidates;
    for (auto& [id, voter] : voters_) {
      candidates.insert(candidates.end(), voter.campaigns.size(), id);
      voter.campaigns.clear();
    }
    return candidates;
  }

  int rdma_ports_ = 0;
  std::vector<NodeId> ids_;
  std::map<NodeId, Voter> voters_;
  std::map<NodeId, FakeNode*> nodes_;
  FakeCluster cluster_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_ELECTIONS_ELECTION_CLUSTER_H_
