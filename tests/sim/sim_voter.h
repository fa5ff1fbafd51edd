#ifndef HAWSER_TESTS_SIM_SIM_VOTER_H_
#define HAWSER_TESTS_SIM_SIM_VOTER_H_

// A process with the elections and the leases of Raft, which uses evidence as adapters do.

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "tests/sim/election_oracle.h"
#include "tests/sim/sim_random.h"
#include "tests/support/fake_node.h"
#include "transport/raft_handler.h"

namespace hawser {

// What a voter keeps when its process ends.
struct VoterMachine {
  Options options;
  FakeNodeParts parts;
  std::vector<NodeId> voters;
  bool skips_pre_vote = false;  // After OnCampaign, like hashicorp/raft.
  uint64_t term = 0;
  NodeId voted_for = 0;
  std::pair<uint64_t, uint64_t> last_entry;  // Term and index. Each heartbeat is an entry.
};

// The lease is the longest one that the options allow, and counts from the sending of a heartbeat
// to which a majority has responded. All times are those of the node's own clock.
class SimVoter final : private RaftHandler {
 public:
  // Starts the process. All pointers must outlive it.
  SimVoter(FakeNetwork* network, ElectionOracle* oracle, VoterMachine* machine,
           uint64_t incarnation, uint64_t seed);
  // Kills the process unless it has stopped.
  ~SimVoter() override;

  // Ends the process as planned.
  void Stop();
  // Returns the time of the network at which Turn has something to do.
  int64_t NextTurnNs() const;
  void Turn();

  bool leads() const { return role_ == Role::kLeader; }
  NodeId leader() const { return leader_; }
  FakeNode& node() { return node_; }

 private:
  enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnUnreachable(NodeId node, const LossReport& report) override {}
  void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) override;
  void OnUnwatched(NodeId node, uint64_t incarnation) override;
  void OnLeaderLost(const LeaderLoss& loss) override;
  void OnCampaign(GroupId group, uint64_t term) override;

  void OnHeartbeat(NodeId from, const MessageView& heartbeat);
  void OnHeartbeatResponse(NodeId from, int64_t sent_ns);
  void OnVoteRequest(NodeId from, const MessageView& request);
  void OnVote(NodeId from);
  void Follow(uint64_t term);
  void Campaign(Role role);
  void SetLeader(NodeId leader);
  void SendHeartbeats();
  void RestartTimer();
  // Sends a message with the last entry of this voter. `sent_ns` identifies a heartbeat.
  void Send(NodeId to, MessageType type, uint64_t term, int64_t sent_ns = 0);
  int64_t now_ns() const { return node_.clock().NowNs(); }

  ElectionOracle* const oracle_;
  VoterMachine* const machine_;
  const uint64_t incarnation_;
  const int64_t lease_ns_;
  SimRandom random_;
  Role role_ = Role::kFollower;
  NodeId leader_ = 0;
  uint64_t reported_term_ = 0;  // Of the last call of ReportLeader.
  bool has_forgotten_ = false;  // True from a confirmed loss until a leader is heard.
  int64_t loyal_until_ns_ = 0;  // Until then, this voter refuses votes.
  int64_t timer_ns_ = 0;        // The next heartbeat, or the election timeout.
  std::set<NodeId> votes_;
  std::map<NodeId, int64_t> confirmed_ns_;  // The last heartbeat to which each voter has responded.
  FakeNode node_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SIM_VOTER_H_
