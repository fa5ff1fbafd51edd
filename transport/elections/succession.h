#ifndef HAWSER_TRANSPORT_ELECTIONS_SUCCESSION_H_
#define HAWSER_TRANSPORT_ELECTIONS_SUCCESSION_H_

// Succession decides whether and when a voter that has lost its leader campaigns.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "transport/election.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// A loss that the application has confirmed.
struct LostLeader {
  GroupId group = 0;
  NodeId leader = 0;
  uint64_t term = 0;  // The term in which `leader` has led.
  // The last entry in the log of this voter.
  uint64_t last_log_term = 0;
  uint64_t last_log_index = 0;
  // The nodes of all voters of the group, including this node and a leader that votes.
  std::vector<NodeId> voters;
};

// Collects the reports of the voters of one group about the leader of one term.
//
// A voter campaigns only if it could win a pre-vote among those that have lost the leader: they are
// a majority, and none of them has a better log. Such voters take turns, the best log first, so
// that their votes do not split. Elections has an instance for each group without a leader.
//
// The first voter waits about 20 ms for missing reports. If no term begins, the next one follows
// after about 150 ms. It waits a second longer if the first candidate still responds, because that
// candidate's disk may be slow. The wait also grows if many groups have lost the same leader.
//
// Performs no I/O and reads no clock.
class Succession {
 public:
  // Returns the round-trip time to a voter, or nothing if it is not heard. Only the reports of
  // voters that are heard count.
  using RoundTrip = absl::FunctionRef<std::optional<int64_t>(NodeId voter)>;

  // REQUIRES: `lost.voters` contains `self`.
  Succession(NodeId self, LostLeader lost);

  // Replaces the log. REQUIRES: all other fields of `lost` are the same.
  void Update(LostLeader lost);
  // Handles a report of `from`, which counts until the next one.
  void OnReport(NodeId from, const VoterReport& report);
  // Forgets the report of `voter`, whose withdrawal may have been lost.
  void ForgetReport(NodeId voter);
  // Returns when this voter campaigns unless the reports change; kNever if it does not.
  // `groups` is the number of groups in which this node has lost the same leader.
  int64_t CampaignNs(int64_t now_ns, int64_t groups, RoundTrip round_trip);
  // Prevents another campaign while the majority lasts.
  void OnCampaign() { campaigned_ = true; }

  const LostLeader& lost() const { return lost_; }
  // Returns what this voter reports to `voter`.
  VoterReport ReportFor(NodeId voter) const;
  bool campaigned() const { return campaigned_; }
  // Returns true if CampaignNs has ever found a majority.
  bool had_majority() const { return had_majority_; }

 private:
  struct Witness {
    NodeId node = 0;
    VoterReport report;
    bool valid = false;
  };

  // What the reports of the other voters add up to.
  struct Count {
    size_t have_lost = 1;
    size_t would_vote = 1;      // Those of them whose log is not better than that of this voter.
    int64_t ahead = 0;          // The voters whose turn comes first.
    int64_t candidates = 0;     // Those of them that have campaigned and are still heard.
    bool awaits_voter = false;  // True if a voter that is heard has not reported.
    int64_t round_trip_ns = 0;  // The longest one.
  };

  Witness* FindWitness(NodeId node);
  Count CountReports(RoundTrip round_trip) const;
  bool HasBetterLog(const Witness& witness) const;
  // Returns true if `witness` has a better log than this voter, or wins the tie.
  bool Precedes(const Witness& witness) const;

  NodeId self_;
  LostLeader lost_;
  std::vector<Witness> witnesses_;  // All voters except this one.
  int64_t majority_ns_ = kNever;    // Since when a majority has lost the leader.
  bool had_majority_ = false;
  bool campaigned_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_ELECTIONS_SUCCESSION_H_
