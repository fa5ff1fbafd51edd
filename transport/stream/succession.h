#ifndef HAWSER_TRANSPORT_STREAM_SUCCESSION_H_
#define HAWSER_TRANSPORT_STREAM_SUCCESSION_H_

// Succession decides whether and when a voter that has lost its leader campaigns.

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "transport/election.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Collects the reports of the voters of one group about the leader of one term.
//
// Nobody campaigns before a majority has lost the leader. Then the voters take turns, the best log
// first, so that their votes do not split. Each campaigns at most once.
// Elections has an instance for each group without a leader. Performs no I/O and reads no clock.
class Succession {
 public:
  // How often a voter repeats its report, and how long the others believe it.
  static constexpr int64_t kRepeatNs = 100 * kMs;
  static constexpr int64_t kValidNs = 250 * kMs;

  // Returns the round-trip time to a voter, or nothing if no report of it can be expected.
  using RoundTrip = absl::FunctionRef<std::optional<int64_t>(NodeId voter)>;

  // REQUIRES: `lost.voters` contains `self`.
  Succession(NodeId self, LostLeader lost);

  // Replaces the log and the voters. REQUIRES: `lost` has the same group, leader and term.
  void Update(LostLeader lost);
  // Handles a report of `from`. Returns true if `from` may lack the report of this voter.
  bool OnReport(NodeId from, const VoterReport& report, int64_t now_ns);
  // Returns when this voter campaigns unless the reports change; kNever if it does not.
  // `groups` is the number of groups in which this node has lost the same leader.
  int64_t CampaignNs(int64_t now_ns, int64_t groups, RoundTrip round_trip);
  void OnCampaign() { campaigned_ = true; }

  const LostLeader& lost() const { return lost_; }
  // Returns what this voter reports to the others.
  VoterReport report() const;
  // Returns true if CampaignNs has ever found a majority.
  bool had_majority() const { return had_majority_; }

 private:
  struct Witness {
    NodeId node = 0;
    VoterReport report;
    int64_t valid_until_ns = 0;
  };

  Witness* FindWitness(NodeId node);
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

#endif  // HAWSER_TRANSPORT_STREAM_SUCCESSION_H_
