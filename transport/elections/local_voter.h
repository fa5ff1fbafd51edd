#ifndef HAWSER_TRANSPORT_ELECTIONS_LOCAL_VOTER_H_
#define HAWSER_TRANSPORT_ELECTIONS_LOCAL_VOTER_H_

// LocalVoter decides in which groups this node has lost its leader.

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "base/clock.h"
#include "transport/election.h"
#include "transport/elections/liveness.h"
#include "transport/options.h"
#include "transport/types.h"

namespace hawser {

// The evidence against one process. All groups that have lost this process share it.
struct Absence {
  Finding finding;          // The newest one.
  bool taken_back = false;  // Becomes true if the process is heard again.
  // The number of the last call of LocalVoter::OnLeader before another process of the node was
  // heard. Later calls are about that process.
  uint64_t last_lead = UINT64_MAX;
  int64_t groups = 0;   // In how many groups this node has reported the loss.
  bool logged = false;  // Only the first of these groups is logged.
};

// Knows the leader of each group and the evidence about each node, and matches the two.
//
// Each node has one instance. Performs no I/O and reads no clock.
class LocalVoter {
 public:
  // The maximum number of groups that one call of TakeLosses looks at.
  static constexpr int kStepsMax = 1024;

  // Returns how long a voter must wait before it forgets a lost leader. A silent leader may run,
  // and may count its lease from a response that a slow disk has delayed. Options::ValidateLease
  // ensures that the lease is shorter than the limit for silence.
  static int64_t LeaseLeftNs(const Options& options, Evidence evidence, const VoterState& state);

  void OnFinding(NodeId node, const Finding& finding);
  // Records the leader of `group`, and ends the loss of an earlier one. 0 forgets the group.
  void OnLeader(GroupId group, NodeId leader, uint64_t term);
  // Makes TakeLosses return the loss in `group` again at `at_ns`, if it still holds then.
  void Repeat(GroupId group, int64_t at_ns);
  // Repeats the loss in `group` if the leader's last process is absent, and else watches that
  // process. It may have continued the term, which a learner has no reason to report.
  void Reconsider(GroupId group);

  // Returns losses that are new, or whose repetition is due.
  std::vector<LeaderLoss> TakeLosses(int64_t now_ns);
  // Returns all losses that are due, however many there are.
  std::vector<LeaderLoss> TakeAllLosses(int64_t now_ns);
  // Returns when TakeLosses must be called.
  int64_t DueNs() const;

  // Return the evidence against a process, or against the leader of a term; nullptr if there is
  // none, or if it was taken back.
  std::shared_ptr<Absence> AbsenceOf(NodeId node, uint64_t incarnation) const;
  std::shared_ptr<Absence> AbsenceOf(const LeaderLoss& loss) const;
  // Returns true if there is evidence against the last process of `node`.
  bool IsAbsent(NodeId node) const;
  bool LeadsAnyGroup(NodeId node) const;

 private:
  struct Lead {
    bool is_lost() const { return absence != nullptr && !absence->taken_back; }

    NodeId leader = 0;
    uint64_t term = 0;
    uint64_t number = 0;  // Counts the calls of OnLeader.
    std::shared_ptr<Absence> absence;
  };
  // The search for the groups that a process has led.
  struct Search {
    std::shared_ptr<Absence> absence;
    std::pair<NodeId, GroupId> next;
  };

  // Looks at the next group of the first search, or ends that search.
  void ContinueSearch(std::vector<LeaderLoss>* losses);

  std::map<NodeId, std::shared_ptr<Absence>> absences_;  // The newest one of each node.
  absl::btree_map<GroupId, Lead> leads_;
  absl::btree_set<std::pair<NodeId, GroupId>> by_leader_;
  std::vector<Search> searches_;
  absl::btree_set<std::pair<int64_t, GroupId>> repeats_;
  uint64_t last_lead_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_ELECTIONS_LOCAL_VOTER_H_
