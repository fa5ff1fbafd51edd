#ifndef HAWSER_TRANSPORT_ELECTIONS_ELECTIONS_H_
#define HAWSER_TRANSPORT_ELECTIONS_ELECTIONS_H_

// Elections connects the evidence of a node, the reports of other voters, and the application.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/types/span.h"
#include "base/clock.h"
#include "transport/election.h"
#include "transport/elections/liveness.h"
#include "transport/elections/local_voter.h"
#include "transport/elections/succession.h"
#include "transport/raft_handler.h"
#include "transport/stream/turn.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// What the stream to another voter knows about it.
struct RemoteVoter {
  bool lacks_option = false;   // Its last process has connected without Options::fast_election.
  bool takes_reports = false;  // It is connected, and takes part in elections.
  std::optional<int64_t> round_trip_ns;  // See Succession::RoundTrip.
};

// Reports the losses that the LocalVoter finds, runs a Succession for each one that the application
// confirms, and counts the elections that follow.
//
// Reports about other groups are ignored, so peers cannot make this node keep anything. A voter
// that loses the leader later gets them again in response to its own report.
// The Core has one instance. Loop thread only.
class Elections {
 public:
  using FindVoter = std::function<RemoteVoter(NodeId)>;
  // Sends up to kVoterReportsMax reports to a voter that takes them. Returns false without credit.
  using SendToVoter = std::function<bool(NodeId, absl::Span<const VoterReport>)>;

  // `turn` and `handler` must outlive the object.
  Elections(Turn* turn, RaftHandler* handler, FindVoter find_voter, SendToVoter send_to_voter)
      : turn_(turn),
        handler_(handler),
        find_voter_(std::move(find_voter)),
        send_to_voter_(std::move(send_to_voter)) {}
  Elections(const Elections&) = delete;
  Elections& operator=(const Elections&) = delete;

  // Records evidence about `node`, and passes it to the application.
  void OnFinding(NodeId node, const Finding& finding);
  void OnProcessChange(NodeId node, const ProcessChange& change);
  void OnReport(NodeId from, const VoterReport& report);
  // Exchanges all reports with `node` again, because some may have been lost with a link.
  void OnLinksChanged(NodeId node);
  // Handles a change of the voters of `group` in the MemberTable.
  void OnVotersChanged(GroupId group);

  // Implement the methods of Transport.
  void ConfirmLoss(const LeaderLoss& loss, const VoterState& state);
  void ReportLeader(GroupId group, NodeId leader, uint64_t term);

  // Sends the reports and starts the campaigns that are due. Must be called whenever timers run.
  void Tick();

  // Returns true if the application has reported `node` as the leader of a group.
  bool LeadsAnyGroup(NodeId node) const { return voter_.LeadsAnyGroup(node); }
  const ElectionStatus& status() const { return status_; }

 private:
  // A group without a leader.
  struct Vacancy {
    bool is_open() const { return !withdrawn && !absence->taken_back; }

    Succession succession;
    Finding finding;
    std::shared_ptr<Absence> absence;
    bool logs;
    int64_t since_ns;
    bool held;  // True while a voter lacks the option, so that the loss is not reported.
    bool withdrawn = false;   // True if the vacancy is only kept to count its election.
    int64_t due_ns = kNever;  // The key in `due_`.
  };

  void OnUnwatched(NodeId node, uint64_t incarnation);
  void PassLosses(const std::vector<LeaderLoss>& losses) const;
  // Reports to the other voters that this one has lost its leader.
  void Open(LostLeader lost, std::shared_ptr<Absence> absence);
  // Returns false, and logs why, if a voter is known to lack the option. Its Raft may rely on the
  // time between two leaders, for example to store the entries of the old one.
  bool AllVotersTakePart(const LostLeader& lost, Absence* absence) const;
  // Does what is due in a group.
  void Advance(Vacancy* vacancy);
  void Campaign(Vacancy* vacancy);
  void Withdraw(Vacancy* vacancy);
  // Records new evidence about `node`, or a change of its links, for the next sweep.
  void NoteChange(NodeId node, bool relinked);
  // Applies such changes to the next vacancies.
  void Sweep();
  void ApplyChanges(Vacancy* vacancy);
  // Queue the report of this voter for all others, or for one of them.
  void Broadcast(const Vacancy& vacancy);
  void Enqueue(const Vacancy& vacancy, NodeId voter);
  // Sends queued reports as far as there is credit.
  void SendReports();
  // Makes the vacancy advance at `due_ns` or earlier.
  void Schedule(Vacancy* vacancy, int64_t due_ns);
  void Erase(GroupId group);
  void Count(const Vacancy& vacancy, NodeId leader, uint64_t term);

  void WakeForVoter() { turn_->WakeAt(std::max(voter_.DueNs(), now_ns())); }
  int64_t now_ns() const { return turn_->now_ns(); }

  Turn* const turn_;
  RaftHandler* const handler_;
  const FindVoter find_voter_;
  const SendToVoter send_to_voter_;
  LocalVoter voter_;
  std::map<GroupId, Vacancy> vacancies_;
  std::set<std::pair<int64_t, GroupId>> due_;  // When each vacancy must advance.
  std::map<NodeId, absl::btree_map<GroupId, VoterReport>> unsent_;  // By receiver.
  // The nodes that have changed, and whether their links have: for the next sweep, and for this
  // one.
  std::map<NodeId, bool> changes_;
  std::map<NodeId, bool> swept_changes_;
  GroupId next_swept_ = 0;
  ElectionStatus status_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_ELECTIONS_ELECTIONS_H_
