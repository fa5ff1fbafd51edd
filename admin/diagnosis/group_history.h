#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_HISTORY_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_HISTORY_H_

// GroupHistory follows the leader, the elections and the followers of one group over time.

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "admin/diagnosis/surroundings.h"
#include "transport/internal/group_states.h"

namespace hawser::admin {

// Returns the worse of the two majorities of `group`. Counts the voters for which `works` is true.
GroupQuorum QuorumOf(const GroupState& group, absl::FunctionRef<bool(const MemberFacts&)> works);

// Silence proves nothing, because a group can sleep. So a group lacks its leader only if voters
// keep asking for votes, or if the leader's node is absent. A follower is stuck only if there is an
// entry that it cannot have. Performs no I/O and reads no clock.
class GroupHistory {
 public:
  // A follower is behind, and a group has no leader, after this time.
  static constexpr int64_t kPatienceMs = 10000;

  // Who lacks a leader, as far as this node knows.
  enum class Leaderless : uint8_t { kNobody, kThisReplica, kGroup };
  enum class Progress : uint8_t { kUnknown, kKeepsUp, kCatchesUp, kStuck };

  // What the leader knows about another member.
  struct Follower {
    NodeId node = 0;
    uint64_t incarnation = 0;  // See Surroundings::Other for these two.
    uint64_t epochs = 0;
    // The last entry that it has confirmed. Without one, the last entry that it can have.
    uint64_t position = 0;
    // An entry that it lacks, and since when. `lacks_index` is 0 if there is none.
    uint64_t lacks_index = 0;
    int64_t lacks_ms = 0;
    int64_t moved_ms = 0;  // When it has last connected, or confirmed more.
    // Its last snapshot, and how many it has been sent since it has last confirmed more.
    uint64_t snapshot_call = 0;
    uint32_t snapshots = 0;
    bool is_confirmed = false;
    // True if it may have missed entries while it was away, and has confirmed nothing since.
    bool has_returned = false;
    bool keeps_asking = false;  // True if it asks for votes whichever leader is elected.
    Progress progress = Progress::kUnknown;
  };

  // Must be called with each state of the group, in order.
  void Update(const GroupState& group, const Surroundings& around, int64_t now_ms);

  uint64_t term() const { return term_; }
  // Returns 0 if the leader of term() is not known.
  NodeId leader() const { return leader_; }
  uint64_t last_index() const { return last_index_; }
  // Returns nullptr unless this node leads.
  const Follower* FindFollower(NodeId node) const;
  // Returns true if `member` has asked for votes lately, and has not found a leader since.
  bool AsksForVotes(const MemberFacts& member) const;
  // Returns who has lacked a leader for long, and since when.
  Leaderless leaderless() const { return is_lasting_ ? leaderless_ : Leaderless::kNobody; }
  int64_t leaderless_ms() const { return leaderless_ms_; }

 private:
  void UpdateLeader(const GroupState& group);
  void UpdateRequests(const GroupState& group, const Surroundings& around);
  // Returns the time of the first request of `member`, which must have asked lately.
  int64_t AsksSinceMs(const MemberFacts& member) const;
  void UpdateLeaderless(const GroupState& group, const Surroundings& around);
  void UpdateFollowers(const GroupState& group, const Surroundings& around);
  Progress ProgressOf(const MemberFacts& member, const Surroundings::Other& other,
                      const Transfer* snapshot, Follower* follower) const;
  // Forgets what the end of an epoch has made uncertain.
  void BeginEpoch(const Surroundings::Other& other, Follower* follower) const;
  // Returns true if the last request of `member` is so recent that another one can follow.
  bool HasAskedLately(const MemberFacts& member) const;
  void UpdatePosition(const MemberFacts& member, const Surroundings::Other& other,
                      Follower* follower) const;

  uint32_t generation_ = 0;
  Leaderless leaderless_ = Leaderless::kNobody;
  bool is_lasting_ = false;
  bool follows_ = false;  // True if this node has responded to the leader since it has asked it.
  NodeId self_ = 0;
  int64_t now_ms_ = 0;
  uint64_t term_ = 0;
  uint64_t term_elsewhere_ = 0;  // The highest term in which another node has said that it leads.
  NodeId leader_ = 0;
  uint64_t last_index_ = 0;
  std::optional<int64_t> elected_ms_;  // When the last new leader was seen.
  // The last request for votes, and the longest pause between two of them.
  std::optional<int64_t> asked_ms_;
  int64_t pause_ms_ = 0;
  // The members that ask for votes, each with its first request since it has led or responded.
  std::vector<std::pair<NodeId, int64_t>> askers_;
  int64_t leaderless_ms_ = 0;
  std::vector<Follower> followers_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_HISTORY_H_
