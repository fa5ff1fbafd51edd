#ifndef HAWSER_TRANSPORT_NODE_ELECTIONS_H_
#define HAWSER_TRANSPORT_NODE_ELECTIONS_H_

// Elections connects the evidence of a node, the reports of other voters, and the application.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "transport/election.h"
#include "transport/peer/node_shared.h"
#include "transport/stream/liveness.h"
#include "transport/stream/succession.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Runs a Succession for each group whose voter on this node has lost its leader, and counts the
// elections that follow.
//
// Reports about other groups are ignored, so peers cannot make this node keep anything. A voter
// that loses the leader later gets them again in response to its own report.
// The Core has one instance. Loop thread only.
class Elections {
 public:
  explicit Elections(NodeShared* shared) : shared_(shared) {}
  Elections(const Elections&) = delete;
  Elections& operator=(const Elections&) = delete;

  // Records evidence about `node`, and passes it to the application.
  void OnFinding(NodeId node, const Finding& finding);
  void OnReport(NodeId from, const VoterReport& report);

  // Implement the methods of Transport.
  void ReportLostLeader(LostLeader lost);
  void ReportLeader(GroupId group, NodeId leader, uint64_t term);

  // Sends the reports and starts the campaigns that are due. Must be called whenever timers run.
  void Tick();

  const ElectionStatus& status() const { return status_; }

 private:
  // What the groups that have lost the same process have in common.
  struct Absence {
    bool taken_back = false;  // Becomes true if the process is heard again.
    int64_t groups = 0;       // How many vacancies it has caused.
  };
  // The newest evidence against a process of a node.
  struct Loss {
    Finding finding;
    std::shared_ptr<Absence> absence;
    bool logged = false;  // Only the first group that loses its leader in this way is logged.
  };
  // A group without a leader.
  struct Vacancy {
    bool is_open() const { return !withdrawn && !absence->taken_back; }

    Succession succession;
    Finding finding;
    std::shared_ptr<const Absence> absence;  // That of the Loss.
    bool logs;
    int64_t since_ns;
    bool withdrawn = false;   // True if the vacancy is only kept to count its election.
    int64_t repeat_ns = 0;    // When to send the report again.
    int64_t due_ns = kNever;  // The key in `due_`.
  };

  // Returns false, and logs why, if a voter is known to lack the option. Its Raft may rely on the
  // time between two leaders, for example to store the entries of the old one.
  bool AllVotersTakePart(const LostLeader& lost, Loss* loss) const;
  // Does what is due in a group.
  void Advance(Vacancy* vacancy);
  int64_t CampaignNs(Vacancy* vacancy);
  void Withdraw(Vacancy* vacancy);
  // Withdraws the next vacancies from `sweep_` on if their evidence was taken back.
  void Sweep();
  // Queues the report of this voter for all others.
  void Broadcast(Vacancy* vacancy);
  void Schedule(Vacancy* vacancy, int64_t due_ns);
  void Erase(GroupId group);
  void Count(const Vacancy& vacancy, NodeId leader, uint64_t term);
  int64_t now_ns() const { return shared_->turn->now_ns(); }

  NodeShared* const shared_;
  std::map<NodeId, Loss> losses_;
  std::map<GroupId, Vacancy> vacancies_;
  std::set<std::pair<int64_t, GroupId>> due_;          // When each vacancy must advance.
  std::map<NodeId, std::vector<VoterReport>> unsent_;  // By receiver.
  std::optional<GroupId> sweep_;
  ElectionStatus status_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_ELECTIONS_H_
