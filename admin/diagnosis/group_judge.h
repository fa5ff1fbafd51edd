#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_JUDGE_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_JUDGE_H_

// GroupJudge finds what a node must count and publish about one of its groups.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/group_history.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/surroundings.h"
#include "transport/internal/group_states.h"

namespace hawser::admin {

// All nodes of a group see most of its conditions, but only one counts each:
// - The lowest voter counts the group itself, and what follows from absent nodes.
// - The lowest voter that asks for votes counts a missing leader.
// - The leader counts its followers, and what follows from those that are behind.
// - Each node counts its own orphans and threads.
// Nodes that are absent, or that do not judge their groups, are passed over. Performs no I/O.
class GroupJudge {
 public:
  // All arguments must outlive the judge. `history` must have been updated with `group`.
  GroupJudge(const GroupState& group, const GroupHistory& history, const Surroundings& around,
             const std::vector<RaftThread>& threads, int64_t now_ms);

  // Adds the group to the numbers of `summary`, and its conditions to `lists`.
  void Count(GroupSummary* summary, GroupLists* lists) const;
  GroupView View() const;

 private:
  using Test = absl::FunctionRef<bool(const MemberFacts&)>;

  // Returns the lowest voter that passes `test`, or else such a learner, or else 0.
  NodeId LowestJudge(Test test) const;
  const RaftThread* Thread() const;
  bool IsOrphan() const;
  bool LacksLeader() const;
  bool IsBehind(const MemberFacts& member) const;
  bool Leads() const;

  void ListQuorum(GroupLists* lists) const;
  void ListLeader(GroupLists* lists) const;
  void ListFollowers(GroupLists* lists) const;
  void ListOwnReplica(GroupLists* lists) const;
  // Counts the group in `list`. Calls `detail` only if the list has room for it.
  void Add(GroupList* list, int64_t age_ms, absl::FunctionRef<std::string()> detail) const;

  // Returns "node 1 " and `one`, or "nodes 1, 2 " and `several`, or "" if no voter passes `test`.
  std::string VotersText(Test test, const char* one, const char* several) const;
  std::string SnapshotText(const MemberFacts& member) const;
  std::string LagText(const MemberFacts& member, const GroupHistory::Follower& follower) const;
  std::string StateText(const MemberFacts& member) const;
  Replica ReplicaOf(const MemberFacts& member) const;

  const GroupState& group_;
  const GroupHistory& history_;
  const Surroundings& around_;
  const std::vector<RaftThread>& threads_;
  const int64_t now_ms_;
  const GroupQuorum running_;  // Counts the voters that are not absent.
  const GroupQuorum working_;  // Leaves out those that are behind, too.
  const bool is_lowest_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_JUDGE_H_
