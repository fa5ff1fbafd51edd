#include "transport/elections/succession.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace hawser {
namespace {

// How long a majority waits for the other voters, which may have better logs, and how long a
// candidate has until the next one campaigns. Both grow with the round-trip time.
constexpr int64_t kLateVoterNs = 20 * kMs;
constexpr int64_t kCandidateNs = 150 * kMs;
constexpr int64_t kLateVoterRoundTrips = 2;
constexpr int64_t kCandidateRoundTrips = 4;
// A candidate that is heard gets this much more time, because it stores its term and its vote
// before it asks for votes, and its disk can be slow.
constexpr int64_t kHeardCandidateNs = 1000 * kMs;
// A candidate campaigns in many groups at once, and its first election may end with its last one.
constexpr int64_t kCandidateGroupNs = 50'000;
constexpr int64_t kCandidateGroupsNsMax = 10000 * kMs;
// A longer round trip is the trace of a pause.
constexpr int64_t kVoterRoundTripNsMax = 150 * kMs;

// Returns the number by which voters with equal logs are ordered. Spreads the leaders of many
// groups over the nodes. Must be the same in all versions ("Elections" in
// docs/reference/wire_format.md).
uint64_t TieBreaker(GroupId group, NodeId node) {
  if (group == 0) return node;
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15u;
  const uint64_t mixed = (group * kOdd ^ node) * kOdd;
  return (mixed ^ mixed >> 32) * kOdd;
}

}  // namespace

Succession::Succession(NodeId self, LostLeader lost) : self_(self), lost_(std::move(lost)) {
  for (const NodeId voter : lost_.voters) {
    if (voter != self_) witnesses_.push_back({voter, {}, false});
  }
}

void Succession::Update(LostLeader lost) { lost_ = std::move(lost); }

Succession::Witness* Succession::FindWitness(NodeId node) {
  const auto found = std::find_if(witnesses_.begin(), witnesses_.end(),
                                  [node](const Witness& each) { return each.node == node; });
  return found == witnesses_.end() ? nullptr : &*found;
}

VoterReport Succession::ReportFor(NodeId voter) const {
  VoterReport report;
  report.group = lost_.group;
  report.term = lost_.term;
  report.last_log_term = lost_.last_log_term;
  report.last_log_index = lost_.last_log_index;
  report.campaigned = campaigned_;
  report.asks = std::any_of(witnesses_.begin(), witnesses_.end(), [voter](const Witness& witness) {
    return witness.node == voter && !witness.valid;
  });
  return report;
}

void Succession::OnReport(NodeId from, const VoterReport& report) {
  Witness* const witness = FindWitness(from);
  if (witness == nullptr) return;
  if (report.term == lost_.term) {
    witness->report = report;
    // A quick candidate can withdraw its report before this voter has counted it.
    had_majority_ = had_majority_ || report.campaigned;
  }
  witness->valid = report.term == lost_.term && !report.withdrawn;
}

void Succession::ForgetReport(NodeId voter) {
  if (Witness* const witness = FindWitness(voter)) witness->valid = false;
}

bool Succession::HasBetterLog(const Witness& witness) const {
  return std::tie(witness.report.last_log_term, witness.report.last_log_index) >
         std::tie(lost_.last_log_term, lost_.last_log_index);
}

bool Succession::Precedes(const Witness& witness) const {
  const bool same_log = witness.report.last_log_term == lost_.last_log_term &&
                        witness.report.last_log_index == lost_.last_log_index;
  return same_log ? TieBreaker(lost_.group, witness.node) < TieBreaker(lost_.group, self_)
                  : HasBetterLog(witness);
}

Succession::Count Succession::CountReports(RoundTrip round_trip) const {
  Count count;
  for (const Witness& witness : witnesses_) {
    if (witness.node == lost_.leader) continue;
    const std::optional<int64_t> witness_ns = round_trip(witness.node);
    const bool valid = witness_ns.has_value() && witness.valid;
    if (valid) ++count.have_lost;
    if (valid && !HasBetterLog(witness)) ++count.would_vote;
    if (witness.report.campaigned || (valid && Precedes(witness))) ++count.ahead;
    if (!witness_ns.has_value()) continue;
    if (witness.report.campaigned) ++count.candidates;
    count.round_trip_ns = std::clamp(*witness_ns, count.round_trip_ns, kVoterRoundTripNsMax);
    count.awaits_voter = count.awaits_voter || !valid;
  }
  return count;
}

int64_t Succession::CampaignNs(int64_t now_ns, int64_t groups, RoundTrip round_trip) {
  const Count count = CountReports(round_trip);
  if (2 * count.have_lost <= lost_.voters.size()) {
    majority_ns_ = kNever;
    campaigned_ = false;
    return kNever;
  }
  had_majority_ = true;
  majority_ns_ = std::min(majority_ns_, now_ns);
  if (campaigned_ || 2 * count.would_vote <= lost_.voters.size()) return kNever;
  const int64_t rtt_ns = count.round_trip_ns;
  const int64_t wait_ns = count.awaits_voter ? kLateVoterNs + kLateVoterRoundTrips * rtt_ns : 0;
  const int64_t candidate_ns = kCandidateNs + kCandidateRoundTrips * rtt_ns +
                               std::min(groups * kCandidateGroupNs, kCandidateGroupsNsMax);
  return majority_ns_ + wait_ns + count.ahead * candidate_ns + count.candidates * kHeardCandidateNs;
}

}  // namespace hawser
