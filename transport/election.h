#ifndef HAWSER_TRANSPORT_ELECTION_H_
#define HAWSER_TRANSPORT_ELECTION_H_

// The members of a Raft group, and the values with which it replaces its leader early
// (docs/elections.md).
//
// Even with FastElection::kDirect, the voters wait for the silence of a leader in these cases:
// - Two processes have run with the same node id at the same time.
// - The link has resumed on a new connection during the last Options::peer_silent_ms.
// - The leader has stopped its transport without calling Resign. If it restarts, it can connect
//   only after the voters have seen that silence. If the program never calls SetMembers, any node
//   may be a leader, so every node that stops without Resign is treated this way.
// - A leader of hashicorp/raft seems to have restarted, but node ids do not come from certificates.
//   The new process could then be another server that has taken over the address.
// - A killed process is very large. Linux frees its memory before it closes its sockets, and
//   several GiB can take longer than Options::peer_suspect_ms.

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "transport/types.h"

namespace hawser {

// A node with a replica of a Raft group.
struct GroupMember {
  NodeId node = 0;
  bool votes = true;
  // The name by which the operator of the Raft knows the node, of which 256 bytes are used. Logs,
  // pages and commands use the id of a node without a name.
  std::string name = {};
  // True if the group has a joint configuration, and the node is among its outgoing voters. `votes`
  // then says whether it is among the incoming ones. Both sets need a majority, and the group has
  // no fast elections.
  bool votes_outgoing = false;
};

// What this node has found out about a process of a peer. Every value except kHeard allows a voter
// to forget a leader in that process. The C interface has the same numbers.
enum class Evidence : uint8_t {
  kHeard = 0,      // The process has connected for the first time, or responds again.
  kSilent = 1,     // Nothing has arrived on any link for Options::peer_suspect_ms.
  kRefused = 2,    // The links have ended, and all addresses refuse (FastElection::kDirect).
  kStopped = 3,    // The process has stopped its transport after Transport::Resign.
  kRestarted = 4,  // The process has gone, and another one has connected in its place.
};

inline constexpr int kEvidenceCount = 5;

// Returns the name that logs, metrics and documentation use, for example "refused".
const char* EvidenceName(Evidence evidence);

// A leader against whose process there is evidence. See RaftHandler::OnLeaderLost.
struct LeaderLoss {
  GroupId group = 0;
  NodeId leader = 0;
  uint64_t term = 0;
  Evidence evidence = Evidence::kSilent;
};

// The state of a voter that has handled all messages of its lost leader.
struct VoterState {
  // The last entry in the log. A voter that cannot campaign leaves both 0.
  uint64_t last_log_term = 0;
  uint64_t last_log_index = 0;
  // The time since the voter has last responded to the leader. Only needed if the leader counts its
  // lease from the arrival of responses.
  std::optional<uint64_t> since_response_ms = {};
};

// An election that has followed the loss of a leader.
struct Election {
  GroupId group = 0;
  NodeId old_leader = 0;
  NodeId new_leader = 0;
  uint64_t term = 0;  // The term of the new leader.
  Evidence evidence = Evidence::kHeard;
  // How long writes have paused, as far as this node knows: from the end of the old leader's links,
  // or from its last sign of life if it was silent, until Transport::ReportLeader.
  int64_t pause_us = 0;
  // The names of the two nodes (GroupMember::name); empty if they have none.
  std::string old_leader_name = {};
  std::string new_leader_name = {};
};

// Returns the sentence with which logs and events describe `election`.
std::string ElectionText(const Election& election);

// The elections of all groups since the transport was created.
struct ElectionStatus {
  std::array<uint64_t, kEvidenceCount> count{};    // By Evidence.
  std::array<int64_t, kEvidenceCount> pause_us{};  // The sum of the pauses, by Evidence.
  Election last;                                   // Has no leaders before the first election.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_ELECTION_H_
