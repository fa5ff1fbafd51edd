#include "transport/elections/local_voter.h"

#include "absl/base/attributes.h"

namespace hawser {

int64_t LocalVoter::LeaseLeftNs(const Options& options, Evidence evidence,
                                const VoterState& state) {
  const bool has_ended = evidence == Evidence::kRefused || evidence == Evidence::kStopped ||
                         evidence == Evidence::kRestarted;
  const uint64_t since_ms = state.since_response_ms.value_or(UINT64_MAX);
  if (has_ended || since_ms >= options.peer_suspect_ms) return 0;
  return static_cast<int64_t>(options.peer_suspect_ms - since_ms) * kMs;
}

ABSL_ATTRIBUTE_NOINLINE void LocalVoter::OnFinding(NodeId node, const Finding& finding) {
  const std::shared_ptr<Absence> known = AbsenceOf(node, finding.incarnation);
  if (finding.evidence != Evidence::kHeard) {
    const std::shared_ptr<Absence> absence = known != nullptr ? known : std::make_shared<Absence>();
    absence->finding = finding;
    absences_[node] = absence;
    if (known == nullptr) searches_.push_back({absence, {node, 0}});
  } else if (known != nullptr) {
    known->taken_back = true;
    absences_.erase(node);
  } else if (IsAbsent(node)) {
    absences_[node]->last_lead = last_lead_;
  }
}

void LocalVoter::OnLeader(GroupId group, NodeId leader, uint64_t term) {
  if (const auto old = leads_.find(group); old != leads_.end()) {
    by_leader_.erase({old->second.leader, group});
    leads_.erase(old);
  }
  if (leader == 0) return;
  by_leader_.insert({leader, group});
  // The evidence can overtake the report of a Raft that is busy.
  leads_[group] = {leader, term, ++last_lead_, IsAbsent(leader) ? absences_[leader] : nullptr};
  Repeat(group, 0);
}

void LocalVoter::Repeat(GroupId group, int64_t at_ns) {
  const auto lead = leads_.find(group);
  if (lead != leads_.end() && lead->second.is_lost()) repeats_.insert({at_ns, group});
}

void LocalVoter::Reconsider(GroupId group) {
  const auto lead = leads_.find(group);
  if (lead == leads_.end() || !lead->second.is_lost()) return;
  OnLeader(group, lead->second.leader, lead->second.term);
}

std::vector<LeaderLoss> LocalVoter::TakeLosses(int64_t now_ns) {
  std::vector<LeaderLoss> losses;
  for (int i = 0; i < kStepsMax && DueNs() <= now_ns; ++i) {
    if (!searches_.empty()) {
      ContinueSearch(&losses);
      continue;
    }
    const GroupId group = repeats_.begin()->second;
    repeats_.erase(repeats_.begin());
    const auto found = leads_.find(group);
    if (found == leads_.end() || !found->second.is_lost()) continue;
    const Lead& lead = found->second;
    // A later process may have renewed the lease, which only the time since a response rules out.
    const bool has_successor = lead.absence->last_lead != UINT64_MAX;
    const Evidence evidence = has_successor ? Evidence::kSilent : lead.absence->finding.evidence;
    losses.push_back({group, lead.leader, lead.term, evidence});
  }
  return losses;
}

std::vector<LeaderLoss> LocalVoter::TakeAllLosses(int64_t now_ns) {
  std::vector<LeaderLoss> losses;
  while (DueNs() <= now_ns) {
    const std::vector<LeaderLoss> more = TakeLosses(now_ns);
    losses.insert(losses.end(), more.begin(), more.end());
  }
  return losses;
}

void LocalVoter::ContinueSearch(std::vector<LeaderLoss>* losses) {
  Search& search = searches_.front();
  const auto found = by_leader_.lower_bound(search.next);
  const bool has_group =
      !search.absence->taken_back && found != by_leader_.end() && found->first == search.next.first;
  if (has_group) {
    const GroupId group = found->second;
    Lead& lead = leads_.at(group);
    if (!lead.is_lost() && lead.number <= search.absence->last_lead) {
      lead.absence = search.absence;
      losses->push_back({group, lead.leader, lead.term, lead.absence->finding.evidence});
    }
    search.next.second = group + 1;
  }
  if (!has_group || search.next.second == 0) searches_.erase(searches_.begin());
}

int64_t LocalVoter::DueNs() const {
  if (!searches_.empty()) return 0;
  return repeats_.empty() ? kNever : repeats_.begin()->first;
}

std::shared_ptr<Absence> LocalVoter::AbsenceOf(NodeId node, uint64_t incarnation) const {
  const auto found = absences_.find(node);
  const bool known = found != absences_.end() && found->second->finding.incarnation == incarnation;
  return known ? found->second : nullptr;
}

std::shared_ptr<Absence> LocalVoter::AbsenceOf(const LeaderLoss& loss) const {
  const auto found = leads_.find(loss.group);
  const bool is_lost =
      found != leads_.end() && found->second.term == loss.term && found->second.is_lost();
  return is_lost && found->second.leader == loss.leader ? found->second.absence : nullptr;
}

bool LocalVoter::IsAbsent(NodeId node) const {
  const auto found = absences_.find(node);
  return found != absences_.end() && found->second->last_lead == UINT64_MAX;
}

bool LocalVoter::LeadsAnyGroup(NodeId node) const {
  const auto found = by_leader_.lower_bound({node, 0});
  return found != by_leader_.end() && found->first == node;
}

}  // namespace hawser
