#ifndef HAWSER_ADMIN_DIAGNOSIS_VERDICT_H_
#define HAWSER_ADMIN_DIAGNOSIS_VERDICT_H_

// Finds out from the states of the members how many failures a cluster survives. No I/O.

#include <cstdint>
#include <string>
#include <vector>

#include "admin/admin.pb.h"

namespace hawser::admin {

// The values of Member.state.
inline constexpr char kMemberUp[] = "up";
inline constexpr char kMemberDown[] = "down";
inline constexpr char kMemberBehind[] = "behind";
inline constexpr char kMemberDrained[] = "drained";
inline constexpr char kMemberUnknown[] = "unknown";

// The state of the set of voters that is closest to the loss of its majority.
struct Verdict {
  uint32_t voters = 0;
  uint32_t working = 0;
  uint32_t needed = 0;
  bool split = false;  // True if enough voters work, but none is connected to a majority.
  std::string text;
};

// Judges a single group, which has two `sets` in a joint configuration.
// REQUIRES: the members of `cluster` are ordered by node id, and `sets` is not empty.
Verdict VerdictOf(const Cluster& cluster, const google::protobuf::RepeatedPtrField<VoterSet>& sets);

// Returns "node a" or "nodes a, b".
std::string NodesText(const std::vector<const Member*>& members);
// Returns "2 of 3 voters are healthy".
std::string HealthyText(size_t healthy, uint32_t voters);

// Returns true if `from` reports that it has lost `to`, and `to` does not report the opposite.
bool HasLost(const Member& from, const Member& to);

// Returns true if `member` votes in some of `sets`, and has lost the majority of each of them.
bool HasLostMajorities(const Member& member, const Cluster& cluster,
                       const google::protobuf::RepeatedPtrField<VoterSet>& sets);

// Returns true if `member` is known to run, even if it is behind.
bool Responds(const Member& member);

// Returns true if `member` responds and does not lead, and no leader knows how far it is behind.
bool HasUnknownDistance(const Member& member);

// Returns true if no voter has lost another one, or is reached only over the stock transport.
bool AreVotersLinked(const Cluster& cluster);

// Returns true if the members are known, and so are the state and the distance of each voter.
bool IsCertain(const Cluster& cluster);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_VERDICT_H_
