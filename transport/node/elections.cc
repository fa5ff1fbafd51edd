#include "transport/node/elections.h"

#include <algorithm>
#include <optional>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

// After this time, the election is left to the timers of the Raft.
constexpr int64_t kReportedNs = 5000 * kMs;
// After this time, a new leader does not count as the result of the evidence.
constexpr int64_t kVacantNsMax = 60000 * kMs;
// The maximum number of groups that advance in one turn.
constexpr int kAdvancesMax = 1024;

}  // namespace

void Elections::OnFinding(NodeId node, const Finding& finding) {
  const auto loss = losses_.find(node);
  const bool known =
      loss != losses_.end() && loss->second.finding.incarnation == finding.incarnation;
  if (finding.evidence != Evidence::kHeard) {
    losses_[node] = {finding, known ? loss->second.absence : std::make_shared<Absence>()};
  } else if (known) {
    loss->second.absence->taken_back = true;
    losses_.erase(loss);
    sweep_ = 0;
    Sweep();
  }
  shared_->handler->OnEvidence(node, finding.evidence, finding.incarnation);
}

void Elections::OnReport(NodeId from, const VoterReport& report) {
  const auto found = vacancies_.find(report.group);
  if (found == vacancies_.end() || !found->second.is_open()) return;
  Succession& succession = found->second.succession;
  if (succession.OnReport(from, report, now_ns())) unsent_[from].push_back(succession.report());
  Schedule(&found->second, now_ns());
}

bool Elections::AllVotersTakePart(const LostLeader& lost, Loss* loss) const {
  for (const NodeId voter : lost.voters) {
    const Peer* const peer = shared_->FindPeer(voter);
    if (peer == nullptr || !peer->lacks_fast_election()) continue;
    if (!std::exchange(loss->logged, true)) {
      Log(LogLevel::kWarning,
          absl::StrCat("group ", lost.group, " has no fast election, because node ", voter,
                       " lacks the option fast_election"));
    }
    return false;
  }
  return true;
}

void Elections::ReportLostLeader(LostLeader lost) {
  const NodeId self = shared_->turn->options().node_id;
  const auto loss = losses_.find(lost.leader);
  if (loss == losses_.end() || loss->second.finding.incarnation != lost.incarnation ||
      !absl::c_linear_search(lost.voters, self) || !AllVotersTakePart(lost, &loss->second)) {
    return;
  }
  if (shared_->turn->HasBug(PlantedBug::kOneVoterSuffices)) lost.voters = {self};
  const GroupId group = lost.group;
  auto found = vacancies_.find(group);
  if (found != vacancies_.end() && found->second.is_open() &&
      found->second.finding.incarnation == lost.incarnation &&
      found->second.succession.lost().term == lost.term) {
    found->second.succession.Update(std::move(lost));
  } else {
    const Finding& finding = loss->second.finding;
    const bool logs = !std::exchange(loss->second.logged, true);
    if (logs) {
      Log(LogLevel::kWarning,
          absl::StrCat("group ", group, " has lost its leader, node ", lost.leader, ", in term ",
                       lost.term, "; evidence: ", EvidenceName(finding.evidence)));
    }
    Erase(group);
    ++loss->second.absence->groups;
    Vacancy vacancy = {Succession(self, std::move(lost)), finding, loss->second.absence, logs,
                       now_ns()};
    found = vacancies_.emplace(group, std::move(vacancy)).first;
  }
  Broadcast(&found->second);
  Schedule(&found->second, now_ns());
}

void Elections::ReportLeader(GroupId group, NodeId leader, uint64_t term) {
  const auto found = vacancies_.find(group);
  if (found == vacancies_.end()) return;
  Vacancy& vacancy = found->second;
  Withdraw(&vacancy);
  if (leader == 0) return;
  // A voter that was cut off alone knows neither the cause of an election nor the pause.
  if (term > vacancy.succession.lost().term && vacancy.succession.had_majority()) {
    Count(vacancy, leader, term);
  }
  Erase(group);
}

void Elections::Count(const Vacancy& vacancy, NodeId leader, uint64_t term) {
  const LostLeader& lost = vacancy.succession.lost();
  const Evidence evidence = vacancy.finding.evidence;
  const int64_t pause_us = (now_ns() - vacancy.finding.since_ns) / 1000;
  status_.last = {lost.group, lost.leader, leader, term, evidence, pause_us};
  ++status_.count[static_cast<int>(evidence)];
  status_.pause_us[static_cast<int>(evidence)] += pause_us;
  if (vacancy.logs) Log(LogLevel::kInfo, ElectionText(status_.last));
}

void Elections::Tick() {
  if (sweep_.has_value()) Sweep();
  for (int i = 0; i < kAdvancesMax && !due_.empty() && due_.begin()->first <= now_ns(); ++i) {
    Advance(&vacancies_.at(due_.begin()->second));
  }
  if (!due_.empty()) shared_->turn->WakeAt(due_.begin()->first);
  for (const auto& [node, reports] : unsent_) {
    if (Peer* const peer = shared_->FindPeer(node)) peer->SendReports(reports);
  }
  unsent_.clear();
}

int64_t Elections::CampaignNs(Vacancy* vacancy) {
  return vacancy->succession.CampaignNs(now_ns(), vacancy->absence->groups, [this](NodeId voter) {
    const Peer* const peer = shared_->FindPeer(voter);
    return peer == nullptr ? std::nullopt : peer->VoterRoundTripNs();
  });
}

void Elections::Advance(Vacancy* vacancy) {
  const LostLeader& lost = vacancy->succession.lost();
  if (vacancy->withdrawn) return Erase(lost.group);
  if (vacancy->absence->taken_back || now_ns() >= vacancy->since_ns + kReportedNs) {
    return Withdraw(vacancy);
  }
  const int64_t campaign_ns = CampaignNs(vacancy);
  if (now_ns() < campaign_ns) {
    if (now_ns() >= vacancy->repeat_ns) Broadcast(vacancy);
    return Schedule(vacancy, std::min(campaign_ns, vacancy->repeat_ns));
  }
  vacancy->succession.OnCampaign();
  Broadcast(vacancy);
  Schedule(vacancy, vacancy->repeat_ns);
  if (vacancy->logs) {
    Log(LogLevel::kInfo, absl::StrCat("this node campaigns in group ", lost.group,
                                      ": a majority has lost the leader of term ", lost.term));
  }
  // The commands of the handler run later, so they cannot change the vacancies during a Tick.
  shared_->handler->OnCampaign(lost.group, lost.term);
}

void Elections::Withdraw(Vacancy* vacancy) {
  if (std::exchange(vacancy->withdrawn, true)) return;
  Broadcast(vacancy);
  Schedule(vacancy, vacancy->since_ns + kVacantNsMax);
  shared_->turn->WakeAt(now_ns());
}

void Elections::Sweep() {
  auto next = vacancies_.lower_bound(*sweep_);
  for (int i = 0; i < kAdvancesMax && next != vacancies_.end(); ++i, ++next) {
    if (next->second.absence->taken_back) Withdraw(&next->second);
  }
  if (next == vacancies_.end()) return sweep_.reset();
  sweep_ = next->first;
  shared_->turn->WakeAt(now_ns());
}

void Elections::Broadcast(Vacancy* vacancy) {
  const LostLeader& lost = vacancy->succession.lost();
  VoterReport report = vacancy->succession.report();
  report.withdrawn = vacancy->withdrawn;
  for (const NodeId voter : lost.voters) {
    if (voter == lost.leader || voter == shared_->turn->options().node_id) continue;
    unsent_[voter].push_back(report);
  }
  vacancy->repeat_ns = now_ns() + Succession::kRepeatNs;
}

void Elections::Schedule(Vacancy* vacancy, int64_t due_ns) {
  const GroupId group = vacancy->succession.lost().group;
  due_.erase({vacancy->due_ns, group});
  vacancy->due_ns = due_ns;
  due_.insert({due_ns, group});
  shared_->turn->WakeAt(due_ns);
}

void Elections::Erase(GroupId group) {
  const auto found = vacancies_.find(group);
  if (found == vacancies_.end()) return;
  due_.erase({found->second.due_ns, group});
  vacancies_.erase(found);
}

}  // namespace hawser
